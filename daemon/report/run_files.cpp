#include "daemon/report/run_files.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cmath>

#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "http/numbers.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

std::string csv_number(double value) { return http::number_text(value, /*unknown=*/""); }

constexpr std::string_view kRunFiles[] = {"model.liblinear", "model.bin",       "weights.csv",
                                          "val_stats.csv",   "train_stats.csv", "filtered_logs.txt",
                                          "all_logs.txt",    "report.html",     "report.json"};

std::string stored_name(std::string_view name, std::string_view log_suffix) {
  return std::string(name).append(name.ends_with(".txt") ? log_suffix : "");
}

}  // namespace

std::vector<http::ReportFile> present_files(const std::filesystem::path& directory,
                                            std::string_view log_suffix) {
  std::vector<http::ReportFile> files;
  for (const std::string_view name : kRunFiles) {
    std::error_code error;
    const auto bytes = file_size(directory / stored_name(name, log_suffix), error);
    if (!error) files.push_back({std::string(name), bytes});
  }
  return files;
}

std::expected<void, std::string> set_earlier_files_aside(const std::filesystem::path& directory) {
  const auto files = present_files(directory);
  const bool has_model = !files.empty() && files.front().name.starts_with("model.");
  const std::filesystem::path earlier = directory / "earlier";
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
                         ": files of an earlier run stay there: " + error.message());
}

RunUpload run_upload(const std::filesystem::path& directory, std::string_view log_suffix,
                     bool with_model, MakeReport html, MakeReport json) {
  RunUpload upload;
  for (const auto& [name, bytes, link, error] : present_files(directory, log_suffix)) {
    const bool is_wanted =
        with_model || name.ends_with("_stats.csv") || name == "filtered_logs.txt";
    if (!is_wanted || name.starts_with("report.")) continue;
    upload.files.push_back({name, directory / stored_name(name, log_suffix)});
    upload.bytes += bytes;
  }
  upload.files.push_back({.name = "report.html", .make = std::move(html)});
  upload.files.push_back({.name = "report.json", .make = std::move(json)});
  return upload;
}

std::string val_stats_csv(const std::vector<sgd::HistoryPoint>& history) {
  const bool is_numeric = std::ranges::any_of(
      history, [](const sgd::HistoryPoint& point) { return std::isfinite(point.test_rmse); });
  std::string text = "t_seconds,updates,loss,accuracy";
  text += is_numeric ? ",rmse,r2\n" : "\n";
  for (const sgd::HistoryPoint& point : history) {
    text += fmt::format("{},{},{},{}", csv_number(point.t_seconds), point.updates,
                        csv_number(point.test_loss), csv_number(point.test_accuracy));
    if (is_numeric) {
      text += fmt::format(",{},{}", csv_number(point.test_rmse), csv_number(point.test_r2));
    }
    text += '\n';
  }
  return text;
}

std::string train_stats_csv(const std::vector<sgd::HistoryPoint>& history) {
  std::string text = "t_seconds,updates,loss,accuracy,batch\n";
  std::uint64_t before = 0;
  for (const sgd::HistoryPoint& point : history) {
    text += fmt::format("{},{},{},{},{}\n", csv_number(point.t_seconds), point.updates,
                        csv_number(point.train_loss), csv_number(point.train_accuracy),
                        point.updates - before);
    before = point.updates;
  }
  return text;
}

std::string model_complaint(const std::filesystem::path& path, std::uint64_t ids,
                            std::uint64_t columns) {
  if (path.empty() || path.extension() == ".bin") return {};
  const std::string why = sgd::liblinear_complaint(ids, columns);
  return why.empty() ? why : path.string() + ": " + why;
}

sgd::Written write_model(OutputFile& file, const sgd::LinearModel& model, unsigned threads) {
  if (file.path().extension() == ".bin") return file.commit(sgd::to_binary(model));
  const auto complaint = model_complaint(file.path(), model.feature_count, model.column_count());
  if (!complaint.empty()) return std::unexpected(complaint);
  const auto written = sgd::write_liblinear(
      model, threads, [&](std::string_view piece) { return file.write(piece); });
  return written ? file.commit() : written;
}

std::vector<std::string> write_result_files(const NodeOptions& options,
                                            const sgd::LinearModel& model,
                                            const sgd::FeatureNotes& notes,
                                            const std::vector<sgd::HistoryPoint>& history) {
  std::vector<std::string> errors;
  const auto check = [&](const sgd::Written& written) {
    if (!written) errors.push_back(written.error());
  };
  const auto save_model = [&](const std::filesystem::path& path) {
    const auto file = OutputFile::open(path);
    check(file ? write_model(**file, model, /*threads=*/1) : std::unexpected(file.error()));
  };
  check(write_file(options.out / "model.bin", sgd::to_binary(model)));  // makes --out again
  if (sgd::liblinear_complaint(model.feature_count, model.column_count()).empty()) {
    save_model(options.out / "model.liblinear");
  }
  if (!options.model.empty()) save_model(options.model);
  const std::string weights = sgd::to_weights_csv(model, notes);
  check(write_file(options.out / "weights.csv", weights));
  if (!options.weights.empty()) check(write_file(options.weights, weights));
  check(write_file(options.out / "val_stats.csv", val_stats_csv(history)));
  check(write_file(options.out / "train_stats.csv", train_stats_csv(history)));
  return errors;
}

std::expected<int, DirectoryError> claim_directory(const std::filesystem::path& directory) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  const int probe = open_nameless(directory, 0600);
  if (probe < 0) {
    return std::unexpected(
        DirectoryError{file_failure(directory, "cannot create a file there").error()});
  }
  ::close(probe);
  const int lock = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (lock >= 0 && ::flock(lock, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    ::close(lock);
    return std::unexpected(DirectoryError{
        .message = directory.string() + ": another process uses this directory", .is_in_use = true});
  }
  return lock;
}

}  // namespace hogwild::daemon
