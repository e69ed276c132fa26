#include "sgd/cluster/replica/delta_log.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>

#include "sgd/cluster/replica/wire.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(delta_log)

constexpr std::size_t kOverhead = DeltaLog::kOverheadBytes;

BOOST_AUTO_TEST_CASE(a_datagram_is_found_until_it_is_discarded) {
  DeltaLog log(10 * (100 + kOverhead));
  const Bytes datagram(100, std::byte{7});
  for (std::uint64_t seq = 1; seq <= 5; ++seq) log.insert(1, seq, datagram);
  log.insert(2, 1, datagram);
  BOOST_TEST(log.bytes() == 6 * (100 + kOverhead));
  log.discard_up_to(1, 3);
  BOOST_TEST(log.find(1, 3).empty());
  BOOST_TEST(std::ranges::equal(log.find(1, 4), datagram));
  BOOST_TEST(!log.find(2, 1).empty());
  BOOST_TEST(log.bytes() == 3 * (100 + kOverhead));
}

BOOST_AUTO_TEST_CASE(the_oldest_datagrams_are_evicted_at_the_limit) {
  DeltaLog log(3 * (300 + kOverhead) + 100);
  const Bytes datagram(300, std::byte{7});
  for (std::uint64_t seq = 1; seq <= 5; ++seq) log.insert(OriginId(seq % 2), seq, datagram);
  BOOST_TEST(log.bytes() == 3 * (300 + kOverhead));
  BOOST_TEST(log.find(0, 2).empty());
  BOOST_TEST(!log.find(1, 3).empty());
  log.insert(1, 5, datagram);  // a duplicate is not stored again
  BOOST_TEST(log.bytes() == 3 * (300 + kOverhead));
  log.insert(1, 6, Bytes(2'000));
  BOOST_TEST(log.find(1, 6).empty());
}

BOOST_AUTO_TEST_CASE(pinned_datagrams_are_evicted_last_and_have_a_limit_too) {
  const std::size_t each = 300 + kOverhead;
  DeltaLog log(3 * each, [](OriginId origin, std::uint64_t) { return origin == 1; });
  const Bytes datagram(300, std::byte{7});
  for (std::uint64_t seq = 1; seq <= 3; ++seq) log.insert(1, seq, datagram);
  for (std::uint64_t seq = 1; seq <= 3; ++seq) log.insert(2, seq, datagram);
  for (std::uint64_t seq = 1; seq <= 3; ++seq) BOOST_TEST(!log.find(1, seq).empty());
  BOOST_TEST(log.find(2, 1).empty());
  for (std::uint64_t seq = 4; seq <= 40; ++seq) log.insert(1, seq, datagram);
  BOOST_TEST(log.bytes() <= 12 * each);
  BOOST_TEST(log.bytes() >= 11 * each);
  BOOST_TEST(log.find(1, 1).empty());
  BOOST_TEST(!log.find(1, 40).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
