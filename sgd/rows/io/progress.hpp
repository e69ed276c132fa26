#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// The potentially long-running stages of a job, in their usual order.
enum class JobStage : std::uint8_t {
  kIdle,
  kExamining,    ///< Opens the input, and fits a recipe on a sample.
  kDownloading,  ///< Downloads the input. This stage and the next two measure progress in bytes.
  kLoading,
  kPredicting,
  kSummarizing,
  kTestingOldModel,
  kEncoding,
  kShuffling,
  kTraining,
  kTakingOver,  ///< Reads the segments that were reassigned to this node from other nodes.
  kExactPass,
  kAveraging,  ///< Computes the feature means, which are used to centre explanations.
  kEvaluating,
  kWriting,
};

/// Returns the display name of `stage`, such as "exact pass".
[[nodiscard]] std::string_view to_string(JobStage stage);

/// The progress of one stage. The unit of work depends on the stage.
struct StageProgress {
  JobStage stage = JobStage::kIdle;
  std::uint64_t number = 0;  ///< Sequence number of the stage, since a job may repeat a stage.
  std::uint64_t pass = 0;    ///< The 1-based number of the exact pass, or 0 in other stages.
  std::uint64_t done = 0;
  std::uint64_t total = 0;  ///< The total amount of work, or 0 if it is unknown.
  std::uint64_t rows = 0;   ///< Number of rows parsed so far, in stages that read input.
};

/// Passes a job's progress from the worker threads to a display, which polls for it. It also queues
/// notes that should be shown to the user before the stage ends.
///
/// Thread safety: all methods may be called from any thread. Each call takes a lock, so report
/// progress in batches of thousands of rows.
class ProgressMeter {
 public:
  /// Starts `stage`, which has at least `total` units of work.
  void begin(JobStage stage, std::uint64_t total = 0, std::uint64_t pass = 0);
  /// Starts `stage` like begin(), unless it is the current stage.
  void resume(JobStage stage, std::uint64_t total = 0);
  /// Adds `amount` units of expected work. The total is the sum of these amounts or the value
  /// passed to begin(), whichever is larger.
  void add_work(std::uint64_t amount);
  /// Records that `amount` more units of work are done.
  void advance(std::uint64_t amount);
  /// Sets the amount of completed work to `done`.
  void advance_to(std::uint64_t done);
  void add_rows(std::uint64_t rows);
  [[nodiscard]] StageProgress read() const;

  /// Queues `note` for display. Duplicate notes are ignored.
  void post_note(std::string note);
  /// Sets preliminary versions of the notes that are expected at the end of this stage. The display
  /// shows these previews if the stage takes a long time.
  void set_previews(std::vector<std::string> notes);
  /// Removes and returns the queued notes, preceded by the previews if `with_previews` is true. No
  /// note is returned twice.
  [[nodiscard]] std::vector<std::string> take_notes(bool with_previews);
  /// Returns true if the user has not seen `note` yet, in which case the caller must show it.
  [[nodiscard]] bool claim_note(const std::string& note);

 private:
  mutable std::mutex mutex_;  ///< Guards all members below.
  StageProgress current_;
  std::uint64_t announced_work_ = 0;
  std::vector<std::string> previews_;
  std::vector<std::string> queued_notes_;
  std::vector<std::string> shown_notes_;
};

/// Calls ProgressMeter::begin(), unless `meter` is null.
inline void begin_stage(ProgressMeter* meter, JobStage stage, std::uint64_t total = 0) {
  if (meter != nullptr) meter->begin(stage, total);
}

/// Calls ProgressMeter::advance(), unless `meter` is null.
inline void advance_stage(ProgressMeter* meter, std::uint64_t amount) {
  if (meter != nullptr) meter->advance(amount);
}

}  // namespace hogwild::sgd
