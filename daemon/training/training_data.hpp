#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/host/log_line.hpp"
#include "daemon/options/options.hpp"
#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/standardization.hpp"
#include "sgd/data/text_files.hpp"
#include "sgd/data/training_rows.hpp"
#include "sgd/learn/evaluate.hpp"
#include "sgd/replica/part.hpp"
#include "sgd/replica/run_info.hpp"
#include "sgd/replica/transfer.hpp"

namespace hogwild::daemon {

/// Why data could not be had, and the exit code that this deserves.
struct DataFailure {
  int exit_code;
  SensitiveText message;
};

template <class T>
using DataResult = std::expected<T, DataFailure>;

[[nodiscard]] std::unexpected<DataFailure> data_failure(int exit_code, std::string message);
/// The failure for unusable data: exit code 3.
[[nodiscard]] std::unexpected<DataFailure> bad_data(const sgd::DataError& error);
/// The failure for labels that sgd::are_hardly_classes().
[[nodiscard]] std::unexpected<DataFailure> too_many_classes(const std::string& data,
                                                          std::uint64_t labels, std::uint64_t rows);
/// Prints the error and exits with code 3. For rows that are read while workers train on them.
void exit_on_read_error(const sgd::DataError& error);
/// Fails with exit code 1 if the memory does not hold the model of `train`, which is called `what`.
[[nodiscard]] DataResult<void> check_memory(const std::string& what, const sgd::TrainingSet& train,
                                            const LearnOptions& learn);

/// Training and test data as a user named them.
struct InputData {
  sgd::TrainingSet train{};
  std::optional<sgd::Dataset> test{};
  std::string recipe{};           ///< by which raw data became these rows, or nothing
  std::vector<SensitiveText> notes{};  ///< what was decided when it was learned, a line each
};

/// Reads the data that `learn` names. All commands use it, for all forms of
/// data. Rows that are held out are not among the training rows.
/// Errors: a malformed source (exit code 2), or one that cannot be read or trained on (exit code
/// 3).
[[nodiscard]] DataResult<InputData> read_input_data(const LearnOptions& learn,
                                                    sgd::LoadProgress* progress);

/// Reads the test data alone. Errors: as read_named_data().
[[nodiscard]] DataResult<sgd::Dataset> read_test_data(const LearnOptions& learn,
                                                 sgd::LoadProgress* progress);

/// The training and test rows of one process, laid out as runs need them.
struct TrainingData {
  std::optional<sgd::TrainingSet> train{};
  std::optional<sgd::TrainingRows> test{};
  sgd::Standardization standardization{};  ///< what was done to the rows of both; see change_columns()
  /// The same rows with changed columns, for runs that train on them; null if none needs it.
  std::shared_ptr<const TrainingData> standardized{};
  SensitiveText feature_warning{};  ///< on columns that spoil training; see also add_initial()
  std::uint64_t test_fingerprint = 0;
  std::uint64_t unknown_test_entries = 0;  ///< test entries of features that no training row has
  std::uint64_t unknown_test_labels = 0;   ///< test labels that no training row has
  std::string test_source{};  ///< `synth:…` if every node can make the test data, or empty
  double load_s = 0;          ///< wall time of reading and laying out
  std::shared_ptr<const sgd::InitialWeights> initial{};  ///< of a run; null: zeros
  std::string recipe{};                                 ///< see NamedData
  std::vector<SensitiveText> notes{};                        ///< see NamedData
  std::vector<sgd::TextSegment> segments{};                 ///< if the training data are split text
  std::shared_ptr<const sgd::DataSummary> summary{};       ///< see sgd::LocalData
};

/// Loads the data that `learn` names, and blocks meanwhile. `progress` may
/// be null.
/// Errors: a malformed source (exit code 2), rows or labels that cannot be used (exit code 3).
[[nodiscard]] DataResult<TrainingData> load_training_data(const LearnOptions& learn,
                                                          sgd::LoadProgress* progress);

/// The same for all rows of a run, not for a private part. Another error (exit code 3): all rows
/// have one class, and --labels does not name others.
[[nodiscard]] DataResult<TrainingData> load_full_training_data(const LearnOptions& learn,
                                                              sgd::LoadProgress* progress);

/// Centres and scales columns that would learn slowly as they are: far from zero, or of another
/// size than the others. A model of such rows (linear_model()) is one of the data as they were.
///
/// The change is a function of the rows and of whether there is an intercept, so that all members
/// of a run find the same.
/// Returns a changed copy; nothing if no column needs it or may get it. Sets data.column_warning.
[[nodiscard]] std::optional<TrainingData> standardize_copy(TrainingData& data,
                                                         const sgd::RunSettings& settings,
                                                         unsigned threads);

/// The same, but changes `data` itself.
void standardize_in_place(const sgd::RunSettings& settings, unsigned threads,
                             TrainingData& data);

/// A set without rows that has the order, labels and scale of a run.
[[nodiscard]] sgd::TrainingSet make_empty_set(const sgd::RunConstants& constants);
/// The change of columns in a run, for rows that have its scale already.
[[nodiscard]] sgd::Standardization make_standardization(const sgd::RunConstants& constants);

/// Test rows alone, laid out for a run whose training data is elsewhere.
[[nodiscard]] DataResult<TrainingData> load_test_data(const LearnOptions& learn,
                                                      const sgd::RunConstants& constants,
                                                      sgd::LoadProgress* progress);

/// Caches from other members of a run, and the user's data.
struct FetchedData {
  std::string train_cache;  ///< path; empty: `learn.train` is to be loaded
  std::string test_cache;   ///< path; if empty, `learn.test` counts
};

/// The data of a run, partly from other members, checked against the run.
/// Errors: a cache that cannot be used, or has other data (exit code 3), and those of
/// load_training_data().
[[nodiscard]] DataResult<TrainingData> load_fetched_data(const FetchedData& fetched,
                                                         const LearnOptions& learn,
                                                         const sgd::RunSpec& spec,
                                                         sgd::LoadProgress* progress);

/// The training or test rows of `data`, for other members. Nothing if there are none.
/// Features of test rows have the numbers of the training set, so there is only one order.
[[nodiscard]] std::optional<sgd::OfferedData> make_data_offer(std::shared_ptr<const TrainingData> data,
                                                           const sgd::RunConstants& constants,
                                                           sgd::DataSplit split);

/// A private part in the order, scale and columns of its run; test data are read again.
/// Errors: what the run has no place for (exit 3), and those of load_training_data().
[[nodiscard]] DataResult<TrainingData> prepare_shard(const TrainingData& local,
                                                    const LearnOptions& learn,
                                                    const sgd::RunConstants& constants,
                                                    sgd::LoadProgress* progress);

/// What a run that trains on `data` has as its constants.
[[nodiscard]] sgd::RunConstants compute_run_constants(const TrainingData& data);

/// The last rows of a run's training set, which it keeps back to fit sigmoids; perhaps none.
[[nodiscard]] sgd::RowSpan calibration_rows(const sgd::RunSpec& spec);
/// Why the rows are too few to keep some back; empty if they are not, or none are wanted.
[[nodiscard]] std::expected<void, std::string> validate_calibration_rows(const LearnOptions& learn, std::uint64_t rows);

}  // namespace hogwild::daemon
