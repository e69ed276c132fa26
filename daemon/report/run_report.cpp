#include "daemon/report/run_report.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

/// Returns a warning that names the missing shards, if there are any.
std::optional<std::string> describe_absent_shards(const sgd::FinalRecord& record) {
  constexpr std::size_t kMaxNames = 5;
  std::vector<std::string> names;
  std::uint64_t rows = 0;
  for (const sgd::ShardResult& shard : record.shards) {
    rows += shard.shard.rows;
    if (!shard.is_missing) continue;

    if (names.size() < kMaxNames) {
      const std::string name =
          shard.holder.empty() ? sgd::hex(shard.shard.fingerprint) : shard.holder;
      names.push_back(fmt::format("{} ({:.2f} epochs)", name, shard.epochs));
    } else if (names.size() == kMaxNames) {
      names.emplace_back("others");
    }
  }

  if (names.empty()) return std::nullopt;
  return fmt::format(
      "{} of the {} training rows are missing, because the {} of {} did not come back online. As a "
      "result, the run ended early",
      record.rows_missing(), rows, names.size() == 1 ? "shard" : "shards", fmt::join(names, ", "));
}

/// Returns the contribution of each private shard (--shard) to the run that `record` ends.
std::vector<http::ShardInfo> list_shards(const sgd::FinalRecord& record) {
  std::vector<http::ShardInfo> shards;
  for (const sgd::ShardResult& result : record.shards) {
    shards.push_back({.fingerprint = sgd::hex(result.shard.fingerprint),
                      .node = result.holder.empty() ? std::nullopt : std::optional(result.holder),
                      .rows = result.shard.rows,
                      .epochs = result.epochs,
                      .absent = result.is_missing});
  }
  std::ranges::stable_sort(shards, node_name_less,
                           [](const http::ShardInfo& shard) { return shard.node.value_or(""); });
  return shards;
}

/// Adds the cluster-specific fields to `result`.
void add_cluster_result(const sgd::Run& run, http::ResultInfo& result) {
  const sgd::ReplicaStatus replica = run.replica_status();
  result.state_digest = sgd::hex(replica.digest);

  if (const auto& record = run.final_record()) {
    if (const auto warning = describe_absent_shards(*record); warning && !result.diverged) {
      result.advice = warning;
    }
    result.stop_reason = record->stop.text();
    result.rows_missing = record->rows_missing();
    result.shards = list_shards(*record);
  }

  result.sampling = to_sampling_info(replica);
  if (const auto outcome = run.outcome()) {
    result.outcome = outcome->name();
    result.outcome_reason = outcome->reason();
  }
  result.lost = run.confirmation().lost;
  result.may_differ = run.confirmation().may_differ;
  result.nodes = run.confirmation().confirmed;
}

}  // namespace

std::optional<http::SamplingInfo> to_sampling_info(const sgd::ReplicaStatus& replica) {
  if (replica.blocks_per_epoch == 0) return std::nullopt;
  return {{replica.closed_epochs, replica.blocks_per_epoch, replica.missed_blocks,
           replica.repeated_blocks}};
}

bool has_confirmed_result(const sgd::Run& run, sgd::PeerId id) {
  if (!run.final_record()) return false;
  if (id == run.local().id()) return run.phase() >= sgd::Phase::kConfirmed;

  // Unlike the list of peers, the participants include the members that have left.
  const std::vector<sgd::RunMember> members = run.local().participants().others();
  const auto member = std::ranges::find(members, id, &sgd::RunMember::id);
  return member != members.end() && member->confirmed_record == run.final_record()->id();
}

NodeReport make_node_report(const sgd::Run& run) {
  NodeReport report;
  report.version = version();
  if (run.spec() == nullptr) return report;

  const std::uint64_t updates = run.state()->updates();
  const auto& record = run.final_record();
  report = record ? make_job_report(*run.spec(), updates, record->result, record->history,
                                    record->stop.reason)
                  : make_job_report(*run.spec(), updates);

  if (const auto& resumed = run.state()->resumed()) {
    report.run->resumed_from = report.run->id;
    report.run->resumed_updates = resumed->updates;
  }
  add_cluster_result(run, report.result);
  return report;
}

}  // namespace hogwild::daemon
