#pragma once

// sgd/job/ defines what a training run is. It is used by both `hogwild train` and the nodes of a
// cluster, and contains no networking code.
//
//   JobOptions    the options set by the user; together with the data's identity, they form a Job
//   RunSettings   the values resolved from the options: loss, penalties, stopping limits, mode
//   RunConstants  the values derived from the training data: row count, labels, feature order and
//                 scaling, preconditioner
//   RunSpec       all of these, plus the run's id and initial members; fixed at creation
//   DataSummary   statistics of the rows read by one member
//
// The creator of a run computes the constants with derive_spec() from the summaries of all
// partitions. It then calls plan_job() (stages/plan.hpp), and sends the RunSpec to every member
// that joins. Each member derives the same hyperparameters from it with RunSpec::rule(), so equal
// gradient sums give equal weights everywhere. refinement.hpp builds the optimization problem that
// sgd/refinement/ solves. At the end, to_linear_model() converts the weights back to the feature
// ids and units of the input data.
//
//   options/      the options, the settings and the comparison of jobs
//   stages/       the steps of a job, from planning to exporting the model and deriving the outcome
//   update/       testing and updating an --init model
//   explanation/  the mean score and the importance of each column
//   advice/       warnings about the data and the result
//
// A feature id is a feature's 0-based number in the input data. A feature index is its position in
// the run's own order, in which frequent features come first.

#include <bit>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/base/ids.hpp"
#include "sgd/input/table/recipe/recipe_types.hpp"
#include "sgd/job/options/job.hpp"
#include "sgd/job/sampling/partition.hpp"
#include "sgd/learn/metrics/probability.hpp"
#include "sgd/learn/metrics/update_test.hpp"
#include "sgd/learn/rule/solution.hpp"
#include "sgd/learn/rule/sums_layout.hpp"
#include "sgd/learn/rule/update_rule.hpp"
#include "sgd/learn/rule/weight_pattern.hpp"
#include "sgd/model/data_profile.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/dataset/source.hpp"
#include "sgd/rows/training/rare_features.hpp"
#include "sgd/rows/training/standardization.hpp"

namespace hogwild::sgd {

struct InitialModel;
struct ModelShape;

/// Statistics of one input segment in a --split run, collected before the run starts.
struct SegmentSummary {
  std::uint64_t rows = 0;
  std::uint64_t fingerprint = 0;  ///< a hash of the rows, to detect a changed file
  std::uint32_t index = 0;        ///< the position among all segments
  std::uint64_t bytes = 0;        ///< see Partition::bytes; set only in RunConstants
  /// The number of held-out rows; in RunConstants, these are not included in `rows`.
  std::uint64_t test_rows = 0;
  std::uint64_t parsed_by = 0;  ///< see Partition::parsed_by; set only in RunConstants

  friend bool operator==(const SegmentSummary&, const SegmentSummary&) = default;
};

/// The properties of a run that are derived from its training data: size, labels, and the order and
/// scaling of the features. They are fixed when the run is created, and equal on all members.
struct RunConstants {
  std::uint64_t rows = 0;               ///< training rows
  std::int32_t scale_exponent = 0;      ///< all values are multiplied by 2 to this power
  std::uint64_t train_fingerprint = 0;  ///< a hash of the training data
  std::uint64_t test_fingerprint = 0;   ///< a hash of the test data, or 0 if there is none
  LabelEncoding labels{};               ///< maps labels to the outputs of the model
  /// The index of the positive class in binary classification, or 1 for other tasks. It applies to
  /// the saved model, the metrics and the threshold. Training itself always treats the larger label
  /// as positive.
  std::uint32_t positive = 1;
  bool is_positive_guessed = false;  ///< see LinearModel::is_positive_guessed
  bool has_groups = false;           ///< true if the rows have groups; see RowBatch::group
  bool is_task_unclear = false;      ///< true if the labels fit classes and numbers alike
  /// For each output, the fraction of the total sample weight that belongs to positive rows.
  std::vector<double> positive_shares;
  /// The number of rows with a positive sample weight in each class, not counting the rows of an
  /// --init model. Empty for regression.
  std::vector<std::uint64_t> class_rows{};
  TargetStats target_stats{};  ///< location and spread of regression targets
  double mean_weight = 1.0;    ///< the mean sample weight of the rows
  double mean_squared_weight = 1.0;
  /// The mean sample weight of each class, divided by the overall mean. Rows with zero weight are
  /// ignored. Empty unless the class means clearly differ, as they do after downsampling.
  std::vector<double> sample_weight_by_class{};
  /// True if the sample weights might be observation counts, because they vary even within the
  /// class that has the smallest mean weight.
  bool may_have_counts = false;
  /// The root mean square of each feature's scaled values, by feature index. A feature's step size
  /// shrinks as this value grows. It is called sv in docs/internals/algorithm.md.
  std::vector<float> preconditioner;
  /// Maps each feature index (the run's order) to its 0-based feature id in the input data.
  std::vector<std::uint32_t> feature_ids;
  /// The number of columns if the input is an array, and 0 otherwise.
  std::uint32_t array_columns = 0;
  /// The standardization factor of each feature, by feature index. It is applied in addition to
  /// 2^scale_exponent. Empty if the data are not standardized.
  std::vector<float> feature_scale{};
  /// The value subtracted from each feature before scaling, by feature index. It is in the units of
  /// the input data. Empty if the data are not standardized.
  std::vector<float> feature_mean{};
  std::vector<OutlierFeature> outliers{};  ///< features whose outliers require smaller steps
  /// Identifies the input files of a --split run, or is 0 for other runs. It is a hash of the file
  /// sizes and of samples of their contents.
  std::uint64_t files_id = 0;
  /// The statistics of each segment; empty if files_id is 0.
  std::vector<SegmentSummary> segments{};
  std::vector<ShardKey> shards{};  ///< the sorted shard keys; empty without --shard
  /// The data statistics to store in the model. They also cover the rows that the --init model was
  /// trained on. Empty if the run uses --solver sgd.
  DataProfile profile{};
  RareFeatures dropped{};  ///< the features removed by --min-count
  /// The number of additional features that --min-count 2 would remove.
  std::uint64_t single_row_features = 0;
  /// The pairs of a feature index and an output that have a weight; see stages/pattern_rule.hpp.
  WeightPattern pattern{};
  std::optional<double> max_rate{};  ///< see LinearModel::max_rate

