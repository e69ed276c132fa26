#include <boost/test/unit_test.hpp>
#include <utility>

#include "sgd/input/table/csv/csv_reader.hpp"
#include "sgd/input/table/recipe/recipe.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(csv)

namespace {

using Rows = std::vector<std::vector<std::string>>;

struct Read {
  Rows rows;
  std::string failure;  ///< empty on success
};

Read read_all(std::string_view text, CsvDialect dialect = {}) {
  // The copy has no spare bytes, so that a sanitizer notices any read beyond it.
  const std::vector<char> copy(text.begin(), text.end());
  CsvReader reader({copy.data(), copy.size()}, dialect);
  Read all;
  while (reader.next()) all.rows.emplace_back(reader.fields().begin(), reader.fields().end());
  if (!reader.status()) all.failure = reader.status().error().message();
  return all;
}

}  // namespace

BOOST_AUTO_TEST_CASE(fields_are_read_as_rfc_4180_and_spreadsheets_write_them) {
  const std::pair<std::string_view, Rows> cases[] = {
      {"", {}},
      {"\n\r\n", {{""}, {""}}},
      {"a", {{"a"}}},
      {"a,b\nc,d\n", {{"a", "b"}, {"c", "d"}}},
      {"a,b\r\n,\r\nc,d", {{"a", "b"}, {"", ""}, {"c", "d"}}},
      {"\"a,b\",\"c\"\"d\"\n\"\",\" e \"", {{"a,b", "c\"d"}, {"", "e"}}},
      {"\"two\nlines\r\n\",x\n", {{"two\nlines\r\n", "x"}}},
      {"a,b\n1\n1,2,3", {{"a", "b"}, {"1"}, {"1", "2", "3"}}},
      {" a , b ", {{"a", "b"}}},
      {"\"\"\"\",x", {{"\"", "x"}}},
      // Quirks of spreadsheet exports.
      {"a,b\rc,d\r", {{"a", "b"}, {"c", "d"}}},
      {"a,b\r\r\nc,d\r\r\n", {{"a", "b"}, {""}, {"c", "d"}, {""}}},
      {"\"a\rb\",c", {{"a\rb", "c"}}},
      {"5\" pipe,6\"\n", {{"5\" pipe", "6\""}}},
      {"a, \"b, c\" ,d", {{"a", "b, c", "d"}}},
      {"a,b\n,\n1,\n", {{"a", "b"}, {"", ""}, {"1", ""}}},
      {",,\n", {{"", "", ""}}},
  };
  for (const auto& [text, rows] : cases) {
    const Read read = read_all(text);
    BOOST_TEST(read.failure == "", text);
    BOOST_TEST((read.rows == rows), text);
  }
  BOOST_TEST((read_all("a;b,c;d", {';'}).rows == Rows{{"a", "b,c", "d"}}));
}

BOOST_AUTO_TEST_CASE(fields_do_not_depend_on_their_place_in_a_block) {
  const std::pair<std::string, std::string> cases[] = {
      {"a", "a"},          {"", ""},         {" a", "a"},          {"a\t", "a"},
      {"a b!", "a b!"},    {"é", "é"},       {"a\u00a0", "a"},     {"5\"", "5\""},
      {"\"\"", ""},        {"\"a,\"", "a,"}, {"\"a\"\"\"", "a\""}, {"\"a\nb\"", "a\nb"},
      {R"( "a\" )", "a\\"}};
  for (std::size_t length = 0; length < 140; ++length) {
    const std::string filler(length, 'x');
    for (const auto& [written, value] : cases) {
      // The field is in the middle, at the end and at the start of a record, and ends the text.
      const std::string text = filler + "," + written + "," + written + "\r\n" + written + "," +
                               filler + "\n\"" + filler + "\"," + written;
      const Rows rows{{filler, value, value}, {value, filler}, {filler, value}};
      BOOST_TEST((read_all(text).rows == rows), text);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_special_byte_needs_quotes_at_any_place) {
  for (std::size_t length = 1; length < 40; ++length) {
    std::vector<char> field(length, 'x');
    BOOST_TEST(!needs_quotes({field.data(), length}, ':'));
    for (char& byte : field) {
      for (const char special : std::string_view(":,;|\t\"\n\r")) {
        byte = special;
        BOOST_TEST(needs_quotes({field.data(), length}, ':'));
      }
      byte = 'x';
    }
  }
}

BOOST_AUTO_TEST_CASE(quotes_may_be_escaped_by_a_backslash_or_be_ordinary_text) {
  BOOST_TEST((read_all(R"("a\"b","c\\","d\e""")", {',', Quoting::kBackslash}).rows ==
              Rows{{"a\"b", "c\\", "d\\e\""}}));
  BOOST_TEST((read_all("\"a,b\"\n\"c\",\"", {',', Quoting::kNone}).rows ==
              Rows{{"\"a", "b\""}, {"c", "\""}}));
}

BOOST_AUTO_TEST_CASE(errors_report_line_and_column) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"a\n\n\"b\nc",
       ":3:1: unterminated quoted field; add a closing quote, or use --quoting none"},
      {"\"x\ny\"z",
       ":2:3: text after the closing quote; expected a delimiter or the end of the line. "
       "Try --quoting none or --quoting backslash"},
  };
  for (const auto& [text, failure] : cases) BOOST_TEST(read_all(text).failure == failure);
}

