#include "sgd/rows/dataset/spelling.hpp"

#include <utf8proc.h>

#include <array>
#include <boost/test/unit_test.hpp>
#include <cstdint>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "sgd/base/unicode.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {
namespace {

std::string encode_code_point(std::int32_t code) {
  std::array<utf8proc_uint8_t, 4> bytes{};
  const utf8proc_ssize_t size = utf8proc_encode_char(code, bytes.data());
  return {bytes.begin(), bytes.begin() + size};
}

bool are_same_value(std::string_view a, std::string_view b,
                    SpellingRules rules = SpellingRules::kKeepsCodes) {
  std::array<std::string, 2> buffers;
  return fold_value(a, buffers[0], rules) == fold_value(b, buffers[1], rules);
}

BOOST_AUTO_TEST_SUITE(spelling)

BOOST_AUTO_TEST_CASE(folding_by_cluster_agrees_with_folding_the_whole_text) {
  // These blocks have capitals, marks, Hangul letters, ignorable and compatibility characters.
  constexpr std::array kBlocks{0x40,   0xa0,   0x300,  0x390,  0x410,  0x930,  0xbb0,
                               0xe20,  0x1100, 0x1160, 0x11a0, 0x1e00, 0x2000, 0x3080,
                               0x3130, 0xac00, 0xfb00, 0xff20, 0xff70};
  std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed)
  std::string buffer;
  for (int i = 0; i < 30'000; ++i) {
    std::string text;
    for (int length = 0; length < 6; ++length) {
      const auto offset = static_cast<std::int32_t>(random() % 64);
      text += encode_code_point(kBlocks[random() % kBlocks.size()] + offset);
    }

    const std::string expected = fold_text(text);
    if (expected.contains("i\u0307")) continue;
    BOOST_TEST_REQUIRE(fold_case(text, buffer, SpellingRules::kFoldsCodes) == expected, text);
  }
}

BOOST_AUTO_TEST_CASE(invalid_bytes_are_copied) {
  std::string buffer;
  BOOST_TEST(fold_spelling("A\xff\u0301 É\xe7\x8c", buffer) == "A\xff\u0301 é\xe7\x8c");
}

BOOST_AUTO_TEST_CASE(values_are_the_same_in_any_case_and_with_any_form_of_their_accents) {
  BOOST_TEST(are_same_value("Married", "MARRIED"));
  BOOST_TEST(are_same_value("Straße", "STRASSE"));
  BOOST_TEST(are_same_value("Zu\u0308rich", "ZÜRICH"));
  BOOST_TEST(are_same_value("İzmir", "izmir"));
  BOOST_TEST(are_same_value("I\u0307zmir", "İZMİR"));
  BOOST_TEST(!are_same_value("Zurich", "Zürich"));
}

BOOST_AUTO_TEST_CASE(short_codes_keep_their_case_but_answers_do_not) {
  BOOST_TEST(!are_same_value("AA", "Aa"));
  BOOST_TEST(!are_same_value("Aa", "aa"));
  BOOST_TEST(!are_same_value("É", "é"));
  BOOST_TEST(are_same_value("É", "E\u0301"));
  BOOST_TEST(are_same_value("서울", "\u1109\u1165\u110b\u116e\u11af"));
  BOOST_TEST(are_same_value("NO", "no"));
  BOOST_TEST(are_same_value("Si\u0301", "SÍ"));
}

BOOST_AUTO_TEST_CASE(longer_codes_keep_their_case_but_names_do_not) {
  for (const auto& [a, b] :
       {std::pair{"a0X", "a0x"}, {"CM7", "Cm7"}, {"usr_aX", "usr_ax"}, {"AaBb", "Aabb"}}) {
    BOOST_TEST(!are_same_value(a, b), a);
    BOOST_TEST(are_same_value(a, b, SpellingRules::kFoldsCodes), a);
  }
  for (const auto& [a, b] : {std::pair{"Oslo", "OSLO"},
                             {"McDonald", "MCDONALD"},
                             {"iPhone", "iphone"},
                             {"Level 1", "LEVEL 1"},
                             {"Self-Employed", "self-employed"}}) {
    BOOST_TEST(are_same_value(a, b), a);
    BOOST_TEST(!are_same_value(a, b, SpellingRules::kKeepsCase), a);
  }
  BOOST_TEST(are_same_value("Zu\u0308rich", "Zürich", SpellingRules::kKeepsCase));
}

BOOST_AUTO_TEST_CASE(signs_and_superscripts_do_not_become_letters_and_digits) {
  std::string buffer;
  BOOST_TEST(fold_case("Nike™ Lego™\ufe0f № 10³ CO₂ ½ 5℃", buffer) == "nike™ lego™ № 10³ co₂ ½ 5℃");
  BOOST_TEST(fold_case("Ｎｉｋｅ ＄５ ﬁt ⼈", buffer) == "nike $5 fit 人");
  BOOST_TEST(fold_case("Nike™ 10³", buffer, SpellingRules::kFoldsCodes) == "niketm 103");
}

BOOST_AUTO_TEST_CASE(a_code_is_found_in_another_case_only_if_it_has_no_twin) {
  const ClassIndex index(std::vector<std::string>{"CM7", "Cm7", "F", "G7"});
  BOOST_TEST(index.find("Cm7").value() == 1U);
  BOOST_TEST(index.find("f").value() == 2U);
  BOOST_TEST(index.find("g7").value() == 3U);
  BOOST_TEST(!index.find("cm7"));
}

BOOST_AUTO_TEST_CASE(a_class_is_found_exactly_or_else_by_its_only_other_spelling) {
  const ClassIndex index(std::vector<std::string>{"Maybe", "Yes", "yes"});
  BOOST_TEST(index.find("Yes").value() == 1U);
  BOOST_TEST(index.find("yes").value() == 2U);
  BOOST_TEST(index.find("MAYBE").value() == 0U);
  BOOST_TEST(!index.find("YES"));
  BOOST_TEST(!index.find_exactly("MAYBE"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::sgd
