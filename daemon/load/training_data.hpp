#pragma once

// daemon/load/ turns command-line options into rows that are ready for training. `hogwild train`
// and nodes both use it. Its functions block on the disk, so a node calls them off the network
// thread. They report errors as a DataFailure, which carries the exit code.
//
// The result is a TrainingData. The usual path is:
//
//   1. load_warm_start_model()  reads the --init model, if any (warm_start.hpp)
//   2. load_training_data()     reads and validates the training and test data
//   3. standardize_in_place()   centres and scales features that need it; or standardize_copy()
//   4. prepare_warm_start()     converts the --init model to the feature order of these rows
//   5. compute_run_constants()  derives the sgd::RunConstants with which a run is created
//
// make_run_settings() (run_settings.hpp) converts the same options to the settings of that run.
//
// A node that joins an existing run must convert its rows to that run's constants instead:
//
//   load_fetched_data()  for data that were downloaded from other members
//   load_test_data()     for a node that has only test data
//   prepare_shard()      for a private shard (--shard), which load_shard() has read
//   split_text.hpp       for text that is read segment by segment (--split)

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
#include "sgd/data/formats/svmlight_files.hpp"
#include "sgd/data/training/standardization.hpp"
#include "sgd/data/training/training_rows.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/job/stages/job_rows.hpp"
#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::daemon {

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
/// Returns the failure (exit code 3) for a data set named `data` that has too many distinct labels
/// (`labels`) for its number of `rows` to be a classification problem. The message suggests
/// regression.
[[nodiscard]] std::unexpected<DataFailure> too_many_classes(const std::string& data,
                                                            std::uint64_t labels,
                                                            std::uint64_t rows);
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
  /// The serialized conversion of CSV or text input to features (the recipe), or empty.
  std::string recipe{};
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

/// The training and test rows of one process, in the feature order, scale and label encoding that
/// are used for training. Either set of rows may be absent.
struct TrainingData {
  std::optional<sgd::TrainingSet> train{};
  std::optional<sgd::TrainingRows> test{};
  /// The centring and scaling of features that has been applied to `train` and `test`, if any.
  sgd::Standardization standardization{};
  /// A copy of these data with centred and scaled features, for runs that need one. Null if no
  /// feature needs it.
  std::shared_ptr<const TrainingData> standardized{};
  /// A warning about features or an --init model that may spoil training, or empty.
  SensitiveText feature_warning{};
  std::uint64_t test_fingerprint = 0;      ///< A hash of the test data, or 0 if there are none.
  std::uint64_t unknown_test_entries = 0;  ///< Test values of features that no training row has.
  std::uint64_t unknown_test_labels = 0;   ///< Test labels that no training row has.
  std::string test_source{};  ///< `synth:…` if any node can generate the test data, or empty.
  double load_s = 0;          ///< The wall time spent on loading.
  std::shared_ptr<const sgd::InitialWeights> initial{};  ///< From --init; null means zero weights.
  /// The serialized conversion of CSV or text input to features (the recipe), or empty.
  std::string recipe{};
  /// Lines for the user that explain how CSV or text input was converted to features.
  std::vector<SensitiveText> notes{};
  std::vector<SensitiveText> warnings{};  ///< The notes that point to a possible mistake.
  /// With --split, the byte ranges of the text files, which are read one by one.
  std::vector<sgd::TextSegment> segments{};
  /// The counts of rows, labels and features in this node's share of the data (--shard or --split).
  /// Null if it has all the data.
  std::shared_ptr<const sgd::DataSummary> summary{};
  /// The loss that the training rows were loaded for: as given, or chosen from them.
  std::optional<sgd::Loss> loss{};
  /// The private test rows of a shard (--shard --test N%) with their original feature ids, or null.
  std::shared_ptr<const sgd::Dataset> held_out{};
  /// The callbacks for lazily standardized copies of the rows; see LearnOptions::read_handlers.
  ReadHandlers read_handlers{};
};

/// Sets data.loss to the loss in `learn`, or else to the default for `labels`. A note names the
/// guess, and the option that reverses it.
void choose_loss(const LearnOptions& learn, const sgd::LabelEncoding& labels, TrainingData& data);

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

/// Returns a copy of `data` whose features are centred and scaled; see sgd::Standardization.
/// Returns nullopt if no feature needs it. May set data.feature_warning.
///
/// The transformation depends only on the rows and settings, so all members compute the same one.
/// to_linear_model() undoes it, so the saved model applies to the original data.
[[nodiscard]] std::optional<TrainingData> standardize_copy(TrainingData& data,
                                                           const sgd::RunSettings& settings,
                                                           unsigned threads);

/// Centres and scales, in place, the features of `data` that would train slowly: those far from
/// zero, or much larger or smaller than the rest. May set data.feature_warning.
void standardize_in_place(const sgd::RunSettings& settings, unsigned threads, TrainingData& data);

/// Returns a training set without rows that has the feature order, labels and scale of a run. It
/// serves as the template to which other rows are converted.
[[nodiscard]] sgd::TrainingSet make_empty_set(const sgd::RunConstants& constants);
/// Returns the centring and scaling of a run's features, in the form that applies to rows that have
/// already been multiplied by the run's global scale, 2^constants.scale_exponent.
[[nodiscard]] sgd::Standardization make_standardization(const sgd::RunConstants& constants);

/// Loads only the test data named in `learn`, and converts them to a run's feature order and
/// scaling, which `constants` gives. It is for nodes that do not hold the run's full training data.
[[nodiscard]] DataResult<TrainingData> load_test_data(const LearnOptions& learn,
                                                      const sgd::RunConstants& constants,
                                                      sgd::LoadProgress* progress);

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

/// Loads and summarizes the training data named in `learn` as this node's private shard. The test
/// rows are not converted yet, because they may have features and classes of other shards. A shard
/// without rows is valid: the result then has neither `train` nor `summary`. Fails like
/// load_training_data().
[[nodiscard]] DataResult<TrainingData> load_shard(LearnOptions learn, sgd::LoadProgress* progress);

/// Converts this node's private shard `local` and its test rows to the feature order, scaling and
/// label encoding of a run. A test file is read again. If the run standardizes its columns, the
/// rows to use are in `standardized` of the result. The result can be converted for another run.
///
/// Fails with exit code 3 if the shard has features or labels that the run does not have. Otherwise
/// fails like load_training_data().
[[nodiscard]] DataResult<TrainingData> prepare_shard(const TrainingData& local,
                                                     const LearnOptions& learn,
                                                     const sgd::RunConstants& constants,
                                                     sgd::LoadProgress* progress);

/// Returns the properties that a new run derives from `data` and shares with all members: the size,
/// the labels, and the order and scaling of the features. REQUIRES: data.train is set.
[[nodiscard]] sgd::RunConstants compute_run_constants(const TrainingData& data);

/// Returns a view of the rows in `data`, which must outlive it.
[[nodiscard]] inline sgd::JobRows to_job_rows(const TrainingData& data) {
  return {data.train ? &data.train->rows : nullptr, data.test ? &*data.test : nullptr,
          data.initial.get()};
}

/// Checks that a training set of `rows` rows is large enough to calibrate the probabilities of a
/// model with `loss`, if `learn` asks for that. The error is a message for the user.
[[nodiscard]] std::expected<void, std::string> validate_calibration_rows(const LearnOptions& learn,
                                                                         sgd::Loss loss,
                                                                         std::uint64_t rows);

}  // namespace hogwild::daemon
