#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "daemon/load/training_data.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/download.hpp"
#include "daemon/node/services/read_monitor.hpp"

namespace hogwild::daemon {

/// Provides a node's training and test rows. It loads the files that the user named, generates the
/// run's synthetic data, or downloads the rows from peers. It also offers the rows to other peers.
///
/// Thread safety: network thread only. Loading runs on a dedicated thread.
class DataLoader {
 public:
  /// Creates a loader without data. `initial_model` is the model from --init, from which training
  /// continues, or null.
  DataLoader(NodeContext& context, std::shared_ptr<const WarmStartModel> initial_model)
      : context_(context), initial_model_(std::move(initial_model)) {}

  /// Starts to load --train and --test, and notifies the run when they are ready. If the data are
  /// invalid, the node leaves. `settings` are the settings of a run that this node would create.
  void load(const sgd::RunSettings& settings);
  /// Starts the statistics pass over `segments` of the text files under --split, which counts their
  /// rows and features.
  void run_statistics_pass(const std::vector<std::uint32_t>& segments);
  /// Starts to renumber the local rows to the run's feature order (--shard, or --split on text).
  void index_rows();
  /// Starts to generate or download the run's rows, for a node without --train.
  void obtain_rows();
  /// Lets other members download the run's rows from this node, if it has them.
  void offer_data();
  /// Writes a downloaded chunk to disk in the background. Loads the data once all chunks are there.
  void store_chunk(sgd::FetchResult chunk);

  /// Returns the data as they were loaded, or null if nothing is loaded yet.
  [[nodiscard]] const std::shared_ptr<const TrainingData>& loaded() const { return data_; }
  /// Returns the data that the current run trains and evaluates on: the copy with centred and
  /// scaled features if the run uses one, and otherwise the data as loaded. May be null.
  /// REQUIRES: the node has joined a run.
  [[nodiscard]] std::shared_ptr<const TrainingData> run_data() const;
  /// Returns the run's feature order if the loaded rows have it, which saves building it; else
  /// null. REQUIRES: the node has joined a run.
  [[nodiscard]] std::shared_ptr<const sgd::FeatureIndex> feature_order() const;
  /// Returns true while the loader thread is working.
  [[nodiscard]] bool is_loading() const { return loading_since_.has_value(); }
  /// Returns true while data are being downloaded from peers.
  [[nodiscard]] bool is_fetching() const;
  /// Returns the progress counters of loading, which any thread may read.
  [[nodiscard]] const sgd::LoadProgress& progress() const { return progress_; }
  /// Returns the monitor of the rows that are read lazily, during training.
  [[nodiscard]] const ReadMonitor& read_monitor() const { return read_monitor_; }

 private:
  using LoadJob =
      std::function<std::expected<TrainingData, DataFailure>(sgd::LoadProgress* progress)>;
  /// Runs `job` on the loader thread, and then on_loaded() on the network thread.
  void start_loading(LoadJob job);
  void log_progress(Instant start);
  void on_loaded(std::expected<TrainingData, DataFailure> loaded, sgd::LocalData description);
  /// Logs why the data cannot be used, and leaves the cluster with the exit code of `failure`.
  void reject_data(const DataFailure& failure);
  /// Returns the user's options, completed with the settings of the run.
  [[nodiscard]] LearnOptions merged_learn_options(const sgd::RunSpec& spec) const;
  void start_download(sgd::DataSplit split);
  void load_downloads();
  /// Discards invalid downloads and fetches them again. Returns false if a retry cannot help.
  [[nodiscard]] bool retry_download();

  /// The download of the training set or of the test set.
  struct SplitDownload {
    std::shared_ptr<DownloadFile> file;  ///< Null if a complete file was found in --state.
    std::string path;                    ///< Empty until the download is complete.
  };

  NodeContext& context_;
  std::shared_ptr<const WarmStartModel> initial_model_;
  ReadMonitor read_monitor_{context_};
  std::shared_ptr<const TrainingData> data_;
  sgd::LoadProgress progress_;  ///< Written by the loader thread.
  std::jthread load_thread_;
  std::optional<Instant> loading_since_;
  std::array<std::optional<SplitDownload>, 2> downloads_;  ///< Indexed by split: train, test.
  Instant downloads_began_at_;
  std::uint32_t bad_downloads_ = 0;  ///< How often downloaded data were invalid.
  LearnOptions run_learn_options_;   ///< The result of merged_learn_options().
  sgd::RunId offered_for_run_ = 0;
  sgd::RunId laid_out_for_run_ = 0;  ///< The run whose feature order data_ uses, or 0.
};

}  // namespace hogwild::daemon
