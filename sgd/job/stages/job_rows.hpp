#pragma once

#include "sgd/job/run_spec.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

/// A view of the job inputs held by one process. Any of the pointers may be null.
struct JobRows {
  /// The training rows. With --shard, this is only the local shard.
  const TrainingRows* train = nullptr;
  const TrainingRows* test = nullptr;
};

}  // namespace hogwild::sgd
