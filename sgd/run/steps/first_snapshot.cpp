#include "sgd/run/steps/first_snapshot.hpp"

#include <utility>

#include "sgd/job/defaults.hpp"
#include "sgd/job/stages/plan.hpp"

namespace hogwild::sgd {
namespace {

std::expected<JobStatistics, std::string> gather_statistics(const RunPlan& plan) {
  const LocalData& data = *plan.data;
  if (plan.summaries.empty()) return JobStatistics{*data.constants, data.nonzeros};
  std::vector<DataSummary> summaries;
  std::uint64_t nonzeros = 0;
  for (const auto& summary : plan.summaries) {
    summaries.push_back(*summary);
    nonzeros += summary->columns.nonzeros;
  }
  const LabelKind kind = data.guesses_task ? LabelKind::kGuess : to_label_kind(plan.settings.loss);
  auto constants = merge_summaries(summaries, plan.settings, data.recipe, kind);
  if (!constants) return std::unexpected(constants.error());
  constants->text_id = data.text_id;
  for (SegmentSummary& segment : constants->segments)
    segment.bytes = data.segment_bytes.at(segment.index);
  return JobStatistics{std::move(*constants), nonzeros};
}

/// Returns the recipe of the run, whose ranges cover the rows of all members.
SharedRecipe complete_recipe(const RunPlan& plan) {
  if (!plan.data->recipe || plan.summaries.empty()) return plan.data->recipe;
  const auto recipe = std::make_shared<Recipe>(*plan.data->recipe);
  for (const auto& summary : plan.summaries) widen_ranges(summary->ranges, *recipe);
  return recipe;
}

}  // namespace

std::vector<ShardKey> find_unfit_shards(RunPlan plan) {
  const auto& own = plan.data->summary;
  const auto all = std::exchange(plan.summaries, {own});
  if (!plan.data->shard() || !gather_statistics(plan)) return {};
  std::vector<ShardKey> unfit;
  for (const auto& other : all) {
    plan.summaries = {own, other};
    if (other != own && !gather_statistics(plan))
      unfit.push_back({other->fingerprint, other->rows()});
  }
  return unfit;
}

std::expected<Snapshot, std::string> build_first_snapshot(const RunPlan& plan) {
  auto statistics = gather_statistics(plan);
  if (!statistics) return std::unexpected(statistics.error());
  RunSpec spec{.id = plan.id,
               .settings = plan.settings,
               .constants = {},
               .initial_members = plan.initial_members,
               .recipe = complete_recipe(plan),
               .feature_names = plan.data->names,
               .creator_start_time = plan.creator_start_time,
               .job = plan.job,
               .memory_bytes = plan.memory_bytes};
  if (plan.data->guesses_task)
    spec.settings.loss = default_loss(statistics->constants.labels.is_regression());
  auto planned = plan_job(std::move(spec), plan.explicit_settings, std::move(*statistics),
                          plan.data->initial_model.get());
  if (!planned) return std::unexpected(planned.error());
  Snapshot snapshot{.spec = std::move(planned->spec), .state = {}};
  snapshot.state.members = plan.members;
  if (encode(snapshot.spec).empty()) {
    return std::unexpected(
        "the settings or the statistics of the data are too extreme to send to other nodes; "
        "rescale the data, or use hogwild train");
  }
  ReplicaSnapshot& replica = snapshot.state.replica;
  if (planned->initial_sums) {
    replica.sums = std::move(*planned->initial_sums);
    replica.digest = compute_digest(replica.sums);
  } else {
    replica.sums.scalars.resize(snapshot.spec.layout().scalar_count());
    replica.sums.sums.resize(snapshot.spec.layout().sum_count());
  }
  return snapshot;
}

}  // namespace hogwild::sgd
