#pragma once

// Without --hash, the number of hash bits is chosen before the rows are read. The sample shows how
// many different values are hashed, and how fast new values still appear. Both are extrapolated to
// the size of the input. An overestimate costs little, because only the buckets in use get weights.

#include <cstddef>
#include <cstdint>

#include "sgd/input/table/recipe/recipe_types.hpp"
#include "sgd/input/table/stats/bucket_probe.hpp"

namespace hogwild::sgd {

struct TableSample;

/// The statistics from which the number of hash bits is chosen. Shards merge theirs.
struct HashDemand {
  BucketProbe buckets{};      ///< The buckets that the chunks of the sample use.
  double sampled_rows = 0.0;  ///< The rows of these chunks.
  double rows = 0.0;          ///< The rows of the whole input, which may be an estimate.
  /// The smallest RecipeOptions::memory_bytes of the processes that will train.
  std::uint64_t memory_bytes = UINT64_MAX;

  /// Adds the statistics of other rows.
  void merge(const HashDemand& other);
};

/// Encodes or decodes `demand`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, HashDemand& demand);

/// Returns the buckets that the categories and the crosses of `recipe` use in `sample`. Words are
/// left out, because summarize_sample() finds their buckets. The result does not depend on the
/// number of threads.
[[nodiscard]] BucketProbe probe_categories(const TableSample& sample, Recipe recipe,
                                           unsigned threads);

/// Returns the number of bits at which few of the hashed values share a bucket. `demand` must have
/// been measured with `min_bits`, which is also the lowest result. The model has `outputs` weights
/// per feature. Its size is bounded, but the memory is not considered.
[[nodiscard]] unsigned choose_hash_bits(const HashDemand& demand, unsigned min_bits,
                                        std::size_t outputs);

/// Works like choose_hash_bits(), but stays within the memory of `demand`. The model also has
/// `listed_features`, which are not hashed.
[[nodiscard]] unsigned choose_affordable_hash_bits(const HashDemand& demand, unsigned min_bits,
                                                   std::size_t outputs,
                                                   std::uint32_t listed_features);

/// Returns the number of hash bits at which few values share a bucket, if `used_share` of the
/// 2^`bits` buckets are in use. Returns `bits` if they suffice.
[[nodiscard]] unsigned estimate_needed_hash_bits(unsigned bits, double used_share);

}  // namespace hogwild::sgd
