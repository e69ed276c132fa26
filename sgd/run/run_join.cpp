// The four ways in which a member enters a run. It creates the run, resumes a checkpoint, receives
// a BootstrapMessage, or fetches a snapshot.
#include <algorithm>
#include <cassert>

#include "sgd/run/run.hpp"

namespace hogwild::sgd {

void Run::on_data_loaded(LocalData data, Instant now, RunOutbox& out) {
  local_.data = std::move(data);
  bootstrap_.on_data_loaded(now);
  local_.schedule_heartbeat(now);
  if (const auto& checkpoint = bootstrap_.checkpoint()) {
    RunSpec spec = checkpoint->spec;
    if (local_.options.explicit_settings.contains("expect"))
      spec.settings.expect = local_.options.settings.expect;
    if (const auto valid = validate_compatibility(local_, spec); !valid) {
      return refuse("cannot resume the checkpoint in --state: " + valid.error() +
                        "; repeat the options of that run, or choose another --state for a new run",
                    out);
    }
  }
  // A member that joined without data can start training now.
  if (phase() == Phase::kTraining && !run_->stop && !local_.is_training) start_training(now, out);
}

void Run::set_checkpoint(Snapshot checkpoint) {
  bootstrap_.set_checkpoint(std::move(checkpoint));
  local_.has_heartbeat_changes = true;
}

void Run::refuse(std::string reason, RunOutbox& out) {
  bootstrap_.refuse();
  out.events.push_back({RunEventType::kRefused, 0, std::move(reason)});
}

void Run::enter_run(RunSpec spec, Instant now, double elapsed_s) {
  local_.peers.enter_run(spec.id, spec.initial_members);
  bootstrap_.on_run_entered();
  run_.reset();  // two states may not fit into memory
  fetcher_.clear();
  run_ = std::make_unique<ActiveRun>(local_, std::move(spec), elapsed_s, now);
  if (rounds()) {
    run_->round_contributor.emplace(*run_, run_->feeder, run_->stop_rules, run_->anti_entropy);
    run_->round_contributor->on_members_changed(now);
  }
  local_.schedule_heartbeat(now);
}

void Run::start_training(Instant now, RunOutbox& out) {
  if (!run_->can_train() || local_.leaving_since) return;
  local_.is_training = true;
  run_->feeder.start(now);
  out.events.push_back({RunEventType::kStartTraining});
}

// ── Creating or resuming a run ──

void Run::try_create(Instant now, RunOutbox& out) {
  if (run_ || local_.leaving_since || !bootstrap_.can_start()) return;
  if (bootstrap_.checkpoint()) {
    if (bootstrap_.can_resume(now)) resume(now, out);
    return;
  }
  const StatsAssignment share = assigned_share();
  auto spec = bootstrap_.create(now);
  if (assigned_share() != share) out.events.push_back({RunEventType::kComputeStatistics});
  if (!spec) return refuse(std::move(spec.error()), out);
  if (!*spec) return;
  std::optional<SumsSnapshot> start;
  if (local_.data->initial_model) {
    (*spec)->prior_preconditioner = local_.data->initial_model->preconditioner;
    start = make_initial_sums(*local_.data->initial_model, (*spec)->rule());
    if (!start) return refuse("the weights of --init are too large to continue training", out);
  }
  enter_run(std::move(**spec), now, 0.0);
  // Install the initial model before any delta is published. Other members get it in a snapshot.
  if (start) run_->replica.sums().install(*start);
  if (rounds()) {
    run_->round_contributor->with_rounds(now, out, [&](Rounds& rounds, RunOutbox& round_outbox) {
      rounds.create_run(now, round_outbox);
    });
  }
  const RunSpec& created = run_->spec;
  if (local_.data->can_skip_snapshot()) {
    BootstrapMessage& bootstrap_message = run_->bootstrap_message.emplace(
        BootstrapMessage{.spec = {.id = created.id,
                                  .settings = created.settings,
                                  .constants = {},
                                  .initial_members = created.initial_members},
                         .constants_hash = hash_constants(created.constants)});
    bootstrap_message.spec.constants.test_fingerprint = created.constants.test_fingerprint;
    if (run_->rounds) bootstrap_message.commit = run_->rounds->last_commit();
  }
  send_bootstrap_messages(now, out);
  out.events.push_back({RunEventType::kCreated, local_.id, hex(created.id)});
  out.events.push_back({RunEventType::kJoined, local_.id, hex(created.id)});
  start_training(now, out);
}

void Run::resume(Instant now, RunOutbox& out) {
  Snapshot from = bootstrap_.take_checkpoint();
  StateSnapshot& state = from.state;
  enter_run(std::move(from.spec), now, state.elapsed_s);
  run_->resumed = {state.replica.sums.updates(), state.replica.version_vector.size() > 1,
                   state.stop.has_value(), now};
  const bool is_installed = run_->replica.install(state.replica);
  assert(is_installed);  // decoding the checkpoint has validated its sizes
  // The leader may have evaluated a newer state than the checkpoint contains.
  std::erase_if(state.history, [&](const HistoryPoint& point) {
    return point.updates > state.replica.sums.updates();
  });
  run_->evaluator.set_history(std::move(state.history), state.replica.sums.scalars, now);
  if (state.best_model) run_->evaluator.offer_best_model(std::move(*state.best_model));
  if (rounds()) {
    run_->round_contributor->with_rounds(now, out, [&](Rounds& rounds, RunOutbox& round_outbox) {
      rounds.resume(*state.commit, now, round_outbox);
    });
  }
  out.events.push_back({RunEventType::kResumed, local_.id, hex(run_->spec.id)});
  out.events.push_back({RunEventType::kJoined, local_.id, hex(run_->spec.id)});
  start_training(now, out);
  if (state.stop) run_->adopt_stop(*state.stop, now, out);
}

// ── Initial members ──

void Run::send_bootstrap_messages(Instant now, RunOutbox& out) {
  auto& bootstrap_message = run_->bootstrap_message;
  if (!bootstrap_message || !run_->is_waiting_for_initial_members(now) ||
      now < run_->next_bootstrap_at)
    return;
  run_->next_bootstrap_at = now + timeouts().retry_interval();
  bootstrap_message->elapsed_s = run_->elapsed_s(now);
  std::optional<Bytes> bytes;
  for (const auto& [id, peer] : local_.peers) {
    if (!local_.peers.is_missing_initial_member(id, peer)) continue;
    if (!bytes) bytes = encode(*bootstrap_message);
    if (bytes->size() <= kMaxPayloadBytes) out.datagrams.push_back({id, *bytes});
  }
}

// An initial member with the same data starts from zero, as the run did, and gets all deltas since
// then by retransmission. If anything differs, it ignores the message and fetches a snapshot, which
// lets it report the difference.
void Run::on_bootstrap_message(BootstrapMessage bootstrap_message, Instant now, RunOutbox& out) {
  RunSpec& spec = bootstrap_message.spec;
  const auto& data = local_.data;
  if (run_ || bootstrap_.is_refused() || local_.leaving_since || bootstrap_.checkpoint()) return;
  if (!local_.options.is_trainer || !data || !data->constants) return;
  if (!std::ranges::binary_search(spec.initial_members, local_.id)) return;
  const bool is_standardized =
      data->standardized && hash_constants(*data->standardized) == bootstrap_message.constants_hash;
  const RunConstants& constants = is_standardized ? *data->standardized : *data->constants;
  if (!is_standardized && hash_constants(constants) != bootstrap_message.constants_hash) return;
  const std::uint64_t test_fingerprint = spec.constants.test_fingerprint;
  spec.constants = constants;
  spec.constants.test_fingerprint = test_fingerprint;
  if (!is_consistent(spec) || !validate_compatibility(local_, spec)) return;
  enter_run(std::move(spec), now, bootstrap_message.elapsed_s);
  if (run_->rounds) run_->rounds->follow(*bootstrap_message.commit, now);
  out.events.push_back({RunEventType::kJoined, 0, hex(run_->spec.id)});
  start_training(now, out);
}

// ── Joining from a snapshot ──

void Run::adopt_termination(StateSnapshot& state, Instant now, RunOutbox& out) {
  if (state.stop) run_->adopt_stop(*state.stop, now, out);
  if (state.final_record)
    run_->termination.adopt(*state.final_record, std::move(state.best_model), now, out);
}

void Run::switch_run(Snapshot snapshot, Instant now, RunOutbox& out) {
  if (const auto valid = validate_compatibility(local_, snapshot.spec); !valid) {
    return refuse(valid.error(), out);
  }
  if (const auto& checkpoint = bootstrap_.checkpoint();
      checkpoint && checkpoint->spec.id != snapshot.spec.id) {
    return refuse("the checkpoint in --state belongs to run " + hex(checkpoint->spec.id) +
                      ", but the cluster trains run " + hex(snapshot.spec.id),
                  out);
  }
  if (local_.is_training) {  // the workers must stop before the state is replaced
    local_.next_run = std::move(snapshot);
    out.events.push_back({RunEventType::kStopTraining, 0, "another run"});
    return;
  }
  StateSnapshot& state = snapshot.state;
  if (run_) out.events.push_back({RunEventType::kSwitchedRun, 0, hex(snapshot.spec.id)});
  enter_run(std::move(snapshot.spec), now, state.elapsed_s);
  if (!std::ranges::binary_search(run_->spec.initial_members, local_.id))
    run_->feeder.mark_late_joiner();
  for (const PeerId lost : state.lost) {
    if (lost != local_.id) local_.peers.add_lost(lost);
  }
  const bool is_installed = run_->replica.install(state.replica);
  assert(is_installed);  // decoding the snapshot has validated its sizes
  if (run_->rounds) run_->rounds->follow(*state.commit, now);
  run_->evaluator.set_history(std::move(state.history), state.replica.sums.scalars, now);
  out.events.push_back({RunEventType::kJoined, 0, hex(run_->spec.id)});
  if (!state.stop && !state.final_record) start_training(now, out);
  adopt_termination(state, now, out);
}

}  // namespace hogwild::sgd
