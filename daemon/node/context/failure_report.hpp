#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "daemon/load/data_failure.hpp"
#include "membership/types/member.hpp"
#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// The explanation that a failing node sends to the other members when it leaves.
struct FailureReport {
  /// The maximum length of `reason`. encode_failure_report() shortens a longer one.
  static constexpr std::size_t kMaxReasonBytes = 200;

  std::uint8_t exit_code = 0;
  /// One line for the user. Other nodes publish it, so it must not quote the data.
  std::string reason{};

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