  [[nodiscard]] double total_weight() const { return mean_weight * static_cast<double>(rows); }
  /// Returns true if the run centres or scales individual features before training on them.
  [[nodiscard]] bool is_standardized() const { return !feature_scale.empty(); }
  /// Returns the factor by which the input values of feature `index` are multiplied for training.
  /// Multiplying a trained weight by this factor gives the weight for the unscaled input.
  [[nodiscard]] double total_scale(std::size_t index) const {
    // Build 2^scale_exponent from its bits: a double has 52 bits of mantissa, and an exponent bias
    // of 1023. Calling std::ldexp() would dominate the loops over all features.
    const auto scale =
        std::bit_cast<double>((static_cast<std::uint64_t>(scale_exponent) + 1023) << 52U);
    return is_standardized() ? scale * static_cast<double>(feature_scale[index]) : scale;
  }
  /// Returns the value that is subtracted from feature `index` before scaling, or 0 if the feature
  /// is not centred.
  [[nodiscard]] double subtracted_mean(std::size_t index) const {
    return is_standardized() ? static_cast<double>(feature_mean[index]) : 0.0;
  }
  /// Returns the smallest index such that all features from that index onwards have the same scale.
  /// These are typically the rare features.
  [[nodiscard]] std::size_t find_uniform_tail() const {
    std::size_t first = feature_scale.size();
    while (first > 0 && feature_scale[first - 1] == feature_scale.back()) --first;
    return first;
  }
  /// Returns false if a scale or a mean is invalid, which happens only with forged or extreme data.
  [[nodiscard]] bool has_valid_scales() const;

  friend bool operator==(const RunConstants&, const RunConstants&) = default;
};

/// The maximum magnitude of RunConstants::scale_exponent.
inline constexpr std::int32_t kMaxScaleExponent = 300;
/// The maximum number of training rows in a run, and therefore in one shard.
inline constexpr std::uint64_t kMaxRunRows = std::uint64_t{1} << 40U;

/// The maximum number of input segments in a --split run.
inline constexpr std::size_t kMaxSegments = 60'000;
/// The maximum size of RunSpec::initial_members.
inline constexpr std::size_t kMaxInitialMembers = 4096;

/// The immutable description of a training run: its id, the user's settings, and the constants
/// derived from the data. Every member has an identical copy, and computes the update rule from it.
struct RunSpec {
  RunId id = 0;
  RunSettings settings;
  RunConstants constants;
  std::vector<PeerId> initial_members;  ///< the members that divide up the first epoch
  /// Turns CSV or text input into features. Null for other input.
  SharedRecipe recipe{};
  /// The names of hashed features, if known. They are used in reports, and never stored in a model.
  SharedNames feature_names = std::make_shared<const HashedNames>();
  std::shared_ptr<const InitialModel> initial{};  ///< The --init model, or null.
  /// Start time of the node that created the run, as Unix time in milliseconds. A file that is
  /// older than this cannot contain a result of this run.
  std::uint64_t creator_start_time = 0;
  Job job{};  ///< The job as originally defined. Members that join later are checked against it.
  std::uint64_t nonzeros = 0;  ///< The number of values in all training rows.
  /// Time spent reading the --split segments, summed over all members.
  std::uint64_t reading_time_ms = 0;
  /// The result of testing `initial` on the new rows. The run's creator computes it, unless
  /// is_read_in_parts() is true. It is stored here because members that download the encoded rows
  /// cannot repeat the test.
  UpdateTest update_test{};

