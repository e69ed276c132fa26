#pragma once

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <map>
#include <ranges>
#include <set>

#include "tests/sgd/cluster/toy_run.hpp"
#include "tests/sim/sim_cluster.hpp"
#include "tests/support/function_ref.hpp"

namespace hogwild::sim {

using namespace std::chrono_literals;
namespace command = sgd::command;
namespace notice = sgd::notice;
using sgd::SnapshotSource;
using std::chrono::milliseconds;

/// A SimCluster whose SimOptions::expect initial members are started on construction.
struct StartedCluster : SimCluster {
  explicit StartedCluster(SimOptions options) : SimCluster(std::move(options)) { start_all(); }
};

/// Reports a test error for each invariant violation that any node has recorded.
inline void check_invariants(SimCluster& cluster) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    for (const auto& violation : cluster.node(i).violations) {
      BOOST_ERROR("node " << i << ": " << violation);
    }
  }
}

/// Runs the cluster until `condition()` is true. Aborts the test if that takes over `timeout`.
inline void require_within(SimCluster& cluster, milliseconds timeout,
                           FunctionRef<bool()> condition) {
  const bool is_met = cluster.run_until(condition, timeout);
  BOOST_TEST_REQUIRE(is_met, "not within " << timeout.count() << " ms" << cluster.describe());
}

/// Returns true if `node` says that `other` may have ended with another model.
inline bool lists_as_lost(SimCluster& cluster, std::size_t node, std::size_t other) {
  return std::ranges::count(cluster.run(node).confirmation().lost, node_name(other)) > 0;
}

/// Checks that two finished nodes have the same state, history and model.
inline void check_equal(const SimNode& node, const SimNode& other_node) {
  const auto is_equal = [](const sgd::SumsSnapshot& a, const sgd::SumsSnapshot& b) {
    return a.sums == b.sums && a.scalars == b.scalars;
  };
  const sgd::Run& run = node.core.run();
  const sgd::Run& other = other_node.core.run();
  BOOST_TEST(find_replica(run)->applied_hash() == find_replica(other)->applied_hash());
  BOOST_TEST(
      is_equal(find_replica(run)->sums().snapshot(), find_replica(other)->sums().snapshot()));
  const sgd::ModelState& model = node.model.value();
  const sgd::ModelState& other_model = other_node.model.value();
  BOOST_TEST((model.sums ? other_model.sums && is_equal(*model.sums, *other_model.sums)
                         : other_model.solution &&
                               model.solution->weights.w == other_model.solution->weights.w));
  BOOST_TEST(run.history().size() == other.history().size());
}

/// Requires that all running nodes finish within `timeout`, with a consistent result for each of
/// their `jobs`. AgreementCheck allows a second result of a job only after an outage.
inline void require_justified_results(SimCluster& cluster, milliseconds timeout,
                                      std::size_t jobs = 1) {
  require_within(cluster, timeout, [&] { return cluster.all_done(); });
  BOOST_TEST_CONTEXT(cluster.describe()) {
    check_invariants(cluster);
    std::map<std::uint64_t, std::size_t> first_with_record;
    std::set<std::uint64_t> job_keys;
    for (const std::size_t node : cluster.up_nodes()) {
      const sgd::Run& run = cluster.run(node);
      const sgd::FinalRecord& record = *run.final_record();
      job_keys.insert(run.state()->job_key());
      check_equal(cluster.node(node),
                  cluster.node(first_with_record.try_emplace(record.id(), node).first->second));
      BOOST_TEST(find_replica(run)->digest() == record.digest);
      BOOST_TEST(cluster.applied_updates(node) == record.updates);
      // The loss of a shard pauses a run, even before its first update.
      BOOST_TEST(
          (record.updates > 0U || (cluster.options().is_sharded && record.rows_missing() > 0U)));
      BOOST_TEST(run.history().back().updates == record.updates);
      if (const auto& sums = cluster.node(node).model->sums) {
        BOOST_TEST(record.updates == sums->updates());
      }
      // The result may not have clearly fewer updates than a node had, unless it was cut off.
      // The updates that a joiner got from its donor are checked at that donor.
      const std::uint64_t updates = std::max(record.updates, cluster.node(node).updates_at_entry);
      BOOST_TEST((cluster.node(node).max_applied_updates <= updates * 5 / 4 + 1000 ||
                  cluster.had_outage(node)));
    }
    BOOST_TEST(job_keys.size() == jobs);
  }
}

/// Like require_justified_results(), but all running nodes must hold the same result, whatever
/// has happened before.
inline void require_consistent_result(SimCluster& cluster, milliseconds timeout) {
  require_justified_results(cluster, timeout);
  const std::uint64_t record = cluster.run(cluster.up_nodes().front()).final_record()->id();
  const auto differs = [&](std::size_t node) {
    return cluster.run(node).final_record()->id() != record;
  };
  BOOST_TEST(!cluster.find(differs).has_value(), "more than one result" << cluster.describe());
}

/// Runs `test` on a started asynchronous cluster, and then on a started synchronous cluster.
inline void in_both_modes(SimOptions options, FunctionRef<void(SimCluster&)> test) {
  for (const bool is_sync : {false, true}) {
    BOOST_TEST_CONTEXT("seed " << options.seed << (is_sync ? ", sync" : ", async")) {
      options.is_sync = is_sync;
      StartedCluster cluster(options);
      test(cluster);
    }
  }
}

}  // namespace hogwild::sim
