#pragma once

#include <map>
#include <span>

#include "sgd/cluster/messages/snapshot.hpp"

namespace hogwild::sgd {

/// Detects members that keep delaying the reductions because of a slow CPU or network link.
///
/// Each member's times are summed over a *window* of at least kMinPaceWindow. A member is *late* if
/// the others would clearly have finished sooner without it, even after taking on its rows. It is
/// *slow* once it has been late in three consecutive windows. This rule ignores a single pause, as
/// well as noise that affects each member in turn.
///
/// Thread safety: network thread only.
class PaceMonitor {
 public:
  /// Maps each member to the fraction of all rows that it owns. Members without rows may be
  /// omitted.
  using Loads = std::map<PeerId, double>;

  /// `root` is the member that collects the reductions.
  explicit PaceMonitor(PeerId root) : root_(root) {}

  /// Records the `times` of one reduction. If this completes a window, returns a map from each slow
  /// member to the total delay, in seconds, that the member has caused since it was last on time.
  [[nodiscard]] std::map<PeerId, double> add(std::span<const ShareTime> times, const Loads& loads);

 private:
  struct Lateness {
    int windows = 0;    ///< The number of consecutive windows in which the member was late.
    double lost_s = 0;  ///< The total delay that the member caused in those windows.
  };

  [[nodiscard]] double estimate_time_without_slowest_s(const Loads& loads) const;
  [[nodiscard]] std::map<PeerId, double> close_window(const Loads& loads);

  PeerId root_;
  std::map<PeerId, double> window_s_;  ///< Each member's total time in the current window.
  std::map<PeerId, Lateness> late_;
};

/// Returns max(1, load of `member` / mean load). A member may take this many times longer than the
/// others without being considered slow, because any other member would need just as long to
/// process the same rows.
[[nodiscard]] double compute_overload(const PaceMonitor::Loads& loads, PeerId member);

}  // namespace hogwild::sgd