BOOST_AUTO_TEST_CASE(field_positions_count_newlines_in_quoted_fields) {
  CsvReader reader("a,b\n\"1\r\n2\",3\n", {});
  BOOST_TEST(reader.next());
  BOOST_TEST(reader.next());
  BOOST_TEST(reader.position(0).line == 2U);
  BOOST_TEST(reader.position(1).line == 3U);
  BOOST_TEST(reader.position(1).column == 4U);
}

BOOST_AUTO_TEST_CASE(delimiter_is_detected_from_the_first_lines) {
  BOOST_TEST(detect_delimiter("a,b;c,d\n;;;;;") == ',');
  BOOST_TEST(detect_delimiter("price, net;amount;tax\n1;2;3\n") == ';');
  BOOST_TEST(detect_delimiter("\"a,b,c\"\td\r\n") == '\t');
  BOOST_TEST(detect_delimiter("a,b,c;d\n1,5;2\n3;4\n") == ';');
  BOOST_TEST(detect_delimiter("a|b") == '|');
  BOOST_TEST(detect_delimiter("a\n1,2\n") == ',');
  BOOST_TEST(detect_delimiter("a,b;c,d", ';') == ';');
  BOOST_TEST(detect_delimiter("a\tb", ';') == '\t');
  BOOST_TEST(detect_delimiter("a", ';') == ';');
  BOOST_TEST(detect_delimiter("1,\"a\tb\nc\td\"\n2,\"e\tf\ng\th\"\n") == ',');
}

BOOST_AUTO_TEST_CASE(standard_quoting_is_detected_unless_it_fails_or_quotes_are_stray) {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"a,b\n1,2\n", "standard"},
      {"a,b\n1,\"x,\ny \"\"z\"\"\"\n", "standard"},
      {"a,b\n1,\"C:\\\"\n", "standard"},
      {"a,b\n1,\"say \\\"hi\\\", ok\"\n", "backslash"},
      {"a,b\n1,\"Jaws\" is good\n", "none"},
      {"a,b\n1,\"open\n2,x\n3,closed\"\n", "standard"},
      {"a,b\n1,\"open\n2,x\n3,closed\"\n4,a 5\" pipe\n", "none"},
      {"a,b\n1,\"open\n2,x,y\n", "standard"},  // Nothing fits, so reading reports the quote.
  };
  for (const auto& [text, quoting] : cases) {
    BOOST_TEST(enum_name(kQuotingNames, detect_quoting(text, ',', true).quoting) == quoting, text);
  }
  // The start of a file may end inside a quoted field.
  BOOST_TEST((detect_quoting("a,b\n1,\"open\n", ',', false).quoting == Quoting::kStandard));
}

BOOST_AUTO_TEST_CASE(whole_records_end_before_an_open_quote) {
  BOOST_TEST(find_whole_records("a,\"b\nc\"\nd,\"e\n", {}) == 8U);
  BOOST_TEST(find_whole_records("5\" pipe\nb\n", {}) == 10U);
  BOOST_TEST(find_whole_records("\"a\n", {}) == 0U);
  BOOST_TEST(find_whole_records("\"a\n", {',', Quoting::kNone}) == 3U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
