#pragma once

#include <cstdio>
#include <exception>
#include <functional>
#include <string_view>
#include <vector>

#include "daemon/log/log_line.hpp"

namespace hogwild::daemon {

/// Prints an event as one line of JSON, in the format of a node's log, and flushes `stream`.
void print_json_event(std::FILE* stream, LogPriority priority, std::string_view event,
                      const std::vector<LogField>& fields);

/// Returns the message for the user that stands for `error`.
[[nodiscard]] const char* describe_exception(const std::exception& error);

/// Returns the exit code of `command`. If that function throws, prints the error and returns 1.
[[nodiscard]] int run_or_report(const std::function<int()>& command);

/// Makes the process print an error and exit with code 1 if any thread fails to catch an exception
/// caused by running out of memory or threads. Other uncaught exceptions are bugs, and still abort.
void exit_on_uncaught_shortage();

/// True if report_error() prints JSON (`--log-format json`). It is set before a command runs.
inline bool use_json_errors = false;

/// Prints an error of `hogwild COMMAND` on standard error, as a line of text or as a JSON object
/// with the event `error`. Returns `exit_code`.
int report_error(std::string_view command, std::string_view message, int exit_code);

/// Prints a warning about the data on standard error, as text or as the JSON event `data_warning`.
void report_data_warning(std::string_view message);

}  // namespace hogwild::daemon
