#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/host/output_file.hpp"
#include "daemon/options/options.hpp"
#include "http/status.hpp"
#include "http/uploader.hpp"
#include "sgd/model/main_effects.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/replica/history.hpp"

namespace hogwild::daemon {

/// The files of a run in `directory`, with their sizes, in the order in which they are uploaded.
/// `log_suffix` follows the names of the logs, which are temporary while a node writes them.
[[nodiscard]] std::vector<http::ReportFile> list_run_files(const std::filesystem::path& directory,
                                                          std::string_view log_suffix = "");
/// Moves the files of an earlier run to `directory`/earlier, to keep them apart from those of the
/// new run. Files of a run without a model are removed, and never replace a model.
[[nodiscard]] std::expected<void, std::string> archive_earlier_files(
    const std::filesystem::path& directory);

struct UploadPlan {
  std::vector<http::Upload> files;
  std::uint64_t bytes = 0;  ///< without the reports
};
/// Makes a report, with the links of the files that were sent before it.
using ReportGenerator = std::function<std::string(const http::UploadOutcome&)>;
/// Statistics and logs, all other files `with_model`, and last report.html and report.json.
[[nodiscard]] UploadPlan plan_upload(const std::filesystem::path& directory,
                                   std::string_view log_suffix, bool with_model, ReportGenerator html,
                                   ReportGenerator json);

/// `t_seconds,updates,loss,accuracy`: the evaluations on the test data. Of numbers `rmse,r2`, too.
[[nodiscard]] std::string format_val_stats_csv(const std::vector<sgd::HistoryPoint>& history);
/// `t_seconds,updates,loss,accuracy,batch`: the same rows for the examples trained since the last.
[[nodiscard]] std::string format_train_stats_csv(const std::vector<sgd::HistoryPoint>& history);

/// Why a model of this size cannot have the form that the name `path` asks for. Empty if it can,
/// and for an empty path.
[[nodiscard]] std::expected<void, std::string> validate_model_path(const std::filesystem::path& path, std::uint64_t feature_count,
                                          std::uint64_t output_count);
/// Writes the binary form if the file's name ends in `.bin`, else LIBLINEAR's text, and commits it.
[[nodiscard]] sgd::WriteResult write_model(OutputFile& file, const sgd::LinearModel& model,
                                       unsigned threads);

/// Writes the files of --model and --weights-csv, and those in --out but the logs and the reports.
/// `model.liblinear` is left out if the model's ids are too wide for it. Returns the errors: a file
/// that cannot be written costs no other one.
[[nodiscard]] std::vector<std::string> write_result_files(
    const NodeOptions& options, const sgd::LinearModel& model, const sgd::FeatureInfo& notes,
    const std::vector<sgd::HistoryPoint>& history);

/// The reason why a directory could not be created or locked.
struct DirectoryError {
  std::string message;     ///< A message for the user that begins with the path.
  bool is_in_use = false;  ///< True if another process holds the lock.
};
/// Creates `directory` if it is missing, and locks it until the returned descriptor is closed: of
/// two processes that write the same files, one would lose its result. Fails if the directory takes
/// no files or another process holds it. Negative if the file system has no locks.
[[nodiscard]] std::expected<int, DirectoryError> lock_directory(
    const std::filesystem::path& directory);

}  // namespace hogwild::daemon
