#include "sgd/learn/workers/round_barrier.hpp"

#include <boost/test/unit_test.hpp>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(round_barrier)

namespace {

std::uint64_t count_rows(const std::vector<RowRange>& rows) {
  std::uint64_t sum = 0;
  for (const RowRange& range : rows) sum += range.count;
  return sum;
}

/// Takes and returns all batches of worker `i`.
std::vector<RowRange> take_all(RoundBarrier& barrier, std::uint32_t i) {
  std::vector<RowRange> all;
  while (const auto batch = barrier.next(i)) all.push_back(*batch);
  return all;
}

}  // namespace

BOOST_AUTO_TEST_CASE(rows_are_divided_evenly_and_assigned_once) {
  for (const std::uint32_t workers : {1U, 2U, 3U, 7U}) {
    RoundBarrier barrier(workers, [] {});
    const std::vector<RowRange> rows = {{1000, 300}, {0, 1}, {5000, 700}};
    barrier.open(rows);
    std::vector<int> seen(10'000);
    for (std::uint32_t i = 0; i < workers; ++i) {
      BOOST_TEST(barrier.wait_for_round(i));
      const auto assignment = take_all(barrier, i);
      BOOST_TEST(count_rows(assignment) >= 1001 / workers);
      BOOST_TEST(count_rows(assignment) <= 1001 / workers + 1);
      for (const RowRange& range : assignment) {
        BOOST_TEST(range.count <= RoundBarrier::kMaxBatchRows);
        for (std::uint32_t row = 0; row < range.count; ++row) ++seen[range.first + row];
      }
      BOOST_TEST(barrier.is_running());
      barrier.finish();
    }
    BOOST_TEST(!barrier.is_running());
    BOOST_TEST(barrier.untrained_rows().empty());
    for (const RowRange& range : rows) {
      for (std::uint32_t row = 0; row < range.count; ++row) {
        BOOST_TEST(seen[range.first + row] == 1);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(rows_not_taken_before_close_remain_untrained) {
  RoundBarrier barrier(2, [] {});
  const std::vector<RowRange> rows = {{0, 1000}, {4000, 1000}};
  barrier.open(rows);
  BOOST_TEST(barrier.next(0)->count == 256U);
  barrier.close();
  BOOST_TEST(!barrier.next(0).has_value());
  BOOST_TEST(!barrier.next(1).has_value());
  barrier.finish();
  barrier.finish();
  const auto left = barrier.untrained_rows();
  BOOST_TEST(count_rows(left) == 2000U - 256U);
  BOOST_TEST(left.front().first == 256U);
  BOOST_TEST(left.back().first == 4000U);
}

BOOST_AUTO_TEST_CASE(the_last_worker_ends_the_round_and_stop_releases_the_workers) {
  int ended = 0;
  RoundBarrier barrier(2, [&ended] { ++ended; });
  barrier.open({});
  barrier.finish();
  BOOST_TEST(ended == 0);
  barrier.finish();
  BOOST_TEST(ended == 1);
  barrier.stop();
  BOOST_TEST(!barrier.wait_for_round(0));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
