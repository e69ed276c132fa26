#include "sgd/learn/rule/gradient_sums.hpp"

#include <iterator>
#include <utility>

namespace hogwild::sgd {

ReplaceableSums::Lease ReplaceableSums::lease() const {
  for (;;) {
    const Entry* const entry = current_.load();
    entry->readers.fetch_add(1);
    Lease lease(entry);
    if (is_current(*entry)) return lease;
  }
}

void ReplaceableSums::replace(GradientSums sums) {
  if (free_.empty()) free_.emplace_back();
  used_.splice(used_.end(), free_, free_.begin());

  static_cast<GradientSums&>(used_.back()) = std::move(sums);
  current_.store(&used_.back());
  free_unused();
}

void ReplaceableSums::free_unused() {
  for (auto next = used_.begin(); std::next(next) != used_.end();) {
    const auto entry = next++;
    if (entry->readers.load() != 0) continue;
    static_cast<GradientSums&>(*entry) = {};
    free_.splice(free_.end(), used_, entry);
  }
}

}  // namespace hogwild::sgd
