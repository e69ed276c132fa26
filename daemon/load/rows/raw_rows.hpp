#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "daemon/load/rows/input_reader.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

inline constexpr const char* kChangedRowsMessage =
    "the rows have changed since they were first read";

/// Holds the training rows of an input that is read in one piece, until they are encoded.
///
/// Encoding consumes the rows, so that they are never in memory twice. If another run needs another
/// encoding, the rows are read again, and their fingerprint must not have changed.
class RawRows {
 public:
  /// All references must outlive this object. If another process has read and encoded the rows,
  /// pass their `fingerprint`.
  RawRows(const LoadOptions& options, const MemoryBudget& budget, LoadNotes& notes,
          std::uint64_t fingerprint = 0)
      : options_(options),
        budget_(budget),
        notes_(notes),
        reader_(sgd::DataSplit::kTrain, options, budget),
        fingerprint_(fingerprint) {}

  [[nodiscard]] InputReader& reader() { return reader_; }
  /// Returns the hash of the rows, or 0 unless LoadContext::needs_fingerprint.
  [[nodiscard]] std::uint64_t fingerprint() const { return fingerprint_; }
  [[nodiscard]] sgd::InputSchema schema() const { return sgd::InputSchema::from_rows(batches_); }
  [[nodiscard]] std::uint64_t count_resident_bytes() const {
    return sgd::count_resident_bytes(batches_);
  }

  /// Replaces the rows by all rows of `source`, which reader() has opened. Returns its findings.
  [[nodiscard]] DataResult<sgd::SourceFindings> read(std::unique_ptr<sgd::Source> source);
  void clear() { batches_.clear(); }
  /// Checks that the rows match the given recipe or the --init model, if there is one.
  [[nodiscard]] DataResult<void> validate_schema() const;

  /// Returns a view of the rows that are not held out. The functions below call it `selection`.
  [[nodiscard]] sgd::RowSelection select_training_rows() const;
  /// Checks that the holdout, if there is one, leaves rows for both training and testing.
  [[nodiscard]] DataResult<void> validate_holdout(const sgd::RowSelection& selection) const;
  /// Returns the statistics of `selection`, with fingerprint(). `loss` is unset if it is not known
  /// yet.
  [[nodiscard]] DataResult<sgd::DataSummary> summarize(const sgd::RowSelection& selection,
                                                       std::optional<sgd::Loss> loss) const;
  /// Returns the class pairs of the rows that are not held out. If the rows must be read again,
  /// they are converted with `recipe`.
  [[nodiscard]] DataResult<sgd::ClassPairs> count_class_pairs(const sgd::SharedRecipe& recipe);
  /// Warns about held-out values that lie far from the values of `selection`.
  void warn_of_held_out_outliers(const sgd::RowSelection& selection,
                                 const sgd::SharedRecipe& recipe) const;

  /// Encodes the rows for the run `spec`, and attaches the metrics of its --init model. If the rows
  /// must be read again, they are converted with `recipe`.
  [[nodiscard]] DataResult<sgd::EncodedRows> encode(const sgd::RunSpec& spec,
                                                    const sgd::Encoding& encoding,
                                                    const sgd::SharedRecipe& recipe);

 private:
  [[nodiscard]] std::uint64_t compute_fingerprint(const sgd::Batches& batches) const;
  [[nodiscard]] DataResult<void> restore(const sgd::SharedRecipe& recipe);
  [[nodiscard]] DataResult<std::shared_ptr<const sgd::TrainingSums>> test_initial_model(
      const sgd::RunSpec& spec);

  const LoadOptions& options_;
  const MemoryBudget& budget_;
  LoadNotes& notes_;
  InputReader reader_;
  sgd::Batches batches_;
  std::uint64_t fingerprint_;  ///< Remains valid after `batches_` has been consumed.
};

}  // namespace hogwild::daemon
