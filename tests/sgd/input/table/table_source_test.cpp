#include "sgd/input/table/table_source.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>

#include "sgd/input/table/stats/segment_stats.hpp"
#include "tests/sgd/input/table/tables.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(table_source, Tables)

namespace {

constexpr std::size_t kPaddedRows = 1100;
constexpr std::size_t kUnusualRows = 400;

/// Returns 17 MiB of CSV with a stretch of unusual rows between two of the sampled places. Long
/// padding keeps the number of rows small.
std::string make_large_table() {
  const std::string padding(16 * 1024, 'x');
  std::string text = "label,kind,code,late,padding\n";
  for (std::size_t row = 0; row < kPaddedRows; ++row) {
    text += fmt::format("{},{},{},,", row % 2, row % 2 == 0 ? "cat" : "dog", row % 5);
    (text += padding) += '\n';
    for (std::size_t i = 0; row == 1052 && i < kUnusualRows; ++i) {
      text += fmt::format("0,{},other,{},\n", i == 0 ? "bird" : "cat", i % 2 == 0 ? 10 : 30);
    }
  }
  return text;
}

}  // namespace

BOOST_AUTO_TEST_CASE(large_table_is_read_again_only_if_it_contradicts_its_sample) {
  const std::string path = write_file("large.csv", make_large_table());
  const TableSample sample = valid(sample_table(TableInput(path), {}));
  BOOST_TEST(!sample.is_complete);
  for (const TableChunk& chunk : sample.chunks) {
    BOOST_TEST_REQUIRE(!chunk.text.view().contains("other"));
  }

  // Ignoring the other columns leaves one contradiction at a time.
  const auto load_without = [&path](const std::string& label, const Strings& ignored) {
    RecipeOptions options{.format = InputFormat::kTable,
                          .hash_bits = 8,
                          .label_column = label,
                          .columns = {{"padding", ColumnKind::kIgnored}}};
    for (const std::string& name : ignored) {
      options.columns.emplace_back(name, ColumnKind::kIgnored);
    }
    LoadedTable table = valid(load_table(path, {.fitting = options}, 2));
    BOOST_TEST_REQUIRE(table.dataset.row_count() == kPaddedRows + kUnusualRows);
    return table;
  };
  BOOST_TEST(load_without("label", {"code", "late"}).passes == 1);

  const LoadedTable rare_class = load_without("kind", {"code", "late"});
  BOOST_TEST(rare_class.passes == 2);
  BOOST_TEST((rare_class.recipe.classes == Strings{"bird", "cat", "dog"}));
  BOOST_TEST(rare_class.dataset.label[0] == 2.0);
  BOOST_TEST(rare_class.dataset.label[1053] == 1.0);

  const LoadedTable words = load_without("label", {"kind", "late"});
  BOOST_TEST(words.passes == 2);
  check_entries(words.dataset, 3, {{find_feature(words.recipe, "code", "3"), 1.0}});
  BOOST_TEST(words.notes.back() ==
             "column \"code\" is not numeric: line 1055 has \"other\", but 1100 of 1500 values are "
             "numbers; use --columns 'code=numeric' to treat the others as missing");

  const LoadedTable filled = load_without("label", {"kind", "code"});
  check_entries(filled.dataset, 0, {{1, 1.0}});
  check_entries(filled.dataset, 1053, {{0, -1.0}});
  check_entries(filled.dataset, 1054, {{0, 1.0}});
}

BOOST_AUTO_TEST_CASE(rows_recipe_names_and_lines_do_not_depend_on_the_thread_count) {
  const std::string padding(4096, 'x');
  std::string text = "label,a,town,note,padding\n";
  std::vector<std::uint64_t> lines;
  for (std::uint64_t row = 0, line = 2; row < 800; ++row) {  // four chunks
    lines.push_back(line);
    text += fmt::format("{},{}.1,t{},\"w{} and\nthen some w{}\",{}\n{}", row % 2, row * row % 101,
                        row % 37, row, row % 7, padding, row % 100 == 0 ? "\n" : "");
    line += row % 100 == 0 ? 3U : 2U;
  }
  const std::string path = write_file("g", text);
  // With few buckets, many names compete for each.
  const SourceOptions context{.fitting = {.format = InputFormat::kTable,
                                          .hash_bits = 8,
                                          .columns = {{"padding", ColumnKind::kIgnored}}}};
  const LoadedTable one = valid(load_table(path, context, 1));
  const LoadedTable three = valid(load_table(path, context, 3));
  BOOST_TEST(equal_contents(one.dataset, three.dataset));
  BOOST_TEST(format_recipe(one.recipe) == format_recipe(three.recipe));
  BOOST_TEST((one.names == three.names));
  BOOST_TEST_REQUIRE(three.dataset.row_count() == lines.size());
  for (std::size_t row = 0; row < lines.size(); ++row) {
    BOOST_TEST_REQUIRE(three.dataset.line_number(row) == lines[row]);
  }
  // The earliest of many errors is reported.
  const Recipe numeric = fit_csv("label,town\n1,1\n").recipe;
  BOOST_TEST(error_message(load_table(path, {.recipe = std::make_shared<Recipe>(numeric)}, 3))
                 .starts_with(path + ":2:7: "));
}

