#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "daemon/node/fetched_file.hpp"
#include "daemon/node/node_base.hpp"
#include "daemon/training/initial_model.hpp"
#include "daemon/training/training_data.hpp"

namespace hogwild::daemon {

/// Where a node's rows come from: what the user named, the run's synthetic source, or members
/// that have them; and what this node gives to others. Threads: network thread only; loading has a
/// thread of its own.
class DataLoader {
 public:
  /// `initial`: what --init names, or null.
  DataLoader(NodeContext& context, std::shared_ptr<const WarmStartModel> initial_model)
      : context_(context), initial_model_(std::move(initial_model)) {}

  /// Loads what the user named. `settings`: of a run that this node creates.
  void load(const sgd::RunSettings& settings);
  /// Surveys the share of split text that the run wants, unless that is done.
  void run_statistics_pass();
  /// This node is in another run: gets what it lacks of its data, and offers what it has.
  void on_run_joined();
  /// Stores a piece that another member gave.
  void store_chunk(sgd::FetchResult chunk);

  /// What --init names, or null.
  [[nodiscard]] const std::shared_ptr<const WarmStartModel>& initial_model() const { return initial_model_; }
  /// The rows that are there, or null.
  [[nodiscard]] const std::shared_ptr<const TrainingData>& loaded() const { return data_; }
  /// The same as they are trained on and measured. REQUIRES: a run.
  [[nodiscard]] std::shared_ptr<const TrainingData> run_data() const;
  [[nodiscard]] bool is_loading() const { return loading_since_.has_value(); }
  /// Members give what this node will load then.
  [[nodiscard]] bool is_fetching() const;
  [[nodiscard]] const sgd::LoadProgress& progress() const { return progress_; }

 private:
  using LoadJob =
      std::function<std::expected<TrainingData, DataFailure>(sgd::LoadProgress* progress)>;
  void start_loading(LoadJob job);
  void log_progress(Instant start);
  void on_loaded(std::expected<TrainingData, DataFailure> loaded);
  void reject_data(const SensitiveText& reason, int exit_code);
  [[nodiscard]] sgd::LocalData to_local_data(const TrainingData& loaded);
  [[nodiscard]] LearnOptions merged_learn_options(const sgd::RunSpec& info) const;
  void fetch_missing_data();
  void lay_out_shard(const sgd::RunSpec& info);
  void start_download(sgd::DataSplit split);
  void load_downloads();
  [[nodiscard]] bool retry_download();
  void offer_data();

  /// A part of the run's data that members gave, or are giving.
  struct SplitDownload {
    std::shared_ptr<DownloadFile> file;  ///< null: it lay in --state
    std::string path;                   ///< empty: it is not complete
  };

  NodeContext& context_;
  std::shared_ptr<const WarmStartModel> initial_model_;
  std::shared_ptr<const TrainingData> data_;
  sgd::LoadProgress progress_;  ///< any thread
  std::jthread load_thread_;
  std::optional<Instant> loading_since_;
  std::array<std::optional<SplitDownload>, 2> downloads_;  ///< by sgd::DataPart
  std::uint32_t bad_downloads_ = 0;                    ///< times that it was no data of the run
  LearnOptions run_learn_options_;  ///< the user's options, completed by the run's
  sgd::RunId offered_for_run_ = 0;
  sgd::RunId laid_out_for_run_ = 0;  ///< run whose features data_ has, of private parts; 0 none
};

}  // namespace hogwild::daemon
