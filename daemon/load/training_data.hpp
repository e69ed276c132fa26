#pragma once

// daemon/load/ turns command-line options into rows that are ready for training. `train`, `local`
// and nodes all use RowLoader, and differ only in who has which segments:
//
//                  reads and summarizes   decides                 encodes
//   all rows       all segments           alone                   at once
//   --shard        its private segments   the creator of the run  when the run exists
//   --split        its share              the creator of the run  its share, and others later
//   without rows   nothing                the creator of the run  downloads the encoded rows
//
// The formats are in sgd/input/ and sgd/table/. Here, input.hpp opens them with the retries of
// read_retry.hpp, segments.hpp holds the rows of --split, and warm_start.hpp loads an --init model.
// memory_budget.hpp decides what stays in memory, and data_notes.hpp words the notes for the user.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "daemon/load/data_notes.hpp"
#include "daemon/load/input.hpp"
#include "daemon/load/memory_budget.hpp"
#include "daemon/load/segments.hpp"
#include "daemon/load/warm_start.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/table/recipe/input_schema.hpp"

namespace hogwild::daemon {

/// The rows of one process in the form that the learner reads. Copies share the rows.
struct TrainingData {
  sgd::LocalData description{};
  std::shared_ptr<const sgd::Encoding> encoding{};  ///< Null until the rows are encoded.
  std::optional<sgd::TrainingRows> train{};
  std::optional<sgd::TrainingRows> test{};
  /// The accuracy of always predicting the largest class of `test`, if that is known.
  std::optional<double> majority_accuracy{};
  double reading_s = 0;  ///< The time that `hogwild local` took to load them.
  /// The number of threads whose copies of the model fit into memory, if that is below --threads.
  std::optional<unsigned> max_threads{};

  // What the last step of the RowLoader has to tell the user.
  std::vector<SensitiveText> notes{};
  std::vector<SensitiveText> warnings{};  ///< The notes that point to a possible mistake.
  /// The warnings that may explain why a run with --init refuses the new rows.
  std::vector<SensitiveText> suspicious_values{};
  /// A warning about features that may spoil training, or empty.
  SensitiveText feature_warning{};
  std::uint64_t unknown_test_entries = 0;  ///< Test values of features that no training row has.

  /// Returns how many of the `requested` threads may train on these rows.
  [[nodiscard]] unsigned limit_threads(unsigned requested) const {
    return std::min(requested, max_threads.value_or(requested));
  }
  /// Returns the number of test labels that no training row has.
  [[nodiscard]] std::uint64_t count_unknown_test_labels() const {
    return test ? test->labels().unseen_count() : 0;
  }
};

/// Returns a view of the rows in `data`, which must outlive it.
[[nodiscard]] inline sgd::JobRows to_job_rows(const TrainingData& data) {
  return {data.train ? &*data.train : nullptr, data.test ? &*data.test : nullptr};
}

/// Returns the RowFileHeader::encoded_id of the `split` of a run with these `constants`, whose
/// hash_encoding() is `encoding_key`.
[[nodiscard]] std::uint64_t make_download_id(const sgd::RunConstants& constants,
                                             std::uint64_t encoding_key, sgd::DataSplit split);

/// Holds the parameters of a RowLoader that do not belong to the job.
struct LoadContext {
  sgd::ProgressMeter* progress = nullptr;  ///< A node must set it, and keep it alive with its rows.
  /// Set by a node, which can read segments while it trains. Otherwise even --split reads all rows.
  std::optional<ReadHandlers> handlers{};
  std::optional<sgd::Fold> fold{};  ///< If set, these are the test rows, whatever --test says.
  bool needs_fingerprint = true;    ///< False if no other process will compare its rows with these.
  sgd::OptionalFiles files{};       ///< The memory check leaves room for these.
  /// If set, these nodes train in place of this process, and the memory check covers all of them.
  std::optional<LocalNodes> local_nodes{};
};

/// Takes the rows that a command line names from their source to the learner.
///
/// Its steps block on the disk. They fail with exit code 2 for a malformed source name or class
/// weight, 3 for unusable rows or labels, and 1 for too little memory or a storage fault.
/// Thread safety: calls must not overlap.
class RowLoader {
 public:
  RowLoader(LearnOptions learn, JobInputs inputs, LoadContext context)
      : options_(std::move(learn)), inputs_(std::move(inputs)), context_(std::move(context)) {}
  RowLoader(const RowLoader&) = delete;  // `description_` refers to a member.

