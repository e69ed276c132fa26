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
#include "daemon/node/context/node_hooks.hpp"
#include "daemon/options/option_lookup.hpp"
#include "daemon/options/option_table.hpp"
#include "daemon/options/options.hpp"
#include "daemon/os/cpu_limits.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/process.hpp"
#include "daemon/os/thread_limits.hpp"
#include "daemon/secrets/http_token.hpp"
#include "daemon/serving/python_scorer.hpp"
#include "http/tls_context.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/rows/training/feature_index.hpp"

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
std::expected<void, std::string> validate_http_files(Options& options) {
  const auto find_path = [&](auto... members) {
    const std::filesystem::path* const path = find_member(options, members...);
    return path != nullptr ? *path : std::filesystem::path();
  };
  const auto token_file =
      find_path(&HttpServerOptions::http_token_file, &ClientOptions::http_token_file);
  const auto cert_file = find_path(&HttpServerOptions::http_cert);
  const auto key_file = find_path(&HttpServerOptions::http_key);
  const auto ca_file = find_path(&ResultOptions::ca_file, &ClientOptions::ca_file);

  std::error_code error;
  for (const auto& [flag, path] : {std::pair("--http-token-file", token_file),
                                   {"--http-cert", cert_file},
                                   {"--http-key", key_file},
                                   {"--ca-file", ca_file}}) {
    if (path.empty()) continue;
    const std::string prefix = fmt::format("{} {}: ", flag, path.string());
    if (::access(path.c_str(), R_OK) != 0) return std::unexpected(prefix + std::strerror(errno));
    if (is_directory(path, error)) {
      return std::unexpected(prefix + "is a directory; expected a file");
    }
  }

  // All files are readable. Now check their content.
  if (is_regular_file(token_file, error) && !read_token(token_file)) {
    return std::unexpected(fmt::format("--http-token-file {}: expected a token on the first line",
                                       token_file.string()));
  }
  if (is_regular_file(cert_file, error) && is_regular_file(key_file, error)) {
    const auto tls = http::make_server_tls(cert_file, key_file);
    if (!tls) return std::unexpected("--http-cert and --http-key: " + tls.error());
  }
  if (is_regular_file(ca_file, error)) {
    if (const auto tls = http::make_client_tls(ca_file); !tls) {
      return std::unexpected("--ca-file: " + tls.error());
    }
  }
  return {};
}

/// Warns of options for SGD in a job with --init, which runs no SGD. These options are not refused,
/// so that the first job and its continuations can share a configuration.
void warn_of_unused_options(const CommonOptions& options, const LearnOptions& learn) {
  for (const char* name : {"epochs", "updates", "min-loss", "rate"}) {
    if (learn.init.empty() || !options.sources.contains(name)) continue;
    report_data_warning(
        fmt::format("--{} has no effect with --init, which runs exact passes and no SGD", name));
  }
}

/// Reduces --threads to the number that the host can afford. Says so if the user has set the
/// option. Also limits the memory that only buys speed.
void apply_thread_limits(Options& options) {
  unsigned* const option = find_thread_option(options);
  unsigned threads = option != nullptr ? *option : available_cpu_count();
  const auto* const local = std::get_if<LocalOptions>(&options);
  const unsigned processes = local != nullptr ? local->node_count : 1;
  const Headroom headroom = measure_headroom(processes);
  const ThreadCount per_process = fit_threads_to_host(threads, headroom);

  // A given number applies to each node of a local cluster, whereas the nodes divide the default.
  if (common_options(options).sources.contains("threads")) {
    threads = per_process.count();
    if (per_process.is_reduced()) report_data_warning(per_process.describe_reduction());
  } else {
    threads = std::min(threads, per_process.count() * processes);
  }
  if (option != nullptr) *option = threads;
  limit_malloc_arenas(threads, headroom);
  sgd::FeatureIndex::limit_spare_memory(headroom.memory_bytes);
}

/// Runs the private command of the Python package, with the limits of apply_thread_limits().
int run_limited_scorer(unsigned requested_threads) {
  const Headroom headroom = measure_headroom(/*processes=*/1);
  const unsigned threads = fit_threads_to_host(std::max(requested_threads, 1U), headroom).count();
  limit_malloc_arenas(threads, headroom);
  sgd::FeatureIndex::limit_spare_memory(headroom.memory_bytes);
  return run_python_scorer(threads);
}

/// Runs the command that `options` name, and returns its exit code.
int run(Options& options) {
  const CommonOptions& common = common_options(options);
  if (common.exits_with_parent) exit_with_parent();

  if (const auto valid = validate_http_files(options); !valid) {
    return report_error(command_name(common.command), valid.error(), kUsage);
  }
  if (const auto* learn = find_group<LearnOptions>(options)) warn_of_unused_options(common, *learn);

  const auto with_memory_watchdog = [](auto command, const auto& command_options) {
    const auto watchdog = start_memory_watchdog();
    return command(command_options);
  };
  switch (common.command) {
    case kNodeCommand:
      return run_node(std::get<NodeOptions>(options), NodeHooks());
    case kLocalCommand:
      return run_local(std::get<LocalOptions>(options));
    case kTrainCommand:
      return with_memory_watchdog(run_train, std::get<TrainOptions>(options));
    case kPredictCommand:
      return with_memory_watchdog(run_predict, std::get<PredictOptions>(options));
    case kServeCommand:
      return run_serve(std::get<ServeOptions>(options));
    case kExportCommand:
      return with_memory_watchdog(run_export, std::get<ExportOptions>(options));
    case kInfoCommand:
      return with_memory_watchdog(run_info, std::get<InfoOptions>(options));
    case kDataInfoCommand:
    case kDataConvertCommand:
      return with_memory_watchdog(run_data, std::get<DataOptions>(options));
    case kStatusCommand:
    case kMembersCommand:
    case kStopCommand:
    case kLeaveCommand:
      return run_client(std::get<ClientOptions>(options));
    case kWatchCommand:
      return run_watch(std::get<ClientOptions>(options));
    case kReportCommand:
      return run_report(std::get<ReportOptions>(options));
    case kKeygenCommand:
      return run_keygen(std::get<KeygenOptions>(options));
    case kPrintCommand:
      print_to(stdout, "{}", std::get<PrintOptions>(options).text);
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

/// Overwrites the user name and password in an `argument` of main(), as curl does. All users can
/// read the command line of this process, and of the processes that it forks.
void erase_credentials(char* argument) {
  const std::string_view text = argument;
  const std::string_view secret = text.contains("://") ? http::find_credentials(text) : "";
  if (!secret.empty()) std::fill_n(argument + (secret.data() - argument), secret.size(), '*');
}

/// Parses the arguments of main() and the environment, runs the command, and returns its exit code.
int run_command_line(int count, char** arguments) {
  const std::vector<std::string> args(arguments + 1, arguments + count);
  std::ranges::for_each(std::span(arguments, static_cast<std::size_t>(count)), erase_credentials);
  if (args.size() == 2 && args[0] == kPythonScorerCommand) {
    return run_limited_scorer(sgd::parse_number<unsigned>(args[1]).value_or(1));
  }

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

  use_json_errors = common_options(*options).log.format == LogFormat::kJson;
  apply_thread_limits(*options);
  const int exit_code = run(*options);
  return flush_command_output(common_options(*options).command, exit_code);
}

}  // namespace

int run_program(int count, char** arguments) {
  reserve_standard_streams();
  install_signal_handlers();
  exit_on_uncaught_shortage();
  return run_or_report([&] { return run_command_line(count, arguments); });
}

}  // namespace hogwild::daemon
