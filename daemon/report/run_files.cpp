#include "daemon/report/run_files.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>

#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/report_types.hpp"
#include "http/util/format.hpp"
#include "http/util/json.hpp"
#include "http/util/strings.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

std::string format_csv_number(double value) { return http::format_shortest(value, /*unknown=*/""); }

/// Removes the first field from the CSV `line`, and returns it as a number, or NaN.
double take_csv_number(std::string_view& line) {
  return http::parse_finite_double(http::take_until(line, ',')).value_or(sgd::kUnknown);
}

/// Removes the first field from the CSV `line`, and returns it as a count, or 0.
std::uint64_t take_csv_count(std::string_view& line) {
  return http::parse_integer<std::uint64_t>(http::take_until(line, ','), 0, UINT64_MAX).value_or(0);
}

constexpr std::string_view kRunFiles[] = {"model.bin",         "val_stats.csv", "train_stats.csv",
                                          "filtered_logs.txt", "all_logs.txt",  "report.html",
                                          "report.json"};

NodeReport read_earlier_report(const std::filesystem::path& directory) {
  return http::from_json<NodeReport>(
      http::parse_json(read_file(directory / "report.json").value_or("")));
}

/// Renames the logs of a process that was killed. Any other process has written a report.
void keep_crash_logs(const std::filesystem::path& directory) {
  std::error_code ignored;
  if (exists(directory / "report.json", ignored)) return;
  for (const std::string log : {"filtered_logs.txt", "all_logs.txt"})
    rename(directory / log, directory / (log + ".crashed"), ignored);
}

}  // namespace

std::vector<http::ReportFile> list_run_files(const std::filesystem::path& directory) {
  std::vector<http::ReportFile> files;
  for (const std::string_view name : kRunFiles) {
    std::error_code error;
    const auto bytes = file_size(directory / name, error);
    if (!error) files.push_back({std::string(name), bytes});
  }
  return files;
}

bool has_report_of(const std::filesystem::path& directory, std::string_view state_digest,
                   std::string_view run_id) {
  const NodeReport report = read_earlier_report(directory);
  return report.run && report.run->id == run_id && report.result.state_digest == state_digest &&
         report.result.outcome.value_or("incomplete") != "incomplete";
}

std::expected<void, std::string> archive_earlier_files(const std::filesystem::path& directory) {
  keep_crash_logs(directory);
  const auto files = list_run_files(directory);
  const bool has_model = !files.empty() && files.front().name == "model.bin";
  const bool is_incomplete = read_earlier_report(directory).result.outcome == "incomplete";
  const std::filesystem::path earlier =
      directory / (is_incomplete ? "earlier/incomplete" : "earlier");
  std::error_code error;
  if (has_model) {
    std::filesystem::create_directories(earlier, error);
    for (const std::string_view name : kRunFiles) {
      if (!error) std::filesystem::remove(earlier / name, error);
    }
  }
  for (const http::ReportFile& file : files) {
    if (!error && has_model) rename(directory / file.name, earlier / file.name, error);
    if (!error && !has_model) remove(directory / file.name, error);
  }
  if (!error) return {};
  return std::unexpected(directory.string() +
                         ": cannot move the files of an earlier run: " + error.message());
}

UploadPlan plan_upload(const std::filesystem::path& directory, bool with_model,
                       ReportGenerator html, ReportGenerator json) {
  UploadPlan upload;
  for (const auto& [name, bytes, link, error] : list_run_files(directory)) {
    const bool should_upload =
        with_model || name.ends_with("_stats.csv") || name == "filtered_logs.txt";
    if (!should_upload || name.starts_with("report.")) continue;
    upload.files.push_back({name, directory / name});
    upload.bytes += bytes;
  }
  upload.files.push_back({.name = "report.html", .make_content = std::move(html)});
  upload.files.push_back({.name = "report.json", .make_content = std::move(json)});
  return upload;
}

