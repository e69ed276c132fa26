#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// The features and labels that the user declares in advance with --features and --labels.
///
/// Declaring them fixes the size of the model, so that it can accommodate rows that arrive later,
/// for example on another node with --shard.
struct DeclaredSchema {
  std::uint32_t features = 0;   ///< the model has ids 1 to `features`; 0: infer from rows
  std::vector<float> labels{};  ///< ascending; empty: infer from the rows

  /// The largest feature count that may be declared.
  static constexpr std::uint32_t kMaxFeatures = 0x7fffffffU;

  /// Returns the labels as a comma-separated list, such as "-1,1".
  [[nodiscard]] std::string format_labels() const;
  /// Parses a comma-separated list of 2 to kMaxOutputs distinct finite numbers, and sorts it.
  /// Returns an empty list for empty text, and nullopt for invalid text.
  [[nodiscard]] static std::optional<std::vector<float>> parse_labels(std::string_view text);
  friend bool operator==(const DeclaredSchema&, const DeclaredSchema&) = default;
};

/// Returns the labels that occur in at least one row of `set`, in ascending order. This excludes
/// the placeholder second class of data with only one label. Empty for regression.
[[nodiscard]] std::vector<float> find_present_labels(const TrainingSet& set);

/// Extends `set` to all labels and features of `schema`. Declared features that occur in no row get
/// the last indices, in id order. Fails and leaves `set` unchanged if a row has an undeclared label
/// or feature, or if the model would be too large.
[[nodiscard]] std::expected<void, std::string> apply_schema(const DeclaredSchema& schema,
                                                            TrainingSet& set);

/// Gives each of the 0-based `features` that `set` lacks a new index after the existing ones. Fails
/// if the model would be too large. REQUIRES: `features` is ascending.
[[nodiscard]] std::expected<void, std::string> add_features(std::span<const std::uint32_t> features,
                                                            TrainingSet& set);

}  // namespace hogwild::sgd
