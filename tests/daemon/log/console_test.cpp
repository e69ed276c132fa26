#include "daemon/log/console.hpp"

#include <boost/test/unit_test.hpp>

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(wrapping)

BOOST_AUTO_TEST_CASE(lines_break_between_words_and_continue_indented) {
  BOOST_TEST(wrap_text("one two three four", 7, 2) == "one two\n  three\n  four\n");
  BOOST_TEST(wrap_text("at /a/long/path now", 7, 3) == "at /a/long/path\n   now\n");
}

BOOST_AUTO_TEST_CASE(lines_that_fit_keep_their_spaces) {
  BOOST_TEST(wrap_text("  a   b\n\nc \n", 7, 2) == "  a   b\n\nc \n");
  BOOST_TEST(wrap_text("", 7, 2) == "");
}

BOOST_AUTO_TEST_CASE(width_counts_characters_and_not_bytes) {
  BOOST_TEST(wrap_text("λλλ two x", 7, 0) == "λλλ two\nx\n");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
