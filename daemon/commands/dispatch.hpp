#pragma once

namespace hogwild::daemon {

/// Prepares the process, parses the arguments of main() and the environment, and runs the command
/// that they name. Returns the exit code.
int run_program(int count, char** arguments);

}  // namespace hogwild::daemon
