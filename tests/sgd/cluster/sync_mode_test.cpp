#include "sgd/cluster/train/sync_mode.hpp"

#include <boost/test/unit_test.hpp>
#include <vector>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(sync_mode)

BOOST_AUTO_TEST_CASE(rounds_have_the_configured_number_of_updates_and_the_last_round_has_the_rest) {
  ToyCluster alone({.mode = Mode::kSync, .updates = 450, .broadcast_interval = {true, 200}});
  PendingDelta& pending = alone.workers.pending;
  RoundBarrier& barrier = *alone.workers.barrier;
  alone.start_workers();
  std::vector<std::uint64_t> lengths;
  alone.time_until<notice::StopOrdered>([&] {
    if (alone.run.evaluator().is_busy()) {
      static_cast<void>(alone.run.evaluator().complete({alone.evaluation_number()}));
    }
    alone.mode->on_tick(alone.now, alone.out);
    alone.drive_workers();
    if (!barrier.is_running() || !barrier.wait_for_round(0)) return;
    while (const auto rows = barrier.next(0)) {
      pending.scalars().add(SumsLayout::kUpdatesCell, rows->count);
    }
    lengths.push_back(pending.unsent_updates());
    barrier.finish();
  });
  BOOST_TEST(lengths == (std::vector<std::uint64_t>{200, 200, 50}));
  BOOST_TEST(last_event<notice::RoundCommitted>(alone.out.events).summary.updates == 50U);
  BOOST_TEST(alone.mode->round_status()->contributors == 1U);
  BOOST_TEST(alone.mode->round_status()->complete_total == 3U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
