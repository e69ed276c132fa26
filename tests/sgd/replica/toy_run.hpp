#pragma once

#include <array>
#include <cstdint>

#include "sgd/replica/delta.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/status.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

/// 1,000 rows of two features.
inline RunConstants toy_constants() {
  RunConstants constants{
      .rows = 1'000, .positives = {500}, .metric = {1.0F, 1.0F}, .file_index = {0, 1}};
  constants.train_fingerprint = 77;
  return constants;
}

/// The status of a member that has all data and trains in `run`. With run 0 it has none yet.
inline Status status_in(RunId run, OriginId origin = 0) {
  Status status;
  status.run = run;
  status.origin = origin;
  status.phase = run == 0 ? Phase::kNoRun : Phase::kTraining;
  status.has_train = status.has_test = status.is_loaded = true;
  return status;
}

/// A delta that only counts updates.
inline Bytes delta_of(const DeltaHeader& header, std::int64_t updates) {
  Bytes bytes;
  encode_delta(header, std::array{CellDelta{SumsLayout::kExamples, updates}}, bytes);
  return bytes;
}

}  // namespace hogwild::sgd
