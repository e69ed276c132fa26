#pragma once

#include <cstddef>

namespace hogwild::sgd {

/// Returns the number of hash bits at which few values share a bucket, if `used_share` of the
/// 2^`bits` buckets are in use. Returns `bits` if they suffice. The result depends on the data
/// alone, so that all nodes agree on it.
[[nodiscard]] unsigned estimate_needed_hash_bits(unsigned bits, double used_share);

/// Returns the most hash bits that are used without --hash, for a model with that many `outputs`.
[[nodiscard]] unsigned limit_automatic_hash_bits(std::size_t outputs);

}  // namespace hogwild::sgd
