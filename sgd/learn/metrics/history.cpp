#include "sgd/learn/metrics/history.hpp"

#include <algorithm>
#include <array>

namespace hogwild::sgd {

double next_milestone_epoch(double epoch) {
  constexpr std::array kFirstMilestones = {0.1, 0.2, 0.5, 1.0, 2.0, 3.0, 4.0, 5.0};
  if (const auto first = std::ranges::upper_bound(kFirstMilestones, epoch);
      first != kFirstMilestones.end()) {
    return *first;
  }

  // Later milestones are 1, 2 and 5 times a power of ten.
  double unit = 10.0;
  while (5.0 * unit <= epoch) unit *= 10.0;
  if (epoch < unit) return unit;
  return epoch < 2.0 * unit ? 2.0 * unit : 5.0 * unit;
}

bool can_add_history_point(std::span<const HistoryPoint> points, std::uint64_t updates) {
  if (points.size() < kMaxHistoryPoints / 2) return true;

  constexpr std::size_t kFinalPoints = 2;  // The end of SGD, and the refined model.
  const bool has_room = points.size() + kFinalPoints < kMaxHistoryPoints;
  const std::uint64_t last = points.back().updates;
  const bool has_advanced = updates > last && updates - last >= last / 5000;  // 0.02 %
  return has_room && has_advanced;
}

void code(Codec& codec, HistoryPoint& point) {
  codec.fixed(point.t_seconds);
  codec.counter(point.updates, point.exact_passes);
  codec.fixed(point.train_loss, point.train_accuracy, point.test_loss, point.test_accuracy,
              point.test_rmse, point.test_r2);
}

}  // namespace hogwild::sgd
