#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/options/options.hpp"
#include "daemon/report/report_types.hpp"
#include "http/api/types.hpp"
#include "http/client/uploader.hpp"

namespace hogwild::daemon {

/// Returns the names and sizes of the run's output files that exist in `directory`, in upload
/// order. Symlinks are left out: another user may have placed them there, to read their targets.
[[nodiscard]] std::vector<http::ReportFile> list_run_files(const std::filesystem::path& directory);

/// Returns the text of report.json in `directory`, or nullopt if it is unreadable or a symlink.
[[nodiscard]] std::optional<std::string> read_report_file(const std::filesystem::path& directory);

/// Removes `path` if it is a symlink, and leaves its target alone.
[[nodiscard]] std::error_code remove_link(const std::filesystem::path& path);

/// Checks that no input and no other output is a file that a run replaces in --out, which must
/// exist.
[[nodiscard]] std::expected<void, std::string> validate_output_names(const ResultOptions& options,
                                                                     const LearnOptions& learn,
                                                                     const LogOptions& log);

/// Moves the output files of an earlier run to `directory`/earlier, replacing the files there.
/// Only another good result displaces an archived one: an incomplete result goes to
/// earlier/incomplete, and the files of a run without a model are deleted.
/// The logs of a killed process stay, with ".crashed" appended to their names. Symlinks in place of
/// the files or the archive are removed.
[[nodiscard]] std::expected<void, std::string> archive_earlier_files(
    const std::filesystem::path& directory);

/// Returns true if `directory` has the report of a done job that ended the run `run_id` with the
/// state `state_digest`.
[[nodiscard]] bool has_report_of(const std::filesystem::path& directory,
                                 std::string_view state_digest, std::string_view run_id);

/// Explains why neither an upload nor the HTTP API hands out the model of an incomplete result.
inline constexpr std::string_view kIncompleteModelNotice =
    "the result is incomplete, so its model is only in --out";

/// Lists the output files of a run that are to be uploaded, in order.
struct UploadPlan {
  http::UploadOptions destination;
  std::vector<http::Upload> files{};
  /// The total size, without the links that the two reports get during the upload.
  std::uint64_t bytes = 0;
  bool withholds_model = false;  ///< True if model.bin is left out in spite of --upload-model.
};

/// Gives the run of `report` a random id if it has none, as after `hogwild train`. A repeated
/// upload of that report then uses the same names.
void ensure_run_id(NodeReport& report);

/// Selects the files in --out to upload: the statistics and the filtered log, or all files with
/// --upload-model. report.html and report.json come last, so that they can link to the others. They
/// are rendered from `report`, without the parts that quote the data. Fails if the URL or the proxy
/// is invalid. REQUIRES: report.upload is set.
///
/// On the server, each name begins with the id of the run, so that runs do not replace each other.
/// The model of an incomplete result is never uploaded. A result that may differ from that of other
/// nodes does not replace the upload of their majority.
[[nodiscard]] std::expected<UploadPlan, std::string> plan_upload(const ResultOptions& options,
                                                                 NodeReport report);

/// Returns the errors of `outcome` by file name. If the upload as a whole could not begin or was
/// cancelled, that is the error of its last file, report.json.
[[nodiscard]] std::map<std::string, std::string> list_upload_errors(
    const http::UploadOutcome& outcome);

/// Adds the links and the errors of `outcome` to `report`. REQUIRES: report.upload is set.
void record_upload(const http::UploadOutcome& outcome, NodeReport& report);

/// Formats val_stats.csv, which has the test metrics of each evaluation. The columns are
/// `t_seconds,updates,loss,accuracy`, then `rmse,r2` for a regression, and `exact_passes`.
[[nodiscard]] std::string format_val_stats_csv(std::span<const http::HistoryRow> history);
/// Formats train_stats.csv, with the columns `t_seconds,updates,loss,accuracy,batch,exact_passes`.
/// A line of SGD describes the `batch` rows that were trained on since the previous evaluation.
[[nodiscard]] std::string format_train_stats_csv(std::span<const http::HistoryRow> history);

/// The reason why a directory could not be created or locked.
struct DirectoryError {
  std::string message;     ///< A message for the user that begins with the path.
  bool is_in_use = false;  ///< True if another process holds the lock.
};

/// Holds a directory's flock(), so that two processes cannot overwrite each other's results.
class DirectoryLock {
 public:
  /// Creates `directory` if needed, and locks it. Fails if it is not writable or is already locked.
  /// A file system without locks is not an error.
  [[nodiscard]] static std::expected<DirectoryLock, DirectoryError> acquire(
      const std::filesystem::path& directory);
  DirectoryLock(DirectoryLock&& other) noexcept
      : descriptor_(std::exchange(other.descriptor_, -1)) {}
  ~DirectoryLock();

 private:
  explicit DirectoryLock(int descriptor) : descriptor_(descriptor) {}

  int descriptor_;
};

}  // namespace hogwild::daemon
