#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// The reason why SGD stopped.
enum class StopReason : std::uint8_t {
  kEpochs,
  kUpdates,
  kMaxTime,
  kMinLoss,
  kOverflow,
  kInterrupted,  ///< The last process was terminated by a signal or a failure.
  kDataMissing,  ///< The run gave up waiting for a node that can read one of the partitions.
  kRequested,    ///< A user requested the stop.
  kSumLimit,     ///< The gradient sums reached their limit; see SharedSums::is_full().
};

/// Returns the name of `reason` in logs and reports, such as "max_time".
[[nodiscard]] std::string_view to_string(StopReason reason);

/// The training progress of a job.
struct JobProgress {
  std::uint64_t updates = 0;  ///< Number of updates, excluding repeated work.
  double elapsed_s = 0;       ///< The time that counts towards --max-time.
  /// True if some rows have not been trained on yet in one of the epochs requested by --epochs.
  bool must_finish_epoch = false;
};

/// Returns the reason why the job `spec` should stop, or nullopt if it should continue. `history`
/// is used only for --min-loss.
[[nodiscard]] std::optional<StopReason> find_stop_reason(const RunSpec& spec,
                                                         const JobProgress& progress,
                                                         std::span<const HistoryPoint> history);

/// Returns the progress of SGD towards its length limit or time limit, whichever comes first. The
/// result ranges from 0 to count_sgd_work().
[[nodiscard]] std::uint64_t measure_sgd_work(const RunSpec& spec, const JobProgress& progress);
/// Returns the value of measure_sgd_work() at completion, or 0 if the job has no length or time
/// limit.
[[nodiscard]] std::uint64_t count_sgd_work(const RunSpec& spec);

/// Returns true if the test loss of `point` (the RMSE for regression) is at or below the --min-loss
/// threshold.
[[nodiscard]] bool meets_min_loss(const RunSettings& settings, const HistoryPoint& point);

}  // namespace hogwild::sgd
