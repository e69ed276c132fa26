#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

/// The parts of a job that may take long, in their usual order.
enum class JobStage : std::uint8_t {
  kIdle,
  kExamining,    ///< Opens the input, and fits a recipe on a sample.
  kDownloading,  ///< Its work is counted in bytes, like that of the next two stages.
  kLoading,
  kPredicting,
  kSummarizing,
  kTestingOldModel,
  kEncoding,
  kShuffling,
  kTraining,
  kTakingOver,  ///< Reads the segments that have passed to this node from other nodes.
  kExactPass,
  kAveraging,  ///< Finds the means of the features, on which explanations are centred.
  kEvaluating,
  kWriting,
};

/// Returns the name of `stage` for the user, such as "exact pass".
[[nodiscard]] std::string_view to_string(JobStage stage);

/// The state of one stage. Each stage chooses the unit of its work.
struct StageProgress {
  JobStage stage = JobStage::kIdle;
  std::uint64_t number = 0;  ///< Counts the stages, because a job may repeat one.
  std::uint64_t pass = 0;    ///< The number of an exact pass, from 1, and otherwise 0.
  std::uint64_t done = 0;
  std::uint64_t total = 0;  ///< 0 if unknown.
  std::uint64_t rows = 0;   ///< The rows that have been parsed, in a stage that reads input.
};

/// Carries the progress of a job from the threads that work to a display that polls. It also
/// carries the notes for the user that should not wait for the end of a stage.
///
/// Thread safety: any thread may call any member. Each call takes a lock, so report work in
/// portions of thousands of rows.
class ProgressMeter {
 public:
  /// Starts `stage`, which has at least `total` units of work.
  void begin(JobStage stage, std::uint64_t total = 0, std::uint64_t pass = 0);
  /// Starts `stage` like begin(), unless it is the current stage.
  void resume(JobStage stage, std::uint64_t total = 0);
  /// Announces `amount` more units of work. They raise the total once they exceed that of begin().
  void add_work(std::uint64_t amount);
  /// Records that `amount` more units of work are done.
  void advance(std::uint64_t amount);
  /// Records that `done` units of work are done in all.
  void advance_to(std::uint64_t done);
  void add_rows(std::uint64_t rows);
  [[nodiscard]] StageProgress read() const;

  /// Queues `note` for the display. Repeating a note has no effect.
  void post_note(std::string note);
  /// Sets the notes that the end of this stage will probably give. A display shows them early if
  /// the stage takes long.
  void set_previews(std::vector<std::string> notes);
  /// Returns the queued notes, after the previews if `with_previews`. No note is returned twice.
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
