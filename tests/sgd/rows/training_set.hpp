#pragma once

#include <cmath>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "sgd/input/data_source.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

/// Encoded rows, with the statistics that tests of the learner need.
struct TrainingSet {
  TrainingRows rows{};
  Encoding encoding{};
  ColumnSummary columns{};
  std::vector<double> mean_square{};  ///< Of the encoded values, by feature index.

  /// Returns the factor by which all values were multiplied.
  [[nodiscard]] float factor() const { return encoding.scales.back().factor; }
};

inline RowMatrix copy_matrix(const RowMatrix& rows) {
  RowMatrix copy(Array<std::uint64_t>::copy_of(rows.starts()),
                 Array<std::uint32_t>::copy_of(rows.all_features()),
                 Array<float>::copy_of(rows.all_values()));
  if (rows.is_dense()) copy.set_nonzero_count(rows.nonzero_count());
  return copy;
}

/// Returns a copy of `rows` as the only batch.
inline Batches to_batches(const RowBatch& rows) {
  Batches batches;
  batches.push_back({.name = rows.name,
                     .rows = copy_matrix(rows.rows),
                     .label = rows.label,
                     .extra_labels = rows.extra_labels,
                     .is_multilabel = rows.is_multilabel,
                     .weight = rows.weight,
                     .feature_count = rows.feature_count,
                     .array_columns = rows.array_columns,
                     .skipped_lines = rows.skipped_lines});
  return batches;
}

inline Result<Batches> read_batches(const std::string& name, const ReadOptions& options = {2},
                                    const StorageLimits& limits = {}) {
  const auto source = open_source(parse_data_source(name).value());
  if (!source) return std::unexpected(source.error());
  return read_all_rows(**source, name, RowStore(limits), options);
}

inline Result<TrainingRows> encode_batches(Batches batches, const Encoding& encoding,
                                           const EncodeOptions& options = {},
                                           const StorageLimits& limits = {}) {
  RowStore store(limits);
  auto encoded = encode_rows(std::move(batches), encoding, store, options);
  if (!encoded) return std::unexpected(encoded.error());
  return encoded->rows;
}

/// Summarizes and encodes rows with classes, without standardizing their columns.
inline TrainingSet prepare_training(Batches batches, unsigned threads = 1,
                                    const StorageLimits& limits = {}) {
  const DataSummary summary =
      summarize_rows(RowSelection(batches), LabelKind::kClasses, threads).value();
  TrainingSet set{.columns = summary.columns};
  set.encoding.scales = {{.factor = std::ldexp(1.0F, summary.columns.scale_exponent)}};
  std::vector<std::uint32_t> ids;
  for (const FeatureSize& feature : summary.columns.features) {
    ids.push_back(feature.id);
    set.mean_square.push_back(std::pow(double{feature.root_mean_square} * set.factor(), 2));
  }
  set.encoding.index = FeatureIndex::from_features(ids);
  std::vector<float> classes;
  for (const ClassCount& count : summary.labels.classes) {
    classes.push_back(static_cast<float>(count.label));
  }
  if (classes.size() > 1) set.encoding.labels = {classes, summary.labels.is_multilabel};
  set.rows = encode_batches(std::move(batches), set.encoding, {.threads = threads}, limits).value();
  return set;
}

inline TrainingSet load_training(const std::string& name, unsigned threads = 2,
                                 const StorageLimits& limits = {}) {
  return prepare_training(read_batches(name, {threads}, limits).value(), threads, limits);
}

/// Returns the entries of `rows` with other `labels`, for a model of `feature_count` features.
inline TrainingRows reshape(const TrainingRows& rows, RowLabels labels,
                            std::uint32_t feature_count) {
  return {copy_matrix(rows.matrix()), std::move(labels), feature_count};
}

}  // namespace hogwild::sgd
