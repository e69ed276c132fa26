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

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
