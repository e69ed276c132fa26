#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column that produces no features. See Column for the documentation of the methods.
struct IgnoredColumn {
  static constexpr ColumnTraits kTraits{.name = "ignored",
                                        .presence = ColumnTraits::Presence::kNever};

  /// True if the column is ignored only because it was empty. If a later input has values in this
  /// column, they are reported to the user.
  bool is_empty = false;
  /// The smallest value hashes, sorted. Only set if the column is ignored because all of its values
  /// were unique. The pass over all rows, and a run with --init, use the hashes to detect whether
  /// the values recur.
  std::vector<std::uint32_t> value_hashes{};
  static constexpr std::size_t kMaxHashes = 64;

  /// Truncates a value's `hash` to the bits that are stored in `value_hashes`.
  [[nodiscard]] static std::uint32_t shorten(std::uint64_t hash) {
    return static_cast<std::uint32_t>(hash >> 32U);
  }
  /// Inserts `hash` into `value_hashes` if it is among the kMaxHashes smallest hashes.
  void remember(std::uint64_t hash);
  void forget_values() { value_hashes.clear(); }
  [[nodiscard]] bool is_undecided() const { return is_empty || !value_hashes.empty(); }

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  [[nodiscard]] static bool ignores_empty_values() { return true; }
  /// Returns true if an empty column has values, or if values that seemed unique repeat.
  [[nodiscard]] bool is_contradicted_by(const ColumnStats& stats) const;
  void archive(Archive& archive);
  [[nodiscard]] std::vector<std::string> describe_invalid(const std::string& name,
                                                          const ColumnStats& stats) const;

  friend bool operator==(const IgnoredColumn&, const IgnoredColumn&) = default;
};

}  // namespace hogwild::sgd
