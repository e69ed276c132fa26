#pragma once

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/input/table/features/table_notes.hpp"
#include "sgd/input/table/readers/record_boundary.hpp"
#include "sgd/input/table/readers/table_stream.hpp"
#include "sgd/input/table/table_source.hpp"
#include "sgd/input/table/values/tokenizer.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"

namespace hogwild::sgd {

using Strings = std::vector<std::string>;

/// The outcome of load_table().
struct LoadedTable {
  Recipe recipe{};
  RowBatch dataset{};
  Strings notes{};
  Strings names{};  ///< One per feature, up to the last feature of `dataset`.
  int passes = 0;
};

/// Loads the table at `path`, and fits a recipe on it unless `options` has one.
inline Result<LoadedTable> load_table(const std::string& path, SourceOptions options,
                                      unsigned threads = 1) {
  options.threads = threads;
  options.finds_names = true;
  const auto source =
      open_table(path, options.recipe ? options.recipe->format : options.fitting.format, options);
  if (!source) return std::unexpected(source.error());
  ProgressMeter progress;
  const auto batches = read_all_rows(**source, path, RowStore(), {threads, &progress});
  if (!batches) return std::unexpected(batches.error());
  const SourceFindings& findings = (*source)->findings();
  LoadedTable table{*findings.recipe, join_rows(RowSelection(*batches)), findings.summary};
  table.notes.insert(table.notes.end(), findings.warnings.begin(), findings.warnings.end());
  table.passes = static_cast<int>(progress.read().number);
  const auto features = make_consecutive_features(table.dataset.feature_count);
  for (FeatureDescription& feature :
       describe_features(table.recipe, features.span(), findings.names)) {
    table.names.push_back(std::move(feature.name));
  }
  return table;
}

/// A fixture for tests that fit recipes.
struct Tables : Files {
  /// Fits a recipe on `text` and converts it. Errors call the file "f".
  Result<LoadedTable> try_fit(RecipeOptions options, std::string_view text) const {
    auto table = load_table(write_file("f", text), {.fitting = std::move(options)});
    if (!table) table.error().file = "f";
    return table;
  }
  LoadedTable fit_text(std::string_view text, RecipeOptions options = {}) const {
    return valid(try_fit(std::move(options), text));
  }
  LoadedTable fit_csv(std::string_view text, RecipeOptions options = {}) const {
    options.format = InputFormat::kTable;
    return valid(try_fit(std::move(options), text));
  }
};

/// Converts `text` with `recipe`, as if it were the file "f".
inline Result<ConvertedChunk> convert_text(const Recipe& recipe, std::string_view text,
                                           const ConversionOptions& options = {}) {
  const auto chunk = make_table_chunk("f", TextBuffer::copy_of(text), {recipe.format, {}, &recipe});
  if (!chunk) return std::unexpected(chunk.error());
  return RowConverter(recipe, options).convert(*chunk);
}

/// Returns the feature of a category or a word of the CSV column `column`.
inline std::uint32_t find_feature(const Recipe& recipe, std::string_view column,
                                  std::string_view value) {
  const auto unhashed = list_column_features(recipe);
  const auto listed = std::ranges::find(unhashed, std::string(column) + '=' + std::string(value),
                                        &FeatureDescription::name);
  if (listed != unhashed.end()) return static_cast<std::uint32_t>(listed - unhashed.begin());
  return FeatureLayout(recipe).first_hashed +
         hash_to_bucket(value, recipe.hash_bits, murmur3(column));
}

/// The zero-based features of a row, with their values.
using ExpectedRow = std::vector<std::pair<std::uint32_t, double>>;

/// Checks that `row` has exactly the entries `expected`, which may be in any order.
inline void check_entries(const RowBatch& dataset, std::size_t row, ExpectedRow expected) {
  BOOST_TEST_INFO_SCOPE("row " << row);
  std::ranges::sort(expected);
  BOOST_TEST_REQUIRE(row < dataset.row_count());
  const auto features = dataset.rows.features(row);
  BOOST_TEST_REQUIRE(features.size() == expected.size());
  for (std::size_t i = 0; i < expected.size(); ++i) {
    BOOST_TEST(features[i] == expected[i].first);
    BOOST_TEST(static_cast<double>(dataset.rows.values(row)[i]) == expected[i].second,
               boost::test_tools::tolerance(1e-6));
  }
}

/// Reads the file at `path` in segments that end at the ascending offsets `cuts`, and returns the
/// labels of all rows in order.
inline Result<std::vector<double>> read_labels_in_segments(const Recipe& recipe,
                                                           const CsvOptions& csv,
                                                           const std::string& path,
                                                           const std::vector<std::uint64_t>& cuts) {
  const TableFileReader head({path, path}, {recipe.format, csv, &recipe}, nullptr, false);
  if (!head.status()) return std::unexpected(head.status().error());
  const RowConverter converter(recipe, {.use = TableUse::kTrainShare, .skips_unlabeled = true});
  std::vector<double> labels;
  for (std::uint64_t first = 0; const std::uint64_t cut : cuts) {
    const TextSegment records = valid(align_to_records({path, first, cut - first}, *head.file()));
    for (TableFileReader reader(head.file(), records); const auto chunk = reader.next();) {
      const auto converted = converter.convert(*chunk);
      if (!converted) return std::unexpected(locate_error(records, converted.error()));
      std::ranges::copy(converted->rows.label, std::back_inserter(labels));
    }
    first = cut;
  }
  return labels;
}

}  // namespace hogwild::sgd
