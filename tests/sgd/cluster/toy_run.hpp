#pragma once

#include <array>
#include <cstdint>

#include "sgd/cluster/messages/heartbeat.hpp"
#include "sgd/cluster/replica/delta.hpp"
#include "sgd/job/run_spec.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

/// Returns the constants of a data set with two features.
inline RunConstants toy_constants(std::uint64_t rows = 1'000) {
  RunConstants constants{.rows = rows,
                         .positive_shares = {0.5},
                         .preconditioner = {1.0F, 1.0F},
                         .feature_ids = {0, 1}};
  constants.train_fingerprint = 77;
  return constants;
}

/// Sets the `phase` of `heartbeat`, and adds and removes sections as that requires.
inline void set_phase(Heartbeat& heartbeat, Phase phase) {
  const auto require_if = [](bool is_required, auto& section) {
    if (!is_required) section.reset();
    if (is_required && !section) section.emplace();
  };
  heartbeat.phase = phase;
  require_if(phase < Phase::kTraining, heartbeat.waiting);
  require_if(phase >= Phase::kTraining, heartbeat.running);
  require_if(phase >= Phase::kStopped, heartbeat.ending);
}

/// Returns the heartbeat of a member that has all data and trains in `run`, or in no run if it is
/// 0.
inline Heartbeat make_heartbeat(RunId run, OriginId origin = 0) {
  Heartbeat heartbeat{.run = run, .rows = RowState::kReady, .has_test = true};
  set_phase(heartbeat, run == 0 ? Phase::kNoRun : Phase::kTraining);
  if (heartbeat.running) heartbeat.running->origin = origin;
  return heartbeat;
}

/// Returns the heartbeat of a member that loads its training data.
inline Heartbeat make_loading_heartbeat() {
  return {.rows = RowState::kLoading, .waiting = WaitingSection()};
}

/// Returns an encoded delta that only adds `updates` to the update counter.
inline Bytes make_updates_delta(const DeltaHeader& header, std::int64_t updates) {
  Bytes bytes;
  encode_delta(header, std::array{CellDelta{SumsLayout::kUpdatesCell, updates}}, bytes);
  return bytes;
}

}  // namespace hogwild::sgd