std::string format_val_stats_csv(const std::vector<sgd::HistoryPoint>& history) {
  const bool is_regression = std::ranges::any_of(
      history, [](const sgd::HistoryPoint& point) { return std::isfinite(point.test_rmse); });
  std::string text = "t_seconds,updates,loss,accuracy";
  text += is_regression ? ",rmse,r2\n" : "\n";
  for (const sgd::HistoryPoint& point : history) {
    text += fmt::format("{},{},{},{}", format_csv_number(point.t_seconds), point.updates,
                        format_csv_number(point.test_loss), format_csv_number(point.test_accuracy));
    if (is_regression) {
      text += fmt::format(",{},{}", format_csv_number(point.test_rmse),
                          format_csv_number(point.test_r2));
    }
    text += '\n';
  }
  return text;
}

std::string format_train_stats_csv(const std::vector<sgd::HistoryPoint>& history) {
  std::string text = "t_seconds,updates,loss,accuracy,batch\n";
  std::uint64_t previous_updates = 0;
  for (const sgd::HistoryPoint& point : history) {
    text += fmt::format("{},{},{},{},{}\n", format_csv_number(point.t_seconds), point.updates,
                        format_csv_number(point.train_loss),
                        format_csv_number(point.train_accuracy), point.updates - previous_updates);
    previous_updates = point.updates;
  }
  return text;
}

std::vector<sgd::HistoryPoint> parse_stats_csv(std::string_view val_stats,
                                               std::string_view train_stats) {
  std::vector<sgd::HistoryPoint> history;
  for (std::string_view* text : {&val_stats, &train_stats})
    static_cast<void>(http::take_until(*text, '\n'));  // Skip the header.
  while (!val_stats.empty()) {
    sgd::HistoryPoint& point = history.emplace_back();
    std::string_view val = http::take_until(val_stats, '\n');
    point.t_seconds = take_csv_number(val);
    point.updates = take_csv_count(val);
    point.test_loss = take_csv_number(val);
    point.test_accuracy = take_csv_number(val);
    point.test_rmse = take_csv_number(val);
    point.test_r2 = take_csv_number(val);
    std::string_view train = http::take_until(train_stats, '\n');
    if (take_csv_number(train) != point.t_seconds || take_csv_count(train) != point.updates)
      continue;
    point.train_loss = take_csv_number(train);
    point.train_accuracy = take_csv_number(train);
  }
  return history;
}

std::expected<void, std::string> validate_model_path(const std::filesystem::path& path,
                                                     std::uint64_t feature_count,
                                                     std::uint64_t output_count) {
  if (path.empty() || path.extension() == ".bin") return {};
  const auto valid = sgd::validate_liblinear_size(feature_count, output_count);
  if (valid) return {};
  return std::unexpected(path.string() + ": " + valid.error());
}

sgd::WriteResult write_model(OutputFile& file, const sgd::LinearModel& model, unsigned threads) {
  if (file.path().extension() == ".bin") {
    const std::string bytes = sgd::to_binary(model);
    if (bytes.empty()) return std::unexpected(file.path().string() + ": " + sgd::kUnwritableModel);
    return file.commit(bytes);
  }
  if (file.path().extension() != ".liblinear" && sgd::prefers_sparse_text(model))
    return file.commit(sgd::to_sparse_text(model));
  const auto valid = validate_model_path(file.path(), model.feature_count, model.output_count());
  if (!valid) return std::unexpected(valid.error());
  int cause = 0;  // Each thread has its own errno.
  const auto written = sgd::write_liblinear(model, threads, [&](std::string_view chunk) {
    auto result = file.write(chunk);
    cause = errno;
    return result;
  });
  errno = cause;
  return written ? file.commit() : written;
}

std::expected<DirectoryLock, DirectoryError> DirectoryLock::acquire(
    const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  const int probe = open_anonymous_file(directory, 0600);
  if (probe < 0) {
    return std::unexpected(
        DirectoryError{file_error(directory, "cannot create a file there").error()});
  }
  ::close(probe);
  const int lock = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock >= 0 && ::flock(lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    ::close(lock);
    return std::unexpected(
        DirectoryError{.message = directory.string() + ": another process uses this directory",
                       .is_in_use = true});
  }
  return DirectoryLock(lock);
}

DirectoryLock::~DirectoryLock() {
  if (descriptor_ >= 0) ::close(descriptor_);
}

}  // namespace hogwild::daemon
