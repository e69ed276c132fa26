#include "sgd/run/steps/first_snapshot.hpp"

#include <numeric>
#include <utility>

#include "sgd/data/features/recipe.hpp"
#include "sgd/job/defaults.hpp"

namespace hogwild::sgd {
namespace {

std::expected<RunSpec, std::string> build_spec(const RunPlan& plan) {
  const LocalData& data = *plan.data;
  RunSpec spec{.id = plan.id,
               .settings = plan.settings,
               .constants = {},
               .initial_members = plan.initial_members,
               .recipe = data.recipe,
               .feature_names = data.names};
  std::uint64_t nonzeros = data.nonzeros;
  if (data.summary) {
    std::vector<DataSummary> summaries;
    nonzeros = 0;
    for (const auto& summary : plan.summaries) {
      summaries.push_back(*summary);
      nonzeros = std::accumulate(summary->frequency.begin(), summary->frequency.end(), nonzeros);
    }
    auto constants = merge_summaries(summaries, spec.settings, spec.recipe);
    if (!constants) return std::unexpected(constants.error());
    spec.constants = std::move(*constants);
    spec.constants.text_id = data.text_id;
  } else {
    spec.constants = data.standardized ? *data.standardized : *data.constants;
  }
  apply_defaults(plan.explicit_settings, nonzeros, spec, data.initial_model.get());
  if (auto valid = validate_run_spec(spec); !valid) {
    return std::unexpected(std::move(valid.error()));
  }
  if (data.initial_model) spec.prior_preconditioner = data.initial_model->preconditioner;
  return spec;
}

}  // namespace

std::expected<Snapshot, std::string> build_first_snapshot(const RunPlan& plan) {
  auto spec = build_spec(plan);
  if (!spec) return std::unexpected(std::move(spec.error()));
  Snapshot snapshot{.spec = std::move(*spec), .state = {}};
  snapshot.spec.creator_start_time = plan.creator_start_time;
  ReplicaSnapshot& replica = snapshot.state.replica;
  if (const auto& initial = plan.data->initial_model) {
    auto sums = make_initial_sums(*initial, snapshot.spec.rule());
    if (!sums) return std::unexpected("the weights of --init are too large to continue training");
    replica.sums = std::move(*sums);
    replica.digest = compute_digest(replica.sums);
  } else {
    replica.sums.scalars.resize(snapshot.spec.layout().scalar_count());
    replica.sums.sums.resize(snapshot.spec.layout().sum_count());
  }
  if (snapshot.spec.settings.is_sharded) {
    // Listing the shards now makes the result mention even one that never trains.
    for (const auto& summary : plan.summaries)
      replica.shard_work.push_back({{summary->fingerprint, summary->rows}});
  }
  return snapshot;
}

}  // namespace hogwild::sgd
