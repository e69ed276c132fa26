// Runs that go on from what their members saved.
#include <boost/test/unit_test.hpp>
#include <set>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(checkpoint)

namespace {

/// Returns the checkpoint that the second of three nodes has after 800 ms, when all of them crash.
sgd::Snapshot left_by_three(SimCluster& cluster) {
  cluster.run_for(800ms);
  sgd::Snapshot saved = cluster.checkpoint(1);
  for (std::size_t i = 0; i < 3; ++i) cluster.crash(i);
  cluster.options().expect = 1;
  return saved;
}

}  // namespace

// A power cut. Each goes on at once with what it had saved; all of it adds up when they meet, also
// what the first one did alone.
BOOST_AUTO_TEST_CASE(everyone_restarts_and_nothing_that_was_saved_is_lost) {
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
      BOOST_TEST(cluster.trained(first) > 0U);
      cluster.start({first}, true, older);
      cluster.start({first}, true, newest);
      require_equal_end(cluster, 120s);
      const sgd::Run& run = cluster.run(first);
      BOOST_TEST(run.info()->id == newest.info.id);
      BOOST_TEST(run.joined()->resumed->updates == oldest.state.image.sums.examples());
      std::uint64_t trained = newest.state.image.sums.examples();
      for (const std::size_t node : cluster.up()) trained += cluster.trained(node);
      const std::uint64_t examples = run.replica()->sums().examples();
      BOOST_TEST(examples <= trained);
      BOOST_TEST(examples + trained / 100 >= trained);
      BOOST_TEST(run.history().size() > oldest.state.history.size());
    });
  }
}

// The node with the checkpoint has no test rows, so it leaves the end to one that has them.
BOOST_AUTO_TEST_CASE(a_run_that_is_over_when_it_goes_on_is_measured_all_the_same) {
  in_both_modes({.seed = 30, .epochs = 20, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(800ms);
    sgd::Snapshot saved = cluster.checkpoint(1);
    cluster.crash(0);
    cluster.crash(1);
    saved.info.settings.epochs = 0.1;
    const std::size_t begins = cluster.start({}, false, saved);
    const std::size_t measures = cluster.start({begins});
    require_equal_end(cluster, 60s);
    const sgd::PeerId finisher = cluster.run(begins).final_record()->finisher;
    BOOST_TEST(finisher == cluster.id_of(measures));
    BOOST_TEST(cluster.run(begins).final_record()->examples == saved.state.image.sums.examples());
  });
}

// A node that restarts while the others go on takes their state.
BOOST_AUTO_TEST_CASE(a_checkpoint_of_a_run_that_goes_on_is_not_used) {
  Started cluster({.seed = 28, .epochs = 30, .expect = 2});
  cluster.run_for(800ms);
  const sgd::Snapshot saved = cluster.checkpoint(1);
  cluster.crash(1);
  cluster.run_for(300ms);
  const std::size_t again = cluster.start({0}, true, saved);
  require_equal_end(cluster, 60s);
  BOOST_TEST(cluster.run(again).info()->id == saved.info.id);
  BOOST_TEST(!cluster.run(again).joined()->resumed.has_value());
}

// One host is gone forever; one has the run's checkpoint, one has lost its disk.
BOOST_AUTO_TEST_CASE(a_checkpoint_whose_owner_waits_for_more_members_is_resumed) {
  Started cluster({.seed = 27, .epochs = 20, .expect = 3});
  const sgd::Snapshot saved = left_by_three(cluster);
  const std::size_t keeps = cluster.start({}, true, saved);
  require_within(cluster, 100ms, [&] { return cluster.run(keeps).is_training(); });
  const std::size_t empty = cluster.start({keeps});
  require_equal_end(cluster, 90s);
  BOOST_TEST(cluster.run(empty).info()->id == saved.info.id);
}

// Nothing is added to it any more, and nobody is to blame.
BOOST_AUTO_TEST_CASE(a_history_that_is_full_makes_nobody_pass_anybody_over) {
  Started cluster({.seed = 8, .epochs = 4, .updates_per_second = 2000, .expect = 3});
  sgd::Snapshot saved = left_by_three(cluster);
  saved.state.history.resize(sgd::kMostHistoryPoints, {.updates = 1});
  saved.info.settings.epochs = 40;
  const std::size_t first = cluster.start({}, true, saved);
  cluster.start({first});
  cluster.start({first});
  require_within(cluster, 50s, [&] { return cluster.run(5).is_training(); });
  cluster.run_for(60s);
  std::set<sgd::PeerId> nominees;
  for (const std::size_t i : cluster.up()) nominees.insert(cluster.run(i).nominee());
  BOOST_TEST(nominees.size() == 1U);
  BOOST_TEST(cluster.events(RunEventType::kPassedOver).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
