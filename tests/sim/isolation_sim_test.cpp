// Tests runs that meet other runs.
#include <boost/test/unit_test.hpp>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(isolation)

// This happens when a later job reuses the port of a member that has died.
BOOST_AUTO_TEST_CASE(two_runs_that_meet_both_finish_unless_they_are_the_same_job) {
  for (const bool has_other_data : {false, true}) {
    for (const auto head_start : {100ms, 3000ms}) {
      in_both_modes({.epochs = 20, .expect = 2}, [&](SimCluster& cluster) {
        cluster.run_for(head_start);
        cluster.options().data_variant = has_other_data ? 1 : 0;
        cluster.options().epochs = has_other_data ? 20 : 30;
        cluster.start_all();
        cluster.run_for(500ms);
        const sgd::RunId first = cluster.run(0).spec()->id;
        const sgd::RunId second = cluster.run(2).spec()->id;
        cluster.join(2, 0);
        require_justified_results(cluster, 60s, /*jobs=*/2);
        BOOST_TEST(cluster.up_nodes().size() == 4U);
        for (const std::size_t node : cluster.up_nodes()) {
          BOOST_TEST(cluster.run(node).spec()->id == (node < 2 ? first : second));
          BOOST_TEST(cluster.run(node).confirmation().confirmed == 2U);
          BOOST_TEST(cluster.run(node).confirmation().lost.empty());
        }
        BOOST_TEST(cluster.warnings("run_ignored").size() == 4U);
      });
    }
  }
}

BOOST_AUTO_TEST_CASE(two_runs_of_the_same_job_become_one) {
  in_both_modes({.epochs = 40, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(3s);
    const sgd::RunId first = cluster.run(0).spec()->id;
    cluster.start_all();
    cluster.run_for(500ms);
    cluster.join(2, 0);
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.run(3).spec()->id == first);
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
