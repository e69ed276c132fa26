#include "sgd/base/codec.hpp"

#include <array>
#include <boost/test/unit_test.hpp>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(codec_limits)

using FieldLimits = std::array<std::uint8_t, 8>;

/// A record with each kind of field, all of size 3.
struct Fields {
  std::uint32_t number = 3;
  std::int32_t negative = -3;
  std::string text = "abc";
  std::vector<std::uint64_t> counts{};
  std::vector<std::string> texts{"a", "abc", ""};

  friend void code(Codec& codec, Fields& fields, const FieldLimits& limits) {
    codec.bounded(fields.number, limits[0]);
    codec.zigzag(fields.negative, limits[1]);
    codec.array(fields.text, limits[2]);
    codec.list(fields.counts, limits[3]);
    codec.strings(fields.texts, limits[4], limits[5]);
    codec.check([&] { return fields.number == limits[6]; });
    codec.raw(fields.text, limits[7]);
  }
};

BOOST_AUTO_TEST_CASE(the_writer_and_the_reader_accept_a_limit_and_refuse_one_more) {
  const Fields fields{.counts = {0, 1, ByteReader::kMaxCounter}};
  FieldLimits exact;
  exact.fill(3);
  const Bytes bytes = encode(fields, exact);
  BOOST_TEST(decode<Fields>(bytes, exact).value().counts == fields.counts);
  for (std::size_t field = 0; field < exact.size(); ++field) {
    FieldLimits tighter = exact;
    --tighter[field];
    BOOST_TEST(encode(fields, tighter).empty(), field);
    BOOST_TEST(!decode<Fields>(bytes, tighter), field);
  }
}

namespace {

enum class Colour : std::uint8_t { kRed, kGreen, kBlue };

void code(Codec& codec, Colour& colour) { codec.enumerator(colour); }

}  // namespace

BOOST_AUTO_TEST_CASE(each_value_of_an_enum_is_coded_and_no_other_number) {
  static_assert(kEnumSize<Colour> == 3);
  BOOST_CHECK(decode<Colour>(encode(Colour::kBlue)) == Colour::kBlue);
  BOOST_TEST(encode(Colour{3}).empty());
  BOOST_TEST(!decode<Colour>(Bytes{std::byte{3}}).has_value());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
