// Compares five short stories of the protocol with the files in traces/, which are meant to be
// read.
//
// After a deliberate change of the protocol, run these tests with HOGWILD_UPDATE_GOLDEN=1, and
// review the changes of the files.
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/unit_test.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(traces)

namespace {

/// A cluster with a MessageLog. Messages take 1 to 2 ms, and evaluations are rare.
struct LoggedCluster : SimCluster {
  explicit LoggedCluster(SimOptions given) : SimCluster(std::move(given)) {
    options().delay = 1ms;
    options().loss_interval = 1h;
    log = &messages;
    start_all();
  }

  /// Starts the story at this moment, with `note` as its first line.
  void begin_story(std::string_view note) {
    messages.restart(now());
    messages.add_note(now(), note);
  }

  /// Compares the story so far with the file `name`.
  void check_story(const std::string& name) const {
    const std::string path = HOGWILD_TRACE_DIRECTORY "/" + name;
    if (std::getenv("HOGWILD_UPDATE_GOLDEN") != nullptr) std::ofstream(path) << messages.text();
    std::ostringstream expected;
    expected << std::ifstream(path).rdbuf();
    BOOST_TEST(messages.text() == expected.str());
  }

  MessageLog messages;
};

}  // namespace

BOOST_AUTO_TEST_CASE(a_join) {
  LoggedCluster cluster({.rows = 1'000'000, .data_bytes = 1'000});
  cluster.run_for(1s);
  cluster.begin_story("node 0 trains; node 1 starts without data and joins it");
  cluster.start({0}, /*has_data=*/false);
  require_within(cluster, 1s, [&] { return cluster.trained_updates(1) > 5'000; });
  cluster.check_story("join.txt");
}

BOOST_AUTO_TEST_CASE(a_round) {
  LoggedCluster cluster({.rows = 1'000'000, .expect = 2, .is_sync = true});
  cluster.run_for(1s);
  const auto run_rounds = [&](std::uint64_t count) {
    const auto round = [&] { return cluster.run(1).rounds()->last_commit().round; };
    require_within(cluster, 1s, [&, end = round() + count] { return round() == end; });
  };
  run_rounds(1);
  cluster.begin_story("two nodes train in sync mode; a round has just been committed");
  run_rounds(2);
  cluster.check_story("round.txt");
}

BOOST_AUTO_TEST_CASE(a_takeover) {
  LoggedCluster cluster({.rows = 1'000'000, .expect = 3, .is_sync = true});
  cluster.run_for(1s);
  const std::size_t coordinator = cluster.coordinator().value();
  cluster.begin_story("three nodes train in sync mode; the coordinator, node " +
                      std::to_string(coordinator) + ", crashes");
  cluster.crash(coordinator);
  require_within(cluster, 20s, [&] { return cluster.coordinator().has_value(); });
  cluster.run_for(30ms);
  cluster.check_story("takeover.txt");
}

BOOST_AUTO_TEST_CASE(a_partition) {
  LoggedCluster cluster({.rows = 1'000'000, .updates_per_second = 5'000, .expect = 2});
  cluster.run_for(1s);
  cluster.begin_story("two nodes train in async mode; the link between them fails");
  cluster.partition(0b01);
  require_within(cluster, 60s,
                 [&] { return cluster.live_members(0) == 1 && cluster.live_members(1) == 1; });
  cluster.messages.add_note(cluster.now(), "each node trains alone; the link works again");
  cluster.heal();
  const std::uint64_t trained = cluster.total_trained_updates();
  require_within(cluster, 60s, [&] { return cluster.live_members(0) == 2; });
  cluster.run_for(1s);
  BOOST_TEST(cluster.applied_updates(0) > trained);
  cluster.check_story("partition.txt");
}

BOOST_AUTO_TEST_CASE(the_end) {
  LoggedCluster cluster({.rows = 100'000, .epochs = 0.9, .expect = 2});
  cluster.run_for(1s);
  cluster.begin_story("two nodes train in async mode, and are about to reach --epochs");
  require_within(cluster, 10s, [&] {
    return cluster.run(0).can_exit(cluster.now()) && cluster.run(1).can_exit(cluster.now());
  });
  cluster.check_story("end.txt");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
