#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <utility>

#include "sgd/input/table/stats/table_stats.hpp"

namespace hogwild::sgd {

/// Adds up the TableStats of the segments of an input, which may arrive in any order.
///
/// The statistics of a small file take more memory than its rows, so consecutive segments are
/// merged as early as possible.
/// Thread safety: not thread-safe.
class SegmentStats {
 public:
  /// Creates an empty accumulator. Normally, a segment is only merged after all earlier segments,
  /// so that rounding does not depend on the order of arrival. If `expects_gaps` is true, adjacent
  /// segments are merged without waiting for earlier ones. The counts, ranges and first occurrences
  /// are still exact in that case.
  explicit SegmentStats(bool expects_gaps) : expects_gaps_(expects_gaps) {}

  /// Adds `stats`, which must cover all rows of `segment`. Does nothing if that segment has already
  /// been added.
  void add(std::size_t segment, TableStats stats) {
    const auto next = runs_.upper_bound(segment);
    if (next != runs_.begin() && segment < std::prev(next)->second.end) return;

    const auto added = runs_.emplace_hint(next, segment, Run{segment + 1, std::move(stats)});
    extend(added);
    if (added != runs_.begin()) extend(std::prev(added));
  }

  [[nodiscard]] bool has_unlabeled_records() const {
    return std::ranges::any_of(
        runs_, [](const auto& run) { return run.second.stats.unlabeled.count > 0; });
  }

  /// Returns the statistics of all added segments, and clears this object.
  [[nodiscard]] TableStats take() {
    TableStats all;
    for (auto& [first, run] : runs_) all.merge(std::move(run.stats));
    clear();
    return all;
  }

  void clear() { runs_.clear(); }

 private:
  /// The merged statistics of consecutive segments.
  struct Run {
    std::size_t end;  ///< One past the last segment.
    TableStats stats;
  };
  using Runs = std::map<std::size_t, Run>;  ///< Keyed by first segment.

  /// Merges the run at `position` with the runs that immediately follow it, unless it is still
  /// waiting for earlier segments.
  void extend(Runs::iterator position) {
    auto& [first, run] = *position;
    if (first != 0 && !expects_gaps_) return;
    while (auto next = runs_.extract(run.end)) {
      run.end = next.mapped().end;
      run.stats.merge(std::move(next.mapped().stats));
    }
  }

  bool expects_gaps_;
  Runs runs_;
};

}  // namespace hogwild::sgd
