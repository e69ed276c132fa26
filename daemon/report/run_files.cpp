#include "daemon/report/run_files.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cassert>
#include <cerrno>
#include <cmath>
#include <random>

#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/html_report.hpp"
#include "http/util/format.hpp"
#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

std::string format_csv_number(std::optional<double> value) {
  return http::format_shortest(value.value_or(NAN), /*fallback=*/"");
}

constexpr std::string_view kRunFiles[] = {"model.bin",         "val_stats.csv", "train_stats.csv",
                                          "filtered_logs.txt", "all_logs.txt",  "report.html",
                                          "report.json"};

NodeReport read_earlier_report(const std::filesystem::path& directory) {
  return http::from_json<NodeReport>(http::parse_json(read_report_file(directory).value_or("")));
}

/// Returns the veto that protects the upload of nodes that have finished the run of `report`
/// without the warning that the models may differ. REQUIRES: report.run is set.
http::UploadVeto yield_to_majority(const NodeReport& report) {
  const auto is_from_majority = [run_id = report.run->id](std::string_view content) {
    const auto stored = http::from_json<NodeReport>(http::parse_json(content));
    return stored.run && stored.run->id == run_id && stored.result.outcome == "complete" &&
           !stored.result.may_differ;
  };
  return {.name = "report.json",
          .applies_to = is_from_majority,
          .reason = "the majority of the nodes has already uploaded its result of this run"};
}

/// Returns a random id in the format of a run's id.
std::string generate_run_id() {
  std::random_device device;
  return sgd::hex(std::uniform_int_distribution<std::uint64_t>()(device));
}

/// Renames the logs in `directory` if their process was killed, which shows in a missing report.
void keep_crash_logs(const std::filesystem::path& directory) {
  std::error_code ignored;
  if (exists(directory / "report.json", ignored)) return;
  for (const std::string log : {"filtered_logs.txt", "all_logs.txt"}) {
    rename(directory / log, directory / (log + ".crashed"), ignored);
  }
}

}  // namespace

std::vector<http::ReportFile> list_run_files(const std::filesystem::path& directory) {
  std::vector<http::ReportFile> files;
  for (const std::string_view name : kRunFiles) {
    struct stat file{};
    if (::lstat((directory / name).c_str(), &file) != 0 || !S_ISREG(file.st_mode)) continue;
    files.push_back({std::string(name), static_cast<std::uint64_t>(file.st_size)});
  }
  return files;
}

std::optional<std::string> read_report_file(const std::filesystem::path& directory) {
  return read_file(directory / "report.json", O_NOFOLLOW | O_NONBLOCK);
}

std::error_code remove_link(const std::filesystem::path& path) {
  std::error_code error;
  std::error_code absent;
  if (is_symlink(path, absent)) remove(path, error);
  return error;
}

bool has_report_of(const std::filesystem::path& directory, std::string_view state_digest,
                   std::string_view run_id) {
  const NodeReport report = read_earlier_report(directory);
  return report.run && report.run->id == run_id && report.result.state_digest == state_digest &&
         report.result.outcome.value_or("incomplete") != "incomplete";
}

std::expected<void, std::string> archive_earlier_files(const std::filesystem::path& directory) {
  // Clear `directory` for a new run. The previous run's files move to a subdirectory if they
  // include a model, which is always listed first. Otherwise they are deleted.
  keep_crash_logs(directory);
  const auto files = list_run_files(directory);
  const bool has_model = !files.empty() && files.front().name == "model.bin";
  const bool is_incomplete = read_earlier_report(directory).result.outcome == "incomplete";
  const std::filesystem::path earlier =
      directory / (is_incomplete ? "earlier/incomplete" : "earlier");
  std::error_code error;

  // Each step runs only if all steps before it have succeeded.
  if (has_model) {
    // A link could lead to the results of a different run, which must not be replaced.
    error = remove_link(directory / "earlier");
    if (!error) error = remove_link(earlier);

    // Empty the archive first, so that it does not mix the files of two runs.
    if (!error) std::filesystem::create_directories(earlier, error);
    for (const std::string_view name : kRunFiles) {
      if (!error) std::filesystem::remove(earlier / name, error);
    }
    for (const http::ReportFile& file : files) {
      if (!error) rename(directory / file.name, earlier / file.name, error);
    }
  } else {
    for (const http::ReportFile& file : files) {
      if (!error) remove(directory / file.name, error);
    }
  }

  // The new files must be regular files, or they would be neither served nor uploaded.
  for (const std::string_view name : kRunFiles) {
    if (!error) error = remove_link(directory / name);
  }

  if (!error) return {};
  return std::unexpected(directory.string() +
                         ": cannot move the files of an earlier run: " + error.message());
}

