#pragma once

#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/run_spec.hpp"

namespace hogwild::sgd {

/// A view of the inputs of a job that one process holds. Any of them may be null.
struct JobRows {
  /// The training rows. With --shard, this is only the local shard.
  const TrainingRows* train = nullptr;
  const TrainingRows* test = nullptr;
};

}  // namespace hogwild::sgd
