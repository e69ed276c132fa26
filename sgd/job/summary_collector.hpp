#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>

#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/training/training_set_builder.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

/// Computes the LabelSummary of a stream of rows. The labels are not validated.
class LabelCollector {
 public:
  /// With LabelKind::kGuess, it describes the labels in both ways for as long as both are possible.
  explicit LabelCollector(LabelKind kind);

  void add(const Dataset& rows);
  void add(const RowLabels& rows, const LabelEncoding& encoding);
  /// Lists the labels of `rows` as classes, without counting the rows.
  void declare_classes(const Dataset& rows);
  [[nodiscard]] LabelSummary finish() &&;

 private:
  void add(double label, double weight);
  void add_class(ClassCount added);

  LabelSummary summary_;
  boost::unordered_flat_map<double, ClassCount> classes_;
  bool has_fraction_ = false;
};

/// Computes the DataSummary of unweighted rows that arrive in segments. It keeps only a sample of
/// them, and 16 bytes per feature.
///
/// Thread safety: none. Give each thread its own collector, and call combine_summaries().
class SummaryCollector {
 public:
  explicit SummaryCollector(LabelKind kind);

  /// Adds the rows of `segment`, which is about the fraction `share` of the run's data.
  /// REQUIRES: all segments have the same layout, and their labels suit the kind.
  void add(const Dataset& segment, double share);
  /// Returns the statistics of the added rows, without fingerprints and segments.
  [[nodiscard]] DataSummary finish() &&;

 private:
  bool is_regression_;
  std::uint64_t rows_ = 0;
  std::uint64_t nonzeros_ = 0;
  std::uint32_t array_columns_ = 0;
  LabelCollector labels_;
  FeatureTotals totals_;
  TrainingSetBuilder sample_;
  std::uint64_t sampled_rows_ = 0;
};

/// Returns the statistics of `set`, in its feature order. Its labels are described as it has
/// encoded them, or in both ways if `guesses_task`. `test_fingerprint` is the hash of the shared
/// test data, or 0. The classes of the private test rows `held_out` are listed too, because the
/// model needs an output for each.
[[nodiscard]] DataSummary summarize_rows(const TrainingSet& set, std::uint64_t test_fingerprint = 0,
                                         const Dataset* held_out = nullptr,
                                         bool guesses_task = false);

}  // namespace hogwild::sgd
