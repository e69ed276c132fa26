#include "sgd/input/table/fitting/shard_statistics.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/test/unit_test.hpp>
#include <functional>
#include <random>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/input/table/fitting/shard_rounds.hpp"
#include "tests/sgd/input/table/tables.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(shard_statistics, Tables)

namespace {

/// Returns a field, given the number of its row and a random number.
using FieldMaker = std::function<std::string(int row, unsigned random)>;

const std::vector<std::pair<std::string, FieldMaker>> kColumnMakers{
    {"row", [](int row, unsigned) { return std::to_string(row + 1); }},
    {"key", [](int row, unsigned) { return fmt::format("k{}x", row * 7); }},
    {"shop_id", [](int row, unsigned) { return std::to_string(row % 40); }},
    {"zip",
     [](int row, unsigned r) { return fmt::format("{}{}", row < 50 ? "0213" : "9411", r % 3); }},
    {"x", [](int, unsigned r) { return r % 9 == 0 ? "NA" : fmt::format("{}.5", r % 1000); }},
    {"size", [](int row, unsigned r) { return row < 20 ? "many" : std::to_string(r % 4); }},
    {"typos", [](int row, unsigned r) { return row == 3 ? "12o" : std::to_string(r % 100'000); }},
    {"late", [](int row, unsigned r) { return row < 100 ? "" : fmt::format("{} kg", r % 50); }},
    {"day",
     [](int row, unsigned r) { return fmt::format("{}/{}/2026", 1 + row / 8 % 28, 1 + r % 12); }},
    {"born", [](int row, unsigned) { return fmt::format("21.3.{:02}", (60 + row / 5) % 100); }},
    {"town", [](int row, unsigned) { return fmt::format("town{}", row % 60); }},
    {"class", [](int, unsigned r) { return fmt::format("energy efficiency class {}", r % 7); }},
    {"note",
     [](int row, unsigned r) { return fmt::format("we saw w{} and w{} there", row, r % 30); }},
    {"hour", [](int row, unsigned) { return std::to_string(row % 24); }},
    {"label", [](int row, unsigned r) { return r % 20 == 0 ? "NA"
                                               : row < 90  ? "yes"
                                                           : "no"; }}};

/// Returns the header and then the lines of a table with all kColumnMakers.
Strings make_lines(int rows, std::mt19937& random) {
  Strings lines(static_cast<std::size_t>(rows) + 1);
  for (const auto& [name, make] : kColumnMakers) {
    const char* const end = name == "label" ? "\n" : ",";
    lines[0] += name + end;
    for (int row = 0; row < rows; ++row) {
      lines[static_cast<std::size_t>(row) + 1] += make(row, static_cast<unsigned>(random())) + end;
    }
  }
  return lines;
}

/// The outcome of the three rounds.
struct Agreement {
  SharedRecipe recipe{};
  std::string messages{};  ///< All answers, as they are sent.
};

/// Answers round 2 or 3 for the shard at `path`. Round 3 also sets `recipe`.
Result<SharedShardStatistics> answer_request(const ShardRounds& rounds,
                                             const ShardStatistics& request,
                                             const std::string& path, const RecipeOptions& options,
                                             SharedRecipe& recipe) {
  if (!request.sample) {
    const TableSample sample = valid(read_table_sample(path, options.format, {.fitting = options}));
    return rounds.share_sample(request, sample, /*threads=*/1);
  }

  const auto common = rounds.fit_common_recipe(request);
  if (!common) return std::unexpected(common.error());
  const auto source =
      open_table(path, options.format, {.fitting = options, .fitted_recipe = common->recipe});
  // The other shards may show that none of its rows has a label.
  const auto rows = read_all_rows(*source.value(), path, RowStore(), {});
  BOOST_TEST((rows || rows.error().cause == DataError::Cause::kNoRows));
  recipe = (*source)->findings().recipe;
  return common->answer;
}

/// Takes the shards at `paths` through the three rounds, as nodes do.
std::expected<Agreement, std::string> agree(const Strings& paths, const RecipeOptions& options) {
  RecipeOptions preliminary = options;
  preliminary.is_shard = true;
  std::vector<ShardRounds> shards;
  for (const std::string& path : paths) {
    const auto source = open_table(path, options.format, {.fitting = preliminary});
    if (!source) return std::unexpected(source.error().reason);
    valid(read_all_rows(**source, path, RowStore(), {}));
    shards.emplace_back(path, (*source)->findings().fitter);
  }

  Agreement agreement;
  for (SharedShardStatistics request;;) {
    std::vector<SharedShardStatistics> answers;
    for (std::size_t i = 0; i < paths.size(); ++i) {
      const auto answer =
          request ? answer_request(shards[i], *request, paths[i], options, agreement.recipe)
                  : shards[i].share_profile();
      if (!answer) return std::unexpected(answer.error().reason);
      const Bytes bytes = encode(answers.emplace_back(*answer));
      agreement.messages.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    }
    const auto next = plan_next_round(request, answers);
    if (!next) return std::unexpected(next.error());
    if (!*next) return agreement;
    request = *next;
  }
}

}  // namespace

BOOST_AUTO_TEST_CASE(uneven_and_sorted_shards_get_the_recipe_of_one_machine) {
  const RecipeOptions options{.format = InputFormat::kTable,
                              .hash_bits = 10,
                              .needs_labels = true,
                              .crosses = {"town:late"}};
  for (unsigned seed = 0; seed < 30; ++seed) {
    BOOST_TEST_INFO_SCOPE("seed " << seed);
    std::mt19937 random(seed);
    Strings lines = make_lines(200 + static_cast<int>(seed), random);
    if (seed % 3 == 1) std::shuffle(lines.begin() + 1, lines.end(), random);
    if (seed % 3 == 2) {
      std::ranges::sort(lines.begin() + 1, lines.end(), {}, [](const std::string& line) {
        return std::string(line.rbegin(), line.rend());
      });
    }
    Strings paths;
    for (std::size_t first = 1; first < lines.size();) {
      const std::size_t rows =
          std::min(lines.size() - first, 3 + random() % (seed % 2 == 0 ? 30 : 150));
      const auto text = fmt::to_string(fmt::join(std::span(lines).subspan(first, rows), ""));
      paths.push_back(
          write_file(fmt::format("{}.csv", paths.size()), fmt::format("{}{}", lines[0], text)));
      first += rows;
    }
    const Recipe expected = fit_csv(fmt::to_string(fmt::join(lines, "")), options).recipe;
    const auto agreement = agree(paths, options);
    BOOST_TEST_REQUIRE(agreement.has_value(), (agreement ? "" : agreement.error()));
    Recipe found = *agreement->recipe;
    for (std::size_t i = 0; i < expected.columns.size(); ++i) {
      BOOST_TEST_INFO_SCOPE("column " << expected.columns[i].name);
      BOOST_TEST_REQUIRE(found.columns[i].traits().name == expected.columns[i].traits().name);
      if (NumberScale* const scale = found.columns[i].scale()) {
        const NumberScale& exact = *expected.columns[i].scale();
        BOOST_TEST(scale->mean == exact.mean, boost::test_tools::tolerance(1e-12));
        BOOST_TEST(scale->deviation == exact.deviation, boost::test_tools::tolerance(1e-9));
        scale->mean = exact.mean;
        scale->deviation = exact.deviation;
      }
      BOOST_TEST((found.columns[i] == expected.columns[i]));
    }
    BOOST_TEST((found.classes == Strings{"no", "yes"}));
    BOOST_TEST((found == expected));
  }
}

BOOST_AUTO_TEST_CASE(knots_follow_the_rows_and_not_the_number_of_shards) {
  Strings paths;
  for (const int shard : {0, 1, 2, 3}) {
    std::string text = "x,label\n";
    const int rows = shard == 0 ? 3000 : 50;
    for (int i = 0; i < rows; ++i) text += fmt::format("{},{}\n", shard + (i + 0.5) / rows, i % 2);
    paths.push_back(write_file(std::to_string(shard), text));
  }
  const auto agreement = agree(paths, {.format = InputFormat::kTable, .has_splines = true});
  const auto& knots = std::get<NumericColumn>(agreement.value().recipe->columns[0].reading).knots;
  BOOST_TEST(std::ranges::count_if(knots, [](double knot) { return knot < 1; }) >= 15);
  BOOST_TEST(knots.back() == 3.99);
}

BOOST_AUTO_TEST_CASE(shards_send_the_values_of_categorical_columns_only) {
  Strings paths;
  // The last shard alone would take each column but the number for categorical.
  for (const int rows : {400, 4}) {
    std::string text = "key,note,amount,secret,town,label\n";
    for (int i = 0; i < rows; ++i) {
      text += fmt::format("KEY{0}n{1},{2},{1}.25,SECRET{3},TOWN{3},{3}\n", rows, i,
                          rows > 4 ? fmt::format("a long NOTE number {}", i) : "NOTE", i % 2);
    }
    paths.push_back(write_file(std::to_string(rows), text));
  }
  const RecipeOptions options{.format = InputFormat::kTable,
                              .columns = {{"secret", ColumnKind::kIgnored}}};
  const std::string messages = agree(paths, options).value().messages;
  BOOST_TEST(messages.contains("TOWN1"));
  for (const char* value : {"KEY", "NOTE", "SECRET"}) BOOST_TEST(!messages.contains(value), value);
  const auto has_hash = [&](std::string_view value) {
    const std::uint64_t hash = hash_chunk(value);
    return messages.contains(std::string_view(reinterpret_cast<const char*>(&hash), sizeof hash));
  };
  BOOST_TEST(has_hash("KEY4n1"));
  BOOST_TEST(!has_hash("SECRET1"));
  for (int i = 0; i < 400; ++i) {
    BOOST_TEST_REQUIRE(!has_hash(fmt::format("{}.25", i)));
    BOOST_TEST_REQUIRE(!has_hash(fmt::format("a long NOTE number {}", i)));
  }
}

BOOST_AUTO_TEST_CASE(shards_with_other_columns_are_refused) {
  const Strings paths{write_file("a", "x,label\n1,0\n"), write_file("b", "y,label\n1,1\n")};
  BOOST_TEST(
      agree(paths, {.format = InputFormat::kTable}).error().contains("have different columns"));
}

BOOST_AUTO_TEST_CASE(distinct_values_of_overlapping_parts_are_estimated) {
  DistinctValues all;
  for (std::uint64_t part = 0; part < 4; ++part) {
    std::vector<std::uint64_t> hashes;
    for (std::uint64_t i = 0; i < 6000; ++i) hashes.push_back(mix64(1000 * part + i / 2));
    all.merge(DistinctValues::from_hashes(hashes));
  }
  BOOST_TEST(all.count_in_parts == 12'000U);
  BOOST_TEST(all.estimate_count() == 6000.0, boost::test_tools::tolerance(0.08));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
