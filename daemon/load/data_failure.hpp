#pragma once

#include <expected>
#include <optional>
#include <string>
#include <utility>

#include "daemon/log/log_line.hpp"
#include "daemon/os/exit_code.hpp"
#include "sgd/base/error.hpp"

namespace hogwild::daemon {

/// An error from loading data: the message for the user, and the exit code for the process.
struct DataFailure {
  int exit_code;
  SensitiveText message;
  /// The error in a file that caused the failure, if there is one. Its reason may quote the data.
  std::optional<sgd::DataError> cause{};
};

/// The result of a loading step: a value, or a DataFailure.
template <class T>
using DataResult = std::expected<T, DataFailure>;

/// Returns a DataFailure that converts to any DataResult.
[[nodiscard]] inline std::unexpected<DataFailure> data_failure(int exit_code, std::string message) {
  return std::unexpected(DataFailure{exit_code, std::move(message)});
}

/// Returns the exit code for `error`.
/// Supervisors restart a node after kFailed, and give up after kBadData.
[[nodiscard]] inline int to_exit_code(const sgd::DataError& error) {
  return error.cause == sgd::DataError::Cause::kUnreadable ? kFailed : kBadData;
}

/// Converts `error` to a DataFailure with the exit code for its cause.
[[nodiscard]] inline std::unexpected<DataFailure> bad_data(const sgd::DataError& error) {
  return std::unexpected(DataFailure{to_exit_code(error), error.message(), error});
}

}  // namespace hogwild::daemon
