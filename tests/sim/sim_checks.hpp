#pragma once

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <map>

#include "tests/sgd/replica/toy_run.hpp"
#include "tests/sim/sim_cluster.hpp"

namespace hogwild::sim {

using namespace std::chrono_literals;
using sgd::RunEventType;
using std::chrono::milliseconds;

/// A cluster whose founders have started.
struct Started : SimCluster {
  explicit Started(SimOptions options) : SimCluster(std::move(options)) { start_all(); }
};

inline void check_invariants(SimCluster& cluster) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    for (const auto& what : cluster.node(i).violations) BOOST_ERROR("node " << i << ": " << what);
  }
}

inline void require_within(SimCluster& cluster, milliseconds at_most,
                           const std::function<bool()>& holds) {
  const bool did = cluster.run_until(holds, at_most);
  BOOST_TEST_REQUIRE(did, "not within " << at_most.count() << " ms" << cluster.describe());
}

/// Checks that two finished nodes have the same state, history and model.
inline void check_equal(const sgd::Run& run, const sgd::Run& other) {
  const auto is_equal = [](const sgd::SumsImage& a, const sgd::SumsImage& b) {
    return a.sums == b.sums && a.scalars == b.scalars;
  };
  BOOST_TEST(run.replica()->applied_hash() == other.replica()->applied_hash());
  BOOST_TEST(is_equal(run.replica()->sums().image(), other.replica()->sums().image()));
  BOOST_TEST(is_equal(run.model_image(), other.model_image()));
  BOOST_TEST(run.history().size() == other.history().size());
}

/// The run ends in that time, with one result on all nodes that are up. Islands that could not see
/// each other may have a result each.
inline void require_equal_end(SimCluster& cluster, milliseconds at_most,
                              bool may_have_islands = false) {
  require_within(cluster, at_most, [&] { return cluster.all_done(); });
  BOOST_TEST_CONTEXT(cluster.describe()) {
    check_invariants(cluster);
    std::map<std::uint64_t, std::size_t> first_with_record;
    std::map<sgd::RunId, std::map<std::uint64_t, bool>> is_partial_by_digest;
    for (const std::size_t node : cluster.up()) {
      const sgd::Run& run = cluster.run(node);
      const sgd::FinalRecord& record = *run.final_record();
      check_equal(run, cluster.run(first_with_record.try_emplace(record.id(), node).first->second));
      BOOST_TEST(run.replica()->digest() == record.digest);
      BOOST_TEST(cluster.examples(node) == record.examples);
      BOOST_TEST(record.examples > 0U);
      BOOST_TEST(run.history().back().updates == record.examples);
      BOOST_TEST(run.history().at(record.model_row()).updates == run.model_image().examples());
      is_partial_by_digest[record.run][record.digest] |= !run.unreached().empty();
      // No state replaces one with clearly more work, unless the end was made without that node.
      const auto has_missed_it = [&](std::size_t other) {
        return std::ranges::count(cluster.run(other).unreached(), cluster.id_of(node)) > 0;
      };
      BOOST_TEST((cluster.node(node).most_examples <= record.examples * 5 / 4 + 1000 ||
                  cluster.find(has_missed_it)));
    }
    // If a run has several results, each of them is marked as partial.
    for (const auto& [run, by_digest] : is_partial_by_digest) {
      for (const auto& [digest, is_partial] : by_digest)
        BOOST_TEST((is_partial || by_digest.size() == 1));
    }
    BOOST_TEST((may_have_islands || first_with_record.size() == 1));
  }
}

/// Runs `test` on an asynchronous cluster and on a synchronous one, whose founders have started.
inline void in_both_modes(SimOptions options, const std::function<void(SimCluster&)>& test) {
  for (const bool is_sync : {false, true}) {
    BOOST_TEST_CONTEXT("seed " << options.seed << (is_sync ? ", sync" : ", async")) {
      options.is_sync = is_sync;
      Started cluster(options);
      test(cluster);
    }
  }
}

}  // namespace hogwild::sim
