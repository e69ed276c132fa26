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

#include "daemon/node/checkpoints.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/report/run_files.hpp"
#include "daemon/report/run_report.hpp"
#include "http/uploader.hpp"
#include "sgd/model/main_effects.hpp"

namespace hogwild::daemon {

/// What is left of a run on this node: its directory, the files there, their upload, and what is
/// printed. Threads: network thread only; files are written in the background.
class RunResults {
 public:
  /// `on_result` is called when all files have their names, and before that if there is an upload.
  RunResults(NodeContext& context, Checkpointer& checkpointer, std::function<void()> on_result)
      : context_(context), checkpointer_(checkpointer), on_result_(std::move(on_result)) {}

  /// Claims --out, where the logs of the run go from now on. Error: why it cannot be used.
  [[nodiscard]] std::expected<void, std::string> open();
  void record_member_change(MemberChange change);
  /// The run is over: writes the model. Every finished node writes the same.
  void export_model();
  /// This node sends the files, as soon as they are written.
  void request_upload() { should_upload_ = true; }
  /// Uploads and reports what is due. REQUIRES: the run is over.
  void step(Instant now);
  /// This node ends: the statistics so far, if the run has not.
  void close();

  /// Nothing before open().
  [[nodiscard]] const std::optional<std::filesystem::path>& directory() const { return out_; }
  [[nodiscard]] bool is_exporting() const { return is_exporting_; }
  [[nodiscard]] bool is_reported() const { return is_reported_; }
  [[nodiscard]] bool has_all_files() const { return has_all_files_; }
  /// Returns true if the run has ended with a diverged model.
  [[nodiscard]] bool has_diverged() const { return has_diverged_; }
  /// What matters most in the model, once it is exported.
  [[nodiscard]] const std::vector<sgd::FeatureImportance>& effects() const { return effects_; }
  /// Returns the state of the upload. Nothing without --upload, and until the model is written.
  [[nodiscard]] std::optional<http::UploadStatus> upload_status() const;
  /// Why a file was not uploaded, by its name.
  [[nodiscard]] const std::map<std::string, std::string>& upload_errors() const {
    return upload_errors_;
  }
  [[nodiscard]] const std::map<std::string, std::uint64_t>& uploads_total() const {
    return uploads_total_;
  }

 private:
  void finish_logs();
  void upload_if_requested();
  void start_upload();
  void on_upload_finished(http::UploadOutcome outcome);
  void write_report(std::string_view state);
  void print_result();
  void print_links();
  [[nodiscard]] NodeReport build_report(std::string state, std::optional<sgd::UploadLinks> links) const;
  [[nodiscard]] std::string render_report_html(const NodeReport& report) const;

  NodeContext& context_;
  Checkpointer& checkpointer_;
  std::function<void()> on_result_;
  std::optional<std::filesystem::path> out_;
  std::vector<MemberChange> member_changes_;
  std::optional<http::Uploader> uploader_;
  std::map<std::string, std::string> upload_errors_;
  std::string upload_failure_;  ///< why this node's upload failed; empty if it did not
  std::map<std::string, std::uint64_t> uploads_total_{{"success", 0}, {"failure", 0}};
  std::vector<sgd::FeatureImportance> effects_;
  std::optional<std::uint64_t> nonzero_weights_;  ///< of the model, once it is exported
  bool is_exporting_ = false;
  bool is_exported_ = false;
  bool should_upload_ = false;
  bool is_printed_ = false;
  bool is_reported_ = false;
  bool has_all_files_ = false;
  bool has_diverged_ = false;
};

}  // namespace hogwild::daemon
