#include "sgd/cluster/start/first_snapshot.hpp"

#include <utility>

#include "sgd/cluster/state/run_state.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/plan.hpp"

namespace hogwild::sgd {

std::vector<ShardKey> find_unfit_shards(const RunPlan& plan) {
  const LocalData& data = *plan.data;
  RunSettings settings = plan.settings;
  settings.min_count = 1;  // Only all shards together show which features are rare.
  if (!data.shard || !derive_spec(settings, data, std::array{data.summary})) return {};

  std::vector<ShardKey> unfit;
  for (const auto& other : plan.summaries) {
    if (other != data.summary && !derive_spec(settings, data, std::array{data.summary, other})) {
      unfit.push_back({other->fingerprint, other->rows()});
    }
  }
  return unfit;
}

std::expected<Snapshot, std::string> build_first_snapshot(const RunPlan& plan) {
  auto spec = derive_spec(plan.settings, *plan.data, plan.summaries);
  if (!spec) return std::unexpected(spec.error());

  // Add the properties that exist only in a cluster, and then apply the defaults.
  for (SegmentSummary& segment : spec->constants.segments) {
    segment.parsed_by = plan.partitions.at(segment.index).parsed_by;
  }
  spec->id = plan.id;
  spec->initial_members = plan.initial_members;
  spec->creator_start_time = plan.creator_start_time;
  spec->job = plan.job;
  spec->reading_time_ms = plan.reading_time_ms;
  auto planned = plan_job(std::move(*spec));
  if (!planned) return std::unexpected(planned.error());

  Snapshot snapshot{.spec = std::move(*planned), .state = {}};
  snapshot.state.members = plan.members;
  const std::uint64_t job_key = compute_job_key(snapshot.spec);
  for (RunMember& member : snapshot.state.members) {
    if (member.job_key == 0) member.job_key = job_key;
  }
  if (encode(snapshot.spec).empty()) {
    return std::unexpected(
        "the settings or data statistics contain values too extreme to send to other nodes; "
        "rescale the data, or use hogwild train");
  }

  // All sums start at zero. With room for the padding, the replica can adopt them without a copy.
  ReplicaSnapshot& replica = snapshot.state.replica;
  replica.sums.scalars.resize(snapshot.spec.layout().scalar_count());
  reserve_large(replica.sums.sums, snapshot.spec.layout().padded_sum_count());
  replica.sums.sums.resize(snapshot.spec.layout().sum_count());
  return snapshot;
}

}  // namespace hogwild::sgd
