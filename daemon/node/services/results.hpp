#pragma once

#include <atomic>
#include <expected>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/timeline_recorder.hpp"
#include "daemon/report/result_writer.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/report/run_report.hpp"
#include "http/client/uploader.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::daemon {

/// Produces this node's output for a run: it writes the model and the reports to --out, uploads
/// them, and logs the result.
///
/// One member uploads, after the run is over. No other member takes over, but they all wait until
/// the uploader has gone, or has announced the end of its upload. The uploader itself waits for no
/// upload, so members that disagree about its identity cannot wait for each other.
///
/// Thread safety: network thread only. The model is written on the background thread.
class RunResults {
 public:
  /// The progress of the output. Node::run_to_end() takes it through these stages, in order.
  enum class Stage { kRunning, kExported, kUploading, kUploaded, kComplete };

  /// Creates the service. The reports include `timeline`.
  RunResults(NodeContext& context, const TimelineRecorder& timeline)
      : context_(context), timeline_(timeline) {}

  /// Locks --out. Returns a message for the user if it cannot be used. Repeated calls do nothing.
  [[nodiscard]] std::expected<void, std::string> lock_directory();
  /// Archives the files of an earlier run in --out, and opens the log files there. Repeated calls
  /// do nothing. REQUIRES: lock_directory() has succeeded, and the node has joined a run.
  void open();
  /// Notes whether the run already had its result, and which files that result may replace.
  void on_run_entered();
  /// Records a membership change for report.json, with the time since the run started.
  void record_member_change(MemberChange change);
  /// Writes the final model and the statistics in the background. REQUIRES: the run has finished,
  /// or this node has ended it as the last node to leave.
  /// `order` is the index of the run's features, or null if this node has not built it.
  void export_model(std::shared_ptr<const sgd::FeatureIndex> order);
  /// Writes the reports, with the results so far if there is no model.
  void write_report();
  /// Logs the result and its warnings. REQUIRES: kExported.
  void log_outcome();
  /// Starts the upload and returns true if this node is the uploader. REQUIRES: kExported.
  bool start_upload();
  /// Cancels any upload that is still under way, and records the links.
  void complete();
  /// Leaves the cluster, for SIGTERM or `hogwild leave`. If the run has ended and its upload has
  /// not, this only sets is_asked_to_leave(), so that the node leaves after the upload.
  void leave_after_upload(std::string_view reason);

  [[nodiscard]] Stage stage() const { return stage_; }
  /// Returns true if the run has ended with an incomplete result. Its model must then leave the
  /// process only to --out: no request may download it or predict with it.
  [[nodiscard]] bool withholds_model() const;
  /// Returns the --out directory, or std::nullopt before open().
  [[nodiscard]] const std::optional<std::filesystem::path>& directory() const { return out_; }
  /// Returns the report without its long lists: the history, the members and the timeline.
  [[nodiscard]] NodeReport build_short_report() const;
  /// Returns the places of the model and of report.html, once they are written.
  [[nodiscard]] const ResultPaths& paths() const { return saved_.paths; }
  /// Returns the digest of the final model, once that has been written.
  [[nodiscard]] const std::optional<std::string>& model_digest() const { return saved_.digest; }
  /// Returns the error of the last attempt, while the model waits for room on the disk.
  [[nodiscard]] const std::optional<std::string>& full_disk_error() const {
    return full_disk_error_;
  }
  /// Returns the member that uploads its files, if the run has ended and there is such a member.
  [[nodiscard]] const std::optional<membership::NodeId>& uploader_id() const {
    return uploader_id_;
  }
  /// Returns true if leave_after_upload() has put off the node's departure.
  [[nodiscard]] bool is_asked_to_leave() const { return is_asked_to_leave_; }
  /// Returns true while this node must not exit, because another member may still be uploading. A
  /// supervisor such as a Kubernetes Job takes one successful exit for the end of the run, and then
  /// deletes the uploader, whose log has the only copy of the links.
  [[nodiscard]] bool must_outlast_uploader(Instant now) const;
  /// Returns true if this process writes its logs and reports to directory().
  [[nodiscard]] bool writes_records() const { return out_ && !keeps_records_; }
  /// Returns the state of this node's upload, or std::nullopt if none has started.
  [[nodiscard]] std::optional<http::UploadStatus> upload_status() const;
  /// Returns the links and the errors of this node's upload.
  [[nodiscard]] const http::UploadOutcome& upload() const { return upload_; }

 private:
  void write_model(sgd::ModelState state, std::shared_ptr<const sgd::FeatureIndex> order);
  void on_full_disk(const std::string& error);
  void on_model_written(SavedResult saved);
  void fail_export(const std::string& reason);
  [[nodiscard]] std::optional<membership::NodeId> choose_uploader() const;
  [[nodiscard]] double measure_finishing_s() const;
  [[nodiscard]] NodeOptions make_writer_options() const;
  void on_upload_finished(http::UploadOutcome outcome);
  [[nodiscard]] NodeReport build_report() const;
  /// Returns true after open(). An idle node calls that only if it has to write the model.
  [[nodiscard]] bool has_opened_directory() const { return out_.has_value(); }
  [[nodiscard]] bool has_final_model() const { return saved_.digest.has_value(); }
  [[nodiscard]] bool is_uploader() const { return out_ && uploader_id_ == context_.id; }

  NodeContext& context_;
  const TimelineRecorder& timeline_;
  Stage stage_ = Stage::kRunning;
  /// The modification times of --model and --weights-csv, if those files are from before the run.
  std::map<std::filesystem::path, std::filesystem::file_time_type> earlier_files_;
  std::optional<DirectoryLock> lock_;
  std::optional<std::filesystem::path> out_;
  std::vector<MemberChange> member_changes_;
  std::optional<membership::NodeId> uploader_id_;
  /// The other member that may upload. Unlike `uploader_id_`, it is also set for an old result.
  std::optional<membership::NodeId> awaited_uploader_;
  std::atomic<bool> is_asked_to_leave_ = false;  ///< The background thread reads it too.
  std::optional<double> finishing_s_;            ///< Set once the model is written.
  std::optional<http::Uploader> uploader_;       ///< Set while files are being sent.
  http::UploadOutcome upload_;
  SavedResult saved_;
  std::optional<std::string> full_disk_error_;
  /// True if the run already had its result when this process entered it.
  bool is_result_old_ = false;
  /// True if --out has the logs and reports of that same result, which must not be replaced.
  bool keeps_records_ = false;
  bool is_cut_off_ = false;  ///< The value of NodeHooks::is_cut_off() when the run ended.
};

}  // namespace hogwild::daemon
