#include "daemon/log/errors.hpp"

#include <unistd.h>

#include <boost/system/system_error.hpp>
#include <new>
#include <system_error>

#include "daemon/log/console.hpp"
#include "daemon/os/clocks.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"

namespace hogwild::daemon {
namespace {

bool is_memory_shortage(const std::exception& error) {
  return dynamic_cast<const std::bad_alloc*>(&error) != nullptr;
}

/// Returns true for EAGAIN, by which std::thread and Asio report that a thread could not start.
bool is_thread_shortage(const std::exception& error) {
  if (const auto* standard = dynamic_cast<const std::system_error*>(&error)) {
    return standard->code() == std::errc::resource_unavailable_try_again;
  }
  const auto* from_asio = dynamic_cast<const boost::system::system_error*>(&error);
  return from_asio != nullptr &&
         from_asio->code() == boost::system::errc::resource_unavailable_try_again;
}

/// Ends the process with a message if `exception` means that memory or threads have run out.
void exit_if_shortage(const std::exception_ptr& exception) {
  try {
    std::rethrow_exception(exception);
  } catch (const std::exception& error) {
    if (!is_memory_shortage(error) && !is_thread_shortage(error)) return;
    std::fprintf(stderr, "hogwild: %s\n", describe_exception(error));  // Allocates no memory.
    ::_exit(kFailed);
  } catch (...) {
    return;
  }
}

}  // namespace

void print_json_event(std::FILE* stream, LogPriority priority, std::string_view event,
                      const std::vector<LogField>& fields) {
  print_to(stream, "{}\n",
           format_json_line(
               {.time = wall_now(), .priority = priority, .event = event, .fields = fields}));
  std::fflush(stream);
}

const char* describe_exception(const std::exception& error) {
  if (is_memory_shortage(error)) {
    return "out of memory; add memory, or raise the virtual memory limit if one is set (ulimit -v "
           "or -d)";
  }
  if (is_thread_shortage(error)) {
    return "cannot start a thread; raise the limit on processes (ulimit -u or pids.max) or on "
           "virtual memory (ulimit -v or -d). A smaller stack size (ulimit -s) may also help";
  }
  return error.what();
}

int run_or_report(const std::function<int()>& command) {
  try {
    return command();
  } catch (const std::exception& error) {
    print_to(stderr, "hogwild: {}\n", describe_exception(error));
    return kFailed;
  }
}

void exit_on_uncaught_shortage() {
  static const std::terminate_handler abort_with_message = std::get_terminate();
  std::set_terminate([] {
    if (const auto exception = std::current_exception()) exit_if_shortage(exception);
    abort_with_message();
  });
}

void report_data_warning(std::string_view message) {
  if (use_json_errors) {
    print_json_event(stderr, kLogWarning, "data_warning", {{"reason", message}});
  } else {
    print_prose(stderr, message);
  }
}

int report_error(std::string_view command, std::string_view message, int exit_code) {
  if (use_json_errors) {
    print_json_event(stderr, kLogError, "error",
                     {{"command", command}, {"exit_code", exit_code}, {"reason", message}});
  } else {
    print_prose(stderr, fmt::format("hogwild {}: {}", command, message));
  }
  return exit_code;
}

}  // namespace hogwild::daemon