  /// Returns the fraction of the training rows that are held out to choose λ, or 0 if no validation
  /// rows are needed.
  [[nodiscard]] double validation_share() const;
  /// Returns true if the job was defined with test rows.
  [[nodiscard]] bool has_test_rows() const {
    return constants.test_fingerprint != 0 || settings.holdout > 0;
  }
  /// Returns true if each partition has its own held-out rows. Such rows are never sent to other
  /// nodes or compared between nodes, so RunConstants::test_fingerprint is 0.
  [[nodiscard]] bool has_private_test() const { return settings.holdout > 0 && is_read_in_parts(); }
  /// Returns the rule used to turn the model's scores into a predicted class.
  [[nodiscard]] DecisionRule decision_rule() const {
    return DecisionRule(settings.threshold, constants.positive);
  }
  /// Returns the λ of the final model. `solution` is the result of the refinement, and may be null.
  [[nodiscard]] double final_lambda(const Solution* solution) const {
    return settings.lambda * (solution != nullptr ? solution->lambda_ratio : 1.0);
  }
  /// Converts a number of updates (trained rows) to a fractional number of epochs.
  [[nodiscard]] double to_epochs(std::uint64_t updates) const {
    return static_cast<double>(updates) / static_cast<double>(constants.rows);
  }
  /// Returns true if no member reads all rows, in which case each partition is shuffled separately.
  [[nodiscard]] bool is_read_in_parts() const {
    return settings.is_sharded || constants.files_id != 0;
  }
  /// Returns the partitions of the run, which together hold each training row once.
  [[nodiscard]] std::vector<Partition> partitions() const;
  /// Returns the number of blocks per epoch. A block is a range of consecutive rows, and is the
  /// unit of work that is assigned to members.
  [[nodiscard]] std::uint64_t block_count() const;
  /// Returns the update limit of the run, the lower of --epochs and --updates, or 0 if neither is
  /// set.
  [[nodiscard]] double max_updates() const;
  /// Returns the maximum number of members that may train concurrently, or 10⁹ if there is no
  /// limit. The remaining members are on standby. Only short regression runs are limited, because
  /// they would otherwise end before correcting the errors caused by their first parallel steps
  /// (docs/internals/algorithm.md).
  [[nodiscard]] std::size_t max_trainers() const;
  /// Returns the combined sample weight of this run's rows and the rows that the --init model was
  /// trained on.
  [[nodiscard]] double learned_weight() const;
  /// Returns the layout of the replicated state for this run's features and outputs.
  [[nodiscard]] SumsLayout layout() const {
    return {static_cast<std::uint32_t>(constants.preconditioner.size()),
            constants.labels.output_count(), constants.pattern};
  }
  /// Returns the sizes that determine the model's memory usage. Scans all feature names and ids.
  [[nodiscard]] ModelShape model_shape() const;
  /// Returns the weights of the positive and negative rows of each output. An empty result means
  /// that all weights are 1.
  [[nodiscard]] std::vector<ClassWeight> class_weights() const;
  /// Returns the divisor applied to the objective during training. It ensures that objectives that
  /// differ only by a constant factor are trained identically. See UpdateRule::loss_scale.
  [[nodiscard]] double loss_scale() const;
  /// Returns the centre and unit used to normalize regression targets for training.
  [[nodiscard]] TargetScale target() const;
  /// Returns the constants of the formula that turns gradient sums into weights, converted to the
  /// scaled rows and losses that workers train on. The L2 strength is multiplied by c²/loss_scale()
  /// and the L1 strength by c/loss_scale(), where c is 2^scale_exponent times the unit of the
  /// targets. Takes O(features) time.
  [[nodiscard]] UpdateRule rule() const;
};

/// Returns true if `spec` has a large multiclass model of sparse rows. Only the solver for such a
/// model supports a partial RunConstants::pattern.
[[nodiscard]] bool allows_partial_pattern(const RunSpec& spec);

/// Checks that the numbers of outputs and weights of `spec` are within their limits.
[[nodiscard]] std::expected<void, std::string> validate_model_size(const RunSpec& spec);

/// Checks that a run with these settings and constants can be trained. Returns a message for the
/// user if --split does not match the data, the model is too large, or a class weight does not
/// match the labels.
[[nodiscard]] std::expected<void, std::string> validate_run_spec(const RunSpec& spec);

/// Checks that `settings` do not conflict with each other or with `recipe`, which may be null. This
/// is the part of validate_run_spec() that can run before any data is read. `may_be_multilabel`
/// says that rows may have several labels, even if `recipe` has no tags.
[[nodiscard]] std::expected<void, std::string> validate_settings(const RunSettings& settings,
                                                                 const SharedRecipe& recipe,
                                                                 bool may_be_multilabel = false);

/// Returns the total number of rows in `segments`.
[[nodiscard]] std::uint64_t count_segment_rows(const std::vector<SegmentSummary>& segments);

/// Returns true if the segments are too large to be divided evenly among `members` nodes. This is
/// the case if any segment is more than 1.5 times the average amount of data per node.
[[nodiscard]] bool has_too_few_segments(const std::vector<SegmentSummary>& segments,
                                        std::size_t members);

/// Encodes or decodes `segment`, depending on the direction of `codec`.
void code(Codec& codec, SegmentSummary& segment);
/// Encodes or decodes `spec`, depending on the direction of `codec`. Decoding validates it.
void code(Codec& codec, RunSpec& spec);

}  // namespace hogwild::sgd
