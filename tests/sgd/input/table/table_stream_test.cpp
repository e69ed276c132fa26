#include "sgd/input/table/readers/table_stream.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/test/unit_test.hpp>
#include <numeric>

#include "sgd/input/table/readers/record_cursor.hpp"
#include "tests/sgd/input/table/tables.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(table_stream, Tables)

namespace {

TableFile inspect(std::string_view text, const TableHints& hints = {}) {
  return *valid(make_table_chunk("f", TextBuffer::copy_of(text), hints)).file;
}

/// Returns the records of the input `path`, with '|' between their fields.
Result<Strings> read_records(const std::string& path) {
  const auto sample = sample_table(TableInput(path), {});
  if (!sample) return std::unexpected(sample.error());
  Strings all;
  for (const TableChunk& chunk : sample->chunks) {
    RecordCursor records(chunk);
    while (records.next()) all.push_back(fmt::format("{}", fmt::join(records.fields(), "|")));
    if (!records.status()) return std::unexpected(records.status().error());
  }
  return all;
}

// The last line of each quoted field has as many fields as a record, and ends in a label.
constexpr std::string_view kQuotedBreaks =
    "text,label\n"
    "plain,1\n"
    "\"two\nlines\",2\r\n"
    "\n"
    "\"said \"\"hi\"\"\n\nand left\",3\n"
    "\"starts\n\",4\n"
    "last,5";

}  // namespace

BOOST_AUTO_TEST_CASE(separator_line_sets_the_delimiter) {
  BOOST_TEST((inspect("sep=;\r\na;b,c\r\n").names == Strings{"a", "b,c"}));
  BOOST_TEST((inspect("\"sep=\t\"\na\tb").names == Strings{"a", "b"}));
  BOOST_TEST((inspect("sep=,").names == Strings{"sep=", ""}));
  const std::string path = write_file("f", "sep=;\na;b\n\"c\nd");
  BOOST_TEST(error_message(read_records(path)).starts_with(path + ":3:1: unterminated"));
}

BOOST_AUTO_TEST_CASE(repeated_column_names_get_an_unused_suffix) {
  const TableFile file = inspect("a,b,a,a.1,a,,\n");
  BOOST_TEST((file.names == Strings{"a", "b", "a.2", "a.1", "a.3", "", ""}));
  BOOST_TEST((file.notes == Strings{"duplicate column names were renamed: column 3 is \"a.2\""}));
}

BOOST_AUTO_TEST_CASE(decimal_separator_is_detected_from_the_numbers) {
  BOOST_TEST(inspect("a;b\n2,5;1.234\n").decimal_separator == ',');
  BOOST_TEST(inspect("a;b\n2.5;1,234\n").decimal_separator == '.');
  BOOST_TEST(inspect("a,b\n\"2,5\",x\n").decimal_separator == ',');
  BOOST_TEST(inspect("a,b\n\"2,125\",x\n").decimal_separator == '.');
  BOOST_TEST(inspect("a;b\n2,125;x\n").decimal_separator == ',');
  BOOST_TEST(inspect("a;b\n2,5;x\n", {.csv = {.decimal_separator = '.'}}).decimal_separator == '.');
}

BOOST_AUTO_TEST_CASE(ambiguous_numbers_in_a_later_file_are_read_like_the_training_data) {
  const Recipe small = fit_csv("a,label\n1.5,0\n2.5,1\n").recipe;
  const TableFile file = inspect("a;b\n2,125;x\n", {.recipe = &small});
  BOOST_TEST(file.decimal_separator == ',');
  BOOST_TEST((file.notes == Strings{"numbers such as \"2,125\" are ambiguous, and are read with a "
                                    "decimal comma; use --decimal '.' to override this"}));
  const Recipe large = fit_csv("a,label\n1500,0\n2500,1\n").recipe;
  BOOST_TEST(inspect("a;b\n2,125;x\n", {.recipe = &large}).decimal_separator == '.');
}

BOOST_AUTO_TEST_CASE(blank_lines_repeated_headers_and_empty_trailing_fields_are_tolerated) {
  const std::string path = write_file("f", "\na,b,\r\r\n1,2\n\na,b,\n3,4,,,\n,,\n");
  BOOST_TEST((valid(read_records(path)) == Strings{"1|2|", "3|4|", "||"}));
}

