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

#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/formats/csr_file.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "sgd/data/formats/svmlight_files.hpp"
#include "sgd/data/load.hpp"
#include "sgd/data/training/column_summary.hpp"
#include "sgd/data/training/standardization.hpp"
#include "tests/sgd/data/files.hpp"

namespace hogwild::sgd {

/// Parses svmlight `text` and computes its fingerprint.
inline Result<Dataset> parse(std::string_view text) {
  auto rows = parse_svmlight(TextBuffer::copy_of(text), "train.svm");
  if (rows) rows->fingerprint = mix64(rows->row_count()) + partial_fingerprint(*rows, 0);
  return rows;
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

inline Dataset parse_valid(std::string_view text) { return valid(parse(text)); }

inline TrainingSet make_training_set(std::string_view text, unsigned threads = 1) {
  return valid(prepare_training(parse_valid(text), threads));
}

inline Result<Dataset> load(const std::string& source, unsigned threads = 2) {
  return load_data(parse_data_source(source).value(), threads);
}

/// Splits `text` at each `separator`.
inline std::vector<std::string> split_words(const std::string& text, char separator = ' ') {
  std::vector<std::string> words;
  std::istringstream stream(text);
  for (std::string word; std::getline(stream, word, separator);) words.push_back(word);
  return words;
}

/// Writes `bytes` to a file and parses it in chunks. Errors have the same file name as in parse().
inline Result<Dataset> parse_in_chunks(const Files& files, std::string_view bytes,
                                       std::size_t chunk_bytes, unsigned threads) {
  LineReader reader({files.write_file("train.svm", bytes), 0, bytes.size()}, chunk_bytes);
  DatasetBuilder builder;
  auto fed = feed_chunks(reader, parse_svmlight_lines, threads, nullptr, builder);
  if (fed && fed->rows > 0) return std::move(builder).finish("train.svm", threads);
  DataError error = fed ? no_rows_error("") : fed.error();
  error.file = "train.svm";
  return std::unexpected(error);
}

inline std::string write_all(const Dataset& dataset) {
  std::string text;
  write_svmlight(dataset, 2, make_string_sink(text)).value();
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
inline bool equal_contents(const Dataset& a, const Dataset& b) {
  const auto to_bits = [](double label) {
    return std::bit_cast<std::uint32_t>(static_cast<float>(label));
  };
  return equal_nonzeros(a.rows, b.rows) &&
         std::ranges::equal(a.label, b.label, {}, to_bits, to_bits) &&
         equal_bits(std::span<const float>(a.weight), std::span<const float>(b.weight)) &&
         a.extra_labels == b.extra_labels && a.feature_count == b.feature_count &&
         a.fingerprint == b.fingerprint;
}

/// Returns `dataset` serialized as a CSR file.
inline std::string to_csr_bytes(const Dataset& dataset) {
  std::string file(kCsrMagic);
  const auto append = [&file](auto numbers) {
    const auto bytes = std::as_bytes(std::span(numbers));
    file.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  };
  append(std::vector<std::uint64_t>{dataset.row_count(), dataset.rows.nonzero_count()});
  append(std::vector<std::uint32_t>{dataset.weight.empty() ? 0U : 1U, 1});
  append(dataset.rows.starts());
  append(dataset.rows.all_features());
  append(dataset.rows.all_values());
  append(std::span(dataset.label));
  append(std::span(dataset.weight));
  return file;
}

/// Returns the (1-based id, value) pairs of `row`.
inline std::vector<std::pair<std::uint32_t, float>> entries(const Dataset& dataset,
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
inline const Dataset& synthetic_rows(std::uint64_t count) {
  static std::map<std::uint64_t, Dataset> made;
  const auto [at, is_new] = made.try_emplace(count);
  if (is_new) at->second = valid(load("synth:rcv1?n=" + std::to_string(count)));
  return at->second;
}

/// Returns the standardization of the rows of `set`, which are already scaled.
inline Standardization fit_to_rows(const TrainingSet& set, const StandardizationOptions& options) {
  return fit_standardization(summarize_columns(set), options).for_scaled_rows(set.scale.factor);
}

}  // namespace hogwild::sgd
