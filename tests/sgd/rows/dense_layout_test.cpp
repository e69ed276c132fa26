// The layout of training rows follows from their density, and changes nothing but speed and memory.
#include <boost/test/unit_test.hpp>
#include <map>
#include <string>
#include <vector>

#include "sgd/rows/training/standardization.hpp"
#include "tests/sgd/input/arrays.hpp"
#include "tests/sgd/rows/datasets.hpp"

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
    text = write_file("rows.svm", lines);
    arrays = write_file("X.npy", to_npy_bytes(values, "(3000, 50)")) + "," +
             write_file("y.npy", to_npy_bytes(labels, "(3000,)"));
  }

  std::string text;
  std::string arrays;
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

}  // namespace

BOOST_FIXTURE_TEST_SUITE(dense_layout, TwoFormats)

BOOST_AUTO_TEST_CASE(the_density_decides_the_layout_whatever_the_format_and_the_memory) {
  const StorageLimits tight{.memory_bytes = 20'000, .create_file = create_anonymous_file};
  for (const std::uint64_t percent : {10U, 23U, 27U, 100U}) {
    write(percent);
    const TrainingSet set = load_training(text, 1);
    BOOST_TEST_CONTEXT(percent << " %") {
      BOOST_TEST(set.rows.matrix().dense_columns() == (percent < 25 ? 0 : kColumns - 1));
      BOOST_TEST(set.encoding.index.to_index(kEmptyColumn) == FeatureIndex::kNoIndex);
      BOOST_TEST(equal_sets(set, load_training(arrays, 3)));
      BOOST_TEST(equal_sets(set, load_training(arrays, 2, tight)));
      BOOST_TEST(equal_sets(set, load_training(text, 2, tight)));
    }
  }
}

BOOST_AUTO_TEST_CASE(dense_rows_take_four_bytes_per_value_and_have_exact_mean_squares) {
  write(100);
  const TrainingSet set = load_training(text, 2);
  BOOST_TEST(set.rows.matrix().entry_count() == kRows * (kColumns - 1));
  double squares = 0.0;
  for (std::uint32_t row = 0; row < kRows; ++row) {
    squares += std::pow(double{set.rows.values(row)[9]}, 2);
  }
  BOOST_TEST(set.mean_square[9] == squares / kRows, boost::test_tools::tolerance(1e-6));
}

BOOST_AUTO_TEST_CASE(a_row_file_keeps_the_dense_layout) {
  write(60);
  const std::string path = write_file("a.hwd", to_row_file(valid(read_batches(arrays))));
  BOOST_TEST(valid(read_batches(path)).front().array_columns == kColumns);
  BOOST_TEST(equal_sets(load_training(path), load_training(arrays)));
}

BOOST_AUTO_TEST_CASE(all_formats_hold_out_the_same_rows) {
  write(60);
  const auto hold_out = [](const std::string& name) {
    return write_all(join_rows(RowSelection(valid(read_batches(name)), 0.2, DataSplit::kTest)));
  };
  BOOST_TEST(hold_out(arrays) == hold_out(text));
  BOOST_TEST(hold_out(write_file("a.hwd", to_row_file(valid(read_batches(arrays))))) ==
             hold_out(text));
}

BOOST_AUTO_TEST_CASE(test_rows_get_the_indices_of_the_training_rows_in_their_own_layout) {
  for (const std::uint64_t train_percent : {10U, 60U}) {
    write(train_percent);
    const TrainingSet reference = load_training(text, 2);
    for (const std::uint64_t percent : {10U, 60U}) {
      write(percent);
      const RowBatch source = valid(load(text, 2));
      std::vector<std::map<std::uint32_t, float>> expected(kRows);
      for (std::size_t row = 0; row < kRows; ++row) {
        for (const auto& [id, value] : entries(source, row)) {
          expected[row][reference.encoding.index.to_index(id - 1)] = value * reference.factor();
        }
      }
      for (const std::string& format : {text, arrays}) {
        const TrainingRows rows = valid(
            encode_batches(valid(read_batches(format)), reference.encoding, {DataSplit::kTest}));
        BOOST_TEST(rows.matrix().is_dense() == (percent > 25));
        BOOST_TEST(rows.nonzero_count() == source.rows.nonzero_count());
        BOOST_TEST((list_nonzeros(rows) == expected));
      }
    }
  }
}

// A row that lacks a centred feature has an implicit 0 there, which must be transformed too.
BOOST_AUTO_TEST_CASE(each_value_is_centred_and_scaled_from_and_to_both_layouts) {
  for (const std::uint64_t percent : {10U, 70U}) {
    write(percent);
    Encoding encoding = load_training(text).encoding;
    encoding.scales = {{}};
    auto expected = list_nonzeros(valid(encode_batches(valid(read_batches(text)), encoding)));
    encoding.scales = {{0.5F, 2}, {0, 3}, {-7, 1}, {0, 0.25F}};
    for (auto& row : expected) {
      row[0] -= 0.5F;
      row[2] += 7;
      for (auto& [index, value] : row) value *= encoding.scales[std::min(index, 3U)].factor;
    }
    for (const std::string& format : {text, arrays}) {
      BOOST_TEST((list_nonzeros(valid(encode_batches(valid(read_batches(format)), encoding,
                                                     {.threads = 2}))) == expected));
    }
  }
}

BOOST_AUTO_TEST_CASE(long_rows_are_shuffled_like_short_ones) {
  const auto shuffle = [this](std::size_t columns) {
    std::vector<float> values;
    for (int row = 1; row <= 100; ++row) {
      values.insert(values.end(), columns, static_cast<float>(row));
    }
    const TrainingSet set = load_training(
        write_file("X.npy", to_npy_bytes(values, "(100, " + std::to_string(columns) + ")")) + "," +
        write_file("y.npy", to_npy_bytes(std::vector(100, 1.0F), "(100,)")));
    std::vector<float> order;
    for (std::size_t row = 0; row < 100; ++row) {
      order.push_back(set.rows.matrix().values(row).back() / set.factor());
    }
    return order;
  };
  BOOST_TEST(shuffle(300) == shuffle(3));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
