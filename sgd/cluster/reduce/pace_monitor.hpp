#pragma once

#include <map>
#include <span>

#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Finds the members that keep delaying the reductions, because of their CPU or their link.
///
/// It adds up each member's times over a *window* of at least kMinPaceWindow. A member is *late* if
/// the others would clearly have been faster without it, even with its rows on top of their own. It
/// is *slow* once it has been late in three consecutive windows. So neither one pause counts, nor
/// noise that hits all members in turn.
///
/// Thread safety: network thread only.
class PaceMonitor {
 public:
  /// The fraction of all rows that each member owns. Members without rows may be missing.
  using Loads = std::map<PeerId, double>;

  /// `root` is the member that collects the reductions.
  explicit PaceMonitor(PeerId root) : root_(root) {}

  /// Records the `times` of one reduction. If that ends a window, returns the slow members, and for
  /// each the seconds that it has cost since it was last on time.
  [[nodiscard]] std::map<PeerId, double> add(std::span<const ShareTime> times, const Loads& loads);

 private:
  struct Lateness {
    int windows = 0;    ///< The number of consecutive windows in which the member was late.
    double lost_s = 0;  ///< The time that it has cost in these windows.
  };

  [[nodiscard]] double estimate_time_without_slowest_s(const Loads& loads) const;
  [[nodiscard]] std::map<PeerId, double> close_window(const Loads& loads);

  PeerId root_;
  std::map<PeerId, double> window_s_;  ///< Each member's total time in the current window.
  std::map<PeerId, Lateness> late_;
};

/// Returns max(1, load of `member` / mean load). A member that takes this many times as long as the
/// others is not slow, because its rows would take as long elsewhere.
[[nodiscard]] double compute_overload(const PaceMonitor::Loads& loads, PeerId member);

}  // namespace hogwild::sgd
