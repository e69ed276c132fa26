#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sgd/data/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column without features. Column describes the members.
struct IgnoredColumn {
  static constexpr ColumnTraits kTraits{.name = "ignored",
                                        .presence = ColumnTraits::Presence::kNever};

  /// True if it is ignored only because it had no values. Later values are then reported.
  bool is_empty = false;

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  [[nodiscard]] static bool is_contradicted_by(const ColumnStats& stats) {
    return stats.unexpected.invalid.count > 0;
  }
  void archive(Archive& archive);
  [[nodiscard]] static std::vector<std::string> describe_invalid(const std::string& name,
                                                                 const ColumnStats& stats);

  friend bool operator==(const IgnoredColumn&, const IgnoredColumn&) = default;
};

}  // namespace hogwild::sgd
