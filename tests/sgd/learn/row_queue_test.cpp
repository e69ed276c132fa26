#include "sgd/learn/workers/row_queue.hpp"

#include <atomic>
#include <boost/test/unit_test.hpp>
#include <thread>
#include <vector>

#include "sgd/learn/workers/worker_control.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(row_queue)

BOOST_AUTO_TEST_CASE(ranges_are_popped_once_and_in_order) {
  RowQueue queue(4);
  for (std::uint64_t i = 0; i < 4; ++i) BOOST_TEST(queue.push({i * 100, 7}));
  BOOST_TEST(!queue.push({1, 1}));
  for (std::uint64_t i = 0; i < 4; ++i) BOOST_TEST((queue.pop() == RowRange{i * 100, 7}));
  BOOST_TEST(!queue.pop());
  BOOST_TEST(queue.push({5, 1}));
  BOOST_TEST((queue.pop() == RowRange{5, 1}));
}

BOOST_AUTO_TEST_CASE(a_closed_queue_is_drained_and_a_stopped_one_is_not) {
  RowQueue queue(4);
  BOOST_TEST(queue.push({1, 1}));
  queue.close();
  BOOST_TEST(queue.wait());
  BOOST_TEST(queue.pop().has_value());
  BOOST_TEST(!queue.wait());
  queue.reopen();
  BOOST_TEST(queue.push({1, 1}));
  queue.stop();
  BOOST_TEST(!queue.pop());
  BOOST_TEST(!queue.wait());
}

BOOST_AUTO_TEST_CASE(blocked_consumers_wake_up_on_push_and_on_close) {
  RowQueue queue(64);
  constexpr std::uint64_t kRanges = 20'000;
  std::vector<std::atomic<int>> seen(kRanges);
  {
    std::vector<std::jthread> consumers;
    for (int i = 0; i < 3; ++i) {
      consumers.emplace_back([&] {
        do {
          while (const auto range = queue.pop()) ++seen[range->first];
        } while (queue.wait());
      });
    }
    for (std::uint64_t i = 0; i < kRanges; ++i) {
      while (!queue.push({i, 1})) std::this_thread::yield();
    }
    queue.close();
  }
  for (const auto& count : seen) BOOST_TEST_REQUIRE(count == 1);
}

BOOST_AUTO_TEST_CASE(rows_are_requested_once_when_the_refill_mark_is_reached) {
  int woken = 0;
  WorkerControl control{.wake = [&woken] { ++woken; }};
  control.on_popped(1'000'000);  // refill_at is still kNever
  BOOST_TEST(woken == 0);
  control.refill_at = 50;
  control.on_popped(49);
  BOOST_TEST(woken == 0);
  BOOST_TEST(!control.wants_rows);
  control.on_popped(51);
  control.on_popped(52);
  BOOST_TEST(woken == 1);
  BOOST_TEST(control.wants_rows);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
