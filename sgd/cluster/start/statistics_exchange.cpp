#include "sgd/cluster/start/statistics_exchange.hpp"

#include <algorithm>
#include <map>
#include <numeric>
#include <ranges>
#include <utility>

#include "sgd/input/table/fitting/shard_statistics.hpp"
#include "sgd/input/table/recipe/zone_rules.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/pattern_rule.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if segments should be handed out in batches, so that fast `readers` parse more of
/// them. A small share is read so quickly that network delays would decide, and not the readers'
/// speed.
bool should_balance_reading(const LocalMember& local, std::size_t readers) {
  // The size above which balancing is worth its extra round trips. This member hands out every
  // batch itself, so a round trip takes longer with each reader. The values are heuristics.
  constexpr std::uint64_t kMinShareBytes = 8U << 20U;
  constexpr std::uint64_t kMinShareBytesPerReader = 1U << 20U;
  const std::uint64_t min_share_bytes = std::max(kMinShareBytes, readers * kMinShareBytesPerReader);
  const std::vector<std::uint64_t>& bytes = local.data()->segment_bytes;
  return readers > 1 && !local.settings().is_reproducible() &&
         std::reduce(bytes.begin(), bytes.end()) >= readers * min_share_bytes;
}

}  // namespace

std::optional<StatisticsExchange::Obstacle> StatisticsExchange::step(
    const std::vector<PeerId>& readers, Instant now, RunOutbox& out) {
  if (auto wait = await_statistics(readers, now, out)) return std::move(*wait);
  if (auto wait = await_own_review(now, out)) return std::move(*wait);
  if (auto obstacle = agree_on_recipe(now)) return obstacle;
  if (auto refusal = validate_zone_rules()) return std::move(*refusal);
  if (ask_for_class_pairs()) return with_timer(wait_for_own_data(), now);
  return std::nullopt;
}

void StatisticsExchange::complete_plan(Instant now, RunPlan& plan) const {
  const LocalData& data = *local_.data();
  plan.summaries = total_ ? total_->summaries : std::vector{data.summary};
  plan.partitions = collector_.partitions();

  const bool is_split = data.files_id != 0;
  if (is_split) {
    // The members have read in parallel, so one member alone would need this much time. They have
    // read their segments once for each round of evidence.
    const std::size_t readings = std::max<std::size_t>(1, request_->evidence.size());
    const auto elapsed_ms = (now - reading_since_) / std::chrono::milliseconds(1);
    plan.reading_time_ms =
        static_cast<std::uint64_t>(elapsed_ms) * plan.initial_members.size() / readings;
  }
}

/// Returns the partitions whose statistics must be collected: the segments of the input, or the
/// shards of the `readers`. Returns none if this member has read all rows, and so has their
/// statistics.
std::vector<Partition> StatisticsExchange::list_partitions(
    const std::vector<PeerId>& readers) const {
  std::vector<Partition> partitions;
  for (const std::uint64_t bytes : local_.data()->segment_bytes) {
    partitions.push_back({.bytes = bytes});
  }
  if (!local_.data()->shard) return partitions;

  for (const PeerId id : readers) {
    if (const auto shard = local_.find_shard(id)) {
      partitions.push_back({.rows = shard->rows, .shard = shard});
    }
  }
  return partitions;
}

/// Collects the statistics of all partitions from the `readers`, which takes a few
/// reductions. Returns nothing once `total_` is complete or is not needed.
///
/// A reduction is one request to all readers. start_reduction() clears `total_`, and the collector
/// returns a value for it once all answers are in.
std::optional<Wait> StatisticsExchange::await_statistics(const std::vector<PeerId>& readers,
                                                         Instant now, RunOutbox& out) {
  std::vector<Partition> partitions = list_partitions(readers);
  if (partitions.empty()) return std::nullopt;

  // Start, or start over if the set of shards has changed.
  if (partitions_ != partitions) {
    partitions_ = partitions;
    reading_since_ = now;
    collector_.reset(ReduceFormat(), ReduceOwners(local_, std::move(partitions)));
    const bool is_balanced = should_balance_reading(local_, readers.size());
    start_reduction({.kind = is_balanced ? ReduceKind::kReading : ReduceKind::kStatistics});
  }
  if (!total_) total_ = collector_.on_tick(readers, now, out);

  // A kReading reduction only parses the segments, so ask for their statistics next.
  const bool has_only_parsed = total_ && total_->summaries.empty();
  if (has_only_parsed) {
    start_reduction({.kind = ReduceKind::kStatistics});
    total_ = collector_.on_tick(readers, now, out);
  }

  if (ask_to_review_evidence()) total_ = collector_.on_tick(readers, now, out);

  // To leave out the held-out rows, members must know at which row each segment starts. The first
  // statistics have only counted the rows, so ask again with these starts.
  if (total_ && local_.settings().needs_segment_starts() && request_->segment_starts.empty()) {
    start_reduction({.kind = ReduceKind::kStatistics,
                     .segment_starts = find_segment_starts(total_->summaries)});
    total_ = collector_.on_tick(readers, now, out);
  }

  if (total_) return std::nullopt;
  return with_timer(wait_for_readers(), now);
}

