#pragma once

#include <array>
#include <cstdint>

#include "sgd/job/run_spec.hpp"
#include "sgd/replica/delta.hpp"
#include "sgd/run/messages/heartbeat.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

/// Returns the constants of a data set with 1,000 rows and two features.
inline RunConstants toy_constants() {
  RunConstants constants{.rows = 1'000,
                         .positive_shares = {0.5},
                         .preconditioner = {1.0F, 1.0F},
                         .feature_ids = {0, 1}};
  constants.train_fingerprint = 77;
  return constants;
}

/// Returns the heartbeat of a member that has all data and trains in `run`, or in no run if it is
/// 0.
inline Heartbeat make_heartbeat(RunId run, OriginId origin = 0) {
  Heartbeat heartbeat;
  heartbeat.run = run;
  heartbeat.origin = origin;
  heartbeat.phase = run == 0 ? Phase::kNoRun : Phase::kTraining;
  heartbeat.has_train = heartbeat.has_test = heartbeat.is_loaded = true;
  return heartbeat;
}

/// Returns an encoded delta that only adds `updates` to the update counter.
inline Bytes make_updates_delta(const DeltaHeader& header, std::int64_t updates) {
  Bytes bytes;
  encode_delta(header, std::array{CellDelta{SumsLayout::kUpdatesCell, updates}}, bytes);
  return bytes;
}

}  // namespace hogwild::sgd
