#include "daemon/node/context/run_options.hpp"

namespace hogwild::daemon {

sgd::RunOptions make_run_options(const NodeOptions& options) {
  sgd::RunOptions run;
  run.job = options.learn.job;
  run.must_meet_peer = !options.join.empty();
  run.is_trainer = options.mode != NodeMode::kIdle;
  run.names_training_data = !options.learn.train.empty();
  run.rate_limit = options.rate.value_or(0);
  run.join_timeout = options.join_timeout.value_or(sgd::kDefaultJoinTimeout);
  run.keeps_serving = options.on_finish == OnFinish::kServe;

  // A service, or a node without rows, may be started long before its first job.
  run.waits_for_job =
      !options.join_timeout && !run.defines_job() && (run.keeps_serving || !run.brings_rows());
  return run;
}

}  // namespace hogwild::daemon
