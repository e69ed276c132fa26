#include "daemon/host/messages.hpp"

#include "daemon/host/clocks.hpp"

namespace hogwild::daemon {

void say_event(std::FILE* to, LogLevel level, std::string_view event,
               std::initializer_list<LogField> fields) {
  say(to, "{}\n",
      json_line({.time = wall_now(),
                 .level = level,
                 .event = event,
                 .fields = {fields.begin(), fields.size()}}));
  std::fflush(to);
}

int complain(std::string_view command, std::string_view message, int exit_code) {
  if (prints_json_errors) {
    say_event(stderr, LogLevel::kMinimal, "error",
              {{"command", command}, {"exit_code", exit_code}, {"reason", message}});
  } else {
    say(stderr, "hogwild {}: {}\n", command, message);
  }
  return exit_code;
}

}  // namespace hogwild::daemon