  /// Does all the loading that needs no other node. With --split, it only lists the segments.
  /// Otherwise it reads and summarizes the rows. If this process has all rows, it also encodes
  /// them, and returns the result of sgd::derive_spec().
  [[nodiscard]] DataResult<std::optional<sgd::RunSpec>> open();
  /// Reads some segments ahead of summarize(), as one of `readers` nodes.
  /// REQUIRES: open() has listed them.
  [[nodiscard]] DataResult<void> read_ahead(std::span<const std::uint32_t> segments,
                                            std::size_t readers);
  /// Reads and summarizes some segments. If the job needs the `starts` of all segments and they are
  /// empty, the summary only counts the rows; see sgd::RunSettings::needs_segment_starts().
  /// REQUIRES: open() has listed the segments, and `segments` is not empty.
  [[nodiscard]] DataResult<void> summarize(std::span<const std::uint32_t> segments,
                                           const std::vector<std::uint64_t>& starts);
  /// Answers the `request` of the shards that fit a recipe together; see shard_statistics.hpp.
  /// REQUIRES: LocalData::shares_shard_statistics().
  [[nodiscard]] DataResult<void> answer_round(std::shared_ptr<const sgd::ShardStatistics> request);
  /// Encodes the rows for the run `spec`. Rows that were encoded differently are read again.
  [[nodiscard]] DataResult<void> encode(const sgd::RunSpec& spec);
  /// Adds the `split` of the run `spec` from the row file `path`, which another member has sent.
  /// REQUIRES: encode() has succeeded for `spec`.
  [[nodiscard]] DataResult<void> add_download(const std::string& path, sgd::DataSplit split,
                                              const sgd::RunSpec& spec);

  /// Returns the data, with the notes that have arisen since the last call.
  [[nodiscard]] TrainingData take_data();

 private:
  [[nodiscard]] std::optional<sgd::Holdout> find_holdout(const sgd::RunSettings& settings) const;
  [[nodiscard]] bool has_test_file() const;
  [[nodiscard]] bool can_divide() const;
  /// Returns true if --split is in effect, so that this node reads segments as it needs them.
  [[nodiscard]] bool reads_segments_on_demand() const { return segments_ != nullptr; }
  /// Returns true for a --shard of a table or text whose recipe all shards must fit together.
  [[nodiscard]] bool fits_recipe_with_other_shards() const { return shard_statistics_ != nullptr; }
  [[nodiscard]] sgd::LabelKind label_kind() const { return sgd::to_label_kind(description_.loss); }
  [[nodiscard]] std::uint64_t compute_fingerprint(const sgd::Batches& batches) const;

