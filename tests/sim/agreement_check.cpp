#include "tests/sim/agreement_check.hpp"

#include <algorithm>

#include "membership/types/config.hpp"

namespace hogwild::sim {
namespace {

/// The shortest outage after which SWIM may declare a member dead.
constexpr Duration kMinOutage = membership::kSuspicionBase;
/// The longest time that two nodes may need after an outage to learn of each other's results: the
/// longest interval between SWIM's attempts to reconnect, with its jitter, and 2 s for the
/// messages.
constexpr Duration kMaxRecoveryTime =
    membership::kMaxReconnectInterval * 5 / 4 + std::chrono::seconds(2);

}  // namespace

void OutageLog::record_until(Instant now, const std::vector<std::size_t>& nodes,
                             FunctionRef<bool(std::size_t, std::size_t)> is_linked) {
  const Instant since = std::exchange(recorded_until_, now);
  if (now == since) return;

  const auto record_outage = [&](const Pair& pair) {
    Outage& outage = outages_[pair];
    if (since - outage.end > kMaxRecoveryTime) outage.length = {};
    const bool was_long = outage.length >= kMinOutage;
    outage.length += now - since;
    outage.end = now;
    if (was_long) {
      long_outages_[pair].end = now;
    } else if (outage.length >= kMinOutage) {
      long_outages_[pair] = {.long_since = now - (outage.length - kMinOutage), .end = now};
    }
  };

  // Take one connected group after the other out of `remaining`, by a breadth-first search.
  for (std::vector<std::size_t> remaining = nodes; !remaining.empty();) {
    std::vector<std::size_t> group{remaining.back()};
    remaining.pop_back();
    for (std::size_t i = 0; i < group.size(); ++i) {
      const auto linked = std::ranges::partition(
          remaining, [&](std::size_t other) { return !is_linked(group[i], other); });
      group.insert(group.end(), linked.begin(), linked.end());
      remaining.erase(linked.begin(), linked.end());
    }

    for (const std::size_t inside : group) {
      for (const std::size_t outside : remaining) record_outage(std::minmax(inside, outside));
    }
  }
}

void AgreementCheck::add_node(Instant now) {
  nodes_.push_back({.started_at = now, .cluster = nodes_.size()});
}

void AgreementCheck::note_contact(std::size_t client, std::size_t server) {
  const std::size_t kept = std::min(nodes_[client].cluster, nodes_[server].cluster);
  const std::size_t merged = std::max(nodes_[client].cluster, nodes_[server].cluster);
  for (Node& node : nodes_) {
    if (node.cluster == merged) node.cluster = kept;
  }
}

void AgreementCheck::note_run_entered(std::size_t node, Instant now) {
  if (!nodes_[node].entered_run_at) nodes_[node].entered_run_at = now;
}

/// Returns true if `second` comes from a separate execution of the job, of which `first` cannot
/// have known. Either the two clusters had not met when `first` was exported, or the holder of
/// `first` has exited, and the other node was started too late to get that result.
bool AgreementCheck::are_independent(const Entry& first, const ExportedResult& second) const {
  const std::size_t holder = first.result.node;
  if (!have_met(holder, second.node)) return true;

  const bool had_met =
      second.node < first.clusters.size() && first.clusters[second.node] == first.clusters[holder];
  if (had_met) return false;
  // A node that has yet to enter a run must still get the result, once it meets the holder.
  return !nodes_[holder].is_up || *nodes_[second.node].entered_run_at <= first.result.at;
}

/// Returns true if an outage may have kept `first` from reaching the node that exports `second`.
bool AgreementCheck::were_apart(const ExportedResult& first, const ExportedResult& second) const {
  // A node that loads its rows for longer than the holder stays up cannot get the result either.
  const bool has_holder_exited = !nodes_[first.node].is_up;
  if (has_holder_exited && *nodes_[second.node].entered_run_at > first.at) return true;

  // A holder that stays up must pass on its result as soon as the outage is over. The exception is
  // a run that has ended early, because the other side may rightly train on for any time.
  const bool must_pass_on = !has_holder_exited && !first.has_ended_early;
  const Instant earliest_end = (must_pass_on ? second.at : first.at) - kMaxRecoveryTime;

  return std::ranges::any_of(outages_.long_outages(), [&](const auto& outage) {
    const auto& [pair, times] = outage;
    // A process that starts once the sides have given each other up may join either side.
    const auto is_on_side = [&](std::size_t node, std::size_t side) {
      return node == side || nodes_[node].started_at >= times.long_since;
    };
    const auto separates = [&](std::size_t a, std::size_t b) {
      return is_on_side(a, pair.first) && is_on_side(b, pair.second);
    };
    return times.end >= earliest_end &&
           (separates(first.node, second.node) || separates(second.node, first.node));
  });
}

std::vector<std::string> AgreementCheck::add_result(const ExportedResult& result) {
  const bool is_new_result = std::ranges::none_of(
      results_, [&](const Entry& earlier) { return earlier.result.record == result.record; });

  std::vector<std::string> violations;
  bool is_excused = true;
  bool has_predecessor = false;
  for (const Entry& entry : results_) {
    const ExportedResult& earlier = entry.result;
    if (earlier.job_key != result.job_key) continue;
    has_predecessor = true;
    if (are_independent(entry, result)) continue;

    const std::string other = "node " + std::to_string(earlier.node);
    if (!were_apart(earlier, result)) {
      is_excused = false;
      if (is_new_result) violations.push_back("a second result, although it could reach " + other);
    }
    if (earlier.record != result.record && !earlier.has_warning && !result.has_warning) {
      violations.push_back("another result than " + other + ", and neither node warns");
    }
  }
  if (has_predecessor && is_excused) had_excuse_ = true;

  Entry& entry = results_.emplace_back(Entry{result, {}});
  for (const Node& node : nodes_) entry.clusters.push_back(node.cluster);
  return violations;
}

}  // namespace hogwild::sim
