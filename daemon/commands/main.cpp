#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <exception>
#include <fstream>
#include <new>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/host/cpu_allowance.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/http_token.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/options/options.hpp"
#include "http/connection.hpp"
#include "http/text.hpp"

namespace hogwild::daemon {
namespace {

/// Reserves the numbers of closed standard streams. Otherwise the next file to be opened would get
/// such a number, and messages would go into that file. Reading and writing still fail.
void hold_standard_streams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(stream, F_GETFD) >= 0) continue;
    static_cast<void>(::open("/dev/null", stream == STDIN_FILENO ? O_WRONLY : O_RDONLY));
  }
}

/// Handles SIGBUS. Caches are mapped, so reading behind the new end of a cache that became shorter
/// raises it. (It interrupts only a memory access, so this handler may call any function.)
void end_without_data(int signal, siginfo_t* about, void*) {
  const auto address = reinterpret_cast<std::uintptr_t>(about->si_addr);
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {  // BEGIN-END … /PATH
    std::uintptr_t begin = 0;
    std::uintptr_t end = 0;
    const bool is_range = std::sscanf(line.c_str(), "%zx-%zx", &begin, &end) == 2;
    const auto path = line.find('/');
    if (!is_range || address < begin || address >= end || path == std::string::npos) continue;
    say(stderr, "hogwild: {}: became shorter while it was in use, or its disk failed\n",
        line.substr(path));
    ::_exit(kBadData);
  }
  static_cast<void>(std::signal(signal, SIG_DFL));  // a fault of this program
}

/// Turns broken pipes and file size limits into errors of a write. Sets handlers for the signals
/// that end a process: without them the first process of a container would ignore these signals.
/// `hogwild node` replaces the handlers.
void settle_signals() {
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  static_cast<void>(std::signal(SIGXFSZ, SIG_IGN));
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    const auto end = [](int number) { ::_exit(128 + number); };
    if (std::signal(signal, end) == SIG_IGN) static_cast<void>(std::signal(signal, SIG_IGN));
  }
  struct sigaction bus_error {};
  bus_error.sa_sigaction = end_without_data;
  bus_error.sa_flags = SA_SIGINFO;
  ::sigaction(SIGBUS, &bus_error, nullptr);
}

/// Tries the files for HTTP and uploads, so that a mistake shows before a long run. Returns the
/// error, or an empty text. A pipe can be read only once, so its content is not checked here.
std::string http_files_complaint(const NodeOptions& options) {
  std::error_code error;
  for (const auto& [flag, path] : {std::pair("--http-token-file", options.http_token_file),
                                   {"--http-cert", options.http_cert},
                                   {"--http-key", options.http_key},
                                   {"--ca-file", options.ca_file}}) {
    if (path.empty()) continue;
    const std::string place = fmt::format("{} {}: ", flag, path.string());
    if (::access(path.c_str(), R_OK) != 0) return place + std::strerror(errno);
    if (is_directory(path, error)) return place + "a directory, expected a file";
  }
  if (is_regular_file(options.http_token_file, error) && !read_token(options.http_token_file)) {
    return fmt::format("--http-token-file {}: expected a token in its first line",
                       options.http_token_file.string());
  }
  if (is_regular_file(options.http_cert, error) && is_regular_file(options.http_key, error)) {
    const auto tls = http::server_tls(options.http_cert, options.http_key);
    if (!tls) return "--http-cert and --http-key: " + tls.error();
  }
  if (is_regular_file(options.ca_file, error)) {
    if (const auto tls = http::client_tls(options.ca_file); !tls) {
      return "--ca-file: " + tls.error();
    }
  }
  return {};
}

int run(const Options& options) {
  if (const auto complaint = http_files_complaint(options); !complaint.empty()) {
    return complain(words_of(options.command), complaint, kUsage);
  }
  const auto with_memory_watch = [&](auto command) {
    const auto watch = watch_memory();
    return command(options);
  };
  switch (options.command) {
    case kNodeCommand:
      return run_node(options);
    case kLocalCommand:
    case kDemoCommand:
      return run_local(options);
    case kTrainCommand:
      return with_memory_watch(run_train);
    case kPredictCommand:
      return with_memory_watch(run_predict);
    case kDataInfoCommand:
    case kDataConvertCommand:
    case kDataSynthCommand:
      return with_memory_watch(run_data);
    case kStatusCommand:
    case kMembersCommand:
    case kStopCommand:
    case kLeaveCommand:
      return run_client(options);
    case kWatchCommand:
      return run_watch(options);
    case kReportCommand:
      return run_report(options);
    case kKeygenCommand:
      return run_keygen(options);
    case kPrintCommand:
      say(stdout, "{}", options.text);
  }
  return kDone;
}

/// Looks for `--log-format json` before all options are understood: errors of these are JSON, too.
bool wants_json(const std::vector<std::string>& given) {
  const auto named = std::ranges::find(given, "--log-format");
  return std::ranges::find(given, "--log-format=json") != given.end() ||
         (named != given.end() && named + 1 != given.end() && named[1] == "json") ||
         http::variable("HOGWILD_LOG_FORMAT") == "json";
}

int run_command_line(int count, char** arguments) {
  const std::vector<std::string> given(arguments + 1, arguments + count);
  prints_json_errors = wants_json(given);
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) environment.emplace_back(*entry);
  const auto options = parse_options(given, environment, allowed_cpus());
  if (!options) {
    const std::string& why = options.error();
    if (prints_json_errors) return complain(given.empty() ? "" : given.front(), why, kUsage);
    say(stderr, "{}", why);
    return kUsage;
  }
  prints_json_errors = options->log.format == LogFormat::kJson;
  const int code = run(*options);
  if (code == kDiverged) return kFailed;
  // These two print progress there; their results are files.
  const bool prints_result = options->command != kNodeCommand && options->command != kTrainCommand;
  const bool is_printed = std::fflush(stdout) == 0 && std::ferror(stdout) == 0;
  if (is_printed || !prints_result || code != kDone) return code;
  if (errno == EPIPE) end_of_pipe();
  say(stderr, "hogwild: cannot write to standard output\n");
  return kFailed;
}

}  // namespace
}  // namespace hogwild::daemon

int main(int count, char** arguments) {
  hogwild::daemon::hold_standard_streams();
  hogwild::daemon::settle_signals();
  try {
    return hogwild::daemon::run_command_line(count, arguments);
  } catch (const std::bad_alloc&) {
    std::fputs("hogwild: out of memory\n", stderr);
  } catch (const std::exception& error) {
    hogwild::daemon::say(stderr, "hogwild: {}\n", error.what());
  }
  return hogwild::daemon::kFailed;
}
