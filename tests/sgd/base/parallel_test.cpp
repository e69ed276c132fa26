#include "sgd/base/parallel.hpp"

#include <boost/test/unit_test.hpp>
#include <expected>
#include <latch>
#include <new>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(parallel)

using WorkResult = std::expected<void, std::size_t>;

BOOST_AUTO_TEST_CASE(tickets_are_served_in_order_until_the_first_failure) {
  std::latch later_has_failed(1);
  std::vector<std::size_t> seen;
  const auto work = [&](std::size_t item, std::size_t, OrderedTicket& ticket) -> WorkResult {
    if (item == 51) later_has_failed.count_down();
    if (item == 50) later_has_failed.wait();
    if (item == 50 || item == 51) return std::unexpected(item);
    if (ticket.wait()) seen.push_back(item);
    return {};
  };
  BOOST_TEST((parallel_for_ranges_ordered(100, 1, 5, work) == std::unexpected(50U)));
  BOOST_TEST(seen.size() == 50U);
  BOOST_TEST(std::ranges::is_sorted(seen));
}

BOOST_AUTO_TEST_CASE(exceptions_propagate_and_leave_no_thread_blocked) {
  for (const int step : {0, 1, 2}) {
    const auto reach = [step](int place, int item) {
      if (place == step && item == 20) throw std::bad_alloc();
    };
    const auto next = [&, item = 0]() mutable {
      reach(0, ++item);
      return std::optional(item);
    };
    const auto work = [&](int item, OrderedTicket& ticket) -> WorkResult {
      reach(1, item);
      if (!ticket.wait()) return {};
      reach(2, item);
      return {};
    };
    BOOST_CHECK_THROW((void)parallel_for_ordered(4, next, work), std::bad_alloc);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
