#include "sgd/cluster/train/stop_rules.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(stop_rules)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(a_member_evaluates_only_if_the_coordinator_does_not, ToyCluster) {
  add_members({3});
  const auto tick = [&] { stop_rules.on_tick(now, out); };
  BOOST_CHECK(time_until<command::Evaluate>(tick) == 1min);  // nothing is trained yet
  train(30, 1, 50);
  const auto while_coordinator_is_active = [&] {
    send_heartbeat(3, [](Heartbeat& heartbeat) { heartbeat.has_coordinator_task = true; });
    tick();
  };
  BOOST_CHECK(time_until<command::Evaluate>(while_coordinator_is_active) == 1min);
  const auto while_rows_are_missing = [&] {
    BOOST_TEST(!stop_rules.on_heartbeat(3, {.history_size = 9}, now, out));
    tick();
  };
  BOOST_CHECK(time_until<command::Evaluate>(while_rows_are_missing) == 1min);
  set_has_test(false);  // its row would have no test loss
  BOOST_CHECK(time_until<command::Evaluate>(tick) == 1min);
  set_has_test(true);
  stop_rules.copy_rows(0, {{.updates = 50}}, now, out);
  BOOST_CHECK(time_until<command::Evaluate>(tick) == 1s + kMinCoordinatorTimeout);
}

// The local evaluation may be of an older state than the row that arrived.
BOOST_FIXTURE_TEST_CASE(an_evaluation_is_dropped_if_another_history_row_arrived_meanwhile,
                        ToyCluster) {
  train(30, 1, 500);
  stop_rules.on_tick(now, out);
  const std::uint64_t number = evaluation_number();
  stop_rules.copy_rows(0, {{.updates = 900}}, now, out);
  stop_rules.on_evaluated(run.evaluator().complete({.number = number}).value(), now, out);
  BOOST_TEST(run.evaluator().history().size() == 1U);
}

BOOST_AUTO_TEST_CASE(reaching_min_loss_stops_the_run) {
  for (const double loss : {0.31, 0.3}) {
    ToyCluster alone({.min_loss = 0.3});
    alone.train(30, 1, 500);
    alone.stop_rules.on_tick(alone.now, alone.out);
    const EvaluationReport report{.number = alone.evaluation_number(), .test_loss = loss};
    alone.stop_rules.on_evaluated(alone.run.evaluator().complete(report).value(), alone.now,
                                  alone.out);
    BOOST_TEST((alone.local.lifecycle().stop_order() &&
                alone.local.lifecycle().stop_order()->text() == "min_loss") == (loss == 0.3));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
