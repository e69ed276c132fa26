#include "daemon/log/errors.hpp"

#include <new>

#include "daemon/log/console.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/messages.hpp"

namespace hogwild::daemon {

void print_json_event(std::FILE* stream, LogLevel level, std::string_view event,
                      const std::vector<LogField>& fields) {
  print_to(
      stream, "{}\n",
      format_json_line({.time = wall_now(), .level = level, .event = event, .fields = fields}));
  std::fflush(stream);
}

const char* describe_exception(const std::exception& error) {
  return dynamic_cast<const std::bad_alloc*>(&error) != nullptr ? "out of memory" : error.what();
}

void report_data_warning(std::string_view message) {
  if (use_json_errors) {
    print_json_event(stderr, LogLevel::kMinimal, "data_warning", {{"reason", message}});
  } else {
    print_prose(stderr, message);
  }
}

int report_error(std::string_view command, std::string_view message, int exit_code) {
  if (use_json_errors) {
    print_json_event(stderr, LogLevel::kMinimal, "error",
                     {{"command", command}, {"exit_code", exit_code}, {"reason", message}});
  } else {
    print_prose(stderr, fmt::format("hogwild {}: {}", command, message));
  }
  return exit_code;
}

}  // namespace hogwild::daemon
