#pragma once

#include <cstdint>

#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// Returns a Source that generates `row_count` rows of the synthetic data set `synth:rcv1`.
///
/// Like RCV1, it has 47,236 features and unit-norm rows of about 76 nonzeros. Values have six
/// significant digits, so they survive a round trip through text. A row depends only on the seed,
/// the split and the row index, so a smaller set is a prefix of a larger one. The output must never
/// change.
[[nodiscard]] std::unique_ptr<Source> open_synthetic_rcv1(std::uint64_t row_count,
                                                          std::uint64_t seed, DataSplit split);

}  // namespace hogwild::sgd
