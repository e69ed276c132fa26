#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/timeline_recorder.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/model_writer.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/report/run_report.hpp"
#include "http/client/uploader.hpp"

namespace hogwild::daemon {

/// Produces this node's output for a run: it writes the model and the reports to --out, uploads
/// them, and logs the result.
///
/// Thread safety: network thread only. The model is written on the background thread.
class RunResults {
 public:
  /// Creates the service. The reports include `timeline`. `on_result` is
  /// called when all output files are complete. With --upload, it is also called earlier, as soon
  /// as the model is written.
  RunResults(NodeContext& context, const TimelineRecorder& timeline,
             std::function<void()> on_result)
      : context_(context), timeline_(timeline), on_result_(std::move(on_result)) {}

  /// Locks --out. Returns a message for the user if it cannot be used. Repeated calls do nothing.
  [[nodiscard]] std::expected<void, std::string> lock_directory();
  /// Archives the files of an earlier run in --out, and opens the log files there. Repeated calls
  /// do nothing. REQUIRES: lock_directory() has succeeded, and the node has joined a run.
  void open();
  /// Records a membership change for report.json, with the time since the run started.
  void record_member_change(MemberChange change);
  /// Writes the final model and the statistics in the background. REQUIRES: the run has finished,
  /// or this node has ended it as the last one out.
  void export_model();
  /// Makes this node upload the run's output files to --upload. step() starts the upload once the
  /// model is written.
  void request_upload() { should_upload_ = true; }
  /// Once the model is written, starts a requested upload, writes the reports and logs the result.
  /// Call it in every turn of the event loop. REQUIRES: the run has finished.
  void step(Instant now);
  /// Cancels any upload at shutdown. If no final report exists, writes one with the results so far.
  void close();
  /// Announces a result that close() has written. Call it once the log files are complete, too.
  void on_logs_closed();

  /// Returns the --out directory, or std::nullopt before open().
  [[nodiscard]] const std::optional<std::filesystem::path>& directory() const { return out_; }
  /// Returns true while the model is being written, or waits for room on a full disk.
  [[nodiscard]] bool is_exporting() const { return is_exporting_; }
  /// Returns true once the final reports are written and the result is logged.
  [[nodiscard]] bool is_reported() const { return is_reported_; }
  /// Returns true once all output files are complete, including the logs of a node that stays up.
  [[nodiscard]] bool has_all_files() const { return has_all_files_; }
  /// Returns the digest of the model, once it is exported.
  [[nodiscard]] const std::optional<std::string>& digest() const { return digest_; }
  /// Returns the model's most important features. Empty until the model is exported.
  [[nodiscard]] const std::vector<http::FeatureEffect>& effects() const { return effects_; }
  /// Returns the state of the upload, or std::nullopt without --upload or before the export.
  [[nodiscard]] std::optional<http::UploadStatus> upload_status() const;
  /// Returns the error message of each file whose upload failed, keyed by file name.
  [[nodiscard]] const std::map<std::string, std::string>& upload_errors() const {
    return upload_errors_;
  }
  /// Returns the number of uploaded files, keyed by "success" and "failure".
  [[nodiscard]] const std::map<std::string, std::uint64_t>& uploads_total() const {
    return uploads_total_;
  }

 private:
  void write_model(sgd::ModelState state);
  void log_failures(const ModelWriter::Failures& failures);
  void on_exported();
  void finish_logs();
  void upload_if_requested();
  void start_upload();
  void on_upload_finished(http::UploadOutcome outcome);
  /// Writes report.json and report.html. `state` is "finished", "failed" or "left".
  void write_report(std::string_view state);
  void print_result();
  void print_links();
  [[nodiscard]] NodeReport build_report(std::string state,
                                        std::optional<sgd::UploadLinks> links) const;
  [[nodiscard]] std::string render_report_html(const NodeReport& report,
                                               const std::optional<DataNames>& names) const;
  [[nodiscard]] DataNames data_names() const;

  NodeContext& context_;
  const TimelineRecorder& timeline_;
  std::function<void()> on_result_;
  std::optional<DirectoryLock> lock_;
  std::optional<std::filesystem::path> out_;
  std::vector<MemberChange> member_changes_;
  std::optional<http::Uploader> uploader_;
  std::map<std::string, std::string> upload_errors_;
  std::string upload_failure_;  ///< Empty unless this node's upload has failed.
  std::map<std::string, std::uint64_t> uploads_total_{{"success", 0}, {"failure", 0}};
  std::vector<http::FeatureEffect> effects_;
  std::optional<std::uint64_t> nonzero_weights_;  ///< Set when the model is exported.
  std::optional<std::string> digest_;             ///< Set when the model is exported.
  bool is_exporting_ = false;
  bool is_exported_ = false;
  bool should_upload_ = false;
  bool is_printed_ = false;
  bool is_reported_ = false;
  bool has_all_files_ = false;
};

}  // namespace hogwild::daemon
