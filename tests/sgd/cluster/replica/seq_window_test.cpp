#include "sgd/cluster/replica/seq_window.hpp"

#include <boost/test/unit_test.hpp>
#include <random>
#include <set>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(seq_window)

BOOST_AUTO_TEST_CASE(gaps_are_reported_until_they_are_filled) {
  SeqWindow window;
  for (const std::uint64_t seq : {1U, 2U, 5U, 6U, 9U}) window.insert(seq);
  BOOST_TEST(window.cumulative_ack() == 2U);
  BOOST_TEST((window.selective_acks(10) == std::vector<SeqRange>{{5, 6}, {9, 9}}));
  BOOST_TEST((window.missing_ranges(10, 10) == std::vector<SeqRange>{{3, 4}, {7, 8}, {10, 10}}));
  BOOST_TEST((window.missing_ranges(10, 1) == std::vector<SeqRange>{{3, 4}}));
  BOOST_TEST(window.missing_count(10) == 5U);
  window.insert(4);
  window.insert(3);
  BOOST_TEST(window.cumulative_ack() == 6U);
  BOOST_TEST((window.selective_acks(10) == std::vector<SeqRange>{{9, 9}}));
}

BOOST_AUTO_TEST_CASE(duplicates_and_numbers_past_the_window_cannot_be_inserted) {
  SeqWindow window;
  window.insert(1);
  window.insert(3);
  for (const std::uint64_t seq : {1U, 3U}) {
    BOOST_TEST((window.contains(seq) && !window.can_insert(seq)));
  }
  BOOST_TEST(window.can_insert(2));
  BOOST_TEST(window.can_insert(1 + SeqWindow::kSize));
  BOOST_TEST(!window.can_insert(2 + SeqWindow::kSize));
  BOOST_TEST(!window.contains(3 + SeqWindow::kSize));
}

BOOST_AUTO_TEST_CASE(the_window_agrees_with_a_set_after_wrapping_around) {
  SeqWindow window;
  std::set<std::uint64_t> naive;
  std::mt19937_64 random(3);
  for (int i = 0; i < 60'000; ++i) {
    const std::uint64_t seq = window.cumulative_ack() + 1 + random() % 64;
    BOOST_TEST_REQUIRE(window.contains(seq) == naive.contains(seq));
    if (naive.insert(seq).second) window.insert(seq);
  }
  std::uint64_t cumulative_ack = 0;
  while (naive.contains(cumulative_ack + 1)) ++cumulative_ack;
  BOOST_TEST(window.cumulative_ack() == cumulative_ack);
  BOOST_TEST(cumulative_ack > 2 * SeqWindow::kSize);
  BOOST_TEST(window.highest() == *naive.rbegin());
  BOOST_TEST(window.missing_count(*naive.rbegin()) == *naive.rbegin() - naive.size());
}

BOOST_AUTO_TEST_CASE(a_window_can_be_rebuilt_from_its_acks) {
  SeqWindow window;
  for (const std::uint64_t seq : {1U, 2U, 5U, 6U, 9U, 4000U}) window.insert(seq);
  const SeqWindow copy(window.cumulative_ack(), window.selective_acks(100));
  BOOST_TEST(copy.cumulative_ack() == window.cumulative_ack());
  BOOST_TEST((copy.selective_acks(100) == window.selective_acks(100)));
  BOOST_TEST(copy.highest() == window.highest());
  // Ranges come from the network, so invalid ones are clipped to the window.
  const SeqWindow absurd(10, {{5, 20}, {12, 12}, {9'000'000, 9'000'001}});
  BOOST_TEST(absurd.cumulative_ack() == 20U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
