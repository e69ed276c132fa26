// Tests how a run starts, and how later members obtain its settings, its state and its data.
#include <boost/test/unit_test.hpp>
#include <numeric>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(joining)

BOOST_AUTO_TEST_CASE(an_initial_member_requests_its_snapshot_immediately) {
  StartedCluster cluster({.expect = 2, .is_sharded = true});
  require_within(cluster, 2s, [&] { return cluster.run(0).spec() || cluster.run(1).spec(); });
  require_within(cluster, 40ms, [&] { return cluster.all_training(); });
}

BOOST_AUTO_TEST_CASE(an_expected_member_gets_the_result_of_a_run_that_ends_before_it_has_joined) {
  SimCluster cluster({.delay = 30ms, .rows = 100, .epochs = 1, .expect = 2});
  cluster.start({});
  cluster.start({0}, /*has_data=*/false);
  require_consistent_result(cluster, 10s);
  BOOST_TEST(cluster.run(0).confirmation().confirmed == 2U);
}

// The joiner can send, but receives nothing after its join, as with a wrong port in --advertise.
BOOST_AUTO_TEST_CASE(a_member_that_could_never_be_reached_does_not_meet_expect) {
  SimCluster cluster({.expect = 2});
  cluster.start({});
  cluster.start({0}, /*has_data=*/false);
  require_within(cluster, 2s, [&] { return cluster.live_members(1) == 2; });
  cluster.intercept = [](std::size_t to, Bytes& message) {
    if (to == 1) message.clear();
  };
  require_within(cluster, 30s, [&] { return !cluster.run(0).local().peers().gone().empty(); });
  cluster.run_for(2s);
  BOOST_TEST(!cluster.run(0).spec());
}

BOOST_AUTO_TEST_CASE(a_late_joiner_gets_the_state_and_takes_part) {
  in_both_modes({.seed = 4, .drop = 0.05, .epochs = 12, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(500ms);
    const std::size_t late = cluster.start({1});
    require_within(cluster, 2s, [&] {
      return cluster.trained_updates(late) > 0 && cluster.run(late).replica_status().lag == 0;
    });
    require_consistent_result(cluster, 30s);
    BOOST_TEST(cluster.applied_updates(0) == cluster.total_trained_updates());
  });
}

BOOST_AUTO_TEST_CASE(a_joiner_of_a_finished_run_gets_its_result) {
  StartedCluster cluster({.seed = 9, .expect = 2});
  require_consistent_result(cluster, 20s);
  cluster.start({1});
  cluster.run_for(1s);
  require_consistent_result(cluster, 5s);
}

// Both sides of a partition have finished, so the joiner receives heartbeats from two runs.
BOOST_AUTO_TEST_CASE(a_joiner_that_sees_two_finished_runs_joins_one_of_them_immediately) {
  StartedCluster cluster({.seed = 7, .expect = 3});
  cluster.start_all();
  require_justified_results(cluster, 20s);
  cluster.join(3, 0);
  cluster.run_for(3s);
  BOOST_TEST(cluster.run(0).spec()->id != cluster.run(3).spec()->id);
  cluster.start({0});
  BOOST_TEST(cluster.run_until([&] { return cluster.all_done(); }, 2s));
}