std::expected<void, std::string> validate_output_names(const ResultOptions& options,
                                                       const LearnOptions& learn,
                                                       const LogOptions& log) {
  // A run replaces files such as model.bin in --out and in its archives. No file that the user has
  // named may be one of these.
  std::vector<std::filesystem::path> named{options.model, options.weights, options.report,
                                           learn.train,   learn.test,      learn.init,
                                           log.file};

  std::error_code error;
  for (const std::filesystem::path& path : named) {
    const auto file = absolute(resolve_trusted_links(path), error);
    const bool has_reserved_name = std::ranges::count(kRunFiles, file.filename().native()) > 0;
    if (options.out.empty() || !has_reserved_name) continue;

    for (const char* directory : {".", "earlier", "earlier/incomplete"}) {
      if (equivalent(file.parent_path(), options.out / directory, error)) {
        return std::unexpected(path.string() +
                               ": each run overwrites this file in --out; choose a different name");
      }
    }
  }
  return {};
}

void ensure_run_id(NodeReport& report) {
  if (report.run && !report.run->id) report.run->id = generate_run_id();
}

std::expected<UploadPlan, std::string> plan_upload(const ResultOptions& options,
                                                   NodeReport report) {
  auto server = http::make_upload_options(*options.upload, options.ca_file);
  if (!server) return std::unexpected(server.error());
  UploadPlan upload{std::move(*server)};
  const bool has_id = report.run && report.run->id;  // A node may never have joined a run.
  upload.destination.name_prefix = (has_id ? *report.run->id : generate_run_id()) + '-';
  if (report.result.may_differ && report.run) upload.destination.veto = yield_to_majority(report);

  const std::filesystem::path& directory = options.out;
  for (const auto& [name, bytes, link, error] : list_run_files(directory)) {
    const bool should_upload =
        options.upload_model || name.ends_with("_stats.csv") || name == "filtered_logs.txt";
    if (!should_upload || name.starts_with("report.")) continue;
    if (name == "model.bin" && report.result.outcome == "incomplete") {
      upload.withholds_model = true;
      continue;
    }
    upload.files.push_back({name, directory / name});
    upload.bytes += bytes;
  }

  // The reports are rendered when their turn comes, with the links to the files uploaded before
  // them.
  report.remove_user_data();
  for (const char* name : {"report.html", "report.json"}) {
    const auto render = [name, report](const http::UploadOutcome& so_far) mutable {
      record_upload(so_far, report);
      return render_report(name, report);
    };
    upload.files.push_back({.name = name, .make_content = render});
    upload.bytes += render_report(name, report).size();
  }
  return upload;
}

std::map<std::string, std::string> list_upload_errors(const http::UploadOutcome& outcome) {
  if (!outcome.errors.empty() || outcome.first_error.empty()) return outcome.errors;
  return {{"report.json", outcome.first_error}};
}

void record_upload(const http::UploadOutcome& outcome, NodeReport& report) {
  assert(report.upload);
  report.upload->errors = list_upload_errors(outcome);

  // Keep the links of an earlier upload for the files that have no new link.
  ReportedLinks links = outcome.links;
  for (const auto& earlier : report.links.value_or(ReportedLinks())) {
    if (!find_link(links, earlier.first)) links.push_back(earlier);
  }
  report.links = std::move(links);
}

std::string format_val_stats_csv(std::span<const http::HistoryRow> history) {
  const bool is_regression = std::ranges::any_of(
      history, [](const http::HistoryRow& point) { return point.test_rmse.has_value(); });
  std::string text = "t_seconds,updates,loss,accuracy";
  text += is_regression ? ",rmse,r2,exact_passes\n" : ",exact_passes\n";

  for (const http::HistoryRow& point : history) {
    text += fmt::format("{},{},{},{}", format_csv_number(point.t_seconds), point.updates,
                        format_csv_number(point.test_loss), format_csv_number(point.test_accuracy));
    if (is_regression) {
      text += fmt::format(",{},{}", format_csv_number(point.test_rmse),
                          format_csv_number(point.test_r2));
    }
    text += fmt::format(",{}\n", point.exact_passes);
  }
  return text;
}

std::string format_train_stats_csv(std::span<const http::HistoryRow> history) {
  std::string text = "t_seconds,updates,loss,accuracy,batch,exact_passes\n";
  std::uint64_t previous_updates = 0;
  for (const http::HistoryRow& point : history) {
    text +=
        fmt::format("{},{},{},{},{},{}\n", format_csv_number(point.t_seconds), point.updates,
                    format_csv_number(point.train_loss), format_csv_number(point.train_accuracy),
                    point.updates - previous_updates, point.exact_passes);
    previous_updates = point.updates;
  }
  return text;
}

std::expected<DirectoryLock, DirectoryError> DirectoryLock::acquire(
    const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);

  // Check that files can be created there.
  const int probe = open_anonymous_file(directory, 0600);
  if (probe < 0) {
    return std::unexpected(
        DirectoryError{file_error(directory, "cannot create a file there").error()});
  }
  ::close(probe);

  // Only another process's lock is an error. Some file systems have no locks at all.
  const int lock = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  const bool has_lock_failed = lock >= 0 && ::flock(lock, LOCK_EX | LOCK_NB) != 0;
  if (has_lock_failed && errno == EWOULDBLOCK) {
    ::close(lock);
    return std::unexpected(
        DirectoryError{.message = directory.string() + ": another process is using this directory",
                       .is_in_use = true});
  }
  return DirectoryLock(lock);
}

DirectoryLock::~DirectoryLock() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

}  // namespace hogwild::daemon
