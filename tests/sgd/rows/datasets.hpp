#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <expected>
#include <map>
#include <span>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/input/data_source.hpp"
#include "sgd/input/formats/row_file.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/input/formats/svmlight_source.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/dataset/row_batch.hpp"
#include "sgd/rows/io/line_reader.hpp"
#include "sgd/rows/training/column_summary.hpp"
#include "sgd/rows/training/standardization.hpp"
#include "tests/sgd/rows/files.hpp"
#include "tests/sgd/rows/training_set.hpp"

namespace hogwild::sgd {

inline Result<RowBatch> parse(std::string_view text) {
  auto rows = parse_svmlight_lines(TextBuffer::copy_of(text), "train.svm");
  if (!rows || rows->row_count() > 0) return rows;
  return std::unexpected(empty_input_error("train.svm", "no rows; expected svmlight text"));
}

inline std::uint64_t fingerprint(const RowBatch& rows) {
  return compute_fingerprint({&rows, 1}, 1);
}

/// Returns the value of `result`, or throws its error.
template <class T>
T valid(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message());
  return std::move(*result);
}

/// Returns the error message of `result`, or "accepted".
template <class T>
std::string error_message(const Result<T>& result) {
  return result ? "accepted" : result.error().message();
}

inline RowBatch parse_valid(std::string_view text) { return valid(parse(text)); }

inline TrainingSet make_training_set(std::string_view text, unsigned threads = 1) {
  return prepare_training(to_batches(parse_valid(text)), threads);
}

/// Returns the selected `rows` as one sparse batch. Its line numbers are valid for a single file.
inline RowBatch join_rows(const RowSelection& rows) {
  RowBatch all{.rows = RowMatrix(rows.row_count(), rows.nonzero_count())};
  std::size_t entry = 0;
  rows.for_each_row([&](const RowBatch& batch, std::size_t row, std::uint64_t number) {
    batch.rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
      all.rows.all_features()[entry] = feature;
      all.rows.all_values()[entry++] = value;
    });
    all.rows.starts()[number + 1] = entry;
    all.label.push_back(batch.label[row]);
    for (const ExtraLabel& extra : batch.find_extra_labels(row)) {
      all.extra_labels.push_back({number, extra.label});
    }
    all.weight.push_back(batch.row_weight(row));
    all.name = batch.name;
    all.feature_count = std::max(all.feature_count, batch.feature_count);
    while (all.line_number(number) < batch.line_number(row)) all.skip_lines(number, 1);
  });
  if (!all.has_weights()) all.weight.clear();
  return all;
}

inline Result<RowBatch> load(const std::string& source, unsigned threads = 2,
                             ProgressMeter* progress = nullptr) {
  const auto batches = read_batches(source, {threads, progress});
  if (!batches) return std::unexpected(batches.error());
  return join_rows(RowSelection(*batches));
}

/// Splits `text` at each `separator`.
inline std::vector<std::string> split_words(const std::string& text, char separator = ' ') {
  std::vector<std::string> words;
  std::istringstream stream(text);
  for (std::string word; std::getline(stream, word, separator);) words.push_back(word);
  return words;
}

/// Writes `bytes` to a file and loads it. Errors have the same file name as in parse().
inline Result<RowBatch> parse_file(const Files& files, std::string_view bytes, unsigned threads) {
  auto rows = load(files.write_file("train.svm", bytes), threads);
  if (!rows) rows.error().file = "train.svm";
  return rows;
}

inline std::string write_all(const RowBatch& dataset) {
  std::string text;
  write_svmlight({&dataset, 1}, 2, make_string_sink(text)).value();
  return text;
}

template <class T>
bool equal_bits(std::span<const T> a, std::span<const T> b) {
  return a.size() == b.size() &&
         (a.empty() || std::memcmp(a.data(), b.data(), a.size_bytes()) == 0);
}

inline bool equal_rows(const RowMatrix& a, const RowMatrix& b) {
  return equal_bits(a.starts(), b.starts()) && equal_bits(a.all_features(), b.all_features()) &&
         equal_bits(a.all_values(), b.all_values());
}

/// Returns true if the rows have the same nonzeros, whatever their layouts.
inline bool equal_nonzeros(const RowMatrix& a, const RowMatrix& b) {
  if (!a.is_dense() && !b.is_dense()) return equal_rows(a, b);
  const auto list = [](const RowMatrix& rows) {
    std::vector<std::vector<std::pair<std::uint32_t, float>>> all(rows.row_count());
    for (std::size_t row = 0; row < all.size(); ++row) {
      rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
        if (value != 0.0F) all[row].emplace_back(feature, value);
      });
    }
    return all;
  };
  return list(a) == list(b);
}

