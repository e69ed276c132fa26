#include "membership/view/suspicion.hpp"

#include <algorithm>
#include <cmath>

namespace hogwild::membership {

// Lifeguard's formula, for C confirmations (accusers besides the first) out of K expected:
//
//     timeout = max_timeout − (max_timeout − min_timeout) · min(1, log(C + 1) / log(K + 1))
Instant Suspicion::deadline() const {
  double fraction = 1;  // 0 gives the maximum timeout, and 1 the minimum.
  if (limits_.confirmations > 0) {
    fraction =
        std::min(1.0, std::log(double(accusers_)) / std::log(double(limits_.confirmations) + 1));
  }

  const auto span = static_cast<double>((limits_.max_timeout - limits_.min_timeout).count());
  const Duration timeout =
      limits_.max_timeout - Duration(static_cast<Duration::rep>(span * fraction));
  return std::max(earliest_deadline_, std::min(latest_deadline_, start_ + timeout));
}

void Suspicion::limit_confirmations(std::uint32_t confirmations) {
  limits_.confirmations = std::min(limits_.confirmations, confirmations);
}

void Suspicion::set_accusers(std::uint32_t accusers) { accusers_ = std::max(accusers_, accusers); }

void Suspicion::cap_deadline(Instant deadline) {
  latest_deadline_ = std::min(latest_deadline_, deadline);
}

void Suspicion::postpone(Instant deadline) {
  earliest_deadline_ = std::max(earliest_deadline_, deadline);
}

}  // namespace hogwild::membership
