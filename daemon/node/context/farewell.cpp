#include "daemon/node/context/farewell.hpp"

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "daemon/os/exit_code.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/codec.hpp"

namespace hogwild::daemon {

// The wire format: exit_code:1 reason_len:varint reason flags:1, and then for a fault:
// stage:1 scope:8 share_index:4 share_count:4 part:8.
static_assert(1 + 2 + Farewell::kMaxReasonBytes + 1 + 25 <= membership::kMaxFarewellBytes);

void code(sgd::Codec& codec, Farewell& farewell) {
  codec.fixed(farewell.exit_code);
  codec.array(farewell.reason, Farewell::kMaxReasonBytes);
  codec.flags(farewell.fault);
  if (!farewell.fault) return;
  DataFault& fault = *farewell.fault;
  codec.bounded(fault.stage, DataFault::Stage::kRun);
  codec.fixed(fault.scope, fault.share.index, fault.share.count, fault.part);
  codec.check([&] {
    return fault.stage != DataFault::Stage::kStatisticsPass ||
           fault.share.index < fault.share.count;
  });
}

std::string Farewell::describe() const {
  return fmt::format("failed with exit code {}: {}", exit_code, reason);
}

std::vector<std::byte> encode_farewell(Farewell farewell) {
  constexpr std::size_t kHeadBytes = 40;
  constexpr std::string_view kEllipsis = "...";
  if (std::string& reason = farewell.reason; reason.size() > Farewell::kMaxReasonBytes) {
    reason.replace(kHeadBytes, reason.size() - Farewell::kMaxReasonBytes + kEllipsis.size(),
                   kEllipsis);
  }
  return sgd::encode(farewell);
}

std::optional<Farewell> find_farewell(const membership::Member& member) {
  auto farewell = sgd::decode<Farewell>(member.farewell);
  if (farewell) farewell->reason = http::to_printable(farewell->reason);
  return farewell;
}

std::string redact_data_error(const sgd::DataError& error) {
  if (error.cause == sgd::DataError::Cause::kUnreadable) return error.file + ": " + error.reason;
  if (error.line == 0) return error.file + ": invalid or changed data";
  return fmt::format("{}:{}: invalid data", error.file, error.line);
}

std::string redact_data_failure(const DataFailure& failure) {
  if (failure.cause) return redact_data_error(*failure.cause);
  switch (failure.exit_code) {
    case kFailed:
      return "it lacks the memory or the disk space for its data";
    case kRefused:
      return "its data differ from those of the run";
    default:
      return "its data are invalid, or do not fit its options";
  }
}

}  // namespace hogwild::daemon
