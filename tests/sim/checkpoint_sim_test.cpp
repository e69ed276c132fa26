// Tests runs that resume from checkpoints.
#include <boost/test/unit_test.hpp>
#include <set>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(checkpoint)

namespace {

/// Runs three nodes for 800 ms and crashes them all. Returns the second node's checkpoint.
sgd::Snapshot checkpoint_and_crash_all(SimCluster& cluster) {
  cluster.run_for(800ms);
  sgd::Snapshot saved = cluster.checkpoint(1);
  for (std::size_t i = 0; i < 3; ++i) cluster.crash(i);
  cluster.options().expect = 1;
  return saved;
}

}  // namespace

// After a power cut, each node resumes immediately from its own checkpoint. When the nodes meet,
// their states merge, including the updates that the first node made alone.
BOOST_AUTO_TEST_CASE(no_checkpointed_work_is_lost_when_all_nodes_restart) {
  for (std::uint64_t seed = 1; seed <= (is_thorough() ? 10 : 2); ++seed) {
    const SimOptions options{
        .seed = seed, .drop = 0.1, .epochs = 60, .updates_per_second = 20'000, .expect = 3};
    in_both_modes(options, [&](SimCluster& cluster) {
      cluster.run_for(1500ms);
      const sgd::Snapshot oldest = cluster.checkpoint(0);
      cluster.crash(0);
      cluster.run_for(8s);
      const sgd::Snapshot older = cluster.checkpoint(1);
      cluster.run_for(100ms);
      const sgd::Snapshot newest = cluster.checkpoint(2);
      for (const std::size_t node : {1U, 2U}) cluster.crash(node);

      const std::size_t first = cluster.start({}, true, oldest);
      cluster.run_for(std::chrono::seconds(1 + seed % 20));
      BOOST_TEST(cluster.trained_updates(first) > 0U);
      cluster.start({first}, true, older);
      cluster.start({first}, true, newest);
      require_consistent_result(cluster, 120s);
      const sgd::Run& run = cluster.run(first);
      BOOST_TEST(run.spec()->id == newest.spec.id);
      BOOST_TEST(run.state()->resumed()->updates == oldest.state.replica.sums.updates());
      std::uint64_t trained = newest.state.replica.sums.updates();
      for (const std::size_t node : cluster.up_nodes()) trained += cluster.trained_updates(node);
      const std::uint64_t updates = find_replica(run)->sums().updates();
      BOOST_TEST(updates <= trained);
      BOOST_TEST(updates + trained / 100 >= trained);
      BOOST_TEST(run.history().size() > oldest.state.history.size());
    });
  }
}

// The node with the checkpoint has no test data, so a node that has test data finishes the run.
BOOST_AUTO_TEST_CASE(a_run_that_resumes_past_its_limit_is_still_evaluated) {
  in_both_modes({.seed = 30, .epochs = 20, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(800ms);
    sgd::Snapshot saved = cluster.checkpoint(1);
    cluster.crash(0);
    cluster.crash(1);
    saved.spec.settings.epochs = 0.1;
    const std::size_t without_data = cluster.start({}, false, saved);
    const std::size_t evaluator = cluster.start({without_data});
    require_consistent_result(cluster, 60s);
    const sgd::PeerId coordinator = cluster.run(without_data).final_record()->coordinator;
    BOOST_TEST(coordinator == cluster.peer_id(evaluator));
    BOOST_TEST(cluster.run(without_data).final_record()->updates ==
               saved.state.replica.sums.updates());
  });
}

// A node that restarts while the other nodes continue adopts their state.
BOOST_AUTO_TEST_CASE(a_checkpoint_is_ignored_if_its_run_is_still_active) {
  StartedCluster cluster({.seed = 28, .epochs = 30, .expect = 2});
  cluster.run_for(800ms);
  const sgd::Snapshot saved = cluster.checkpoint(1);
  cluster.crash(1);
  cluster.run_for(300ms);
  const std::size_t restarted = cluster.start({0}, true, saved);
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.run(restarted).spec()->id == saved.spec.id);
  BOOST_TEST(!cluster.run(restarted).state()->resumed().has_value());
}

// One host is gone for good, one has the run's checkpoint, and one has lost its disk.
BOOST_AUTO_TEST_CASE(a_checkpoint_is_resumed_with_fewer_members_than_before) {
  StartedCluster cluster({.seed = 27, .epochs = 20, .expect = 3});
  const sgd::Snapshot saved = checkpoint_and_crash_all(cluster);
  const std::size_t with_checkpoint = cluster.start({}, true, saved);
  require_within(cluster, 100ms, [&] { return cluster.run(with_checkpoint).is_training(); });
  const std::size_t empty = cluster.start({with_checkpoint});
  require_consistent_result(cluster, 90s);
  BOOST_TEST(cluster.run(empty).spec()->id == saved.spec.id);
}

// A full history stops growing, which must not be mistaken for an unresponsive coordinator.
BOOST_AUTO_TEST_CASE(a_full_history_causes_no_coordinator_takeover) {
  StartedCluster cluster({.seed = 8, .epochs = 4, .updates_per_second = 2000, .expect = 3});
  sgd::Snapshot saved = checkpoint_and_crash_all(cluster);
  saved.state.history.resize(sgd::kMaxHistoryPoints, {.updates = 1});
  saved.spec.settings.epochs = 40;
  const std::size_t first = cluster.start({}, true, saved);
  cluster.start({first});
  cluster.start({first});
  require_within(cluster, 50s, [&] { return cluster.run(5).is_training(); });
  cluster.run_for(60s);
  std::set<sgd::PeerId> coordinators;
  for (const std::size_t i : cluster.up_nodes()) coordinators.insert(find_elected(cluster.run(i)));
  BOOST_TEST(coordinators.size() == 1U);
  BOOST_TEST(cluster.warnings("coordinator_skipped").empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
