// The layout of training rows follows from their density, and changes nothing but speed and memory.
#include <boost/test/unit_test.hpp>
#include <map>
#include <string>
#include <vector>

#include "sgd/data/training/standardization.hpp"
#include "tests/sgd/data/arrays.hpp"
#include "tests/sgd/data/caches.hpp"

namespace hogwild::sgd {

namespace {

/// Writes one table both as svmlight text and as NumPy arrays.
struct TwoFormats : Files {
  static constexpr std::uint32_t kRows = 3000;
  static constexpr std::uint32_t kColumns = 50;  // so that the arrays come in two batches
  static constexpr std::uint32_t kEmptyColumn = 7;

  /// Fills about `percent` % of the values. Column 0 is far from zero, and kEmptyColumn is all 0.
  void write(std::uint64_t percent) {
    std::vector<float> values(kRows * kColumns);
    std::vector<float> labels;
    std::string lines;
    for (std::uint32_t row = 0; row < kRows; ++row) {
      lines += format_label(labels.emplace_back(static_cast<float>(row % 3)));
      for (std::uint32_t j = 0; j < kColumns; ++j) {
        const std::uint64_t random = mix64(row * kColumns + j);
        if (j == kEmptyColumn || random % 100 >= percent) continue;
        values[row * kColumns + j] =
            static_cast<float>(1 + (random >> 8U) % 9 + (j == 0 ? 500 : 0));
        lines += " " + std::to_string(j + 1) + ":" + format_label(values[row * kColumns + j]);
      }
      lines += "\n";
    }
    text = parse_data_source(write_file("rows.svm", lines)).value();
    arrays = parse_data_source(write_file("X.npy", to_npy_bytes(values, "(3000, 50)")) + "," +
                               write_file("y.npy", to_npy_bytes(labels, "(3000,)")))
                 .value();
  }

