#pragma once

// daemon/load/ turns command-line options into rows that are ready for training. `hogwild train`
// and nodes both use it. Its functions block on the disk, so a node calls them off the network
// thread. They report errors as a DataFailure, which carries the exit code.
//
// The result is a TrainingData. The usual path is:
//
//   1. load_warm_start_model()  reads the --init model, if any (warm_start.hpp)
//   2. load_training_data()     reads and validates the training and test data
//   3. derive_constants()       summarizes the rows, and derives the sgd::RunConstants of a run
//   4. standardize_rows()       centres and scales the features by these constants
//   5. prepare_warm_start()     converts the --init model to the feature order of these rows
//
// partitions.hpp has these steps for a node, which may hold only a part of the rows.

#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/log/log_line.hpp"
#include "daemon/options/options.hpp"
#include "daemon/os/exit_code.hpp"
#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/training/standardization.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::daemon {

class SegmentSource;

/// An error from loading data: the message for the user, and the exit code for the process.
struct DataFailure {
  int exit_code;
  SensitiveText message;
  /// The error in a file that caused the failure, if there is one. Its reason may quote the data.
  std::optional<sgd::DataError> cause{};
};

/// The result of a loading step: a value, or a DataFailure.
template <class T>
using DataResult = std::expected<T, DataFailure>;

/// Returns a DataFailure that converts to any DataResult.
[[nodiscard]] std::unexpected<DataFailure> data_failure(int exit_code, std::string message);
/// Converts `error` to a DataFailure with exit code 3 (bad data).
[[nodiscard]] std::unexpected<DataFailure> bad_data(const sgd::DataError& error);
/// Prints `error` and exits the process immediately with code 3. This is the error handler for rows
/// that are read lazily during training, except in a node.
void exit_on_read_error(const sgd::DataError& error);
/// Returns `spill` with the callbacks of `handlers` for lazily read rows.
[[nodiscard]] sgd::SpillPolicy with_read_handlers(sgd::SpillPolicy spill,
                                                  const ReadHandlers& handlers);
/// Checks that the available memory is enough to train on `train` with the threads in `learn`.
/// Fails with exit code 1 otherwise. `data_name` names the data in the error message.
[[nodiscard]] DataResult<void> check_memory(const std::string& data_name,
                                            const sgd::TrainingSet& train,
                                            const LearnOptions& learn);

/// The data of --train and --test as read from their sources. The test rows still have their
/// original feature ids.
struct InputData {
  sgd::TrainingSet train{};
  std::optional<sgd::Dataset> test{};
  /// The conversion of CSV or text input to features (the recipe), or null.
  sgd::SharedRecipe recipe{};
  /// Lines for the user that explain how CSV or text input was converted to features.
  std::vector<SensitiveText> notes{};
  std::vector<SensitiveText> warnings{};  ///< The notes that point to a possible mistake.
};

/// Reads the training and test data named in `learn`, in any supported format. If --test is a
/// fraction, those rows are moved from the training data to the test data. `progress` may be null.
///
/// Fails with exit code 2 for a malformed source name, and with exit code 3 for data that cannot be
/// read or trained on.
[[nodiscard]] DataResult<InputData> read_input_data(const LearnOptions& learn,
                                                    sgd::LoadProgress* progress);

/// Reads only the test data named in `learn`. Fails with exit code 2 for a malformed source name,
/// and with exit code 3 for data that cannot be read.
/// They must fit the recipe of `learn`, or else `trained`, the schema of the training data.
[[nodiscard]] DataResult<sgd::Dataset> read_test_data(const LearnOptions& learn,
                                                      const sgd::InputSchema& trained,
                                                      sgd::LoadProgress* progress);

/// Reads the test data without clamping dates or dropping unlisted categories. With divided rows,
/// their hash comes from this function, because the nodes compare it before they know which values
/// the training rows have.
[[nodiscard]] DataResult<sgd::Dataset> read_unclamped_test_data(LearnOptions learn,
                                                                sgd::LoadProgress* progress);

