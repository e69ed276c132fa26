#pragma once

#include <cstdint>
#include <memory>
#include <utility>

#include "sgd/cluster/replica/replica.hpp"

namespace hogwild::sgd {

/// Copies the gradient sums in slices, so that a large model never blocks the network thread.
/// Evaluations, checkpoints and snapshots share one copy until the sums change.
///
/// Invariant: the copier does not keep a finished copy alive.
class SumsCopier {
 public:
  explicit SumsCopier(std::size_t slice_bytes) : slice_bytes_(slice_bytes) {}

  /// Copies the next slice of `sums`. Returns the finished copy, or null if more slices remain.
  [[nodiscard]] std::shared_ptr<const SumsSnapshot> try_copy(SharedSums& sums) {
    if (auto copy = last_copy_.lock(); copy && last_digest_ == sums.digest()) return copy;

    auto snapshot = sums.try_snapshot(slice_bytes_);
    if (!snapshot) return nullptr;

    auto copy = std::make_shared<const SumsSnapshot>(std::move(*snapshot));
    last_copy_ = copy;
    last_digest_ = sums.digest();
    return copy;
  }

 private:
  std::size_t slice_bytes_;
  std::weak_ptr<const SumsSnapshot> last_copy_;
  std::uint64_t last_digest_ = 0;
};

}  // namespace hogwild::sgd
