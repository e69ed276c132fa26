// Tests runs in which a node is alive, but its datagrams pass in only one direction, or not at all.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <random>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/function_ref.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(reachability)

namespace {

/// A fault of all links of one node.
struct NodeFault {
  const char* name;
  bool drops_inbound;
  bool drops_outbound;
  bool includes_tcp;

  void apply_to_link(SimCluster& cluster, std::size_t victim, std::size_t other) const {
    const auto cut = includes_tcp ? &SimCluster::cut : &SimCluster::cut_udp;
    if (drops_inbound) (cluster.*cut)(other, victim);
    if (drops_outbound) (cluster.*cut)(victim, other);
  }
  void apply(SimCluster& cluster, std::size_t victim) const {
    for (const std::size_t other : cluster.up_nodes()) apply_to_link(cluster, victim, other);
  }
};

constexpr NodeFault kNodeFaults[] = {{"no inbound UDP", true, false, false},
                                     {"no outbound UDP", false, true, false},
                                     {"no UDP", true, true, false},
                                     {"no inbound traffic", true, false, true},
                                     {"no outbound traffic", false, true, true}};

/// Calls `test` for both modes. The seed selects the number of nodes, the latency, and the mode
/// that uses --split. Without faults, each run takes about `seconds`.
void for_each_job(double seconds, FunctionRef<void(const SimOptions&)> test) {
  for (const std::uint64_t seed : seeds_to_run(12)) {
    for (const bool is_sync : {false, true}) {
      const auto nodes = static_cast<std::uint32_t>(3 + seed % 3);
      const SimOptions options{.seed = seed,
                               .delay = seed % 2 == 0 ? 10ms : 1ms,
                               .rows = 2'000 * nodes,
                               .epochs = seconds / 2,
                               .updates_per_second = 1'000,
                               .expect = nodes,
                               .is_sync = is_sync,
                               .is_split = is_sync == (seed % 4 >= 2)};
      BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed << (options.is_sync ? ", sync" : ", async")
                                             << (options.is_split ? ", split" : "")) {
        test(options);
      }
    }
  }
}

/// A cluster that has been training for one second.
struct TrainingCluster : StartedCluster {
  explicit TrainingCluster(const SimOptions& options) : StartedCluster(options) {
    require_within(*this, 20s, [&] { return all_training(); });
    run_for(1s);
  }

  /// Runs until all nodes have finished, and returns the elapsed seconds.
  double finish() { return finish_without(size()); }
  /// Runs until all nodes except `victim` have finished, and returns the elapsed seconds.
  double finish_without(std::size_t victim) {
    const Instant start = now();
    const auto is_running = [&](std::size_t i) {
      return i != victim && run(i).phase() != sgd::Phase::kDone;
    };
    while (find(is_running) && now() - start < 300s) run_for(50ms);
    BOOST_TEST_REQUIRE(!find(is_running), "the run has stalled" << describe());
    return sgd::seconds_between(start, now());
  }
};

}  // namespace

BOOST_AUTO_TEST_CASE(a_one_way_fault_costs_at_most_ten_seconds_more_than_a_crash) {
  for_each_job(10, [](const SimOptions& options) {
    for (const bool hits_coordinator : {true, false}) {
      TrainingCluster crashed(options);
      const std::size_t victim =
          (*crashed.coordinator() + (hits_coordinator ? 0 : 1)) % options.expect;
      crashed.crash(victim);
      const double crash_seconds = crashed.finish_without(victim);

      for (const NodeFault& fault : kNodeFaults) {
        BOOST_TEST_CONTEXT(fault.name << (hits_coordinator ? ", coordinator" : ", follower")) {
          TrainingCluster cluster(options);
          fault.apply(cluster, victim);
          BOOST_TEST(cluster.finish_without(victim) <= crash_seconds + 10);

          // The others share one model. The victim finishes too, and reports that it was alone.
          const std::size_t survivor = (victim + 1) % options.expect;
          for (const std::size_t node : cluster.up_nodes()) {
            if (node == victim) continue;
            check_equal(cluster.node(node), cluster.node(survivor));
            BOOST_CHECK(cluster.run(node).confirmation().lost == std::vector{node_name(victim)});
            cluster.leave(node, LeaveCause::kFinished);
          }
          cluster.finish();
          BOOST_TEST(cluster.run(victim).confirmation().lost.size() == options.expect - 1);
          check_invariants(cluster);
        }
      }
    }
  });
}

// The others may finish and exit before the victim has noticed the fault.
BOOST_AUTO_TEST_CASE(a_node_that_is_cut_off_near_the_end_has_the_same_model_or_reports_the_loss) {
  for_each_job(4, [](const SimOptions& options) {
    std::mt19937_64 random(options.seed);
    for (const NodeFault& fault : kNodeFaults) {
      BOOST_TEST_CONTEXT(fault.name) {
        TrainingCluster cluster(options);
        const std::size_t victim = random() % options.expect;
        const std::size_t other = (victim + 1) % options.expect;
        require_within(cluster, 60s, [&] { return cluster.run(other).stop_order().has_value(); });
        cluster.run_for(options.delay * static_cast<int>(random() % 30));
        fault.apply(cluster, victim);

        BOOST_TEST(cluster.finish_without(victim) <= 11);
        for (const std::size_t node : cluster.up_nodes()) {
          if (node != victim) cluster.leave(node, LeaveCause::kFinished);
        }
        cluster.finish();
        if (!lists_as_lost(cluster, victim, other)) {
          check_equal(cluster.node(victim), cluster.node(other));
        }
      }
    }
  });
}

BOOST_AUTO_TEST_CASE(a_node_rejoins_when_its_links_recover) {
  for_each_job(24, [](const SimOptions& options) {
    for (const NodeFault& fault : kNodeFaults) {
      BOOST_TEST_CONTEXT(fault.name) {
        TrainingCluster cluster(options);
        const std::size_t victim = *cluster.coordinator();
        fault.apply(cluster, victim);
        cluster.run_for(10s);
        const std::size_t other = (victim + 1) % options.expect;
        BOOST_TEST(!cluster.run(other).local().peers().contains(cluster.peer_id(victim)));

        cluster.heal();
        cluster.finish();
        require_consistent_result(cluster, 1s);
        BOOST_TEST(cluster.run(other).confirmation().confirmed == options.expect);
      }
    }
  });
}

BOOST_AUTO_TEST_CASE(a_single_broken_link_excludes_no_node) {
  for_each_job(12, [](const SimOptions& options) {
    const double healthy_seconds = TrainingCluster(options).finish();
    for (const NodeFault& fault : kNodeFaults) {
      BOOST_TEST_CONTEXT(fault.name) {
        TrainingCluster cluster(options);
        const std::size_t coordinator = *cluster.coordinator();
        fault.apply_to_link(cluster, coordinator, (coordinator + 1) % options.expect);
        BOOST_TEST(cluster.finish() <= 2 * healthy_seconds + 10);
        require_consistent_result(cluster, 1s);
        BOOST_TEST(cluster.false_deaths() == 0U);
      }
    }
  });
}

BOOST_AUTO_TEST_CASE(heavy_packet_loss_excludes_no_node) {
  for_each_job(20, [](const SimOptions& options) {
    TrainingCluster cluster(options);
    cluster.options().drop = 0.3;
    cluster.finish();
    require_consistent_result(cluster, 1s);
    BOOST_TEST(cluster.false_deaths() == 0U);
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
