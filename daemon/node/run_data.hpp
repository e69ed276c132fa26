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
class RunData {
 public:
  /// `initial`: what --init names, or null.
  RunData(NodeBase& node, std::shared_ptr<const InitialModel> initial)
      : node_(node), initial_(std::move(initial)) {}

  /// Loads what the user named. `settings`: of a run that this node creates.
  void load(const sgd::RunSettings& settings);
  /// Surveys the share of split text that the run wants, unless that is done.
  void survey();
  /// This node is in another run: gets what it lacks of its data, and offers what it has.
  void enter_run();
  /// Stores a piece that another member gave.
  void store(sgd::Arrival piece);

  /// What --init names, or null.
  [[nodiscard]] const std::shared_ptr<const InitialModel>& initial() const { return initial_; }
  /// The rows that are there, or null.
  [[nodiscard]] const std::shared_ptr<const TrainingData>& loaded() const { return data_; }
  /// The same as they are trained on and measured. REQUIRES: a run.
  [[nodiscard]] std::shared_ptr<const TrainingData> of_run() const;
  [[nodiscard]] bool is_loading() const { return loading_since_.has_value(); }
  /// Members give what this node will load then.
  [[nodiscard]] bool is_fetching() const;
  [[nodiscard]] const sgd::LoadProgress& progress() const { return progress_; }

 private:
  using LoadJob =
      std::function<std::expected<TrainingData, DataFailure>(sgd::LoadProgress* progress)>;
  void begin(LoadJob job);
  void log_progress(Instant start);
  void arrived(std::expected<TrainingData, DataFailure> loaded);
  void refuse(const DataText& reason, int exit_code);
  [[nodiscard]] sgd::LocalData describe(const TrainingData& loaded);
  [[nodiscard]] LearnOptions learn_of(const sgd::RunInfo& info) const;
  void get_missing();
  void get_part(const sgd::RunInfo& info);
  void begin_fetch(sgd::DataPart part);
  void load_what_was_fetched();
  [[nodiscard]] bool may_fetch_again();
  void offer();

  /// A part of the run's data that members gave, or are giving.
  struct FetchedPart {
    std::shared_ptr<FetchedFile> file;  ///< null: it lay in --state
    std::string path;                   ///< empty: it is not complete
  };

  NodeBase& node_;
  std::shared_ptr<const InitialModel> initial_;
  std::shared_ptr<const TrainingData> data_;
  sgd::LoadProgress progress_;  ///< any thread
  std::jthread loader_;
  std::optional<Instant> loading_since_;
  std::array<std::optional<FetchedPart>, 2> fetched_;  ///< by sgd::DataPart
  std::uint32_t fetched_badly_ = 0;                    ///< times that it was no data of the run
  LearnOptions learn_of_run_;  ///< the user's options, completed by the run's
  sgd::RunId offered_run_ = 0;
  sgd::RunId laid_out_for_ = 0;  ///< run whose features data_ has, of private parts; 0 none
};

}  // namespace hogwild::daemon
