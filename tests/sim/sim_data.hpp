#pragma once

#include <compare>
#include <cstdint>
#include <optional>

#include "sgd/cluster/member/local_member.hpp"
#include "sgd/cluster/messages/events.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/stages/finalize.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sim {

/// The kinds of data that a SimFile can hold.
enum class SimTask : std::uint8_t {
  /// Two classes that resemble short texts. Feature frequencies follow Zipf's law. Odd features
  /// indicate the positive class and even features the negative class, except for the most frequent
  /// features, which act as stop words. A third of the rows are positive. As in real text, stop
  /// words and class imbalance correlate the gradients, so too many updates from a stale state
  /// overshoot.
  kText,
  /// The rows of kText, with a linear function plus noise as targets. The function explains about
  /// half of the variance.
  kNoisyRegression,
  /// Like kNoisyRegression, but the function explains about 99 % of the variance.
  kPreciseRegression,
  /// Row i is positive and has only feature i. With a large λ and no intercept, each visit adds the
  /// same gradient, so the weights show how often each row counted. It needs one feature per row.
  kOneFeaturePerRow,
  /// 256 classes, each with a word of its own, and further words that are equally frequent. With
  /// 5,000 features and 1,000 rows, the run gets a partial WeightPattern.
  kManyClasses,
};

/// Describes a file of generated rows. The rows depend only on these fields, so simulations with
/// different seeds are comparable.
struct SimFile {
  /// The value of every entry, which gives texts unit norm.
  static constexpr float kValue = 0.25F;

  SimTask task = SimTask::kText;
  std::uint64_t rows = 0;
  std::uint32_t features = 0;
  std::uint64_t seed = 0;

  friend auto operator<=>(const SimFile&, const SimFile&) = default;
};

/// The files that a process names in --train and --test.
struct SimFiles {
  std::optional<SimFile> train{};
  std::optional<SimFile> test{};
  std::uint32_t text_segments = 0;  ///< The segments of text under --split, or 0 to read all rows.
  /// The rounds of evidence until the recipe of these segments is confirmed, or 0 if they need
  /// none.
  std::size_t evidence_rounds = 0;
};

/// Returns the training rows of the segment `index`.
[[nodiscard]] sgd::RowSpan locate_segment(const SimFiles& files, std::uint64_t index);
/// Returns the index of the segment that contains the training row `row`.
[[nodiscard]] std::uint32_t find_segment(const SimFiles& files, std::uint64_t row);

/// Holds the rows of one process, as daemon::DataLoader does. Only the reading is simulated: the
/// production code prepares, summarizes and converts the rows.
///
/// No file exists: each row is generated from its SimFile and its row number. Before training, the
/// rows are summarized, which yields their statistics, and then encoded with the feature order and
/// the scales of the run. The time of each step depends on how the rows are divided:
///
///   the process has   summarized by     encoded by
///   all rows          the constructor   the constructor
///   a shard           the constructor   encode(), once the run is known
///   split text        summarize()       encode(), once the run is known
///
/// SimCluster calls summarize() for the command ComputeStatistics, and encode() for EncodeRows. It
/// then passes description() to the node's Run. rows() has null pointers until the rows are
/// encoded.
class SimData {
 public:
  /// Creates the data of a process without rows.
  SimData() = default;
  /// Loads `files` for a process with `settings`.
  SimData(const SimFiles& files, const sgd::RunSettings& settings);

  /// Computes the statistics that `command` asks for, and copies its segment starts to
  /// description(). Segments grow in size, and the first may be empty. For example, 900 rows in
  /// three segments are divided into 100, 300 and 500 rows.
  void summarize(const sgd::command::ComputeStatistics& command);
  /// Encodes the rows for the run `spec`. Changes nothing if the training rows do not fit it.
  void encode(const sgd::RunSpec& spec);

  [[nodiscard]] const SimFiles& files() const { return files_; }
  /// Returns the argument for Run::on_data_loaded().
  [[nodiscard]] const sgd::LocalData& description() const { return description_; }
  /// Returns the rows to train and evaluate on. They are valid until this object changes.
  [[nodiscard]] sgd::JobRows rows() const {
    return {.train = train_ ? &*train_ : nullptr, .test = test_ ? &*test_ : nullptr};
  }

 private:
  /// Adds the class pairs of the whole training file to the summary.
  void add_class_pairs();
  /// Reviews `rounds`, and returns true if they confirm the recipe.
  [[nodiscard]] bool review(const sgd::EvidenceRounds& rounds);

  SimFiles files_;
  sgd::LocalData description_;
  std::optional<sgd::TrainingRows> train_;
  std::optional<sgd::TrainingRows> test_;
};

}  // namespace hogwild::sim
