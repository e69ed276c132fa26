// Tests that a large cluster spends little time on waiting, if its machines are fast enough.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(crowds)

namespace {

constexpr std::uint32_t kCrowdNodes = 100;

/// Returns the options of a job whose work takes each node only a few milliseconds.
SimOptions make_crowd_job(std::uint64_t seed, bool is_sync) {
  return {.seed = seed,
          .rows = 400'000,
          .epochs = 0.25,
          .updates_per_second = 2e6,
          .expect = kCrowdNodes,
          .is_sync = is_sync,
          .is_split = true,
          .text_segments = 3 * kCrowdNodes,
          .limits = {.cpu = CpuCosts::typical()}};
}

/// Runs until `has_arrived` is true for every node. Aborts the test if that takes over `limit`.
void require_crowd_within(SimCluster& cluster, milliseconds limit,
                          FunctionRef<bool(std::size_t)> has_arrived) {
  require_within(cluster, limit,
                 [&] { return std::ranges::all_of(cluster.up_nodes(), has_arrived); });
}

/// Lets all nodes report progress, as during a long read, until no more early heartbeats are left.
void use_up_early_heartbeats(SimCluster& cluster) {
  for (int report = 0; report < 15; ++report) {
    for (const std::size_t node : cluster.up_nodes()) {
      cluster.core(node).run().note_progress(cluster.now());
    }
    cluster.run_for(10ms);
  }
}

// Periodic heartbeats come once per second here, and a run has many steps.
void check_prompt_crowd(std::uint64_t seed, bool is_sync) {
  StartedCluster cluster(make_crowd_job(seed, is_sync));
  require_crowd_within(cluster, 1800ms, [&](std::size_t node) {
    return cluster.run(node).local().peers().size() == kCrowdNodes - 1;
  });

  use_up_early_heartbeats(cluster);
  const auto require_phase_within = [&](sgd::Phase phase, milliseconds limit) {
    require_crowd_within(cluster, limit,
                         [&](std::size_t node) { return cluster.run(node).phase() >= phase; });
  };
  require_phase_within(sgd::Phase::kTraining, 1s);
  require_phase_within(sgd::Phase::kStopped, 1s);
  require_phase_within(sgd::Phase::kDone, 1s);
  require_consistent_result(cluster, 10s);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_hundred_nodes_start_and_end_promptly, *expensive()) {
  const auto seeds = seeds_to_run(1);
  for (std::size_t i = 0; i < seeds.size(); i += 50) {
    for (const bool is_sync : {false, true}) {
      BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seeds[i] << (is_sync ? ", sync" : ", async")) {
        check_prompt_crowd(seeds[i], is_sync);
      }
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