/// Returns the svmlight `text`, followed by enough rows without features to make it sparse.
inline std::string with_empty_rows(std::string text, std::string_view label) {
  for (auto count = 8 * std::ranges::count(text, '\n'); count > 0; --count) (text += label) += '\n';
  return text;
}

/// Returns true if the nonzeros, labels as floats, weights and fingerprints are bit-identical.
inline bool equal_contents(const RowBatch& a, const RowBatch& b) {
  const auto to_bits = [](double label) {
    return std::bit_cast<std::uint32_t>(static_cast<float>(label));
  };
  return equal_nonzeros(a.rows, b.rows) &&
         std::ranges::equal(a.label, b.label, {}, to_bits, to_bits) &&
         equal_bits(std::span<const float>(a.weight), std::span<const float>(b.weight)) &&
         a.extra_labels == b.extra_labels && a.feature_count == b.feature_count &&
         fingerprint(a) == fingerprint(b);
}

inline std::string to_row_file(std::span<const RowBatch> batches, const HashedNames& names = {}) {
  std::string bytes;
  RowFileImage(batches, names).write(2, make_string_sink(bytes)).value();
  return bytes;
}

/// Returns the row file of a few `rows` without checksums, as a forger would write it.
inline std::string to_unchecked_row_file(const RowBatch& rows) {
  std::string file = to_row_file({&rows, 1});
  file[offsetof(RowFileHeader, has_checksums)] = 0;
  for (const std::size_t at : {sizeof(RowFileHeader) + sizeof(RowBlockSize), file.size() - 8}) {
    file.replace(at, 8, 8, '\0');
  }
  return file;
}

inline bool equal_labels(const RowLabels& a, const RowLabels& b) {
  if (a.row_count() != b.row_count() || a.output_count() != b.output_count()) return false;
  for (std::size_t row = 0; a.output_count() > 1 && row < a.row_count(); ++row) {
    if (!std::ranges::equal(a.positives(row), b.positives(row))) return false;
  }
  return equal_bits(a.targets(), b.targets()) && equal_bits(a.weights(), b.weights()) &&
         equal_bits(a.unseen(), b.unseen()) && std::ranges::equal(a.groups(), b.groups()) &&
         a.is_multilabel() == b.is_multilabel() && a.mean_weight() == b.mean_weight();
}

inline bool equal_sets(const TrainingSet& a, const TrainingSet& b) {
  return equal_rows(a.rows.matrix(), b.rows.matrix()) &&
         equal_labels(a.rows.labels(), b.rows.labels()) &&
         a.columns.features == b.columns.features && a.columns.entries == b.columns.entries;
}

/// Returns the (1-based id, value) pairs of `row`.
inline std::vector<std::pair<std::uint32_t, float>> entries(const RowBatch& dataset,
                                                            std::size_t row) {
  std::vector<std::pair<std::uint32_t, float>> pairs;
  for (std::size_t i = 0; i < dataset.rows.features(row).size(); ++i) {
    pairs.emplace_back(dataset.rows.features(row)[i] + 1, dataset.rows.values(row)[i]);
  }
  return pairs;
}

inline LabelEncoding two_classes(float negative, float positive) { return {{negative, positive}}; }

/// Returns `count` synthetic training rows with seed 1. They are cached across tests, because
/// building the topic model takes seconds under a sanitizer. Not thread-safe.
inline const RowBatch& synthetic_rows(std::uint64_t count) {
  static std::map<std::uint64_t, RowBatch> made;
  const auto [at, is_new] = made.try_emplace(count);
  if (is_new) at->second = valid(load("synth:rcv1?n=" + std::to_string(count)));
  return at->second;
}

inline DataSummary summarize(const RowBatch& rows, LabelKind kind = LabelKind::kClasses,
                             double share = 1) {
  DataSummary summary = valid(summarize_rows(RowSelection({&rows, 1}), kind, 1, share));
  summary.fingerprint = fingerprint(rows);
  return summary;
}

inline std::expected<RunConstants, std::string> merge_all(const std::vector<DataSummary>& summaries,
                                                          const RunSettings& settings = {}) {
  std::vector<const DataSummary*> parts;
  for (const DataSummary& summary : summaries) parts.push_back(&summary);
  return merge_summaries(parts, settings);
}

inline Result<TrainingRows> encode_for_run(const RowBatch& rows, const RunConstants& constants) {
  return encode_batches(to_batches(rows), make_encoding(constants));
}

}  // namespace hogwild::sgd
