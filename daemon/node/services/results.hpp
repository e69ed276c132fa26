#pragma once

#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/timeline_recorder.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/model_writer.hpp"
#include "daemon/report/result_text.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/report/run_report.hpp"
#include "http/client/uploader.hpp"

namespace hogwild::daemon {

/// Produces this node's output for a run: it writes the model and the reports to --out, uploads
/// them, and logs the result.
///
/// One member uploads, after the run is over. No other member waits for it or takes over.
///
/// Thread safety: network thread only. The model is written on the background thread.
class RunResults {
 public:
  /// Creates the service. The reports include `timeline`. `on_result` is called when all output
  /// files are complete. On the uploader, it is also called as soon as the model is written.
  RunResults(NodeContext& context, const TimelineRecorder& timeline,
             std::function<void()> on_result)
      : context_(context), timeline_(timeline), on_result_(std::move(on_result)) {}

  /// Locks --out. Returns a message for the user if it cannot be used. Repeated calls do nothing.
  [[nodiscard]] std::expected<void, std::string> lock_directory();
  /// Archives the files of an earlier run in --out, and opens the log files there. Repeated calls
  /// do nothing. REQUIRES: lock_directory() has succeeded, and the node has joined a run.
  void open();
  /// Notes whether the run already had its result, which must not be uploaded a second time.
  void on_run_entered() { is_result_old_ = context_.run().final_record().has_value(); }
  /// Records a membership change for report.json, with the time since the run started.
  void record_member_change(MemberChange change);
  /// Writes the final model and the statistics in the background. REQUIRES: the run has finished,
  /// or this node has ended it as the last one out.
  void export_model();
  /// Once the model is written, starts any upload, writes the reports and logs the result.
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
  /// Returns the report without its long lists: the history, the members and the timeline.
  [[nodiscard]] NodeReport build_short_report() const;
  /// Returns the places of the model and of report.html, once they are written.
  [[nodiscard]] const ResultPaths& paths() const { return paths_; }
  /// Returns the model's most important features. Empty until the model is exported.
  [[nodiscard]] const std::vector<http::FeatureEffect>& effects() const {
    return explanation_.effects;
  }
  /// Returns the member that uploads its files, if the run has ended and there is such a member.
  [[nodiscard]] const std::optional<membership::NodeId>& uploader_id() const {
    return uploader_id_;
  }
  /// Returns true if this node's upload is due or under way. Ctrl-C cancels it; SIGTERM does not,
  /// because a Kubernetes Job terminates all pods as soon as one has succeeded.
  [[nodiscard]] bool is_uploading() const;
  /// Returns true while this node uploads, or watchers of other nodes may still ask for the links.
  [[nodiscard]] bool is_upload_delaying_exit(Instant now) const;
  /// Returns true while this pod of a Kubernetes Job must not succeed. The Job would then delete
  /// the uploader's pod, and with it the only log that has the links.
  [[nodiscard]] bool must_outlast_uploader(Instant now) const;
  /// Returns true if this process writes its logs and reports to directory().
  [[nodiscard]] bool writes_records() const { return out_ && !keeps_records_; }
  /// Returns the state of this node's upload, or std::nullopt if none has started.
  [[nodiscard]] std::optional<http::UploadStatus> upload_status() const;
  /// Returns the links and the errors of this node's upload.
  [[nodiscard]] const http::UploadOutcome& upload() const { return upload_; }

 private:
  void write_model(sgd::ModelState state);
  void log_failures(const ModelWriter::Failures& failures);
  void on_exported();
  void finish_logs();
  void choose_uploader();
  void start_upload();
  void on_upload_finished(http::UploadOutcome outcome);
  /// Writes report.json and report.html. `state` is "finished", "failed" or "left".
  void write_report(std::string_view state);
  void print_result();
  void print_links();
  [[nodiscard]] NodeReport build_report(std::string state) const;

  NodeContext& context_;
  const TimelineRecorder& timeline_;
  std::function<void()> on_result_;
  std::optional<DirectoryLock> lock_;
  std::optional<std::filesystem::path> out_;
  std::vector<MemberChange> member_changes_;
  std::optional<membership::NodeId> uploader_id_;
  std::optional<Instant> upload_started_at_;
  std::optional<http::Uploader> uploader_;  ///< Set while files are being sent.
  http::UploadOutcome upload_;
  DataNames explanation_;
  ResultPaths paths_;
  std::optional<std::uint64_t> nonzero_weights_;  ///< Set when the model is exported.
  std::optional<std::string> digest_;             ///< Set when the model is exported.
  bool is_exporting_ = false;
  bool is_exported_ = false;
  bool is_result_old_ = false;
  bool keeps_records_ = false;
  bool is_printed_ = false;
  bool is_reported_ = false;
  bool has_all_files_ = false;
};

}  // namespace hogwild::daemon