/// The training and test rows of one process, in the feature order, scale and label encoding that
/// are used for training. Either set of rows may be absent.
struct TrainingData {
  std::optional<sgd::TrainingSet> train{};
  std::optional<sgd::TrainingRows> test{};
  /// The constants of a run on these rows. Null if they are only a part of the data.
  std::shared_ptr<const sgd::RunConstants> constants{};
  /// A copy of these data with centred and scaled features, for runs that need one. Null if no
  /// feature needs it.
  std::shared_ptr<const TrainingData> standardized{};
  /// A warning about features or an --init model that may spoil training, or empty.
  SensitiveText feature_warning{};
  std::uint64_t test_fingerprint = 0;      ///< A hash of the test data, or 0 if there are none.
  std::uint64_t unknown_test_entries = 0;  ///< Test values of features that no training row has.
  std::uint64_t unknown_test_labels = 0;   ///< Test labels that no training row has.
  std::string test_source{};  ///< `synth:…` if any node can generate the test data, or empty.
  std::shared_ptr<const sgd::InitialWeights> initial{};  ///< From --init; null means zero weights.
  /// The conversion of CSV or text input to features (the recipe), or null.
  sgd::SharedRecipe recipe{};
  /// Lines for the user that explain how CSV or text input was converted to features.
  std::vector<SensitiveText> notes{};
  std::vector<SensitiveText> warnings{};  ///< The notes that point to a possible mistake.
  /// With --split, the segments of the files, which are read one by one; else null.
  std::shared_ptr<SegmentSource> segments{};
  /// The counts of rows, labels and features in this node's share of the data (--shard or --split).
  /// Null if it has all the data.
  std::shared_ptr<const sgd::DataSummary> summary{};
  /// The loss, as given or chosen from the labels. Empty if the labels of other nodes have a say.
  std::optional<sgd::Loss> loss{};
  /// The private test rows of a shard (--shard --test N%) with their original feature ids, or null.
  std::shared_ptr<const sgd::Dataset> held_out{};
  /// The callbacks for lazily standardized copies of the rows; see LearnOptions::read_handlers.
  ReadHandlers read_handlers{};
  std::uint32_t speed = 0;  ///< See sgd::LocalData::speed.
};

/// Returns the loss if `learn` or the class names in `recipe` determine it.
[[nodiscard]] std::optional<sgd::Loss> find_stated_loss(const LearnOptions& learn,
                                                        const sgd::SharedRecipe& recipe);

/// Adds a note that names the guess behind `labels`, if any, and the option that reverses it.
void note_task(const LearnOptions& learn, const sgd::LabelEncoding& labels,
               const sgd::SharedRecipe& recipe, TrainingData& data);

/// Loads and validates the training and test data named in `learn`, and converts the test rows to
/// the feature order of the training rows. Blocks until it is done. `progress` may be null.
///
/// Fails with exit code 2 for a malformed source name or class weight, 3 for unusable rows or
/// labels, and 1 if memory or disk space is insufficient.
[[nodiscard]] DataResult<TrainingData> load_training_data(const LearnOptions& learn,
                                                          sgd::LoadProgress* progress);

/// Loads and validates the data named in `learn` as a complete training set, not one node's shard
/// of it. Fails like load_training_data(), and also with exit code 3 if all rows have the same
/// class and --labels names no others. `progress` may be null.
[[nodiscard]] DataResult<TrainingData> load_full_training_data(const LearnOptions& learn,
                                                               sgd::LoadProgress* progress);

/// Sets data.constants, and data.feature_warning if needed. They depend only on the rows and the
/// `settings`, so all members get the same. REQUIRES: data.train has all rows, not yet
/// standardized.
void derive_constants(const sgd::RunSettings& settings, TrainingData& data);

/// Centres and scales the training and test rows of `data` if `constants` asks for it, in place if
/// no copy shares them. If `is_lazy`, training rows that need a copy get it on first use.
/// to_linear_model() undoes the change. REQUIRES: the rows have the feature order of `constants`.
void standardize_rows(const sgd::RunConstants& constants, unsigned threads, TrainingData& data,
                      bool is_lazy = false);

/// Sets data.standardized to the result of standardize_rows(), unless that changes nothing.
void add_standardized_copy(const sgd::RunConstants& constants, unsigned threads, TrainingData& data,
                           bool is_lazy = false);

/// Returns a training set without rows that has the feature order, labels and scale of a run. It
/// serves as the template to which other rows are converted.
[[nodiscard]] sgd::TrainingSet make_empty_set(const sgd::RunConstants& constants);

/// Converts the `test` rows to the feature order, scale and labels of `reference`, and stores them
/// in `data`. Fails with exit code 3 if their labels do not fit.
[[nodiscard]] DataResult<void> add_test_rows(sgd::Dataset test, const sgd::TrainingSet& reference,
                                             unsigned threads, TrainingData& data);
/// Calls add_test_rows() with the test data named in `learn`, if any. Fails like read_test_data().
[[nodiscard]] DataResult<void> load_test_rows(const LearnOptions& learn,
                                              const sgd::TrainingSet& reference,
                                              sgd::LoadProgress* progress, TrainingData& data);

/// The paths of the cache files that a node downloaded from other members of a run.
struct FetchedData {
  std::string train_cache;  ///< If empty, the local --train data are used.
  std::string test_cache;   ///< If empty, the local --test data are used, if any.
};

/// Loads the data of the run `spec` from the files in `fetched`, which were downloaded from other
/// members, and from the sources in `learn` where there is no such file. Fails with exit code 3 if
/// a file is unusable or does not match `spec`. Otherwise fails like load_training_data().
[[nodiscard]] DataResult<TrainingData> load_fetched_data(const FetchedData& fetched,
                                                         const LearnOptions& learn,
                                                         const sgd::RunSpec& spec,
                                                         sgd::LoadProgress* progress);

/// Returns a view of the rows in `data`, which must outlive it.
[[nodiscard]] inline sgd::JobRows to_job_rows(const TrainingData& data) {
  return {data.train ? &data.train->rows : nullptr, data.test ? &*data.test : nullptr,
          data.initial.get()};
}

}  // namespace hogwild::daemon
