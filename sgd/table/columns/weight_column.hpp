#pragma once

#include <memory>
#include <span>

#include "sgd/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column with the sample weight of each row. Column describes the members.
struct WeightColumn {
  static constexpr ColumnTraits kTraits{.name = "weight",
                                        .presence = ColumnTraits::Presence::kWhileFitting,
                                        .has_numbers = true,
                                        .is_weight = true};

  [[nodiscard]] static std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup);

  friend bool operator==(const WeightColumn&, const WeightColumn&) = default;
};

/// Returns the value of each row of `input` as a number, or as NaN if it is none.
[[nodiscard]] std::span<const double> read_plain_numbers(ColumnInput& input);

}  // namespace hogwild::sgd
