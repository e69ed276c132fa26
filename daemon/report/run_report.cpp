#include "daemon/report/run_report.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>

#include "daemon/os/version.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/job/exact_finish.hpp"

namespace hogwild::daemon {
namespace {

void add_final_record(const sgd::RunSpec& run, const sgd::FinalRecord& record,
                      ReportedResult& result) {
  const sgd::RunResult& final_result = record.result;
  result.test_accuracy = final_result.test_accuracy;
  result.test_loss = final_result.test_loss;
  if (result.micro_f1) result.micro_f1 = final_result.micro_f1;
  if (result.macro_f1) result.macro_f1 = final_result.macro_f1;
  result.measures = make_metrics_report(final_result.metrics, run.constants.labels.labels);
  result.objective = final_result.objective;
  if (final_result.solution) result.optimality_gap = final_result.solution->gap;
  result.elapsed_seconds = final_result.elapsed_s;
  result.stop_reason = record.stop.reason;
  result.advice = diagnose_final_model(run, record);
  result.diverged = final_result.has_diverged;
  result.missing_rows = record.missing_rows();
  result.shards = list_shards(record);
}

ReportedResult make_result(const sgd::Run& run) {
  const sgd::RunSpec& spec = *run.spec();
  const sgd::Replica& replica = *run.replica();
  ReportedResult result;
  result.state_digest = sgd::hex(replica.digest());
  result.updates = replica.sums().updates();
  result.epochs = static_cast<double>(*result.updates) / static_cast<double>(spec.trained_rows());
  if (spec.constants.labels.is_multilabel) result.micro_f1 = result.macro_f1 = sgd::kUnknown;
  if (run.final_record()) add_final_record(spec, *run.final_record(), result);
  result.sampling = to_sampling_info(replica);
  if (const auto outcome = run.outcome()) {
    result.outcome = outcome->name();
    result.outcome_reason = outcome->reason();
    result.partial = !outcome->has_majority;
  }
  result.unreached = run.confirmation().unreached;
  result.lost = run.confirmation().lost;
  result.nodes = run.confirmation().confirmed;
  return result;
}

/// Returns a warning that names the shards which missed a part of the run, if there are any.
std::optional<std::string> describe_absent_shards(const sgd::FinalRecord& record) {
  constexpr std::size_t kMaxNames = 5;
  std::vector<std::string> names;
  std::uint64_t rows = 0;
  for (const sgd::ShardResult& shard : record.shards) {
    rows += shard.shard.rows;
    if (!shard.was_absent() || names.size() > kMaxNames) continue;
    const std::string name =
        shard.holder.empty() ? sgd::hex(shard.shard.fingerprint) : shard.holder;
    names.push_back(names.size() == kMaxNames
                        ? "others"
                        : fmt::format("{} ({:.2f} epochs)", name, shard.epochs()));
  }
  if (names.empty()) return std::nullopt;
  const std::string missing = record.missing_rows() == 0
                                  ? ""
                                  : fmt::format("{} of the {} training rows are missing, because ",
                                                record.missing_rows(), rows);
  return fmt::format(
      "{}the {} of {} {} absent for a part of the run; the model may fit these rows badly", missing,
      names.size() == 1 ? "shard" : "shards", fmt::join(names, ", "),
      names.size() == 1 ? "was" : "were");
}

}  // namespace

std::vector<http::ShardInfo> list_shards(const sgd::FinalRecord& record) {
  std::vector<http::ShardInfo> shards;
  for (const sgd::ShardResult& result : record.shards) {
    shards.push_back({sgd::hex(result.shard.fingerprint),
                      result.holder.empty() ? std::nullopt : std::optional(result.holder),
                      result.shard.rows, result.epochs(), result.was_absent()});
  }
  std::ranges::stable_sort(shards, node_name_less,
                           [](const http::ShardInfo& shard) { return shard.node.value_or(""); });
  return shards;
}

std::optional<std::string> diagnose_final_model(const sgd::RunSpec& run,
                                                const sgd::FinalRecord& record) {
  if (record.result.has_diverged) return std::string(sgd::kDivergedWarning);
  if (auto warning = describe_absent_shards(record)) return warning;
  sgd::RecentLosses losses;
  const std::string& reason = record.stop.reason;
  if (!record.result.solution &&
      (reason == "epochs" || reason == "updates" || reason == "max_time")) {
    if (auto warning = sgd::describe_excess(run, record.result.excess); !warning.empty())
      return warning;
    // With private test rows, the last point covers other rows than the points before it.
    for (const auto& point : record.history)
      losses.add(point.train_loss, run.settings.has_private_test ? sgd::kUnknown : point.test_loss);
  }
  std::string advice = sgd::diagnose_model(losses, record.result.metrics);
  return advice.empty() ? std::nullopt : std::optional(std::move(advice));
}

std::optional<http::SamplingInfo> to_sampling_info(const sgd::Replica& replica) {
  const sgd::BlockCounts& counts = replica.block_counts();
  if (counts.blocks_per_epoch() == 0) return std::nullopt;
  return {{counts.closed_epochs(), counts.blocks_per_epoch(), counts.missed_blocks(),
           counts.repeated_blocks()}};
}

NodeReport make_node_report(const sgd::Run& run) {
  NodeReport report;
  report.version = version();
  if (run.spec() == nullptr) return report;
  const sgd::RunSpec& spec = *run.spec();
  report.run = to_reported_run(spec);
  if (const auto& resumed = run.joined()->resumed()) {
    report.run->resumed_from = report.run->id;
    report.run->resumed_updates = resumed->updates;
  }
  // Reports may be uploaded, so class names, which are user data, are replaced by class numbers.
  sgd::RunSettings settings = spec.settings;
  settings.class_weight =
      settings.class_weight.with_numeric_labels(sgd::parse_class_names(spec.recipe));
  settings.lambda = spec.final_lambda(run.solution());
  report.settings = settings_to_json(settings);
  report.result = make_result(run);
  return report;
}

}  // namespace hogwild::daemon
