#pragma once

#include <memory>
#include <span>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column with each row's sample weight. See Column for the documentation of the methods.
struct WeightColumn {
  static constexpr ColumnTraits kTraits{.name = "weight",
                                        .presence = ColumnTraits::Presence::kWhileFitting,
                                        .has_numbers = true,
                                        .is_weight = true};

  [[nodiscard]] static std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup);

  friend bool operator==(const WeightColumn&, const WeightColumn&) = default;
};

/// Returns each value of `input` as a number, or NaN if the value is not a number.
[[nodiscard]] std::span<const double> read_plain_numbers(ColumnInput& input);

}  // namespace hogwild::sgd
