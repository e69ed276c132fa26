#pragma once

namespace hogwild::daemon {

/// The exit codes of the program. Scripts depend on these values.
enum ExitCode : int {
  kDone = 0,
  kFailed = 1,         ///< A runtime error.
  kUsage = 2,          ///< An invalid command line or configuration.
  kBadData = 3,        ///< Invalid data or an invalid model.
  kRefused = 4,        ///< The cluster rejected the node or the request.
  kIncomplete = 5,     ///< The result lacks training rows or a planned step.
  kInterrupted = 130,  ///< SIGINT.
  kTerminated = 143,   ///< SIGTERM, before the work was done.
  /// The run has a result, but its model diverged. Only child processes of hogwild exit with this
  /// code, so that their parent can tell it from other failures. main() turns it into kFailed.
  kDiverged = 100,
};

/// Returns true if `exit_code` reports a failure, rather than success or a request to stop.
[[nodiscard]] constexpr bool is_failure(int exit_code) {
  return exit_code != kDone && exit_code != kInterrupted && exit_code != kTerminated;
}

/// Returns true if `exit_code` means that the run ended with a model, even a diverged one.
[[nodiscard]] constexpr bool has_run_result(int exit_code) {
  return exit_code == kDone || exit_code == kDiverged;
}

}  // namespace hogwild::daemon
