#include "daemon/node/context/failure_report.hpp"

#include <fmt/format.h>

#include <string_view>

#include "daemon/os/exit_code.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/codec.hpp"

namespace hogwild::daemon {

// The wire format: exit_code:1 reason_len:varint reason.
static_assert(1 + 2 + FailureReport::kMaxReasonBytes < membership::kMaxLeaveReasonBytes);

void code(sgd::Codec& codec, FailureReport& failure) {
  codec.fixed(failure.exit_code);
  codec.array(failure.reason, FailureReport::kMaxReasonBytes);
}

std::string FailureReport::describe() const {
  return fmt::format("failed with exit code {}: {}", exit_code, reason);
}

std::vector<std::byte> encode_failure_report(FailureReport failure) {
  constexpr std::size_t kHeadBytes = 40;
  constexpr std::string_view kEllipsis = "...";

  // Keep the head and as much of the tail as fits.
  std::string& reason = failure.reason;
  if (reason.size() > FailureReport::kMaxReasonBytes) {
    const std::size_t excess = reason.size() - FailureReport::kMaxReasonBytes;
    reason.replace(kHeadBytes, excess + kEllipsis.size(), kEllipsis);
  }
  return sgd::encode(failure);
}

std::optional<FailureReport> find_failure_report(const membership::Member& member) {
  const std::vector<std::byte>& reason = member.leave_reason;
  if (reason.empty() || reason.front() == std::byte{kDone}) return std::nullopt;
  auto failure = sgd::decode<FailureReport>(reason);
  if (failure) failure->reason = http::to_printable(failure->reason);
  return failure;
}

std::string redact_data_error(const sgd::DataError& error) {
  using enum sgd::DataError::Cause;
  if (error.cause == kUnreadable || error.cause == kInaccessible) {
    return error.file + ": " + error.reason;
  }
  if (error.line == 0) return error.file + ": invalid or changed data";
  return fmt::format("{}:{}: invalid data", error.file, error.line);
}

std::string redact_data_failure(const DataFailure& failure) {
  if (failure.cause) return redact_data_error(*failure.cause);
  switch (failure.exit_code) {
    case kFailed:
      return "not enough memory or disk space for its data";
    case kRefused:
      return "its data differs from the run's data";
    default:
      return "its data is invalid or does not match its options";
  }
}

}  // namespace hogwild::daemon
