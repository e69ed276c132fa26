#include "daemon/commands/dispatch.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <optional>
#include <string>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/load/startup_watchdog.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/options/options.hpp"
#include "daemon/os/cpu_limits.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/os/thread_limits.hpp"
#include "daemon/secrets/http_token.hpp"
#include "http/tls_context.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

/// Opens /dev/null on any closed standard stream. Otherwise the next file opened would get that
/// descriptor and receive our messages. The mode is reversed, so reads and writes still fail.
void reserve_standard_streams() {
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(stream, F_GETFD) >= 0) continue;
    static_cast<void>(::open("/dev/null", stream == STDIN_FILENO ? O_WRONLY : O_RDONLY));
  }
}

/// Ignores SIGPIPE and SIGXFSZ, so that they become write errors. Installs handlers for the
/// termination signals, which PID 1 in a container would otherwise ignore. `hogwild node` replaces
/// those handlers.
void install_signal_handlers() {
  static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
  static_cast<void>(std::signal(SIGXFSZ, SIG_IGN));

  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    const auto exit_at_once = [](int number) { ::_exit(128 + number); };
    // A signal that the parent has set to be ignored, as nohup does, stays ignored.
    const auto previous_handler = std::signal(signal, exit_at_once);
    if (previous_handler == SIG_IGN) static_cast<void>(std::signal(signal, SIG_IGN));
  }
}

/// Validates the token, certificate and key files, so that a mistake is found before a long run.
/// The content of a pipe is not checked, because it can be read only once.
std::expected<void, std::string> validate_http_files(const NodeOptions& options) {
  std::error_code error;
  for (const auto& [flag, path] : {std::pair("--http-token-file", options.http_token_file),
                                   {"--http-cert", options.http_cert},
                                   {"--http-key", options.http_key},
                                   {"--ca-file", options.ca_file}}) {
    if (path.empty()) continue;
    const std::string prefix = fmt::format("{} {}: ", flag, path.string());
    if (::access(path.c_str(), R_OK) != 0) return std::unexpected(prefix + std::strerror(errno));
    if (is_directory(path, error)) return std::unexpected(prefix + "a directory, expected a file");
  }

  // All files are readable. Now check their content.
  if (is_regular_file(options.http_token_file, error) && !read_token(options.http_token_file)) {
    return std::unexpected(fmt::format("--http-token-file {}: expected a token in its first line",
                                       options.http_token_file.string()));
  }
  if (is_regular_file(options.http_cert, error) && is_regular_file(options.http_key, error)) {
    const auto tls = http::make_server_tls(options.http_cert, options.http_key);
    if (!tls) return std::unexpected("--http-cert and --http-key: " + tls.error());
  }
  if (is_regular_file(options.ca_file, error)) {
    if (const auto tls = http::make_client_tls(options.ca_file); !tls) {
      return std::unexpected("--ca-file: " + tls.error());
    }
  }
  return {};
}

/// Warns of options for SGD in a job with --init, which runs no SGD. These options are not refused,
/// so that the first job and its continuations can share a configuration.
void warn_of_unused_options(const Options& options) {
  for (const char* name : {"epochs", "updates", "min-loss", "rate"}) {
    if (options.learn.init.empty() || !options.sources.contains(name)) continue;
    report_data_warning(
        fmt::format("--{} has no effect with --init, which runs exact passes and no SGD", name));
  }
}

/// Reduces --threads to the number that the host can afford. Says so if the user has set the
/// option.
void apply_thread_limits(Options& options) {
  const unsigned processes = options.command == kLocalCommand ? options.node_count : 1;
  const Headroom headroom = measure_headroom(processes);
  const ThreadCount per_process = fit_threads_to_host(options.learn.threads, headroom);

  // A given number applies to each node of a local cluster, whereas the nodes divide the default.
  unsigned& threads = options.learn.threads;
  if (options.sources.contains("threads")) {
    threads = per_process.count();
    if (per_process.is_reduced()) report_data_warning(per_process.describe_reduction());
  } else {
    threads = std::min(threads, per_process.count() * processes);
  }
  limit_malloc_arenas(threads, headroom);
}

