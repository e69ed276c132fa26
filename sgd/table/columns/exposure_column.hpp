#pragma once

#include <memory>

#include "sgd/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column with the time or the size over which the label of each row was counted.
///
/// It divides the label and multiplies the sample weight. The Poisson loss of the resulting rate
/// equals the loss of the count with the offset ln(exposure), so the learner needs no offsets.
/// Column describes the members.
struct ExposureColumn {
  static constexpr ColumnTraits kTraits{
      .name = "exposure",
      .has_numbers = true,
      .is_weight = true,
      .needs_counts = true,
      .if_absent = "which is the exposure; add it, with the value 1 for counts per unit"};

  [[nodiscard]] static std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup);

  friend bool operator==(const ExposureColumn&, const ExposureColumn&) = default;
};

}  // namespace hogwild::sgd
