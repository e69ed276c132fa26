#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// The reason why the SGD of a job has stopped.
enum class StopReason : std::uint8_t {
  kEpochs,
  kUpdates,
  kMaxTime,
  kMinLoss,
  kOverflow,
  kInterrupted,  ///< A signal or a failure has ended the last process.
  kDataMissing,  ///< The run was paused for a partition without a reader, and has given up.
  kRequested,    ///< A user has asked for the stop.
  kSumLimit,     ///< The gradient sums are full; see SharedSums::is_full().
};

/// Returns the name of `reason` in logs and reports, such as "max_time".
[[nodiscard]] std::string_view to_string(StopReason reason);

/// How far the training of a job has come.
struct JobProgress {
  std::uint64_t updates = 0;       ///< The rows trained on, without repeated work.
  double elapsed_s = 0;            ///< The time that counts towards --max-time.
  bool must_finish_epoch = false;  ///< True if an epoch within --epochs still has untrained rows.
};

/// Returns the reason why the job `spec` should stop, or nullopt if it should go on. Only
/// --min-loss reads the `history`.
[[nodiscard]] std::optional<StopReason> find_stop_reason(const RunSpec& spec,
                                                         const JobProgress& progress,
                                                         std::span<const HistoryPoint> history);

/// Returns how far SGD is on its way to the first limit of its length or its time, in units of
/// which it has count_sgd_work() in all.
[[nodiscard]] std::uint64_t measure_sgd_work(const RunSpec& spec, const JobProgress& progress);
/// Returns the total of measure_sgd_work(), or 0 if the job has no such limit.
[[nodiscard]] std::uint64_t count_sgd_work(const RunSpec& spec);

/// Returns true if `point` has a test loss, or for regression an RMSE, of at most --min-loss.
[[nodiscard]] bool meets_min_loss(const RunSettings& settings, const HistoryPoint& point);

}  // namespace hogwild::sgd
