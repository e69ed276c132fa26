#include "daemon/core/link_loss.hpp"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace hogwild::daemon {

// The limits in this file are heuristics that balance missed lossy links against false alarms.

void LinkLoss::end_period(DeliveryReceipt total, bool was_busy) {
  constexpr std::int32_t kMinDatagrams = 10;
  const DeliveryReceipt before = std::exchange(total_, total).value_or(total);
  // The counters wrap around, and a receipt that was overtaken makes them fall.
  const auto sent = static_cast<std::int32_t>(total.sent - before.sent);
  const auto arrived = static_cast<std::int32_t>(total.arrived - before.arrived);

  sent_ = sent >= kMinDatagrams && !was_busy ? sent : 0;
  lost_ = std::clamp(sent_ - arrived, 0.0, sent_);
  if (sent_ > 0) last_loss_ = lost_ / sent_;
}

void LinkLoss::compare(std::span<LinkLoss* const> links) {
  constexpr double kMinLoss = 0.05;
  constexpr double kMinLossOverUsual = 3;
  constexpr std::size_t kMinBadPeriods = 3;

  // The usual loss is the lower median. A small sample cannot show that a link loses nothing, so
  // one more datagram counts as lost.
  std::vector<double> losses;
  for (const LinkLoss* link : links) {
    if (link->sent_ > 0) losses.push_back((link->lost_ + 1) / link->sent_);
  }
  std::ranges::sort(losses);
  const double usual_loss = losses.empty() ? 0 : losses[(losses.size() - 1) / 2];

  for (LinkLoss* link : links) {
    const bool is_bad = link->lost_ > (kMinLoss + kMinLossOverUsual * usual_loss) * link->sent_;
    link->bad_periods_ <<= 1;
    link->bad_periods_[0] = is_bad;

    // Congestion control makes the loss come and go, so a fault ends only after a longer calm.
    if (is_bad && link->bad_periods_.count() >= kMinBadPeriods) {
      link->excessive_loss_ = link->last_loss_;
    } else if (link->bad_periods_.none()) {
      link->excessive_loss_.reset();
    }
  }
}

}  // namespace hogwild::daemon
