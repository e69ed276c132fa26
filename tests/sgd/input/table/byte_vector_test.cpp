#include "sgd/input/table/values/byte_vector.hpp"

#include <boost/test/unit_test.hpp>
#include <cstdint>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(byte_vector)

BOOST_AUTO_TEST_CASE(both_forms_gather_every_pattern_of_top_bits) {
  unsigned wrong_masks = 0;
  for (std::uint64_t mask = 0; mask < 0x10000; ++mask) {
    // The lower bits vary too, and must have no effect.
    ByteVector bytes{};
    for (std::uint64_t i = 0; i < sizeof bytes; ++i) {
      bytes[i] = static_cast<signed char>((mask >> i & 1U) << 7U | (mask * (i + 1) & 0x7fU));
    }
    wrong_masks += gather_top_bits(bytes) != mask ? 1U : 0U;
    wrong_masks += gather_top_bits_portably(bytes) != mask ? 1U : 0U;
  }
  BOOST_TEST(wrong_masks == 0U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
