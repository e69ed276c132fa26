#pragma once

namespace hogwild::daemon {

/// What the process ends with; scripts rely on these.
enum ExitCode : int {
  kDone = 0,
  kFailed = 1,   ///< failed while running
  kUsage = 2,    ///< wrong usage
  kBadData = 3,  ///< unusable data or model
  kRefused = 4,  ///< refused by the cluster
  kInterrupted = 130,
  kTerminated = 143,  ///< by a signal, before its work was done
  /// The run has a result, but its model diverged. Only child processes of hogwild exit with this
  /// code, so that their parent can tell it from other failures. main() turns it into kFailed.
  kDiverged = 100,
};

/// Returns true if a process with this exit code saw its run end with a result, good or bad.
[[nodiscard]] constexpr bool has_run_result(int exit_code) {
  return exit_code == kDone || exit_code == kDiverged;
}

}  // namespace hogwild::daemon