  // Reading.
  /// Finds the files of `split` as they are now, and stores them in `located_`.
  [[nodiscard]] DataResult<void> locate(sgd::DataSplit split);
  [[nodiscard]] DataResult<std::unique_ptr<sgd::Source>> open_source(
      sgd::DataSplit split, const sgd::SharedRecipe& recipe, bool is_divided);
  [[nodiscard]] DataResult<sgd::Batches> read(sgd::DataSplit split, sgd::SharedRecipe recipe);
  [[nodiscard]] DataResult<void> open_segments();
  [[nodiscard]] sgd::RowSelection select_training_rows() const;
  [[nodiscard]] DataResult<void> read_own_rows();
  [[nodiscard]] DataResult<void> summarize_own_rows(const sgd::RowSelection& rows);
  void warn_of_held_out_outliers(const sgd::RowSelection& rows);
  [[nodiscard]] DataResult<void> publish_shard_statistics(sgd::DataSummary summary);
  /// Reads and summarizes the shard again, with the `recipe` that all shards have in common. If
  /// that is null, the source fits it from the statistics in `shard_round_`.
  [[nodiscard]] DataResult<void> read_shard_again(const sgd::SharedRecipe& recipe);
  [[nodiscard]] DataResult<void> fingerprint_test_file(const sgd::SharedRecipe& recipe,
                                                       bool is_read_in_parts);
  [[nodiscard]] DataResult<void> validate_schema(const sgd::InputSchema& given,
                                                 sgd::DataSplit split,
                                                 const sgd::SharedRecipe& recipe);
  void adopt_findings(sgd::SourceFindings& findings, sgd::DataSplit split);

  // Messages for the user.
  void collect_notes(sgd::SourceFindings& findings);
  void add_notes(const std::vector<DataNote>& notes);
  void add_warning(const std::string& text);
  void add_suspicious_value(const std::string& text);
  [[nodiscard]] std::unexpected<DataFailure> explain(const sgd::DataError& error,
                                                     sgd::DataSplit split) const;

  // Summarizing, deciding and encoding.
  [[nodiscard]] DataResult<void> set_summary(sgd::DataSummary summary);
  [[nodiscard]] DataResult<sgd::RunSpec> derive_own_spec();
  /// Tests the --init model of `spec` on `raw_train_`, and returns the sums. They are null without
  /// such a model, and for segments, which are tested as they are loaded.
  [[nodiscard]] DataResult<std::shared_ptr<const sgd::TrainingSums>> test_initial_model(
      const sgd::RunSpec& spec);
  [[nodiscard]] DataResult<sgd::EncodedRows> encode_own_rows(const sgd::RunSpec& spec);
  [[nodiscard]] DataResult<void> encode_training_rows(const sgd::RunSpec& spec);
  [[nodiscard]] DataResult<void> encode_test_rows(const sgd::RunSpec& spec);
  void set_test_rows(sgd::TrainingRows rows, const sgd::RunSpec& spec);
  [[nodiscard]] std::uint64_t count_unencoded_bytes() const;
  void choose_threads();

  const LearnOptions options_;
  const sgd::RunSettings settings_ = options_.settings();
  const sgd::SharedRecipe& given_recipe_ = options_.job.table.recipe;
  const JobInputs inputs_;
  const LoadContext context_;
  const ReadHandlers handlers_ = context_.handlers.value_or(ReadHandlers());
  std::map<sgd::DataSplit, LocatedInput> located_;
  /// The result so far, which take_data() hands out: the encoded rows and the notes for the user.
  TrainingData data_;
  /// The facts about these rows from which a run is planned, and by which nodes compare their data.
  sgd::LocalData& description_ = data_.description;
  MemoryBudget budget_{{.threads = options_.threads,
                        .is_node = context_.handlers.has_value(),
                        .files = context_.files,
                        .local_nodes = context_.local_nodes},
                       context_.progress};
  /// The input of the --init model or of the run, which further rows must fit.
  std::optional<sgd::InputSchema> expected_schema_;

  // The rows before they are encoded.
  sgd::Batches raw_train_;
  std::uint64_t raw_train_hash_ = 0;
  sgd::Batches raw_test_;
  sgd::HashedNames feature_names_;
  std::uint64_t skipped_records_ = 0;

  // For a shard that fits its recipe with the others.
  sgd::ShardRound shard_round_;
  std::shared_ptr<const sgd::ShardStatistics> shard_statistics_;
  std::uint64_t shard_records_ = 0;  ///< The records of round 1, with or without a label.
  bool has_common_recipe_ = false;

  /// Replaces `raw_train_` if the nodes divide the files.
  std::shared_ptr<SplitSegments> segments_;
};

}  // namespace hogwild::daemon
