#pragma once

namespace hogwild::daemon {

/// The exit codes of the program. Scripts depend on these values.
enum ExitCode : int {
  kDone = 0,
  kFailed = 1,         ///< A runtime error.
  kUsage = 2,          ///< An invalid command line or configuration.
  kBadData = 3,        ///< Invalid data or an invalid model.
  kRefused = 4,        ///< The cluster rejected the node or the request.
  kIncomplete = 5,     ///< Training rows or updates were missing, or a planned step was skipped.
  kInterrupted = 130,  ///< SIGINT.
  kTerminated = 143,   ///< SIGTERM, before the work was done.
};

/// Returns true if `exit_code` reports a failure, rather than success or a request to stop.
[[nodiscard]] constexpr bool is_failure(int exit_code) {
  return exit_code != kDone && exit_code != kInterrupted && exit_code != kTerminated;
}

}  // namespace hogwild::daemon
