#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <set>
#include <vector>

#include "daemon/node/context/node_context.hpp"
#include "daemon/report/run_files.hpp"
#include "sgd/model/feature_importance.hpp"

namespace hogwild::daemon {

/// A finished model, with everything else that its output files need.
struct ModelExport {
  sgd::LinearModel model;
  sgd::FeatureInfo feature_info;
  std::vector<sgd::HistoryPoint> history;
};

/// Writes the final model and its statistics, and does not lose the model if that fails.
///
/// While the disk is full, it retries until there is room or the node is told to stop. If it has to
/// give up, it saves a copy of the model in a temporary directory, and sets the exit code kFailed.
///
/// Thread safety: network thread only. Files are written on the background thread.
class ModelWriter {
 public:
  explicit ModelWriter(NodeContext& context) : context_(context) {}

  /// Starts to write `exported` to the files that the options name. Calls `on_done` at the end,
  /// with true if all files were written. REQUIRES: no earlier write is in progress.
  void write(std::shared_ptr<const ModelExport> exported, std::function<void(bool)> on_done);

 private:
  void attempt();
  void on_attempted(const std::vector<WriteFailure>& failures);
  /// Calls attempt() at `time`, or as soon as the node is told to stop.
  void retry_at(Instant time);
  [[nodiscard]] bool is_told_to_stop() const;
  void save_rescue_copy();
  void finish(bool is_complete);

  NodeContext& context_;
  std::shared_ptr<const ModelExport> exported_;
  std::function<void(bool)> on_done_;
  std::set<std::filesystem::path> written_;
  bool has_warned_ = false;
};

}  // namespace hogwild::daemon
