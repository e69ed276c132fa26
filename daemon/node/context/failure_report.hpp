#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "daemon/load/training_data.hpp"
#include "membership/types/member.hpp"
#include "sgd/base/error.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

/// Locates invalid content in the files that all nodes share under --split, so that other nodes can
/// check whether it affects them too.
struct DataFault {
  /// The step in which the fault was found. The values are used on the wire.
  enum class Stage : std::uint8_t { kStatisticsPass = 0, kRun = 1 };

  Stage stage = Stage::kStatisticsPass;
  /// Identifies the data: the id of the text in the statistics pass, and else the id of the run.
  std::uint64_t scope = 0;
  sgd::StatsAssignment share{};  ///< In the statistics pass: the share that has the fault.
  std::uint64_t part = 0;        ///< In a run: see sgd::DataError::part.

  friend bool operator==(const DataFault&, const DataFault&) = default;
};

/// The explanation that a failing node sends to the other members when it leaves.
struct FailureReport {
  /// The maximum length of `reason`. encode_failure_report() shortens a longer one.
  static constexpr std::size_t kMaxReasonBytes = 200;

  std::uint8_t exit_code = 0;
  /// One line for the user. Other nodes publish it, so it must not quote the data.
  std::string reason{};
  std::optional<DataFault> fault{};

  /// Returns a phrase such as "failed with exit code 3: a.svm:7: invalid data".
  [[nodiscard]] std::string describe() const;

  friend bool operator==(const FailureReport&, const FailureReport&) = default;
};

/// Encodes `failure` in at most membership::kMaxLeaveReasonBytes. A long reason loses its middle,
/// because that is usually part of a path.
[[nodiscard]] std::vector<std::byte> encode_failure_report(FailureReport failure);

/// Returns the failure report of `member`, with a reason that is safe to print. Returns nullopt if
/// the member has not left, has left without a failure, or has sent malformed bytes.
[[nodiscard]] std::optional<FailureReport> find_failure_report(const membership::Member& member);

/// Returns the location and the kind of `error`, without any values from the rows.
[[nodiscard]] std::string redact_data_error(const sgd::DataError& error);
/// Returns the location and the kind of `failure`, as far as they are known, without any values
/// from the rows.
[[nodiscard]] std::string redact_data_failure(const DataFailure& failure);

}  // namespace hogwild::daemon
