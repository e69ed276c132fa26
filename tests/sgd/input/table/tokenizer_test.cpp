#include "sgd/input/table/values/tokenizer.hpp"

#include <boost/test/unit_test.hpp>
#include <string>
#include <string_view>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(tokenizer)

namespace {

/// Returns the terms of `text`, each followed by '|'.
std::string list_terms(std::string_view text, unsigned ngrams = 1, bool keeps_digits = true) {
  // The copy has no spare bytes, so that a sanitizer notices any read beyond it.
  const std::vector<char> copy(text.begin(), text.end());
  std::string terms;
  Tokenizer(ngrams, keeps_digits)
      .for_each({copy.data(), copy.size()},
                [&terms](std::string_view term) { (terms += term) += '|'; });
  return terms;
}

}  // namespace

BOOST_AUTO_TEST_CASE(hash_is_murmur3) {
  BOOST_TEST(murmur3("") == 0U);
  BOOST_TEST(murmur3("a") == 1009084850U);
  BOOST_TEST(murmur3("test") == 0xba6bd213U);
  BOOST_TEST(murmur3("Hello, world!") == 0xc0363e43U);
  BOOST_TEST(murmur3("The quick brown fox jumps over the lazy dog") == 0x2e4ff723U);
  BOOST_TEST(murmur3("caf\xc3\xa9") == 605818632U);
  BOOST_TEST(murmur3("Hello, world!", 0x9747b28cU) == 0x24884cbaU);
  // The signed hash is -1070186941, and the bucket uses its absolute value.
  BOOST_TEST(hash_to_bucket("Hello, world!", 10) == 1070186941U % 1024U);
}

BOOST_AUTO_TEST_CASE(words_do_not_depend_on_their_place_in_a_long_text) {
  const std::string long_word(130, 'x');
  const std::string text = "A cat_2  isn't " + long_word + " Café a猫 I, SAY";
  for (std::size_t blanks = 0; blanks < 140; ++blanks) {
    const std::string padding(blanks, ' ');
    BOOST_TEST(list_terms(padding + text + padding) == "cat_2|isn|" + long_word + "|café|猫|say|");
    BOOST_TEST(list_terms(padding + "Café" + padding) == "café|");
  }
}

BOOST_AUTO_TEST_CASE(words_are_runs_of_two_or_more_letters_digits_or_underscores) {
  BOOST_TEST(list_terms("") == "");
  BOOST_TEST(list_terms("A cat_2 isn't 42, I say!") == "cat_2|isn|42|say|");
  BOOST_TEST(list_terms("@AZ[`az{/09:") == "az|az|09|");
  BOOST_TEST(list_terms("EIGHTLET SixteenLettersXY") == "eightlet|sixteenlettersxy|");
}

BOOST_AUTO_TEST_CASE(a_single_digit_is_a_word_except_in_older_models) {
  for (std::size_t blanks = 0; blanks < 140; ++blanks) {
    const std::string padding(blanks, ' ');
    const std::string text = padding + "3|17|x|0|_|9" + padding;
    BOOST_TEST(list_terms(text) == "3|17|0|9|");
    BOOST_TEST(list_terms(text, 1, /*keeps_digits=*/false) == "17|");
  }
}

BOOST_AUTO_TEST_CASE(words_of_any_script_are_lower_cased) {
  BOOST_TEST(list_terms("ÄRGER Café ПРИВЕТ é") == "ärger|café|привет|");
  BOOST_TEST(list_terms("ΟΔΟΣ οδος") == "οδοσ|οδοσ|");
}

BOOST_AUTO_TEST_CASE(unicode_punctuation_spaces_and_emoji_separate_words) {
  BOOST_TEST(list_terms("«good»—bad\u00a0ugly…ok😀fine’s") == "good|bad|ugly|ok|fine|");
}

BOOST_AUTO_TEST_CASE(combining_marks_continue_a_word_but_do_not_start_one) {
  BOOST_TEST(list_terms("हिन्दी cafe\u0301 \u0301ab") == "हिन्दी|cafe\u0301|ab|");
}

BOOST_AUTO_TEST_CASE(scripts_without_spaces_give_pairs_and_single_characters) {
  BOOST_TEST(list_terms("我喜欢猫") == "我喜|喜欢|欢猫|我|喜|欢|猫|");
  BOOST_TEST(list_terms("好。很好") == "好|很好|很|好|");
  BOOST_TEST(list_terms("新iPhoneです") == "新|iphone|です|で|す|");
  BOOST_TEST(list_terms("ไทย") == "ไท|ทย|ไ|ท|ย|");
  BOOST_TEST(list_terms("喜欢猫", 2) == "喜欢|欢猫|喜欢 欢猫|喜|欢|猫|");
  BOOST_TEST(list_terms("한국어 사전") == "한국어|사전|");  // Korean has spaces.
}

BOOST_AUTO_TEST_CASE(invalid_utf8_separates_words) {
  BOOST_TEST(list_terms("Caf\xe9 \xff\xfe au\xe7\x8clait") == "caf|au|lait|");
}

BOOST_AUTO_TEST_CASE(ngrams_join_consecutive_words_with_one_space) {
  BOOST_TEST(list_terms("Not,  a GOOD film", 2) == "not|good|film|not good|good film|");
  BOOST_TEST(list_terms("so bad", 5) == "so|bad|so bad|");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
