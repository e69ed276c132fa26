#include "sgd/cluster/state/coverage.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/toy_cluster.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(coverage)

using namespace std::chrono_literals;

BOOST_FIXTURE_TEST_CASE(only_members_with_encoded_rows_are_readers, ToyCluster) {
  add_members({3, 7});
  send_heartbeat(7, [](Heartbeat& heartbeat) { heartbeat.rows = RowState::kEncoding; });
  BOOST_CHECK(coverage.find_readers() == (std::vector<PeerId>{3, kSelf}));

  LocalData data = toy_data();
  data.encoding_key = 1;
  local.set_data(data);
  BOOST_CHECK(coverage.find_readers() == std::vector<PeerId>{3});
  BOOST_TEST(!coverage.can_evaluate());
}

BOOST_FIXTURE_TEST_CASE(a_member_without_rows_waits_until_a_peer_has_some, ToyCluster) {
  local.set_data({});
  BOOST_CHECK(coverage.find_wait_for_rows().value().reason == Wait::Reason::kTrainingRows);
  add_members({3});
  BOOST_CHECK(!coverage.find_wait_for_rows());
}

BOOST_AUTO_TEST_CASE(a_missing_shard_is_named_after_its_last_holder) {
  RunConstants constants = toy_constants();
  constants.shards = {{.fingerprint = 1, .rows = 600}, {.fingerprint = 2, .rows = 400}};
  ToyCluster cluster({.is_sharded = true}, {}, constants);
  LocalData data = *cluster.local.data();
  data.shard = constants.shards[0];
  cluster.local.set_data(data);
  const auto awaited = [&] { return cluster.coverage.find_wait_for_partitions().value().text; };
  BOOST_TEST(awaited() == "a node with the shard of 400 rows");

  cluster.add_members({3});
  cluster.send_heartbeat(3, [&](Heartbeat& heartbeat) { heartbeat.shard = constants.shards[1]; });
  BOOST_TEST(cluster.coverage.rows_missing().value() == 0U);

  cluster.add_members({});
  BOOST_TEST(awaited() == "a node with the shard of node3");
  BOOST_TEST(cluster.coverage.rows_missing().value() == 400U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
