#include "sgd/cluster/reduce/pace_monitor.hpp"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "sgd/cluster/member/timeouts.hpp"

namespace hogwild::sgd {
namespace {

double find_load(const PaceMonitor::Loads& loads, PeerId member) {
  return loads.contains(member) ? loads.at(member) : 0.0;
}

/// Returns for each member of the tree the lower median of the transfer times on its connections.
/// The key of the `root` is 0.
std::map<PeerId, float> find_usual_transfers_s(std::span<const ShareTime> times, PeerId root) {
  std::map<PeerId, std::vector<float>> connections;
  for (const ShareTime& time : times) {
    if (time.member == root) continue;
    for (const PeerId end : {time.member, time.parent}) connections[end].push_back(time.transfer_s);
  }

  std::map<PeerId, float> medians;
  for (auto& [member, transfers] : connections) {
    std::ranges::sort(transfers);
    medians[member] = transfers[(transfers.size() - 1) / 2];
  }
  return medians;
}

}  // namespace

double compute_overload(const PaceMonitor::Loads& loads, PeerId member) {
  return std::max(1.0, find_load(loads, member) * static_cast<double>(loads.size()));
}

std::map<PeerId, double> PaceMonitor::add(std::span<const ShareTime> times, const Loads& loads) {
  std::map<PeerId, float> usual_s = find_usual_transfers_s(times, root_);
  const float root_transfer_s = usual_s[0];

  bool is_full = false;
  for (const ShareTime& time : times) {
    // A member is charged only for the part of its transfer that exceeds the usual transfer of its
    // parent. The root's usual transfer is added for all members, because a reduction takes that
    // long with or without any of them.
    const float excess_s = std::max(0.0F, time.transfer_s - usual_s[time.parent]);
    double& total_s = window_s_[time.member];
    total_s += time.computing_s + excess_s + root_transfer_s;
    if (std::chrono::duration<double>(total_s) >= kMinPaceWindow) is_full = true;
  }
  return is_full ? close_window(loads) : std::map<PeerId, double>();
}

/// Returns the shortest time that the window would have taken without its k slowest members, for k
/// up to half of the members. The next slowest member then sets the pace, and its rows grow by the
/// factor 1 / (1 − load of the k members).
double PaceMonitor::estimate_time_without_slowest_s(const Loads& loads) const {
  std::vector<std::pair<double, PeerId>> slowest_first;
  for (const auto& [member, time_s] : window_s_) slowest_first.emplace_back(time_s, member);
  std::ranges::sort(slowest_first, std::greater{});

  double shortest_s = std::numeric_limits<double>::infinity();
  double kept_load = 1;
  for (std::size_t k = 1; 2 * k <= slowest_first.size(); ++k) {
    kept_load -= find_load(loads, slowest_first[k - 1].second);
    if (kept_load > 0) shortest_s = std::min(shortest_s, slowest_first[k].first / kept_load);
  }
  return shortest_s;
}

/// Judges each member's time in the window, and starts a new window. Returns the slow members, each
/// with the seconds that it has cost.
///
/// `window_s_` has the seconds that each member has spent on the recent passes over the rows. A
/// member is slow if it exceeds its fair time in several windows in a row.
std::map<PeerId, double> PaceMonitor::close_window(const Loads& loads) {
  // Both values are heuristics. Lower values relieve a slow member sooner, but also react to noise.
  constexpr double kMargin = 1.25;  // Partitions cannot be divided evenly.
  constexpr int kMinLateWindows = 3;

  const double possible_s = estimate_time_without_slowest_s(loads);
  std::map<PeerId, double> slow;
  for (const auto& [member, time_s] : window_s_) {
    // The time that the cluster could achieve, scaled for a member that has more work than others.
    const double fair_s = possible_s * compute_overload(loads, member);
    if (time_s <= kMargin * fair_s) {
      late_.erase(member);
      continue;
    }

    Lateness& lateness = late_[member];
    lateness.lost_s += time_s - fair_s;
    ++lateness.windows;
    if (lateness.windows >= kMinLateWindows) slow[member] = lateness.lost_s;
  }

  window_s_.clear();
  return slow;
}

}  // namespace hogwild::sgd
