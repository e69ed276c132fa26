#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "daemon/load/rows/row_loader.hpp"
#include "daemon/load/warm_start.hpp"
#include "daemon/node/context/node_context.hpp"
#include "daemon/node/services/download.hpp"
#include "daemon/node/services/read_monitor.hpp"

namespace hogwild::daemon {

/// Provides a node's training and test rows. It loads the files that the user named, and downloads
/// any missing rows from peers. It also offers the rows to other peers.
///
/// Thread safety: network thread only. Loading runs on a dedicated thread.
class DataLoader {
 public:
  DataLoader(NodeContext& context, JobInputs inputs)
      : context_(context), inputs_(std::move(inputs)) {}

  /// Starts to watch for reads that hang.
  void start() { read_monitor_.poll(); }
  /// Starts to load --train and --test, and notifies the run when they are ready. A joiner passes
  /// the run's `job`, whose options say how to read them. If the data are invalid, the node leaves.
  /// REQUIRES: !is_loading().
  void load(const sgd::JobOptions& job = {});
  /// Starts the statistics pass, which counts the rows and features of this node's data.
  void run_statistics_pass(const sgd::command::ComputeStatistics& command);
  /// Starts to parse `segments` ahead of the statistics.
  void read(const std::vector<std::uint32_t>& segments);
  /// Starts to encode the local rows for the run.
  void encode_rows();
  /// Starts to download the run's training and test rows, unless this node has its own. Does
  /// nothing if it was already called for this run.
  void obtain_rows();
  /// Lets other members download the run's rows from this node, if it has them, and obtains
  /// the test rows if they are the only rows missing.
  void exchange_rows();
  /// Writes a downloaded chunk to disk in the background. Loads the data once all chunks are there.
  void store_chunk(sgd::FetchedRows chunk);
  /// Logs the notes that have arisen within a step; see sgd::ProgressMeter::take_notes().
  void log_posted_notes(bool with_previews);

  [[nodiscard]] const JobInputs& inputs() const { return inputs_; }
  /// Returns the data, or null if nothing is loaded yet.
  [[nodiscard]] const std::shared_ptr<const TrainingData>& loaded() const { return data_; }
  /// Returns the run's feature order if the loaded rows have it, which saves building it; else
  /// null. REQUIRES: the node has joined a run.
  [[nodiscard]] std::shared_ptr<const sgd::FeatureIndex> feature_order() const;
  /// Returns true while the loader thread is working.
  [[nodiscard]] bool is_loading() const { return loading_since_.has_value(); }
  /// Returns true while this node waits for a download before it can train.
  [[nodiscard]] bool is_fetching() const;
  /// Returns the bytes of rows that this node has downloaded.
  [[nodiscard]] std::uint64_t fetched_bytes() const { return fetched_bytes_; }
  /// Returns the progress counters of loading, which any thread may read.
  [[nodiscard]] const sgd::ProgressMeter& progress() const { return progress_; }
  /// Returns the monitor of this node's reads.
  [[nodiscard]] const ReadMonitor& read_monitor() const { return read_monitor_; }

 private:
  using LoadStep = std::function<DataResult<void>(RowLoader&)>;

  /// Runs `step` on the loader thread after all earlier steps, and then on_loaded().
  void start_loading(LoadStep step);
  void run_next_step();
  void on_loaded(DataResult<TrainingData> loaded);
  /// Returns false if another node of the same command has already shown `message`.
  [[nodiscard]] bool claim_message(const SensitiveText& message) const;
  void log_note(const SensitiveText& note);
  void print_note(const SensitiveText& note) const;
  void log_notes(const TrainingData& data);
  void log_training_rows(const TrainingData& data, double load_s);
  void offer(sgd::DataSplit split, const sgd::TrainingRows& rows);
  /// Logs why the data cannot be used, and leaves the cluster with the exit code of `failure`.
  void reject_data(const DataFailure& failure);
  void start_download(sgd::DataSplit split);
  void complete_download(sgd::DataSplit split);
  void load_downloads();
  /// If `failure` is about a downloaded file, discards the downloads, fetches them again and
  /// returns true. Returns false for other failures, and after too many invalid downloads.
  [[nodiscard]] bool retry_download(const DataFailure& failure);

  /// The download of the training set or of the test set.
  struct SplitDownload {
    std::shared_ptr<DownloadFile> file;  ///< Null if a complete file was found in --state.
    std::string path;                    ///< Empty until the download is complete.
    bool is_loaded = false;              ///< True once the loader thread has been given the file.

    [[nodiscard]] bool is_complete() const { return !path.empty(); }
  };

  NodeContext& context_;
  JobInputs inputs_;
  ReadMonitor read_monitor_{context_};
  std::shared_ptr<const TrainingData> data_;
  sgd::ProgressMeter progress_;    ///< Written by the loader thread.
  std::optional<RowLoader> rows_;  ///< Only the loader thread uses it, after load().
  std::deque<std::function<DataResult<void>()>> steps_;  ///< The steps that have not started yet.
  std::jthread load_thread_;
  std::optional<Instant> loading_since_;
  std::array<std::optional<SplitDownload>, 2> downloads_;  ///< Indexed by split: train, test.
  Instant downloads_began_at_;
  std::uint64_t fetched_bytes_ = 0;
  std::uint32_t bad_downloads_ = 0;  ///< How often downloaded data were invalid.
  sgd::RunId downloads_run_ = 0;     ///< The run that `downloads_` belong to.
};

}  // namespace hogwild::daemon