BOOST_AUTO_TEST_CASE(pipe_gives_the_same_recipe_and_rows_as_a_file) {
  const std::string_view text = "a,town,label\n1,Ulm,yes\n3,Bonn,no\n";
  std::array<int, 2> ends{};
  BOOST_TEST_REQUIRE(::pipe(ends.data()) == 0);
  BOOST_TEST(::write(ends[1], text.data(), text.size()) == std::ssize(text));
  ::close(ends[1]);
  const auto piped = load_table(fmt::format("/dev/fd/{}", ends[0]),
                                {.fitting = {.format = InputFormat::kTable, .hash_bits = 8}});
  ::close(ends[0]);
  BOOST_TEST_REQUIRE(error_message(piped) == "accepted");
  const LoadedTable stored = fit_csv(text, {.hash_bits = 8});
  BOOST_TEST((piped->recipe == stored.recipe));
  BOOST_TEST(equal_contents(piped->dataset, stored.dataset));
}

BOOST_AUTO_TEST_CASE(missing_header_is_reported_and_can_be_declared) {
  const std::string_view text = "5.5,1,setosa\n4.5,3,virginica\n5.5,3,setosa\n4.5,1,virginica\n";
  BOOST_TEST(error_message(try_fit({.format = InputFormat::kTable, .label_column = "last"}, text))
                 .starts_with("f:1:1: the first line looks like data, not like column names"));
  const LoadedTable last = fit_csv(text, {.csv = {.has_header = false}, .label_column = "last"});
  BOOST_TEST((last.dataset.label == RowVector<double>{1, 2, 1, 2}));
  check_entries(last.dataset, 0, {{0, 1.0}, {1, -1.0}});
  BOOST_TEST(
      (fit_csv(text, {.csv = {.has_header = false}, .label_column = "3"}).recipe == last.recipe));
}

BOOST_AUTO_TEST_CASE(later_file_without_a_header_may_omit_the_label) {
  const Recipe recipe =
      fit_csv("1,no,10\n3,yes,30\n", {.csv = {.has_header = false}, .label_column = "2"}).recipe;
  for (const std::string_view text : {"4,yes,10\n", "4,10\n"}) {
    check_entries(valid(convert_text(recipe, text)).rows, 0, {{0, 2.0}, {1, -1.0}});
  }
  BOOST_TEST(
      error_message(convert_text(recipe, "4\n"))
          .starts_with("f:1:1: found 1 field; a table without a header must have the 2 columns"));
}

BOOST_AUTO_TEST_CASE(columns_with_the_same_name_stay_separate) {
  const LoadedTable table = fit_csv("a,a,label\n1,30,0\n3,10,1\n");
  BOOST_TEST((table.names == Strings{"a", "a.1"}));
  check_entries(table.dataset, 0, {{0, -1.0}, {1, 1.0}});
}

BOOST_AUTO_TEST_CASE(training_leaves_out_rows_without_a_label_and_says_so) {
  const LoadedTable table = fit_csv("a,label\n1,0\n2,\n,\n3,NA\n4,1\n", {.needs_labels = true});
  BOOST_TEST((table.dataset.label == RowVector<double>{0, 1}));
  BOOST_TEST(table.notes.back() ==
             temp_path("f") +
                 ": some rows have no label and are left out (2 in total, the first in line 3)");
}

BOOST_AUTO_TEST_CASE(unknown_class_is_an_error_in_training_with_a_given_recipe) {
  const Recipe recipe = fit_csv("a,label\n1,no\n2,yes\n").recipe;
  const std::string path = write_file("g", "a,label\n1,maybe\n");
  BOOST_TEST(error_message(load_table(path, {.recipe = std::make_shared<Recipe>(recipe)}))
                 .starts_with(path + ":2:3: found the label \"maybe\"; expected one of no, yes"));
}

BOOST_AUTO_TEST_CASE(further_training_widens_the_ranges_but_keeps_the_features) {
  const Recipe recipe = fit_csv("a,label\n1,0\n3,1\n").recipe;
  const std::string path = write_file("g", "a,label\n50,1\n");
  const Recipe widened =
      valid(load_table(path, {.recipe = std::make_shared<Recipe>(recipe)})).recipe;
  BOOST_TEST((widened.columns[0].scale()->range == NumberRange{1, 50}));
  BOOST_TEST(hash_recipe(std::make_shared<Recipe>(widened)) ==
             hash_recipe(std::make_shared<Recipe>(recipe)));
}

BOOST_AUTO_TEST_CASE(segments_count_once_and_in_input_order_however_they_arrive) {
  for (const bool expects_gaps : {false, true}) {
    SegmentStats segments(expects_gaps);
    std::vector<std::size_t> order{0, 1, 1, 2, 4, 5};
    do {
      for (const std::size_t i : order) {
        segments.add(i, {.rows = 1U << i, .unlabeled = {.count = i, .value = std::to_string(i)}});
      }
      const TableStats all = segments.take();
      BOOST_TEST(all.rows == 0b110111U);
      BOOST_TEST(all.unlabeled.value == "1");
    } while (std::ranges::next_permutation(order).found);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
