#include "sgd/rows/training/training_rows.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <map>
#include <random>
#include <ranges>
#include <string>
#include <system_error>
#include <tuple>
#include <utility>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/io/line_reader.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"
#include "tests/support/heap.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::sgd {
namespace {

BOOST_AUTO_TEST_SUITE(training_rows)

std::string make_rows_with_norm(double norm, int count) {
  std::string text;
  for (int i = 0; i < count; ++i) text += "+1 1:" + std::to_string(norm) + "\n";
  return text;
}

BOOST_AUTO_TEST_CASE(training_order_is_stable) {
  // Nodes divide blocks of this order among themselves, so changing it breaks compatibility.
  std::string text;
  for (int i = 1; i <= 8; ++i) text += "+1 1:0." + std::to_string(i) + "\n";
  const TrainingSet set = make_training_set(text);
  std::string order;
  for (std::uint64_t row = 0; row < 8; ++row) {
    order += std::to_string(std::lround(set.rows.values(row)[0] * 10.0F));
  }
  BOOST_TEST(order == "18564732");
}

BOOST_AUTO_TEST_CASE(mean_squares_average_scaled_values_over_all_rows) {
  const TrainingSet set = make_training_set("1 1:4 3:2\n-1 1:4\n1\n-1 1:-4 3:2\n");
  BOOST_TEST(set.factor() == 0.125F);  // median of 4, 4.47, 4.47 is 4.47
  BOOST_TEST(set.mean_square == (std::vector<double>{3 * 0.25 / 4, 2 * 0.0625 / 4}),
             boost::test_tools::tolerance(1e-6) << boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(scoring_rows_keep_their_order_and_drop_unknown_features) {
  const TrainingSet set = make_training_set(with_empty_rows("0 2:4 9:4\n1 9:4\n", "0"));
  BOOST_TEST(set.factor() == 0.25F * 0.5F);
  for (const unsigned threads : {1U, 2U, 7U}) {
    RowBatch test = parse_valid(with_empty_rows("1 1:8 2:8 9:16\n0 3:1\n0\n1 9:8 100000:1\n", "0"));
    const auto scoring = encode_batches(to_batches(test), set.encoding,
                                        {.split = DataSplit::kTest, .threads = threads});
    BOOST_TEST_REQUIRE(scoring.has_value());
    BOOST_TEST(scoring->row_count() == 36U);
    BOOST_TEST(scoring->feature_count() == 2U);
    BOOST_TEST(std::ranges::equal(scoring->targets().first(4), std::vector<float>{1, -1, -1, 1}));
    // Ids 2 and 9, and then id 9.
    BOOST_TEST(std::ranges::equal(scoring->matrix().all_features(), std::vector{1U, 0U, 0U}));
    BOOST_TEST(std::ranges::equal(scoring->matrix().all_values(), std::vector<float>{1, 2, 1}));
    BOOST_TEST(scoring->features(1).empty());
    BOOST_TEST(scoring->features(2).empty());
  }
}

BOOST_AUTO_TEST_CASE(rows_feature_index_and_mean_squares_match_a_naive_computation, *expensive()) {
  constexpr std::size_t kRows = 20'000;
  const RowBatch& dataset = synthetic_rows(kRows);
  const TrainingSet set = prepare_training(to_batches(dataset), 3);
  struct Count {
    std::size_t first_row;  ///< As its key predicts it.
    std::int32_t in_sample = 0;
    double squares = 0;
  };
  std::map<std::uint32_t, Count> counts;
  std::map<std::uint64_t, std::size_t> by_key;
  for (std::size_t i = 0; i < kRows; ++i) by_key[row_key(i)] = i;
  const auto to_feature = [&](std::uint32_t index) { return set.encoding.index.to_feature(index); };
  for (std::size_t row = 0; const auto& [key, i] : by_key) {
    BOOST_TEST_REQUIRE(
        (std::ranges::equal(set.rows.features(row), dataset.rows.features(i), {}, to_feature) &&
         equal_bits(set.rows.values(row), dataset.rows.values(i)) &&
         set.rows.target(row) == static_cast<float>(dataset.label[i])));
    for (const auto& [id, value] : entries(dataset, i)) {
      Count& count =
          counts
              .try_emplace(id - 1, Count{(key >> 33U) * std::min<std::size_t>(
                                                            kRows, set.encoding.index.size()) >>
                                         31U})
              .first->second;
      count.in_sample += key <= ~std::uint64_t{0} / kRows * 8192 ? 1 : 0;
      count.squares += std::pow(value, 2);
    }
    ++row;
  }
  std::vector<std::tuple<std::int32_t, std::size_t, std::uint32_t>> order;
  for (const auto& [feature, count] : counts) {
    const bool is_frequent = count.in_sample > 1;
    order.emplace_back(is_frequent ? -count.in_sample : 0, is_frequent ? 0 : count.first_row,
                       feature);
    const double mean = set.mean_square.at(set.encoding.index.to_index(feature));
    BOOST_TEST_REQUIRE(std::abs(mean - count.squares / kRows) <= 1e-6 * mean);
  }
  std::ranges::sort(order);
  BOOST_TEST(std::ranges::equal(set.encoding.index.features(), std::views::elements<2>(order)));
}

BOOST_AUTO_TEST_CASE(sparse_and_dense_lookup_tables_give_the_same_indices) {
  const auto compute_indices = [](std::uint32_t factor) {
    std::string text;
    for (std::uint32_t row = 1; row <= 3000; ++row) {
      text += fmt::format("{} {}:1 {}:0\n", row % 2, (row * row % 97 + 1) * factor,
                          (row + 100) * factor);
    }
    const FeatureIndex made = make_training_set(text).encoding.index;
    std::vector<std::uint32_t> ids;
    const FeatureIndex remade = FeatureIndex::from_features(made.features());
    for (const FeatureIndex& order : {std::cref(made), std::cref(remade)}) {
      for (std::uint32_t id = 1; id < 3200; ++id) ids.push_back(order.to_index(id * factor - 1));
      BOOST_TEST(order.to_index(98 * factor) == FeatureIndex::kNoIndex);
      BOOST_TEST(order.to_index(4'000'000'000U) == FeatureIndex::kNoIndex);
    }
    return ids;
  };
  BOOST_TEST((compute_indices(1) == compute_indices(600'000)));
}

BOOST_AUTO_TEST_CASE(long_rows_are_scaled_by_the_power_of_two_of_their_median_norm) {
  const std::pair<double, float> cases[] = {{1e-6, 1},     {0.2, 1},           {1.0009, 1},
                                            {1.002, 0.5F}, {2.0019, 0.5F},     {2.0021, 0.25F},
                                            {4.0, 0.25F},  {1000.0, 0x1p-10F}, {1e30, 0x1p-100F}};
  for (const auto& [norm, factor] : cases) {
    // Empty rows do not count, and one long row is no reason to scale.
    const TrainingSet set = make_training_set(
        with_empty_rows(make_rows_with_norm(norm, 3) + make_rows_with_norm(9 * norm, 1), "-1"));
    BOOST_TEST(set.factor() == factor, norm);
    BOOST_TEST(set.columns.max_norm == 9 * norm, boost::test_tools::tolerance(1e-6));
    BOOST_TEST(std::ranges::min(set.rows.matrix().all_values()) ==
               static_cast<float>(norm) * factor);
  }
}

BOOST_AUTO_TEST_CASE(a_row_norm_may_exceed_the_largest_float) {
  const std::string values = " 1:3e38 2:3e38 3:3e38 4:3e38\n";
  const TrainingSet set = make_training_set("+1" + values + "-1" + values);
  BOOST_TEST(set.columns.max_norm == 6e38, boost::test_tools::tolerance(1e-6));
  BOOST_TEST(set.factor() == 0x1p-129F);
}

BOOST_AUTO_TEST_CASE(labels_follow_their_rows_in_the_shuffle) {
  for (const char* const more : {"", ",9"}) {
    std::string text;  // the feature shows which labels the row has
    for (int i = 0; i < 300; ++i) {
      text += fmt::format("{}{} {}:1\n", i % 3, i % 2 == 0 ? more : "", i + 1);
    }
    const TrainingSet set = make_training_set(text, 2);
    for (std::uint64_t row = 0; row < 300; ++row) {
      const std::uint32_t i = set.encoding.index.to_feature(set.rows.features(row)[0]);
      std::vector expected{i % 3};
      if (i % 2 == 0 && *more != '\0') expected.push_back(3);
      BOOST_TEST_REQUIRE(std::ranges::equal(set.rows.positives(row), expected));
    }
  }
}

BOOST_AUTO_TEST_CASE(result_does_not_depend_on_batches_threads_or_memory, *expensive()) {
  const TrainingSet expected = prepare_training(to_batches(synthetic_rows(20'000)));
  for (const unsigned threads : {1U, 5U}) {
    // The rows go to the disk at once, after some of them were in memory, or never.
    for (const std::uint64_t memory : {0U, 5'000'000U, 1U << 30U}) {
      bool has_file = false;
      const auto create_file = [&] { return has_file = true, create_anonymous_file(); };
      BOOST_TEST(equal_sets(load_training("synth:rcv1?n=20000", threads,
                                          {.memory_bytes = memory, .create_file = create_file}),
                            expected));
      BOOST_TEST(has_file == (memory < 1U << 30U));
    }
  }
}

BOOST_AUTO_TEST_CASE(rows_of_an_unknown_size_leave_the_memory_unless_most_of_them_fit) {
  const Batches resident = valid(read_batches("synth:rcv1?n=5000"));
  const std::uint64_t bytes = count_resident_bytes(resident);
  BOOST_TEST_REQUIRE(resident.size() > 1U);

  for (const std::uint64_t memory : {bytes / 2 - 1, bytes - 1}) {
    const Batches spilled =
        valid(read_batches("synth:rcv1?n=5000", {.hashes_rows = true},
                           {.memory_bytes = memory, .create_file = create_anonymous_file}));
    BOOST_TEST(count_resident_bytes(spilled) <= memory);
    BOOST_TEST((count_resident_bytes(spilled) > 0) == (memory > bytes / 2));
    BOOST_TEST(equal_contents(join_rows(RowSelection(spilled)), join_rows(RowSelection(resident))));
    BOOST_TEST(compute_fingerprint(spilled, 1) == compute_fingerprint(resident, 1));
  }
}

BOOST_AUTO_TEST_CASE(full_disk_is_an_error) {
  RowStore store({.memory_bytes = 0, .file_bytes = 0, .create_file = create_anonymous_file});
  BOOST_CHECK_EXCEPTION(
      (void)store.allocate(100, BlockKind::kEntries), std::system_error,
      [](const std::system_error& error) { return error.code() == std::errc::no_space_on_device; });
}

BOOST_AUTO_TEST_CASE(very_short_and_very_long_rows_can_be_mixed) {
  std::string text = "+1 1:0.5\n-1";
  for (int id = 100'000; id >= 1; --id) text += " " + std::to_string(id) + ":0.001";
  text += "\n-1 99999:0.25\n+1\n+1\n";
  const TrainingSet set = make_training_set(text, 2);
  // Most frequent first: ids 1 and 99,999 are in two rows.
  BOOST_TEST(set.encoding.index.to_feature(0) == 0U);
  BOOST_TEST(set.encoding.index.to_feature(1) == 99'998U);
}

BOOST_AUTO_TEST_CASE(ids_that_occur_in_no_row_get_no_index) {
  for (const unsigned features : {1U, 20U}) {  // The rows become dense, or stay sparse.
    std::string text;
    for (unsigned i = 0; i < 2000; ++i) {
      text += fmt::format("{} {}:1\n", i % 2, i % features * 2 + 2);
    }
    const FeatureIndex index = make_training_set(text).encoding.index;
    BOOST_TEST_REQUIRE(index.size() == features);
    for (unsigned j = 0; j < features; ++j) BOOST_TEST(index.to_feature(j) == 2 * j + 1);
  }
}

BOOST_AUTO_TEST_CASE(mean_squares_are_accurate_at_all_magnitudes) {
  for (const double size : {1e-12, 1e-3, 1.0, 1e6, 1e18, 3e38}) {
    const TrainingSet set = make_training_set(fmt::format("1 1:{0} 2:0\n-1 1:-{0} 2:0\n", size));
    const double scaled =
        static_cast<double>(static_cast<float>(size)) * static_cast<double>(set.factor());
    BOOST_TEST(std::abs(set.mean_square[0] / (scaled * scaled) - 1.0) < 1e-6, size);
    BOOST_TEST(set.mean_square[1] == 0.0);
  }
}

BOOST_AUTO_TEST_CASE(declared_labels_round_trip_and_need_two_distinct_values) {
  const auto labels = parse_label_list("+3,-1,2.5").value();
  BOOST_TEST((labels == std::vector<float>{-1, 2.5, 3}));
  BOOST_TEST(format_label_list(labels) == "-1,2.5,3");
  BOOST_TEST(parse_label_list("").value().empty());
  for (const char* text : {"1", "1,1", "1,", ",1", "1,x", "1,nan", "1,inf", "1 2"}) {
    BOOST_TEST(!parse_label_list(text).has_value(), text);
  }
}

BOOST_AUTO_TEST_CASE(a_feature_index_finds_exactly_its_features_however_sparse_their_ids_are) {
  constexpr std::uint32_t kPairs = 10'000;
  for (const std::uint32_t spacing : {3U, 501U, 200'001U}) {
    std::vector<std::uint32_t> present;
    std::vector<std::uint32_t> absent{kMaxFeatures};
    for (std::uint32_t pair = kPairs; pair-- > 0;) {
      present.insert(present.end(), {pair * spacing, pair * spacing + 1});
      absent.push_back(pair * spacing + 2);
    }
    const FeatureIndex index = FeatureIndex::from_features(present);

    BOOST_TEST(index.id_count() == present[1] + 1);
    BOOST_TEST(index.to_index(present[77]) == 77U);
    BOOST_TEST(std::ranges::equal(index.to_indices(present).span(),
                                  make_consecutive_features(present.size()).span()));
    BOOST_TEST(std::ranges::count(index.to_indices(absent).span(), FeatureIndex::kNoIndex) ==
               std::ssize(absent));
    BOOST_TEST(std::ranges::is_sorted(index.list_partition(0, 1)));
    BOOST_CHECK(FeatureIndex::make_compact(present).list_partition(0, 1) ==
                index.list_partition(0, 1));
  }
}

BOOST_AUTO_TEST_CASE(a_feature_index_takes_about_as_much_memory_as_estimated) {
  // These spacings select the table, the bitmap, and the most and the fewest ranges per feature.
  for (const std::uint32_t spacing : {3U, 150U, 65'000U, 66'000U}) {
    BOOST_TEST_INFO_SCOPE("spacing " << spacing);
    std::vector<std::uint32_t> features;
    for (std::uint32_t i = 0; i < 30'000; ++i) features.push_back(i * spacing);

    const std::size_t before = allocated_bytes();
    if (before == 0) return;  // A sanitizer has replaced the allocator.
    const FeatureIndex index = FeatureIndex::from_features(features);
    const auto held = static_cast<double>(allocated_bytes() - before);

    const auto estimate = static_cast<double>(FeatureIndex::estimate_bytes(features));
    BOOST_TEST(held < 1.15 * estimate);  // malloc() may round up to pages of 64 KiB.
    BOOST_TEST(held > 0.75 * estimate);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
