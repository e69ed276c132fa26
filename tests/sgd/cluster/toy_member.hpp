#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "sgd/cluster/active_run.hpp"
#include "sgd/cluster/end/termination.hpp"
#include "sgd/cluster/start/compatibility.hpp"
#include "sgd/cluster/train/async_mode.hpp"
#include "sgd/cluster/train/stop_rules.hpp"
#include "sgd/cluster/train/sync_mode.hpp"
#include "sgd/job/data_summary.hpp"
#include "tests/sgd/cluster/toy_run.hpp"

namespace hogwild::sgd {

/// Returns the number of `events` that have the type `Event`.
template <typename Event>
std::size_t count_events(const std::vector<RunEvent>& events) {
  const auto has_type = [](const RunEvent& event) { return std::holds_alternative<Event>(event); };
  return static_cast<std::size_t>(std::ranges::count_if(events, has_type));
}

/// Returns the last of `events` that has the type `Event`. Throws if there is none.
template <typename Event>
Event last_event(const std::vector<RunEvent>& events) {
  std::optional<Event> last;
  for (const RunEvent& event : events) {
    if (const auto* found = std::get_if<Event>(&event)) last = *found;
  }
  return last.value();
}

/// Passes the whole body of `from` to `to`, and closes both, as the transport does.
inline void carry_body(RpcStream& from, RpcStream& to, Instant now) {
  while (!to.has_arrived()) to.receive(from.next_chunk(now), now);
  from.close(now);
  to.close(now);
}

/// Returns the description of training and test rows with toy_constants().
inline LocalData toy_data() {
  const RunConstants constants = toy_constants();
  const DataSummary summary{.columns = {.rows = constants.rows,
                                        .nonzeros = 500'000,
                                        .features = {{0, 1.0F, 1.0F}, {1, 1.0F, 1.0F}}},
                            .labels = {.classes = {{-1, 500, 500}, {1, 500, 500}}},
                            .fingerprint = constants.train_fingerprint};
  return {.has_train = true,
          .has_test = true,
          .summary = std::make_shared<const DataSummary>(summary),
          .encoding_key = hash_encoding(constants)};
}

/// Returns a snapshot of the run `id` on toy_constants(), before its first update.
inline Snapshot make_toy_snapshot(RunId id, const RunSettings& settings = {},
                                  std::vector<PeerId> initial_members = {},
                                  RunConstants constants = toy_constants()) {
  Snapshot snapshot{.spec = {.id = id,
                             .settings = settings,
                             .constants = std::move(constants),
                             .initial_members = std::move(initial_members)},
                    .state = {}};
  snapshot.state.replica.sums = SharedSums(snapshot.spec.layout()).snapshot();
  return snapshot;
}

/// Returns the heartbeat of a member without a run that defines and accepts the job of `local`.
inline Heartbeat make_defining_heartbeat(const LocalMember& local) {
  Heartbeat heartbeat = make_heartbeat(0);
  heartbeat.job = local.job();
  heartbeat.job_key = hash_job(local.job());
  return heartbeat;
}

/// A member with toy_data() that has just created a run, and the steps of that run. It has no
/// workers yet. Its start time equals its id.
struct ToyMember {
  static constexpr RunId kRun = 5;
  static constexpr OriginId kOrigin = 7;

  explicit ToyMember(PeerId id, const RunSettings& settings = {}, RunOptions options = {},
                     RunConstants constants = toy_constants())
      : local(std::move(options), id, /*start_time=*/id.bits, /*seed=*/1, now),
        prepared(prepare_run(make_toy_snapshot(kRun, settings, {id}, std::move(constants)), kOrigin,
                             local.options().delta_log_bytes)) {
    LocalData data = toy_data();
    data.encoding_key = run.encoding_key();
    local.set_data(std::move(data));
    local.peers().enter_run(kRun, {id});
    local.participants().enter_run({}, SnapshotSource::kNewRun, run.job_key(), local.peers());
    local.lifecycle().aim_at(kRun, now);
    local.lifecycle().enter_run(SnapshotSource::kNewRun, now, out);
    if (settings.is_sync()) {
      mode = std::make_unique<SyncMode>(local, run, coverage, election, feeder, stop_rules,
                                        anti_entropy, *rounds);
    } else {
      mode = std::make_unique<AsyncMode>(local, run, coverage, stop_rules, feeder, anti_entropy);
    }
    mode->start(prepared.state, SnapshotSource::kNewRun, now, out);
    out = {};
  }

  Instant now{std::chrono::hours(1)};
  LocalMember local;
  PreparedRun prepared;
  RunState run{prepared, SnapshotSource::kNewRun, local.options(), now};
  Coverage coverage{local, run};
  std::unique_ptr<Rounds> rounds = make_rounds(local, run, now);
  std::unique_ptr<CommitPolicy> commits = make_commit_policy(local, run, coverage, rounds.get());
  Election election{local, run, coverage, *commits};
  RowFeeder feeder{local, run, coverage, *commits, /*is_late_joiner=*/false};
  StopRules stop_rules{local, run, election};
  AntiEntropy anti_entropy{local, run, coverage, *commits};
  ReduceServer sum_server{local};
  ReduceCollector collector{local, sum_server};
  FinalReductions sums{local, run, coverage, election, collector};
  Termination termination{local, run, coverage, election, *commits, feeder, sums};
  std::unique_ptr<TrainingMode> mode;
  RunOutbox out;
};

}  // namespace hogwild::sgd