BOOST_AUTO_TEST_CASE(record_of_another_width_is_an_error) {
  const std::string path = write_file("f", "a,b\n1,2\n1,2,3\n");
  BOOST_TEST(error_message(read_records(path)) ==
             path + ":3:5: 3 fields; expected 2, as in the header");
}

BOOST_AUTO_TEST_CASE(stray_quotes_do_not_merge_rows) {
  const std::string path = write_file("f", "a\tb\n1\t\"so\n2\tplain\n3\tends\"\n4\t5\" pipe\n");
  BOOST_TEST((valid(read_records(path)) == Strings{"1|\"so", "2|plain", "3|ends\"", "4|5\" pipe"}));
}

BOOST_AUTO_TEST_CASE(each_file_has_its_own_syntax_and_may_lack_the_header) {
  write_file("1", "a,b\n1,2\n");
  write_file("2", "");
  write_file("3", xz("a;b\n3,5;4\n"));
  write_file("4", "5,6\n");
  BOOST_TEST((valid(read_records(temp_path("?"))) == Strings{"1|2", "3,5|4", "5|6"}));
}

BOOST_AUTO_TEST_CASE(alignment_skips_a_long_field_and_notices_a_truncated_file) {
  std::string record = "\"";
  for (int line = 0; line < 100'000; ++line) record += "words\n";
  record += "end\",1\n";
  const std::string head = "text,label\n" + record;
  const TableFile file = inspect(kQuotedBreaks);
  const std::string path = write_file("f", head + record + record);
  BOOST_TEST(valid(align_to_records({path, 0, 100}, file)).bytes == head.size());
  write_file("f", "text,label\n");
  BOOST_TEST(error_message(align_to_records({path, 0, 100}, file)).contains("was truncated"));
}

BOOST_AUTO_TEST_CASE(chunks_of_any_size_hold_whole_records) {
  const std::string path = write_file("f", kQuotedBreaks);
  const auto file = std::make_shared<const TableFile>(inspect(kQuotedBreaks));
  for (std::size_t bytes = 1; bytes <= kQuotedBreaks.size(); ++bytes) {
    TableFileReader reader(file, {path, 0, kQuotedBreaks.size()}, bytes);
    std::string found;
    while (const auto chunk = reader.next()) {
      for (RecordCursor records(*chunk); records.next();) {
        found += fmt::format("{}@{} ", records.fields()[1], records.line());
      }
    }
    BOOST_TEST(found == "1@2 2@3 3@6 4@9 5@11 ", bytes << " bytes: " << found);
  }
}

BOOST_AUTO_TEST_CASE(alignment_skips_a_table_inside_a_quoted_field) {
  std::string record = "1\t\"";
  for (int i = 0; i < 40; ++i) record += "x\n0\ty";
  record += "\"\n";
  const std::string header = "label\ttext\n";
  const std::string text = header + record + record;
  const std::string path = write_file("f", text);
  const std::size_t second = header.size() + record.size();
  for (std::size_t bytes = header.size() + 1; bytes <= second; ++bytes) {
    BOOST_TEST(valid(align_to_records({path, 0, bytes}, inspect(text))).bytes == second);
  }
}

BOOST_AUTO_TEST_CASE(alignment_stays_nearby_if_later_rows_have_bare_quotes_or_another_width) {
  const TableFile file = inspect("a,b\n1,lamp\n");
  for (const std::string_view row : {R"(1,27" wide)", R"(1,Robert "Bob" King)", R"(27",screen)",
                                     R"(1,size 27 ")", R"(1,27"" wide)", "1,lamp,", "1,lamp,3"}) {
    std::string text = "a,b\n";
    for (int i = 0; i < 300; ++i) text += fmt::format("{}\n", i % 7 == 6 ? row : "1,lamp");
    const std::string path = write_file("f", text);

    // At worst, the cut falls into one such row, and moves to the end of the next.
    const std::size_t max_shift = 2 * (row.size() + 1) + 6 * std::string_view("1,lamp\n").size();
    for (std::size_t cut = 100; cut < 100 + max_shift; ++cut) {
      const std::uint64_t end = valid(align_to_records({path, 0, cut}, file)).bytes;
      BOOST_TEST((end >= cut && end <= cut + max_shift && text[end - 1] == '\n'),
                 row << ": " << cut << " moved to " << end);
    }
  }
}

BOOST_AUTO_TEST_CASE(bare_quotes_and_late_backslashes_do_not_cut_a_quoted_field) {
  const std::string header = "label,text\n";
  for (const std::string_view field :
       {"\"a\n0,b\n0,c\"", "\"a\nb \\\"Bob\\\" c\nd\"", "\"a\nb\"\"c\nd\" ", "\"\nb\n\""}) {
    const std::string first = header + "1,27\" wide\n";
    const std::string text = fmt::format("{}1,{}\n", first, field);
    const std::string path = write_file("f", text + "1,lamp\n");
    for (std::size_t cut = first.size() + 1; cut <= text.size(); ++cut) {
      BOOST_TEST(valid(align_to_records({path, 0, cut}, inspect(first))).bytes == text.size(),
                 field << " cut at " << cut);
    }
  }
}

BOOST_AUTO_TEST_CASE(alignment_skips_the_lines_inside_a_quoted_field) {
  const std::string path = write_file("f", kQuotedBreaks);
  const std::size_t first = kQuotedBreaks.find("two");
  const std::size_t last = kQuotedBreaks.find("said");
  const TextSegment aligned =
      valid(align_to_records({path, first, last - first}, inspect(kQuotedBreaks)));
  BOOST_TEST(kQuotedBreaks.substr(aligned.first, aligned.bytes) ==
             "\n\"said \"\"hi\"\"\n\nand left\",3\n");
}

BOOST_AUTO_TEST_CASE(segments_give_every_record_once_wherever_they_are_cut) {
  const Recipe recipe = fit_csv(kQuotedBreaks, {.hash_bits = 4}).recipe;
  const std::vector<double> expected{1, 2, 3, 4, 5};
  for (const std::string_view mark : {std::string_view(), kByteOrderMark}) {
    const std::string text = fmt::format("{}{}", mark, kQuotedBreaks);
    const std::string path = write_file("g", text);
    for (std::uint64_t cut = 0; cut <= text.size(); ++cut) {
      BOOST_TEST((valid(read_labels_in_segments(recipe, {}, path, {cut, text.size()})) == expected),
                 "cut at " << cut);
    }
    std::vector<std::uint64_t> every_byte(text.size());
    std::iota(every_byte.begin(), every_byte.end(), 1U);
    BOOST_TEST((valid(read_labels_in_segments(recipe, {}, path, every_byte)) == expected));
  }
}

BOOST_AUTO_TEST_CASE(error_in_a_segment_has_the_line_of_the_file) {
  const Recipe recipe = fit_csv("a,label\n1,0\n2,1\n").recipe;
  const std::string path = write_file("g", "a,label\n1,0\n2,1\n3,0\nx,1\n");
  const auto labels = read_labels_in_segments(recipe, {}, path, {14, 24});
  BOOST_TEST(error_message(labels).starts_with(path + ":5:1: found \"x\""));
}

BOOST_AUTO_TEST_CASE(sample_of_compressed_files_is_spread_as_far_as_the_limit_allows) {
  constexpr int kRows = 5000;  // 40 MB
  const auto compress_rows = [](int first, int count) {
    std::string text = "row,padding\n";
    const std::string padding(8000, 'x');
    for (int row = first; row < first + count; ++row) text += fmt::format("{},{}\n", row, padding);
    return zstd(text);
  };
  // Returns the last sampled row, and checks that no gap is much longer than a 64th of the rows.
  const auto find_end = [](const TableSample& sample) {
    BOOST_TEST(sample.chunks.size() == 64U);
    int previous = -1;
    for (const TableChunk& chunk : sample.chunks) {
      for (RecordCursor records(chunk); records.next();) {
        const int row = std::stoi(std::string(records.fields()[0]));
        BOOST_TEST((row > previous && row < previous + kRows / 25), previous << " to " << row);
        previous = row;
      }
    }
    return previous;
  };

  write_file("whole", compress_rows(0, kRows));
  for (int i = 0; i < 5; ++i) {
    write_file(fmt::format("part{}", i), compress_rows(i * kRows / 5, kRows / 5));
  }
  for (const char* const name : {"whole", "part?"}) {
    const TableSample sample = valid(sample_table(TableInput(temp_path(name)), {}));
    BOOST_TEST(sample.is_spread);
    BOOST_TEST(find_end(sample) == kRows - 1);
  }

  const TableSample half = valid(
      sample_table(TableInput(temp_path("whole")), {}, {.max_decompressed_bytes = 20'000'000}));
  BOOST_TEST(!half.is_spread);
  BOOST_TEST(std::abs(find_end(half) - kRows / 2) < 20);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
