#pragma once

#include <memory>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// An exposure column: the duration or size over which each row's label was counted.
///
/// The label is divided by the exposure, and the sample weight is multiplied by it. The Poisson
/// loss of the resulting rate equals the loss of the count with the offset ln(exposure), so the
/// learner does not need to support offsets.
/// See Column for the documentation of the methods.
struct ExposureColumn {
  static constexpr ColumnTraits kTraits{.name = "exposure",
                                        .has_numbers = true,
                                        .is_weight = true,
                                        .needs_counts = true,
                                        .if_absent =
                                            "which is the exposure column; add it, and set it to 1 "
                                            "if you want counts per unit of exposure"};

  [[nodiscard]] static std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup);

  friend bool operator==(const ExposureColumn&, const ExposureColumn&) = default;
};

}  // namespace hogwild::sgd
