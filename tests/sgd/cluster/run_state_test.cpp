#include "sgd/cluster/state/run_state.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(run_state)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(the_clock_starts_when_the_workers_take_rows_and_separates_pauses,
                        ToyCluster) {
  RunClock clock(run.replica(), /*elapsed_s=*/0, /*paused_s=*/0, now);
  clock.hold_until_training(now + 10s);
  clock.note_rows_taken();
  clock.hold_until_training(now + 11s);
  BOOST_TEST(clock.elapsed_s(now + 12s) == 0);

  train(30, 1, 5);
  BOOST_TEST(clock.elapsed_s(now + 15s) == 5);
  clock.discount_pause(2s, now + 15s);
  BOOST_TEST(clock.active_s(now + 15s) == 3);
  clock.discount_pause(1h, now + 15s);
  BOOST_TEST(clock.active_s(now + 15s) == 0);
  BOOST_TEST(clock.elapsed_s(now + 15s) == 5);
}

BOOST_FIXTURE_TEST_CASE(a_joiner_continues_the_clock_and_keeps_its_first_stop_time, ToyCluster) {
  train(30, 1, 5);
  RunClock clock(run.replica(), /*elapsed_s=*/20, /*paused_s=*/4, now);
  clock.hold_until_training(now + 1s);
  clock.note_stopped(now + 2s);
  clock.note_stopped(now + 9s);
  BOOST_TEST(clock.stopped_at_s() == 22);
  BOOST_TEST(clock.active_s(now + 2s) == 18);
}

BOOST_FIXTURE_TEST_CASE(a_copy_of_the_sums_is_shared_until_they_change_but_is_not_kept_alive,
                        ToyCluster) {
  SumsCopier copier(/*slice_bytes=*/1024);
  SharedSums& shared = run.replica().sums();
  const auto first = copier.try_copy(shared);
  BOOST_CHECK(copier.try_copy(shared) == first);
  BOOST_TEST(first.use_count() == 1);

  train(30, 1, 5);
  BOOST_TEST(copier.try_copy(shared)->updates() == 5U);
  BOOST_TEST(first->updates() == 0U);
}

BOOST_AUTO_TEST_CASE(large_sums_are_copied_in_several_slices) {
  RunSpec spec;
  spec.constants.preconditioner.resize(100'000);
  SharedSums shared(spec.layout());
  SumsCopier copier(/*slice_bytes=*/100'000);
  int calls = 1;
  while (!copier.try_copy(shared)) ++calls;
  BOOST_TEST(calls >= 4);
}

BOOST_FIXTURE_TEST_CASE(a_resumed_run_drops_evaluations_that_are_newer_than_its_checkpoint,
                        ToyCluster) {
  train(30, 1, 100);
  Snapshot checkpoint = make_toy_snapshot(kRun);
  checkpoint.state.replica = run.replica().snapshot();
  checkpoint.state.history = {{.updates = 100}, {.updates = 101}};
  PreparedRun restored = prepare_run(checkpoint, /*origin=*/8, /*delta_log_bytes=*/1 << 20);

  const RunState state(restored, SnapshotSource::kCheckpoint, {}, now);
  BOOST_TEST(state.resumed().value().updates == 100U);
  BOOST_TEST(state.evaluator().history().size() == 1U);
}

BOOST_AUTO_TEST_CASE(a_received_delta_takes_effect_immediately_only_without_rounds) {
  for (const Mode mode : {Mode::kAsync, Mode::kSync}) {
    ToyCluster cluster({.mode = mode});
    cluster.train(30, 1, 5);
    BOOST_TEST(cluster.commits->has_applied(30, 1) == (mode == Mode::kAsync));
    cluster.commits->apply_all_deltas();
    BOOST_TEST(cluster.commits->has_applied(30, 1));
    BOOST_TEST(cluster.run.updates() == 5U);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
