#include "daemon/report/run_timeline.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <utility>

namespace hogwild::daemon {
namespace {

/// Rates come from other nodes. This limit keeps them within the integers that JSON parsers handle.
constexpr double kMaxRowsPerSecond = 1e15;

bool is_valid_period(double begin_s, double end_s) {
  return 0 <= begin_s && begin_s < end_s && std::isfinite(end_s);
}

/// Replaces each pair of adjacent values by their sum.
void merge_pairs(std::vector<double>& values) {
  std::vector<double> merged((values.size() + 1) / 2);
  for (std::size_t i = 0; i < values.size(); ++i) merged[i / 2] += values[i];
  values = std::move(merged);
}

}  // namespace

void RunTimeline::add_rates(double begin_s, double end_s, std::span<const NodeRate> rates) {
  if (!is_valid_period(begin_s, end_s)) return;
  extend_to(end_s);
  accumulate(observed_s_, begin_s, end_s, /*per_second=*/1);
  for (const NodeRate& rate : rates) {
    if (rate.rows_per_second > 0) {
      accumulate(find_or_add_series(rate.name).rows, begin_s, end_s, rate.rows_per_second);
    }
  }
}

void RunTimeline::add_event(http::TimelineEvent event) {
  events_.push_back(std::move(event));
  if (events_.size() > kMaxEvents) events_.pop_front();
}

http::Timeline RunTimeline::to_response() const {
  http::Timeline timeline{interval_s_, end_s_, {}, {events_.begin(), events_.end()}};
  for (const Series& series : series_) {
    http::NodeThroughput node{series.name, {}};
    node.updates_per_second.resize(observed_s_.size());
    for (std::size_t i = 0; i < observed_s_.size(); ++i) {
      if (observed_s_[i] == 0) continue;
      const double mean = std::fmin(series.rows[i] / observed_s_[i], kMaxRowsPerSecond);
      node.updates_per_second[i] = static_cast<std::uint64_t>(std::round(mean));
    }
    timeline.nodes.push_back(std::move(node));
  }
  return timeline;
}

void RunTimeline::extend_to(double end_s) {
  end_s_ = std::max(end_s_, end_s);
  while (end_s_ / interval_s_ > static_cast<double>(kMaxIntervals)) {
    interval_s_ *= 2;
    merge_pairs(observed_s_);
    for (Series& series : series_) merge_pairs(series.rows);
  }

  observed_s_.resize(static_cast<std::size_t>(std::ceil(end_s_ / interval_s_)));
  for (Series& series : series_) series.rows.resize(observed_s_.size());
}

/// Returns the series of the node `name`.
/// Beyond kMaxNodes, new nodes share the series without a name.
RunTimeline::Series& RunTimeline::find_or_add_series(const std::optional<std::string>& name) {
  const auto found = std::ranges::find(series_, name, &Series::name);
  if (found != series_.end()) return *found;
  if (name && series_.size() >= kMaxNodes) return find_or_add_series(std::nullopt);
  series_.push_back({name, std::vector<double>(observed_s_.size())});
  return series_.back();
}

void RunTimeline::accumulate(std::vector<double>& totals, double begin_s, double end_s,
                             double per_second) const {
  for (auto i = static_cast<std::size_t>(begin_s / interval_s_); i < totals.size(); ++i) {
    const double start_s = static_cast<double>(i) * interval_s_;
    if (start_s >= end_s) break;
    const double overlap_s = std::min(end_s, start_s + interval_s_) - std::max(begin_s, start_s);
    totals[i] += per_second * overlap_s;
  }
}

}  // namespace hogwild::daemon