// The snapshot takes longer than the request timeout, so the joiner must keep retrying.
BOOST_AUTO_TEST_CASE(a_joiner_whose_snapshot_times_out_creates_no_other_run) {
  StartedCluster cluster(
      {.seed = 11, .epochs = 400, .updates_per_second = 10'000, .transfer_time = 70s});
  cluster.run_for(3s);
  cluster.start({0});
  cluster.run_for(250s);
  BOOST_TEST(cluster.count_entries(SnapshotSource::kNewRun) == 1U);
  cluster.options().transfer_time = 5s;
  require_within(cluster, 150s, [&] { return cluster.run(1).spec() != nullptr; });
  BOOST_TEST(cluster.run(1).spec()->id == cluster.run(0).spec()->id);
}

// `sh tests/run.sh long` sets 3,072 MiB, which takes 16 GB of memory.
BOOST_AUTO_TEST_CASE(a_large_state_is_transferred_despite_a_link_failure) {
  constexpr std::uint32_t kFeatures = 1U << 20U;  // 4 MiB per output
  const std::uint64_t mebibytes = read_env_integer("HOGWILD_STATE_MIB", 16);
  sgd::Snapshot saved;
  saved.spec.id = 5;
  saved.spec.constants = {
      .rows = 9, .positive_shares = {}, .preconditioner = {}, .feature_ids = {}};
  saved.spec.constants.positive_shares.assign(mebibytes / 4, 0.5);
  saved.spec.constants.labels = {std::vector<float>(mebibytes / 4), /*is_multilabel=*/true};
  std::vector<float>& labels = saved.spec.constants.labels.labels;
  std::iota(labels.begin(), labels.end(), 1.0F);
  saved.spec.constants.preconditioner.assign(kFeatures, 1.0F);
  for (std::uint32_t j = 0; j < kFeatures; ++j) saved.spec.constants.feature_ids.push_back(j);
  sgd::SumsSnapshot& image = saved.state.replica.sums;
  image.scalars.resize(saved.spec.layout().scalar_count());
  image.sums.resize(saved.spec.layout().sum_count());
  std::iota(image.sums.begin(), image.sums.end(), 1);
  const std::uint64_t digest = sgd::compute_digest(image);
  saved.state.replica.digest = digest;

  SimCluster cluster({.is_encrypted = true});
  cluster.start({}, /*has_data=*/false, std::move(saved));
  cluster.start({0}, /*has_data=*/false);
  std::uint64_t chunks = 0;
  cluster.intercept = [&](std::size_t, Bytes& bytes) { chunks += bytes.size() > 100'000 ? 1 : 0; };
  require_within(cluster, 60s, [&] { return chunks >= 2 * mebibytes; });
  cluster.partition(0b01);
  cluster.run_for(500ms);
  cluster.heal();
  require_within(cluster, 60s, [&] { return cluster.run(1).spec() != nullptr; });
  BOOST_TEST(find_replica(cluster.run(1))->digest() == digest);
  BOOST_TEST(chunks == 4 * (mebibytes + 4));  // The feature ids add 4. No chunk is sent twice.
}

// A node that joins without --train gets the run's settings and data from its peers.
BOOST_AUTO_TEST_CASE(a_member_without_data_fetches_it_and_takes_part) {
  StartedCluster cluster({.seed = 25,
                          .drop = 0.1,
                          .epochs = 60,
                          .expect = 3,
                          .data_bytes = 5'000'000,
                          .donor_bytes_per_second = 1e6});
  cluster.run_for(300ms);
  const std::size_t late = cluster.start({1}, /*has_data=*/false);
  cluster.run_for(600ms);
  BOOST_TEST(!cluster.node(late).downloaded.empty());
  BOOST_TEST(!cluster.run(late).is_training());
  cluster.crash(1);  // This may interrupt a chunk.
  require_within(cluster, 6s, [&] { return cluster.run(late).is_training(); });
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.trained_updates(late) > 0U);
}

// A donor of corrupt data is tried last, so three bad donors cost at most three bad downloads.
BOOST_AUTO_TEST_CASE(a_joiner_that_gets_corrupt_data_tries_other_donors) {
  StartedCluster cluster(
      {.seed = 13, .epochs = 20, .expect = 4, .data_bytes = 30'000, .bad_donors = 3});
  cluster.run_for(300ms);
  std::vector<std::size_t> joiners;
  for (int i = 0; i < 8; ++i) joiners.push_back(cluster.start({0}, /*has_data=*/false));
  require_consistent_result(cluster, 60s);
  std::size_t bad = 0;
  for (const std::size_t joiner : joiners) {
    BOOST_TEST(cluster.trained_updates(joiner) > 0U);
    BOOST_TEST(cluster.node(joiner).corrupt_downloads <= 3U);
    bad += cluster.node(joiner).corrupt_downloads;
  }
  BOOST_TEST(bad > 0U);
}

// The run's clock pauses until a node with data joins, so that no untrained model is exported.
BOOST_AUTO_TEST_CASE(a_run_waits_if_the_only_node_with_data_crashes) {
  in_both_modes({.seed = 9, .epochs = 10, .updates_per_second = 5'000}, [](SimCluster& cluster) {
    cluster.start({0}, false);
    cluster.start({0}, false);
    cluster.run_for(2s);
    cluster.crash(0);
    cluster.run_for(60s);
    BOOST_TEST(cluster.events<notice::DataMissing>().size() == 2U);
    BOOST_TEST(cluster.run(1).state()->clock().active_s(cluster.now()) < 10.0);
    cluster.start({1});
    require_consistent_result(cluster, 90s);
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
