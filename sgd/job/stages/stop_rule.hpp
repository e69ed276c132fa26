#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// The reasons for a stop that the program gives itself. `hogwild stop` may give any other.
namespace stop_reason {
inline constexpr std::string_view kEpochs = "epochs";
inline constexpr std::string_view kUpdates = "updates";
inline constexpr std::string_view kMaxTime = "max_time";
inline constexpr std::string_view kMinLoss = "min_loss";
inline constexpr std::string_view kEarlyStopping = "early_stopping";
inline constexpr std::string_view kOverflow = "overflow";
inline constexpr std::string_view kInterrupted = "interrupted";
/// The run was paused for a partition without a reader, and has given up.
inline constexpr std::string_view kDataMissing = "data_missing";
}  // namespace stop_reason

/// How far the training of a job has come.
struct JobProgress {
  std::uint64_t updates = 0;       ///< The rows trained on, without repeated work.
  double elapsed_s = 0;            ///< The time that counts towards --max-time.
  bool must_finish_epoch = false;  ///< True if an epoch within --epochs still has untrained rows.
};

/// Returns the reason why the job `spec` should stop, or nullopt if it should go on. Only
/// --min-loss and --early-stopping read the `history`; the latter takes O(points) time.
[[nodiscard]] std::optional<std::string_view> find_stop_reason(
    const RunSpec& spec, const JobProgress& progress, std::span<const HistoryPoint> history);

/// Returns true if `point` has a test loss, or for regression an RMSE, of at most --min-loss.
[[nodiscard]] bool meets_min_loss(const RunSettings& settings, const HistoryPoint& point);

}  // namespace hogwild::sgd
