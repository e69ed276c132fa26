#include "tests/sim/standby_check.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sim {
namespace {

using namespace std::chrono_literals;

/// A speed is a moving average, so a member may be demoted this long after its impairment.
constexpr Duration kMaxVerdictDelay = 5s;
/// A member may stay on standby for as long as it was impaired plus kBaseStandbyAfterRecovery, but
/// not for longer than kMaxStandbyAfterRecovery.
constexpr Duration kBaseStandbyAfterRecovery = 20s;
constexpr Duration kMaxStandbyAfterRecovery = 125s;

}  // namespace

const char* StandbyCheck::observe(const Observation& state, Instant now) {
  if (state.is_impaired) {
    first_impaired_at_ = first_impaired_at_.value_or(now);
    last_impaired_at_ = now;
  }
  const bool was_on_standby = std::exchange(was_on_standby_, state.is_on_standby);
  const Duration healthy_for = now - last_impaired_at_;
  if (!state.is_on_standby) {
    // A later impairment of a recovered member is judged by its own length.
    if (healthy_for > kMaxVerdictDelay && !was_on_standby) first_impaired_at_.reset();
    return nullptr;
  }

  if (!was_on_standby) {
    const bool has_cause = first_impaired_at_ && healthy_for <= kMaxVerdictDelay;
    return has_cause ? nullptr : "went on standby although it is healthy";
  }
  if (!first_impaired_at_ || !state.is_in_sgd) return nullptr;

  const Duration impaired_for = last_impaired_at_ - *first_impaired_at_;
  const bool is_overdue =
      healthy_for > std::min(impaired_for + kBaseStandbyAfterRecovery, kMaxStandbyAfterRecovery);
  return is_overdue ? "stays on standby although it has recovered" : nullptr;
}

}  // namespace hogwild::sim
