#include "sgd/cluster/train/anti_entropy.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(anti_entropy)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(a_snapshot_is_installed_if_no_work_is_lost, ToyCluster) {
  add_members({3});
  train(30, 1, 5);
  StateSnapshot state;
  state.replica = run.replica().snapshot();
  train(30, 2, 5);
  BOOST_TEST(!anti_entropy.try_install(state, 3, now, out));  // The snapshot has no new deltas.
  state.replica.version_vector.push_back({40, 1, {}});
  StateSnapshot installed = state;
  BOOST_TEST(anti_entropy.try_install(installed, 3, now, out));
  BOOST_TEST(run.updates() == 10U);  // the delta that the snapshot is missing is still in the log
  run.replica().discard_up_to(30, 2);
  state.replica.version_vector.push_back({50, 1, {}});
  BOOST_TEST(!anti_entropy.try_install(state, 3, now, out));
  // If no lossless snapshot arrives in time, the member with fewer updates yields.
  anti_entropy.fall_back_to_snapshot(3, now, out);
  state.replica.sums.scalars[SumsLayout::kUpdatesCell] = 1'000;
  state.replica.digest = compute_digest(state.replica.sums);
  BOOST_TEST(!anti_entropy.try_install(state, 3, now + 1s, out));
  BOOST_TEST(anti_entropy.try_install(state, 3, now + 5s, out));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