  DataSource text;
  DataSource arrays;
};

/// Returns the nonzeros of each row by feature index.
std::vector<std::map<std::uint32_t, float>> list_nonzeros(const TrainingRows& rows) {
  std::vector<std::map<std::uint32_t, float>> all(rows.row_count());
  for (std::size_t row = 0; row < all.size(); ++row) {
    rows.for_each_nonzero(row, [&](std::uint32_t index, float value) {
      if (value != 0.0F) all[row][index] = value;
    });
  }
  return all;
}

/// Returns a copy of `rows` in the sparse layout, with the same indices.
TrainingRows to_sparse_layout(const TrainingRows& rows) {
  // With many unused features, the copy is not dense enough.
  const auto wide = FeatureIndex::from_features(make_consecutive_features(1000).span());
  return {copy_renumbered(rows.matrix(), wide, 1.0F, 2, {}), rows.labels(), rows.feature_count()};
}

}  // namespace

BOOST_FIXTURE_TEST_SUITE(dense_layout, TwoFormats)

BOOST_AUTO_TEST_CASE(the_density_decides_the_layout_whatever_the_format_and_the_memory) {
  const SpillPolicy tight{
      .memory_bytes = 20'000, .create_file = create_anonymous_file, .min_write_bytes = 1};
  for (const std::uint64_t percent : {10U, 23U, 27U, 100U}) {
    write(percent);
    const TrainingSet set = valid(load_training(text, 1));
    BOOST_TEST_CONTEXT(percent << " %") {
      BOOST_TEST(set.rows.matrix().dense_columns() == (percent < 25 ? 0 : kColumns - 1));
      BOOST_TEST(set.feature_index.to_index(kEmptyColumn) == FeatureIndex::kNoIndex);
      BOOST_TEST(equal_sets(set, valid(load_training(arrays, 3))));
      BOOST_TEST(equal_sets(set, valid(load_training(arrays, 2, {.spill = tight}))));
      BOOST_TEST(equal_sets(set, valid(load_training(text, 2, {.spill = tight}))));
      BOOST_TEST(write_all(to_dataset(set, 2)) == write_all(valid(load_data(text, 1))));
    }
  }
}

BOOST_AUTO_TEST_CASE(dense_rows_take_four_bytes_per_value_and_have_exact_mean_squares) {
  write(100);
  const TrainingSet set = valid(load_training(text, 2));
  BOOST_TEST(set.rows.matrix().byte_count() == 4 * (kRows + 1) * (kColumns - 1));
  double squares = 0.0;
  for (std::uint32_t row = 0; row < kRows; ++row)
    squares += std::pow(double{set.rows.values(row)[9]}, 2);
  BOOST_TEST(set.mean_square[9] == squares / kRows);
}

BOOST_AUTO_TEST_CASE(a_cache_keeps_the_dense_layout_and_detects_damage) {
  write(60);
  const TrainingSet set = valid(load_training(arrays, 2));
  std::string bytes = to_cache_bytes(set);
  BOOST_TEST(equal_sets(set, valid(open_cache(write_file("a.hwd", bytes), 2))));

  const int file = create_anonymous_file();
  complete_cache(valid(load_training(arrays, 2, {.file = file})), 2, file);
  BOOST_TEST(equal_sets(set, valid(open_cache("/proc/self/fd/" + std::to_string(file), 2))));
  ::close(file);

  const auto wider = with_header(bytes, [](CacheHeader& header) { header.index_count -= 1; });
  BOOST_TEST(error_message(open_cache(write_file("b.hwd", wider), 2)).contains("inconsistent"));
  bytes[(*CacheLayout::from_header(extract_header(bytes)))[CacheSection::kValues].offset +
        60'000] ^= 1;
  BOOST_TEST(error_message(open_cache(write_file("c.hwd", bytes), 2))
                 .contains("damaged in the 256 rows after row 256"));
}

BOOST_AUTO_TEST_CASE(all_formats_hold_out_the_same_rows) {
  write(60);
  const auto cache = write_file("a.hwd", to_cache_bytes(valid(load_training(arrays, 2))));
  const auto [train, test] = valid(load_with_holdout(text, 0.2, 2));
  for (const DataSource& source : {arrays, parse_data_source(cache).value()}) {
    const auto [other_train, other_test] = valid(load_with_holdout(source, 0.2, 2));
    BOOST_TEST(equal_sets(train, other_train));
    BOOST_TEST(write_all(test) == write_all(other_test));
    BOOST_TEST(test.fingerprint == other_test.fingerprint);
  }
}

BOOST_AUTO_TEST_CASE(test_rows_get_the_indices_of_the_training_rows_in_their_own_layout) {
  for (const std::uint64_t train_percent : {10U, 60U}) {
    write(train_percent);
    const TrainingSet reference = valid(load_training(text, 2));
    for (const std::uint64_t percent : {10U, 60U}) {
      write(percent);
      const Dataset source = valid(load_data(text, 2));
      std::vector<std::map<std::uint32_t, float>> expected(kRows);
      for (std::size_t row = 0; row < kRows; ++row) {
        for (const auto& [id, value] : entries(source, row))
          expected[row][reference.feature_index.to_index(id - 1)] = value * reference.scale.factor;
      }
      for (const DataSource& format : {text, arrays}) {
        const TrainingRows rows = valid(prepare_scoring(valid(load_data(format, 2)), reference, 2));
        BOOST_TEST(rows.matrix().is_dense() == (percent > 25));
        BOOST_TEST(rows.nonzero_count() == source.rows.nonzero_count());
        BOOST_TEST((list_nonzeros(rows) == expected));
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(standardization_gives_the_same_rows_in_both_layouts) {
  write(70);
  TrainingSet dense = valid(load_training(arrays, 2));
  TrainingSet sparse = dense;
  sparse.rows = to_sparse_layout(dense.rows);
  BOOST_TEST_REQUIRE(!sparse.rows.matrix().is_dense());
  const Standardization plan = fit_to_rows(sparse, {});
  BOOST_TEST(plan.mean[0] > 0.0F);
  BOOST_TEST(fit_to_rows(dense, {}).mean == plan.mean);
  BOOST_TEST(fit_to_rows(dense, {}).factor == plan.factor);

  standardize(sparse.rows, plan, 2);
  TrainingRows copied = dense.rows;
  standardize(copied, plan, 2);
  TrainingRows lazy = dense.rows;
  standardize(lazy, plan, 2, {.memory_bytes = 0, .create_file = create_anonymous_file});
  BOOST_TEST((list_nonzeros(copied) == list_nonzeros(sparse.rows)));
  BOOST_TEST((list_nonzeros(lazy) == list_nonzeros(sparse.rows)));
  lazy = {};
  const float* const before = dense.rows.values(0).data();
  standardize(dense.rows, plan, 2);
  BOOST_TEST(dense.rows.values(0).data() == before);
  BOOST_TEST((list_nonzeros(dense.rows) == list_nonzeros(sparse.rows)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
