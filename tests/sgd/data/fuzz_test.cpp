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
#include "sgd/data/features/csv_reader.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "tests/sgd/data/caches.hpp"
#include "tests/sgd/data/datasets.hpp"
#include "tests/sgd/data/files.hpp"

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

bool equal_outcome(const Result<Dataset>& a, const Result<Dataset>& b) {
  if (!a || !b) return error_message(a) == error_message(b);
  const auto has_same_line = [&](std::size_t row) {
    return a->lines.line_number(row) == b->lines.line_number(row);
  };
  return equal_contents(*a, *b) &&
         std::ranges::all_of(std::views::iota(std::size_t{0}, a->row_count()), has_same_line);
}

/// Checks that `parsed` is a well-formed error or round-trips. Returns the violation, or "".
std::string find_violation(const Result<Dataset>& parsed, const std::string& text) {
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

BOOST_AUTO_TEST_CASE(chunked_and_whole_text_parsing_agree_on_mutated_input) {
  fuzz(2000, [this](FuzzRandom& random) -> std::string {
    std::string text = make_text(random);
    mutate(random, kSvmlightTokens, text);
    const auto parsed = parse(text);
    const std::string violation = find_violation(parsed, text);
    if (!violation.empty()) return violation;
    if (looks_compressed(text)) return "";
    const auto threads = static_cast<unsigned>(random.below(4) + 1);
    const auto in_chunks = parse_in_chunks(*this, random.one_in(4) ? gzip(text) : text,
                                           random.below(200) + 1, threads);
    return equal_outcome(parsed, in_chunks) ? "" : "blocks differ";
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
    const auto parsed = parse_in_chunks(*this, changed, random.below(300) + 1, 2);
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

// ── Compressed sparse rows ──

/// Checks the invariants of accepted rows. Returns the violation, or "".
std::string find_violation(const Dataset& dataset) {
  const auto is_finite = [](float value) { return std::isfinite(value); };
  for (std::size_t row = 0; row < dataset.row_count(); ++row) {
    const auto features = dataset.rows.features(row);
    if (!features.empty() && features.back() >= dataset.feature_count) return "too large a feature";
    if (std::ranges::adjacent_find(features, std::greater_equal()) != features.end())
      return "no order";
  }
  return std::ranges::all_of(dataset.rows.all_values(), is_finite) ? ""
                                                                   : "a value that is not finite";
}

BOOST_AUTO_TEST_CASE(mutated_csr_files_are_rejected_or_give_valid_rows) {
  fuzz(3000, [this](FuzzRandom& random) -> std::string {
    std::string file = to_csr_bytes(parse_valid(make_text(random)));
    if (random.one_in(3)) {
      mutate(random, {"HWR", std::string_view("\0\0\0\0", 4)}, file);
    } else {
      // Write a boundary value at an aligned offset.
      const std::uint64_t number = random.one_of<std::uint64_t>(
          {0, 1, 2, random.below(40), 0x7fffffff, 0xffffffff, 0x7f800000, ~std::uint64_t{0},
           1ULL << 61U, 1ULL << 62U, random.bits()});
      const std::size_t size = random.one_in(2) ? 8 : 4;
      std::memcpy(file.data() + 8 + 4 * random.below((file.size() - 12) / 4), &number, size);
    }
    const auto dataset = load(write_file("f.csr", file));
    return dataset ? find_violation(*dataset) : dataset.error().reason.empty() ? "no reason" : "";
  });
}

// ── Caches ──

Dataset make_dataset(FuzzRandom& random) {
  std::string text;
  const auto labels = random.below(4);
  const bool is_wide = random.one_in(4);  // rare, because large id tables are slow
  for (auto rows = random.below(30) + 2; rows > 0; --rows) {
    text += labels == 0   ? random.one_of<const char*>({"+1", "-1"})
            : labels == 1 ? random.one_of<const char*>({"1", "2", "3"})
            : labels == 2 ? random.one_of<const char*>({"1,2", "3", ""})
                          : "0";
    std::uint32_t id = 0;
    for (auto entries = random.below(12) + 1; entries > 0; --entries) {
      id +=
          static_cast<std::uint32_t>(random.below(is_wide && random.one_in(20) ? 300'000 : 5)) + 1;
      text += " " + std::to_string(id) + ":" + std::to_string(random.below(90)) + "e-1";
    }
    text += "\n";
  }
  if (labels == 2) text += "1,3 1:1\n";
  return parse_valid(text);
}

/// Overwrites a few 32-bit words in a random section of `cache`.
void mutate_section(FuzzRandom& random, std::string& cache) {
  const auto layout = CacheLayout::from_header(extract_header(cache));
  const SectionExtent& extent = layout->extents[random.below(kCacheSections)];
  for (auto changes = random.below(3) + 1; changes > 0 && extent.bytes >= 4; --changes) {
    const std::size_t at = extent.offset + 4 * random.below(extent.bytes / 4);
    auto word = static_cast<std::uint32_t>(
        random.one_of<std::uint64_t>({0, 1, 2, random.below(40), 0x7fffffff, 0x80000000, 0xffffffff,
                                      0x7f800000, 0x3f800000, 0xbf800000, random.bits()}));
    std::memcpy(cache.data() + at, &word, sizeof word);
  }
}

/// Reads all contents of an accepted cache. Returns the first violated invariant, or "".
std::string exercise_set(const TrainingSet& set) {
  double sum = 0;
  for (std::uint64_t row = 0; row < set.rows.row_count(); ++row) {
    const auto indices = set.rows.features(row);
    for (std::size_t i = 0; i < indices.size(); ++i) {
      if (indices[i] >= set.rows.feature_count()) return "a rank that is none";
      sum += static_cast<double>(set.rows.values(row)[i]) * set.mean_square[indices[i]];
    }
    if (set.rows.output_count() == 1) {
      sum += static_cast<double>(set.rows.target(row));
    } else {
      for (const std::uint32_t output : set.rows.positives(row)) {
        if (output >= set.rows.output_count()) return "a column that is none";
      }
    }
  }
  if (!std::isfinite(sum)) return "not finite";
  const Dataset dataset = to_dataset(set, 2);
  write_all(dataset);
  return dataset.row_count() == set.rows.row_count() ? "" : "another number of rows";
}

BOOST_AUTO_TEST_CASE(mutated_caches_are_rejected) {
  fuzz(1000, [this](FuzzRandom& random) -> std::string {
    const std::string original = to_cache_bytes(make_dataset(random));
    std::string changed = original;
    if (random.one_in(2)) {
      mutate_section(random, changed);
    } else {
      mutate(random, {"HWD", std::string_view("\0\0\0\0", 4)}, changed);
    }
    const auto cache = open_cache(write_file("f.hwd", changed), 2);
    if (!cache) return cache.error().reason.empty() ? "no reason" : "";
    // Changes to the padding between sections are harmless.
    const auto expected = open_cache(write_file("g.hwd", original), 1);
    return equal_sets(*cache, *expected) ? "" : "accepted with other rows";
  });
}

BOOST_AUTO_TEST_CASE(forged_caches_are_rejected_or_safe_to_use) {
  fuzz(1000, [this](FuzzRandom& random) -> std::string {
    std::string forged = to_cache_bytes(make_dataset(random));
    if (random.one_in(4)) {
      forged = with_header(std::move(forged), [&random](CacheHeader& header) {
        std::uint64_t* const counts[] = {&header.rows, &header.nonzeros, &header.positives,
                                         &header.source_bytes, &header.file_bytes};
        *counts[random.below(5)] = random.one_in(2) ? random.below(100) : random.bits();
        if (random.one_in(2)) header.index_count = static_cast<std::uint32_t>(random.below(100));
        if (random.one_in(2)) header.labels = static_cast<std::uint32_t>(random.below(5));
        if (random.one_in(2)) header.feature_count = static_cast<std::uint32_t>(random.bits());
        if (random.one_in(2)) header.is_multilabel ^= 1;
      });
    } else {
      mutate_section(random, forged);
      forged = with_valid_hashes(std::move(forged));
    }
    const auto cache = open_cache(write_file("f.hwd", forged), 2);
    if (!cache) return cache.error().reason.empty() ? "no reason" : "";
    return exercise_set(*cache);
  });
}

// ── CSV and text input ──

const std::initializer_list<std::string_view> kCsvTokens = {
    ",",  "\"",  "\"\"", "\n",    "\r\n",         "\t", ";",  "1e308",
    "-1", "nan", "a,b",  "label", "\xef\xbb\xbf", " ",  "%0a"};

std::string in_quotes(const std::string& field) {
  std::string text = "\"";
  for (const char c : field) text += c == '"' ? std::string("\"\"") : std::string(1, c);
  return text + "\"";
}

std::string random_field(FuzzRandom& random) {
  std::string field;
  for (auto n = random.below(6); n > 0; --n) {
    field +=
        random.one_of<const char*>({"a", "bc", ",", "\"", "\n", "\r", "7", ".5", " ", "\xc3\xa4"});
  }
  return field;
}

/// Checks that quoted random fields are read back unchanged.
std::string check_round_trip(FuzzRandom& random) {
  std::vector<std::vector<std::string>> rows(random.below(5) + 1);
  const std::size_t width = random.below(4) + 1;
  std::string text;
  for (auto& row : rows) {
    for (std::size_t i = 0; i < width; ++i) {
      row.push_back(random_field(random));
      text += (i > 0 ? "," : "") + in_quotes(row.back());
    }
    text += random.one_of<const char*>({"\n", "\r\n", "\n\n"});
  }
  CsvReader reader(text, "f", ',');
  TableRecord record;
  for (const auto& row : rows) {
    if (!reader.next(record) || record.fields != row) return "a record did not come back";
  }
  return !reader.next(record) && reader.status() ? "" : "more than was written";
}

/// Checks that mutated CSV gives valid rows or a well-formed error.
std::string check_mutated_csv(FuzzRandom& random) {
  std::string text =
      "label,a,b,c\n1,2.5,x,some words that are many\n-1,3,y,other words that are few\n";
  mutate(random, kCsvTokens, text);
  const RecipeOptions options{.format = random.one_in(4) ? InputFormat::kText : InputFormat::kCsv,
                              .hash_bits = 6,
                              .ngrams = static_cast<unsigned>(random.below(3)) + 1};
  const TextBuffer raw = TextBuffer::copy_of(text);
  std::vector<std::string> notes;
  const auto recipe = fit_recipe(options, raw, "f", notes);
  if (!recipe) return recipe.error().reason.empty() ? "an error without a reason" : "";
  const auto parsed = parse_recipe(format_recipe(*recipe), "r");
  if (!parsed) return "a recipe does not read back: " + parsed.error().message();
  if (*parsed != *recipe) return "a recipe reads back as another";
  const auto dataset = apply_recipe(*recipe, raw, "f", 2);
  if (!dataset) return dataset.error().line > 0 ? "" : "an error without a place";
  return dataset->feature_count > 64 ? "more features than the hash has" : find_violation(*dataset);
}

/// Checks that a mutated recipe is either rejected or safe to apply.
std::string validate_recipe(FuzzRandom& random) {
  const Recipe recipe{.format = InputFormat::kCsv,
                      .hash_bits = 5,
                      .columns = {{"a", ColumnKind::kNumeric, 1, 2}, {"c", ColumnKind::kText}},
                      .classes = {"x", "y"},
                      .document_count = 9,
                      .document_frequency = {{1, 2}, {7, 9}, {31, 1}}};
  std::string text = format_recipe(recipe);
  mutate(random, kCsvTokens, text);
  const auto parsed = parse_recipe(text, "r");
  if (!parsed) return "";
  const auto dataset =
      apply_recipe(*parsed, TextBuffer::copy_of("a,c\n1,some text here\n"), "f", 1);
  return dataset && dataset->row_count() != 1 ? "rows from nowhere" : "";
}

BOOST_AUTO_TEST_CASE(quoted_csv_round_trips) { fuzz(3000, check_round_trip); }
BOOST_AUTO_TEST_CASE(mutated_csv_gives_rows_or_an_error) { fuzz(3000, check_mutated_csv); }
BOOST_AUTO_TEST_CASE(mutated_recipes_are_usable_or_rejected) { fuzz(3000, validate_recipe); }

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
