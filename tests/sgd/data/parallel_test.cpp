#include "sgd/data/parallel.hpp"

#include <boost/test/unit_test.hpp>
#include <latch>
#include <new>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(parallel)

using Worked = std::expected<void, std::size_t>;

BOOST_AUTO_TEST_CASE(pieces_have_their_turns_in_order_until_the_first_one_that_fails) {
  std::latch later_has_failed(1);
  std::vector<std::size_t> seen;
  const auto work = [&](std::size_t piece, std::size_t, Turn& turn) -> Worked {
    if (piece == 51) later_has_failed.count_down();
    if (piece == 50) later_has_failed.wait();
    if (piece == 50 || piece == 51) return std::unexpected(piece);
    if (turn.await()) seen.push_back(piece);
    return {};
  };
  BOOST_TEST((for_each_range_in_turn(100, 1, 5, work) == std::unexpected(50U)));
  BOOST_TEST(seen.size() == 50U);
  BOOST_TEST(std::ranges::is_sorted(seen));
}

BOOST_AUTO_TEST_CASE(what_is_thrown_comes_out_and_leaves_no_thread_waiting) {
  for (const int step : {0, 1, 2, 3}) {
    const auto reach = [step](int place, int piece) {
      if (place == step && piece == 20) throw std::bad_alloc();
    };
    const auto next = [&, piece = 0]() mutable {
      reach(0, ++piece);
      return std::optional(piece);
    };
    const auto work = [&](int piece, Turn& turn) -> Worked {
      reach(1, piece);
      if (!turn.await()) return {};
      reach(2, piece);
      turn.pass();
      reach(3, piece);
      return {};
    };
    BOOST_CHECK_THROW((void)for_each_in_turn(4, next, work), std::bad_alloc);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
