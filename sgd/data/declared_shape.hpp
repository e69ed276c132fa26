#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/training_rows.hpp"

namespace hogwild::sgd {

/// Features and labels that a user declares, because later rows may have them (--shard), and the
/// size of the model.
struct DeclaredSchema {
  std::uint32_t features = 0;   ///< the model's: ids 1 to this; 0: those of the rows
  std::vector<float> labels{};  ///< ascending; empty: those of the rows

  static constexpr std::uint32_t kMaxFeatures = 0x7fffffffU;

  /// `-1,1`
  [[nodiscard]] std::string format_labels() const;
  /// Two different numbers at least, in any order; none of an empty text.
  [[nodiscard]] static std::optional<std::vector<float>> parse_labels(std::string_view text);
  friend bool operator==(const DeclaredSchema&, const DeclaredSchema&) = default;
};

/// Labels that some row has, ascending: of two classes one may have been made up (find_labels()).
/// None if they are numbers.
[[nodiscard]] std::vector<float> find_present_labels(const TrainingSet& set);

/// Gives `set` all declared labels and features: features that no row has come last in its order,
/// by id. Error, and `set` is unchanged: a row with a label or feature that was not declared, or
/// more weights than a model may have.
[[nodiscard]] std::expected<void, std::string> apply_schema(const DeclaredSchema& schema,
                                                       TrainingSet& set);

/// Adds those of `features`, which ascend, that `set` lacks, after its own. Error: more weights
/// than a model may have.
[[nodiscard]] std::expected<void, std::string> add_features(std::span<const std::uint32_t> features,
                                                            TrainingSet& set);

}  // namespace hogwild::sgd
