#include "tests/support/fuzz.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/input/table/csv/csv_reader.hpp"
#include "sgd/input/table/fitting/recipe_fitter.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/values/tokenizer.hpp"
#include "tests/sgd/input/arrays.hpp"
#include "tests/sgd/input/table/frames.hpp"
#include "tests/sgd/input/table/tables.hpp"
#include "tests/sgd/model/forged_model.hpp"
#include "tests/sgd/rows/datasets.hpp"
#include "tests/sgd/rows/files.hpp"

namespace hogwild::sgd {
namespace {

BOOST_FIXTURE_TEST_SUITE(data_fuzz, Files)

// ── svmlight text ──

// clang-format off
const std::initializer_list<std::string_view> kSvmlightTokens = {
    ":", " ", "\n", "\r\n", "\t", ",", "#", "-", "+", ".", "e", "0", "1:", " 2147483647:1",
    " 2147483648:1", "qid:7 ", " 1:1e38", " 2:1e39", " 3:1e-46", " 4:nan", " 5:inf", "0x1p3",
    "\xef\xbb\xbf", "1e", "99999999999999999999", "0.000000000000000000000000000001", "3,17 ",
    "# 5:6", "\x1f\x8b", "BZh9"};
// clang-format on

/// Returns random valid svmlight text that uses all of the syntax.
std::string make_text(FuzzRandom& random) {
  std::string text;
  for (auto rows = random.below(12) + 1; rows > 0; --rows) {
    if (random.one_in(9)) text += random.one_of({"\n", "# 1:2\n", "  \n", "\r\n"});
    text += random.one_of({"+1", "-1", "0", "3,17", "2.5", " 4", "1"});
    for (std::size_t entries = random.below(20), id = 0; entries > 0; --entries) {
      id += random.below(random.one_in(5) ? 100'000 : 9) + 1;
      const double unit = static_cast<double>(random.bits()) * 0x1p-64;
      text += random.one_of({" ", " ", " ", "\t", "  "}) + std::to_string(id) + ":";
      text += random.one_of({format_number(random.below(2000)), fmt::format("{:g}", unit),
                             format_number(-unit / 64), fmt::format("{:.17e}", unit * 1e-11)});
    }
    text += random.one_of({"\n", "\n", "\n", " \n", "\r\n", " # 9:9\n"});
  }
  if (random.one_in(4)) text.pop_back();
  return text;
}

bool equal_outcome(const Result<RowBatch>& a, const Result<RowBatch>& b) {
  if (!a || !b) return error_message(a) == error_message(b);
  const auto has_same_line = [&](std::size_t row) {
    return a->line_number(row) == b->line_number(row);
  };
  return equal_contents(*a, *b) &&
         std::ranges::all_of(std::views::iota(std::size_t{0}, a->row_count()), has_same_line);
}

/// Checks that `parsed` is a well-formed error or round-trips. Returns the violation, or "".
std::string find_violation(const Result<RowBatch>& parsed, const std::string& text) {
  if (!parsed) {
    const DataError& error = parsed.error();
    const auto lines = static_cast<std::uint64_t>(std::count(text.begin(), text.end(), '\n'));
    if (error.line > lines + 1 || (error.line > 0) != (error.column > 0)) return "no such line";
    return error.reason.empty() ? "no reason" : "";
  }
  const auto again = parse(write_all(*parsed));
  if (!again) return "what it writes cannot be read: " + again.error().message();
  return equal_contents(*parsed, *again) ? "" : "what it writes is another set";
}

BOOST_AUTO_TEST_CASE(every_truncated_text_is_parsed_or_rejected) {
  std::string text = "+1 qid:7 1:0.25 12:-3e-2 # note\r\n3,17 2:1\t2147483647:1e38\n";
  for (; !text.empty(); text.pop_back()) BOOST_TEST(find_violation(parse(text), text) == "", text);
}

BOOST_AUTO_TEST_CASE(values_match_from_chars_in_random_text) {
  fuzz(2000, [](FuzzRandom& random) -> std::string {
    const std::string text = make_text(random);
    std::vector<float> expected;
    for (std::string_view rest = text; !rest.empty();) {
      std::string_view line = take_until(rest, '\n');
      line = take_until(line, '#');
      while (line.contains(':')) {
        line.remove_prefix(line.find(':') + 1);
        std::from_chars(line.begin(), line.end(), expected.emplace_back());
      }
    }
    const auto parsed = parse(text);
    if (!parsed) return parsed.error().message();
    return equal_bits<float>(parsed->rows.all_values(), expected) ? find_violation(parsed, text)
                                                                  : "other values";
  });
}

BOOST_AUTO_TEST_CASE(files_and_whole_texts_agree_on_mutated_input) {
  fuzz(2000, [this](FuzzRandom& random) -> std::string {
    std::string text = make_text(random);
    mutate(random, kSvmlightTokens, text);
    const auto parsed = parse(text);
    const std::string violation = find_violation(parsed, text);
    if (!violation.empty()) return violation;
    if (looks_compressed(text)) return "";
    const auto threads = static_cast<unsigned>(random.below(4) + 1);
    const auto from_file = parse_file(*this, random.one_in(4) ? gzip(text) : text, threads);
    return equal_outcome(parsed, from_file) ? "" : "the file differs";
  });
}

BOOST_AUTO_TEST_CASE(mutated_compressed_input_is_rejected_or_gives_valid_rows) {
  fuzz(1000, [this](FuzzRandom& random) -> std::string {
    const std::string text = make_text(random);
    const bool is_gzip = random.one_in(3);
    std::string compressed = is_gzip            ? gzip(text)
                             : random.one_in(3) ? bzip2(text)
                             : random.one_in(2) ? xz(text)
                                                : zstd(text);
    std::string changed = compressed;
    mutate(random, {"\x1f\x8b", "BZh9", "\x28\xb5\x2f\xfd", std::string_view("\0\0\0", 3)},
           changed);
    const auto parsed = parse_file(*this, changed, 2);
    // The text may differ, because whole members may have been removed or duplicated.
    if (!parsed || parsed->row_count() == 0) return "";
    return find_violation(parsed, text);
  });
}

BOOST_AUTO_TEST_CASE(mutated_rcv1_files_are_parsed_or_rejected) {
  fuzz(1000, [this](FuzzRandom& random) -> std::string {
    std::string qrels;
    std::string vectors;
    for (auto document = random.below(50); document < 60; ++document) {
      vectors += std::to_string(document) + "  1:0.5 " + std::to_string(document + 2) + ":0.25\n";
      qrels += "CCAT " + std::to_string(document) + " 1\nGCAT " + std::to_string(document) + " 1\n";
    }
    std::string& changed = random.one_in(2) ? qrels : vectors;
    mutate(random, kSvmlightTokens, changed);
    write_file("rcv1-v2.topics.qrels", qrels);
    write_file("lyrl2004_vectors_train.dat", vectors);
    const char* const topic = random.one_of({"", "&topic=CCAT", "&topic=X"});
    const auto rows = load("lyrl2004:" + temp_path(".") + "?part=test" + topic);
    if (!rows) return rows.error().reason.empty() ? "no reason" : "";
    return find_violation(rows, vectors);
  });
}

// ── Binary files ──

/// Checks the invariants of accepted rows. Returns the violation, or "".
std::string find_violation(const RowBatch& dataset) {
  const auto is_finite = [](float value) { return std::isfinite(value); };
  for (std::size_t row = 0; row < dataset.row_count(); ++row) {
    const auto features = dataset.rows.features(row);
    if (!features.empty() && features.back() >= dataset.feature_count) return "too large a feature";
    if (std::ranges::adjacent_find(features, std::greater_equal()) != features.end()) {
      return "no order";
    }
  }
  return std::ranges::all_of(dataset.rows.all_values(), is_finite) ? ""
                                                                   : "a value that is not finite";
}

BOOST_AUTO_TEST_CASE(forged_row_files_are_rejected_or_give_valid_rows) {
  fuzz(3000, [this](FuzzRandom& random) -> std::string {
    std::string file = to_unchecked_row_file(parse_valid(make_text(random)));
    if (random.one_in(3)) {
      mutate(random, {"HWD", std::string_view("\0\0\0\0", 4)}, file);
    } else {
      // Write a boundary value at an aligned offset.
      const std::uint64_t number = random.one_of<std::uint64_t>(
          {0, 1, 2, random.below(40), 0x7fffffff, 0xffffffff, 0x7f800000, ~std::uint64_t{0},
           1ULL << 61U, 1ULL << 62U, random.bits()});
      const std::size_t size = random.one_in(2) ? 8 : 4;
      std::memcpy(file.data() + 8 + 4 * random.below((file.size() - 12) / 4), &number, size);
    }
    const auto dataset = load(write_file("f.hwd", file));
    return dataset ? find_violation(*dataset) : dataset.error().reason.empty() ? "no reason" : "";
  });
}

BOOST_AUTO_TEST_CASE(mutated_numpy_files_are_rejected_or_give_valid_rows) {
  const std::vector<float> values{1, 0, 3, 4, 5, 6, 0, 8, 9, 10, 11, 12};
  fuzz(3000, [&](FuzzRandom& random) -> std::string {
    std::string files[] = {to_npy_bytes(values, "(4, 3)"),
                           to_npy_bytes(std::span(values).first(4), "(4,)")};
    std::string& file = files[random.one_in(4) ? 1 : 0];
    if (random.one_in(3)) file.replace(file.find("False"), 5, "True ");
    mutate(random, {"(", ")", ",", "0", "6", "4294967296", "f8", "i2", ">", "'shape': "}, file);
    const auto dataset = load(write_file("X.npy", files[0]) + "," + write_file("y.npy", files[1]));
    return dataset ? find_violation(*dataset) : dataset.error().reason.empty() ? "no reason" : "";
  });
}

BOOST_AUTO_TEST_CASE(mutated_row_files_are_rejected) {
  fuzz(1000, [this](FuzzRandom& random) -> std::string {
    const std::string original = to_row_file(to_batches(parse_valid(make_text(random))));
    std::string changed = original;
    mutate(random, {"HWD", std::string_view("\0\0\0\0", 4)}, changed);
    return changed != original && load(write_file("f.hwd", changed)) ? "accepted" : "";
  });
}

// ── CSV and text input ──

// clang-format off
const std::initializer_list<std::string_view> kCsvTokens = {
    ",", "\"", "\"\"", "\\\"", "\n", "\r\n", "\r", "\t", ";", " ", "1e308", "1e-320", "-1", "nan",
    "NA", "2,5", "a,b", "label", "sep=;\n", "9999-12-31", "\xef\xbb\xbf", "%0a", "猫"};
const std::initializer_list<std::string_view> kRecipeTokens = {
    "0", "9", "-", "e300", "e-300", "%", "%0a", "\"", ",", "null"};
const std::initializer_list<std::string_view> kRecipeFields = {
    R"("format":"text")", R"("hash_bits":1)", R"("has_header":false)", R"("label_position":4)",
    R"("first":1)", R"("second":2)", R"("kind":"weight")", R"("kind":"date")", R"("kind":"numeric")",
    R"("deviation":"1e-300")", R"("is_lenient":true)", R"("calendar_baseline":1)", R"("range":null)",
    R"("min":"-1e308","max":"1e308")", R"("min":"-3e6","max":"3e6")", R"("categories":["~","~ "])"};
// clang-format on

constexpr std::string_view kValidTable =
    "label,a,d,c,t\n"
    "1,2.5,2026-03-02 06:00,x,some words that are many\n"
    "-1,3,2026-04-05,y,\"other words,\nthat are few\"\n"
    "1,,2026-04-06,x,and so on and on\n";

std::string make_field(FuzzRandom& random) {
  std::string field;
  for (auto n = random.below(6); n > 0; --n) {
    field += random.one_of({"a", "bcdefgh", ",", ";", "\"", "\\", "\n", "\r", "7", ".5", " ", "ä"});
  }
  return field;
}

/// Returns `field` as CSV, with quotes at least where they are needed.
std::string encode_field(FuzzRandom& random, const std::string& field, CsvDialect dialect) {
  std::string text;
  if (dialect.quoting == Quoting::kStandard && random.one_in(2)) {
    append_field(field, text, dialect.delimiter);
    return text;
  }
  for (const char c : field) {
    if (dialect.quoting == Quoting::kBackslash && (c == '"' || c == '\\')) text += '\\';
    if (dialect.quoting == Quoting::kStandard && c == '"') text += '"';
    text += c;
  }
  return '"' + text + '"';
}

/// Checks that `error` has a reason, and a position within `text`. Returns the violation, or "".
std::string find_violation(const DataError& error, std::string_view text) {
  const auto breaks = std::ranges::count(text, '\n') + std::ranges::count(text, '\r');
  if (std::cmp_greater(error.line, breaks + 1) || (error.line > 0 && error.column == 0)) {
    return "no such position: " + error.message();
  }
  return error.reason.empty() || error.file.empty() ? "an error without a reason or a file" : "";
}

BOOST_AUTO_TEST_CASE(quoted_csv_round_trips) {
  fuzz(3000, [](FuzzRandom& random) -> std::string {
    const CsvDialect dialect{random.one_of({',', ';', '\t'}),
                             random.one_of({Quoting::kStandard, Quoting::kBackslash})};
    std::vector<Strings> rows(random.below(5) + 1);
    std::string text;
    for (Strings& row : rows) {
      for (auto width = random.below(4) + 1; width > 0; --width) {
        if (!row.empty()) text += dialect.delimiter;
        const std::string field = make_field(random);
        text += encode_field(random, field, dialect);
        row.emplace_back(trim(field));
      }
      text += random.one_of({"\n", "\r\n"});
    }
    CsvReader reader(text, dialect);
    for (const Strings& row : rows) {
      if (!reader.next() || !std::ranges::equal(reader.fields(), row)) return "a record changed";
    }
    return !reader.next() && reader.status() ? "" : "more records than were written";
  });
}

BOOST_AUTO_TEST_CASE(find_whole_records_agrees_with_the_reader) {
  fuzz(10'000, [](FuzzRandom& random) -> std::string {
    const CsvDialect dialect{
        random.one_of({',', '\t', ' '}),
        random.one_of({Quoting::kStandard, Quoting::kBackslash, Quoting::kNone})};
    std::string text;
    for (auto n = random.below(20); n > 0; --n) {
      text += random.one_of({"a", ",", "\t", " ", "\"", "\"", ",\"", "\",", "\\", "\n", "\r"});
    }
    text += '\n';
    const std::size_t whole = find_whole_records(text, dialect);
    CsvReader reader(text, dialect);
    std::size_t expected = 0;  // Chunks end only in LF.
    while (reader.next()) {
      if (text[reader.offset() - 1] == '\n') expected = reader.offset();
    }
    if (whole == expected) return "";
    if (reader.status() || reader.status().error().reason.starts_with("unterminated")) {
      return fmt::format("{} bytes; expected {}", whole, expected);
    }
    // The prefix may include another syntax error, if reading it reports that error.
    CsvReader prefix(std::string_view(text).substr(0, whole), dialect);
    while (prefix.next()) {
    }
    return prefix.status() == reader.status() ? "" : "the prefix hides a syntax error";
  });
}

BOOST_FIXTURE_TEST_CASE(mutated_csv_gives_valid_rows_or_a_well_formed_error, Tables) {
  fuzz(1000, [this](FuzzRandom& random) -> std::string {
    std::string text(kValidTable);
    mutate(random, kCsvTokens, text);
    RecipeOptions options{.format = random.one_in(6) ? InputFormat::kText : InputFormat::kTable,
                          .hash_bits = 6,
                          .ngrams = static_cast<unsigned>(random.below(3)) + 1,
                          .needs_labels = random.one_in(2),
                          .label_kind = static_cast<LabelKind>(random.below(3)),
                          .has_intercept = random.one_in(2)};
    if (random.one_in(4)) options.crosses = {"a:c", "a:d", "a@4:d@month", "a@values"};
    if (random.one_in(3)) {
      options.has_auto_features = options.has_splines = options.has_char_ngrams = true;
    }
    if (random.one_in(4)) options.columns = {{"a", ColumnKind::kNumeric}, {"d", ColumnKind::kDate}};
    if (random.one_in(8)) {
      options.csv.has_header = false;
      options.label_column = "last";
    }
    const auto table = try_fit(options, text);
    if (!table) {
      if (table.error().reason.starts_with("the rows changed")) return "fitting does not converge";
      return find_violation(table.error(), text);
    }
    const Recipe& recipe = table->recipe;
    const auto parsed = parse_recipe(format_recipe(recipe), "r");
    if (!parsed) return "a recipe does not read back: " + parsed.error().message();
    if (**parsed != recipe) return "a recipe reads back as another";
    if (table->dataset.feature_count > FeatureLayout(recipe).first_hashed + 64) {
      return "more features than the layout has";
    }
    if (std::string violation = find_violation(table->dataset); !violation.empty()) {
      return violation;
    }
    mutate(random, kCsvTokens, text);
    const auto later = convert_text(recipe, text);
    return later ? find_violation(later->rows) : find_violation(later.error(), text);
  });
}

/// Overwrites some bytes of `bytes`, often with values at the limits of sizes and offsets.
void corrupt_bytes(FuzzRandom& random, std::string& bytes) {
  for (auto n = random.below(3) + 1; n > 0; --n) {
    char& byte = bytes[random.below(bytes.size())];
    byte = random.one_of({static_cast<char>(byte + 1), static_cast<char>(byte - 1), '\0', '\x7f',
                          '\xff', static_cast<char>(random.bits())});
  }
}

BOOST_FIXTURE_TEST_CASE(mutated_frame_files_give_valid_rows_or_an_error, Tables) {
  const std::string batch = encode_arrow_batch(3, make_typed_columns());
  const std::string original = encode_frame_file({batch, batch});
  const auto recipe = std::make_shared<const Recipe>(
      fit_csv(original, {.hash_bits = 6, .crosses = {"town:t"}, .has_splines = true}).recipe);
  fuzz(2000, [&](FuzzRandom& random) -> std::string {
    std::string body = original.substr(kFrameFileMagic.size());
    corrupt_bytes(random, body);
    if (random.one_in(10)) body.resize(random.below(body.size()));
    SourceOptions options{.fitting = {.format = InputFormat::kTable, .hash_bits = 6}};
    if (random.one_in(2)) options = {.recipe = recipe, .use = TableUse::kPredict};
    const auto table = load_table(write_file("f", std::string(kFrameFileMagic) + body), options);
    if (!table) return table.error().reason.empty() ? "an error without a reason" : "";
    if (!parse_recipe(format_recipe(table->recipe), "r")) return "a recipe does not read back";
    return find_violation(table->dataset);
  });
}

BOOST_FIXTURE_TEST_CASE(mutated_evidence_of_shards_is_rejected_or_gives_a_valid_recipe, Tables) {
  const RecipeOptions options{.format = InputFormat::kTable,
                              .hash_bits = 4,
                              .crosses = {"a@4:c", "a@values"},
                              .has_splines = true};
  const TableSample sample = valid(sample_table(TableInput(write_file("f", kValidTable)), {}));
  RecipeFitter own(options, "f", /*is_shard=*/true);
  BOOST_TEST_REQUIRE(own.fit(sample, 1).has_value());
  ShardStatistics shard_statistics = own.share_profile();
  shard_statistics.sample = valid(own.share_sample(valid(own.adopt(shard_statistics)), sample, 1));
  const SharedShardStatistics honest = share_shard_statistics(shard_statistics);
  const Bytes encoded = encode(honest);
  fuzz(3000, [&](FuzzRandom& random) -> std::string {
    std::string bytes(reinterpret_cast<const char*>(encoded.data()), encoded.size());
    corrupt_bytes(random, bytes);
    const auto forged = decode<SharedShardStatistics>(std::as_bytes(std::span(bytes)));
    if (!forged || !*forged) return "";
    SharedShardStatistics request;
    for (int round = 1; round < 3; ++round) {
      request = plan_next_round(request, std::array{*forged, honest}).value_or(nullptr);
      if (!request) return "";
    }
    const auto common = own.adopt(*request);
    if (!common) return "";
    static_cast<void>(common->warnings());
    const auto converted = convert_text(common->make_provisional_recipe(), kValidTable);
    return converted ? find_violation(converted->rows) : "";
  });
}

BOOST_AUTO_TEST_CASE(segments_of_valid_csv_cover_each_record_once_or_fail) {
  const Recipe recipe{
      .format = InputFormat::kTable, .hash_bits = 4, .label_column = "label", .document_count = 1};
  fuzz(500, [&](FuzzRandom& random) -> std::string {
    const std::size_t width = random.below(3) + 1;
    const std::size_t label_field = random.below(width);
    bool is_deceptive = false;
    std::vector<double> expected;
    std::string text = random.one_of({"", "", "\xef\xbb\xbf"});
    for (std::size_t row = 0, rows = random.below(30) + 2; row < rows; ++row) {
      for (std::size_t i = 0; i < width; ++i) {
        std::string field = row == 0 ? "c" + std::to_string(i) : make_field(random);
        // The lines of this field look like records.
        if (row > 0 && random.one_in(20)) field += width == 2 ? "\n9,9\n9,9\n" : "\n9,9,9\n";
        if (i == label_field) field = row == 0 ? "label" : std::to_string(row);
        is_deceptive |= field.contains('\n');
        text += (i > 0 ? "," : "") + encode_field(random, field, {});
      }
      text += random.one_of({"\n", "\r\n", "\n\n"});
      if (row > 0) expected.push_back(static_cast<double>(row));
    }
    std::vector<std::uint64_t> cuts{text.size()};
    for (auto n = random.below(5); n > 0; --n) cuts.push_back(random.below(text.size()));
    std::ranges::sort(cuts);
    const std::string path = write_file("f.csv", text);
    const auto labels = read_labels_in_segments(
        recipe, {.delimiter = ',', .quoting = Quoting::kStandard}, path, cuts);
    if (labels) return *labels == expected ? "" : "records were lost, repeated or invented";
    return is_deceptive ? find_violation(labels.error(), text) : labels.error().message();
  });
}

/// Returns `KEY=TEXT` for each field of `rows`.
Strings list_values(const JsonRows& rows) {
  Strings values;
  for (const JsonRow& row : rows.rows) {
    for (const JsonField& field : rows.list_fields(row)) {
      values.push_back(fmt::format("{}={}", rows.keys[field.key].name, rows.text(field)));
    }
  }
  return values;
}

BOOST_FIXTURE_TEST_CASE(mutated_json_lines_are_rejected_or_give_valid_rows, Tables) {
  fuzz(3000, [this](FuzzRandom& random) -> std::string {
    std::string text =
        R"({"label":"a","x":1.5,"v":[0.5,2,-1e3],"m":{"u":"b\n","o":{}},"t":["c",{"d":[]}]})"
        "\n"
        R"({"v":[1,2.5,3],"label":"b","s":"\ud83d\ude00 \ud83d","m":null,"x":true})"
        "\n\n{}\n";
    mutate(random,
           {"{", "}", "[", "]", ",", "\"", "\\", "\n", "null", "1e99", "\\udc00", R"("":0,)",
            R"("x":{"y":1},)", R"("v":[],)", R"("m.u":[1],)", R"("label":null,)"},
           text);

    // A request must have the same values as a file.
    JsonRows lines;
    const bool is_valid = parse_json_lines(text, "f", 1, lines).has_value();
    const auto request = parse_json_request(text);
    if (is_valid && request && list_values(lines) != list_values(*request)) {
      return "a file and a request differ";
    }

    RecipeOptions options{.format = InputFormat::kTable, .hash_bits = 3};
    if (random.one_in(2)) options.columns = {{"m.u", ColumnKind::kText}};
    const auto table = load_table(write_file("f.jsonl", text), {.fitting = options});
    if (!table) return find_violation(table.error(), text);
    if (!parse_recipe(format_recipe(table->recipe), "r")) return "the recipe cannot be read back";
    if (is_valid && table->dataset.row_count() != lines.rows.size()) return "rows were lost";
    return find_violation(table->dataset);
  });
}

BOOST_FIXTURE_TEST_CASE(mutated_recipes_are_rejected_or_safe_to_use, Tables) {
  Recipe original =
      fit_csv(kValidTable, {.hash_bits = 3, .crosses = {"a:c", "d:a", "d@2:a@values"}}).recipe;
  original.unweighted_features = {1, 50, UINT32_MAX};
  fuzz(3000, [&original](FuzzRandom& random) -> std::string {
    Recipe changed = original;
    if (random.one_in(8)) {
      std::get<NumericColumn>(changed.columns[0].reading).knots = {-1e300, 0, 1e-320, 7};
    }
    std::string text = format_recipe(changed);
    for (int i = 0; i < 8; ++i) {  // Of two equal keys in an object, the last one counts.
      const std::size_t end = text.find('}', random.below(text.size()));
      if (end < text.find("}\n")) text.insert(end, ',' + std::string(random.one_of(kRecipeFields)));
    }
    if (random.one_in(2)) mutate(random, kRecipeTokens, text);
    const auto parsed = parse_recipe(with_valid_crc(text), "r");
    if (!parsed) return find_violation(parsed.error(), text);
    const SharedRecipe& recipe = *parsed;
    const std::vector<std::uint32_t> weighted{0, 48};
    const auto converted = convert_text(*recipe, kValidTable, {.model_features = weighted});
    if (!converted) return find_violation(converted.error(), kValidTable);
    if (converted->rows.row_count() > 5) return "more rows than lines";
    static_cast<void>(describe_novel_values(*recipe, converted->stats));
    static_cast<void>(describe_invalid_values(*recipe, converted->stats));
    return find_violation(converted->rows);
  });
}

BOOST_AUTO_TEST_CASE(any_bytes_give_lower_case_words_that_do_not_depend_on_their_neighbours) {
  const auto split = [](std::string_view text) {
    // A copy without a terminator lets a sanitizer see a read past the end.
    const std::vector<char> bytes(text.begin(), text.end());
    Strings words;
    Tokenizer(1).for_each_ngram({bytes.data(), bytes.size()},
                                [&words](std::string_view word) { words.emplace_back(word); });
    return words;
  };
  fuzz(3000, [&split](FuzzRandom& random) -> std::string {
    std::string text;
    for (auto n = random.below(16); n > 0; --n) {
      if (random.one_in(3)) text += static_cast<char>(random.bits());
      // The lower case of U+023A is longer than the letter itself.
      text += random.one_of({"", "a", "Quite_Long", " ", "\u023a", "İ", "猫", "ก", "\U00020000",
                             "\u0301", "😀", "\xe7\x8c"});
    }
    const Strings words = split(text);
    for (const std::string& word : words) {
      const bool is_long_enough = word.size() >= 2 || (word >= "0" && word <= "9");
      if (!is_long_enough || word.contains(' ') || word != to_lower(word)) return "a bad word";
    }
    Strings twice = words;
    twice.insert(twice.end(), words.begin(), words.end());
    return split(text + ' ' + text) == twice ? "" : "words depend on their neighbours";
  });
}

// ── Summaries ──

BOOST_AUTO_TEST_CASE(a_mutated_summary_is_rejected_or_merges_into_distinct_features) {
  const DataSummary own = summarize(parse_valid("1 1:1 2:3 4:1 5:1\n0 1:1 2:5 6:1\n1 2:9 70:2\n"));
  const Bytes message = encode(own);
  fuzz(5000, [&](FuzzRandom& random) -> std::string {
    std::string bytes(reinterpret_cast<const char*>(message.data()), message.size());
    mutate(random, {"\x80", "\xfe\xff\xff\x7f", "\xff\xff\xff\xff"}, bytes);
    const auto other = decode<DataSummary>(std::as_bytes(std::span(bytes)));
    if (!other) return "";

    auto constants = merge_all({own, *other}, {.min_count = random.one_of({1U, 2U, 3U, 7U})});
    if (!constants) return "";
    std::vector<std::uint32_t>& ids = constants->feature_ids;
    std::ranges::sort(ids);
    if (ids.empty() || ids.back() >= kMaxFeatures) return "no feature, or an invalid one";
    return std::ranges::adjacent_find(ids) == ids.end() ? "" : "a feature is listed twice";
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