/// If the readers have answered with evidence on their recipe, merges it, and sends it back to them
/// in the next request. Returns true if it has started that reduction.
bool StatisticsExchange::ask_to_review_evidence() {
  if (!total_) return false;
  std::vector<SharedEvidence> parts;
  for (const auto& summary : total_->summaries) parts.push_back(summary->evidence);
  const SharedEvidence merged = merge_evidence(std::move(parts));
  if (!merged) return false;

  // If the evidence confirms the recipe, the rows that the readers have counted stay valid.
  ReduceRequest request{.kind = ReduceKind::kStatistics,
                        .evidence = add_round(request_->evidence, *merged)};
  if (local_.settings().needs_segment_starts()) {
    request.segment_starts = find_segment_starts(total_->summaries);
  }
  start_reduction(std::move(request));
  return true;
}

/// Makes sure that this member has the confirmed recipe, which the run will get. It may have had no
/// segments to read, or may since have answered another creator. Returns nothing once it has.
std::optional<Wait> StatisticsExchange::await_own_review(Instant now, RunOutbox& out) {
  if (!request_ || request_->evidence.empty()) return std::nullopt;
  if (local_.data()->evidence_id == identify_rounds(request_->evidence)) return std::nullopt;

  if (!local_.awaits_data()) {
    local_.request_data(command::ComputeStatistics{.segments = {}, .evidence = request_->evidence},
                        out);
  }
  return with_timer(wait_for_own_data(), now);
}

/// Returns the wait for the members whose statistics are missing. If some of them fail, this member
/// stops announcing its task, so that another creator that may reach them takes over.
Wait StatisticsExchange::wait_for_readers() {
  const Peers& peers = local_.peers();
  std::vector<PeerId> awaited = collector_.list_failing_members();
  is_collecting_ = awaited.empty();
  if (is_collecting_) awaited = collector_.list_awaited_members();
  std::erase_if(awaited, [&](PeerId id) { return !peers.contains(id); });

  if (local_.awaits_data() || awaited.empty()) return wait_for_own_data();
  Wait wait = peers.wait_for_transfer("the data statistics", awaited);
  wait.reason = Wait::Reason::kPeers;  // Unlike kTransfer, this counts their reading as progress.
  return wait;
}

/// Drops the last total, and starts the next reduction over `partitions_`.
void StatisticsExchange::start_reduction(ReduceRequest request) {
  total_.reset();
  request_ = std::make_shared<const ReduceRequest>(std::move(request));
  collector_.start(request_);
  local_.ticks().note_step();
}

/// Advances the rounds in which nodes with CSV or text shards agree on one recipe, the conversion
/// from columns to features. Merges their answers to the last request, and
/// sends the result back as the next request. Returns nothing once they agree, or need no recipe.
std::optional<StatisticsExchange::Obstacle> StatisticsExchange::agree_on_recipe(Instant now) {
  if (!total_) return std::nullopt;

  // Order the answers by fingerprint, so that every creator merges them in the same order.
  std::map<std::uint64_t, SharedShardStatistics> by_shard;
  for (const auto& summary : total_->summaries) {
    if (summary->shard_statistics) by_shard[summary->fingerprint] = summary->shard_statistics;
  }
  if (by_shard.empty()) return std::nullopt;
  if (by_shard.size() < total_->summaries.size()) {
    return Refusal{
        "some shards are CSV or text, but others are already converted; start all nodes with the "
        "--recipe that was used to convert them"};
  }

  const auto values = by_shard | std::views::values;
  auto merged =
      plan_next_round(request_->shard_statistics, std::vector(values.begin(), values.end()));
  if (!merged) return Refusal{std::move(merged.error())};
  SharedShardStatistics next_request = std::move(*merged);  // Null after the last round.

  // The run gets this member's recipe. If this member has since answered another creator, its
  // recipe may differ from the agreed recipe, and the rounds start over.
  const LocalData& own = *local_.data();
  const bool is_agreed = !next_request && own.shares_shard_statistics() &&
                         own.summary->shard_statistics->id == request_->shard_statistics->id;
  if (is_agreed) return std::nullopt;

  start_reduction({.kind = ReduceKind::kStatistics, .shard_statistics = std::move(next_request)});
  return with_timer(wait_for_own_data(), now);
}

/// Refuses statistics of rows whose local times would be different with this member's time zone
/// rules, which the run will get.
std::optional<Refusal> StatisticsExchange::validate_zone_rules() const {
  const SharedRecipe& recipe = local_.data()->recipe;
  if (!total_ || !recipe) return std::nullopt;

  for (const auto& summary : total_->summaries) {
    if (const Column* const column = find_disputed_zone(summary->ranges, *recipe)) {
      return Refusal{"the nodes have different rules for the time zone of the column \"" +
                     column->name +
                     "\", and so disagree on its hours; install the same version of tzdata on all "
                     "nodes"};
    }
  }
  return std::nullopt;
}

/// Repeats the last request with ReduceRequest::needs_class_pairs, if the complete statistics show
/// that the job needs these pairs. Returns true if it has started that reduction.
bool StatisticsExchange::ask_for_class_pairs() {
  if (!total_ || request_->needs_class_pairs) return false;
  std::vector<const DataSummary*> summaries;
  for (const auto& summary : total_->summaries) summaries.push_back(summary.get());
  if (!needs_class_pairs(local_.settings(), *local_.data(), summaries)) return false;

  ReduceRequest request = *request_;
  request.needs_class_pairs = true;
  if (local_.settings().holdout > 0) {
    request.segment_starts = find_segment_starts(total_->summaries);
  }
  start_reduction(std::move(request));
  return true;
}

}  // namespace hogwild::sgd