/// Runs the command that `options` name, and returns its exit code.
int run(const Options& options) {
  if (options.learn.exits_with_parent) exit_with_parent();

  if (const auto valid = validate_http_files(options); !valid) {
    return report_error(command_name(options.command), valid.error(), kUsage);
  }
  warn_of_unused_options(options);

  const auto with_memory_watchdog = [&](auto command) {
    const auto watchdog = start_memory_watchdog();
    return command(options);
  };
  switch (options.command) {
    case kNodeCommand:
      return run_node(options);
    case kLocalCommand:
      return run_local(options);
    case kTrainCommand:
      return with_memory_watchdog(run_train);
    case kPredictCommand:
      return with_memory_watchdog(run_predict);
    case kServeCommand:
      return run_serve(options);
    case kExportCommand:
      return with_memory_watchdog(run_export);
    case kInfoCommand:
      return with_memory_watchdog(run_info);
    case kDataInfoCommand:
    case kDataConvertCommand:
    case kDataSynthCommand:
      return with_memory_watchdog(run_data);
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
      print_to(stdout, "{}", options.text);
  }
  return kDone;
}

/// Detects a request for a JSON log before the options are parsed, so that usage errors are JSON.
bool has_json_log_format(const std::vector<std::string>& args) {
  if (std::ranges::count(args, "--json") > 0) {
    const auto commands = command_table();
    const auto command = std::ranges::find(commands, args.front(), &CommandSpec::name);
    if (command != commands.end() && (command->command & kEventPrinters) != 0) return true;
  }

  const auto flag = std::ranges::find(args, "--log-format");
  const bool is_one_argument = std::ranges::find(args, "--log-format=json") != args.end();
  const bool is_two_arguments = flag != args.end() && flag + 1 != args.end() && flag[1] == "json";
  return is_one_argument || is_two_arguments || http::get_env("HOGWILD_LOG_FORMAT") == "json";
}

/// Flushes standard output after `command` has ended with `exit_code`. Returns that code, or
/// kFailed if the command has succeeded but its result could not be printed.
int flush_command_output(Command command, int exit_code) {
  // These commands deliver their results elsewhere, so a failure of stdout is not an error.
  const bool prints_result = (command & (kNodeCommand | kTrainCommand | kServeCommand)) == 0;
  const bool is_printed = std::fflush(stdout) == 0 && std::ferror(stdout) == 0;
  if (is_printed || !prints_result || exit_code != kDone) return exit_code;

  if (errno == EPIPE) exit_on_broken_pipe();
  print_to(stderr, "hogwild: cannot write to standard output\n");
  return kFailed;
}

/// Parses the arguments of main() and the environment, runs the command, and returns its exit code.
int run_command_line(int count, char** arguments) {
  const std::vector<std::string> args(arguments + 1, arguments + count);
  // An error in the options must already respect --log-format json, so look for that flag first.
  use_json_errors = has_json_log_format(args);
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) environment.emplace_back(*entry);

  // Parsing inspects the files that the options name, which can hang on a dead mount. The watchdog
  // ends a node in that case. A slow pipe cannot trigger it, because parsing reads no data pipes.
  std::optional<StartupWatchdog> watchdog;
  if (!args.empty() && args.front() == command_name(kNodeCommand)) watchdog.emplace();
  auto options = parse_options(args, environment, available_cpu_count());
  watchdog.reset();
  if (!options) {
    const std::string& message = options.error();
    if (use_json_errors) return report_error(args.empty() ? "" : args.front(), message, kUsage);
    print_prose(stderr, message);
    return kUsage;
  }

  use_json_errors = options->log.format == LogFormat::kJson;
  apply_thread_limits(*options);
  const int exit_code = run(*options);
  return flush_command_output(options->command, exit_code);
}

}  // namespace

int run_program(int count, char** arguments) {
  reserve_standard_streams();
  install_signal_handlers();
  exit_on_uncaught_shortage();
  return run_or_report([&] { return run_command_line(count, arguments); });
}

}  // namespace hogwild::daemon
