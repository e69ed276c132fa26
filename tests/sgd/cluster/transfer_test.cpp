#include "sgd/cluster/transfer/transfer.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/sgd/cluster/toy_member.hpp"
#include "tests/support/chunks.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(transfer)

namespace {

using namespace std::chrono_literals;

/// A member with two peers, whose responses the test supplies.
struct FetchFixture {
  FetchFixture() { local.peers().set_members({{.id = 1}, {.id = 2}}, now); }

  std::optional<FetchResult> fetch(TransferKind kind = TransferKind::kSnapshot) {
    return fetcher.fetch({{kind, 5}, {1, 2}}, now, out);
  }
  RpcStream& last_exchange() { return *out.requests.back().message.rpc_stream.lock(); }

  Instant now{1h};
  LocalMember local{RunOptions(), 3, 3, 1, now};
  Fetcher fetcher{local};
  RunOutbox out;
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(an_object_of_many_chunks_takes_one_request, FetchFixture) {
  Bytes object(3 * kMaxChunkBytes + 17);
  for (std::size_t i = 0; i < object.size(); ++i) object[i] = static_cast<std::byte>(i % 251);
  const auto donor = make_rpc_stream(local, now);
  donor->send(make_body({object[0]}, std::make_shared<Bytes>(object.begin() + 1, object.end())));
  BOOST_TEST(!fetch());
  carry_body(*donor, last_exchange(), now);
  const FetchResult result = fetch().value();
  BOOST_TEST((result.is_complete && concatenate(result.chunks) == object));
  BOOST_TEST(out.requests.size() == 1U);
}

BOOST_FIXTURE_TEST_CASE(only_a_donor_without_progress_is_replaced, FetchFixture) {
  for (int chunk = 0; chunk < 5; ++chunk) {
    BOOST_TEST(!fetch());
    last_exchange().receive(Bytes(1), now);
    now += kStallDelay - 1s;
  }
  now += 1s;
  BOOST_TEST(!fetch().value().is_complete);
  BOOST_TEST(out.requests.at(0).message.rpc_stream.expired());
  BOOST_TEST(!fetch());
  BOOST_TEST(out.requests.at(1).to != out.requests.at(0).to);
}

BOOST_FIXTURE_TEST_CASE(earlier_failures_are_not_reported_while_a_download_arrives, FetchFixture) {
  const auto reports_failure = [&] {
    return local.peers().wait_for_transfer("the model", {1, 2}).text.contains("failing");
  };
  for (const PeerId id : {1, 2}) local.peers().record_response(id, /*is_success=*/false, now);
  BOOST_TEST(!fetch());
  BOOST_TEST(reports_failure());

  last_exchange().receive(Bytes(1), now);
  BOOST_TEST(!fetch());
  BOOST_TEST(!reports_failure());

  now += kStallDelay;
  BOOST_TEST(!fetch().value().is_complete);
  BOOST_TEST(reports_failure());
}

BOOST_FIXTURE_TEST_CASE(two_stalled_donors_of_the_result_are_replaced_while_the_others_still_wait,
                        FetchFixture) {
  const auto fetch_for = [&](std::chrono::seconds time) {
    for (const Instant end = now + time; now < end; now += 100ms) fetch(TransferKind::kReport);
  };
  fetch_for(kMaxConfirmationWait - 1s);
  BOOST_TEST(out.requests.size() == 3U);
  BOOST_TEST(out.requests.at(1).to != out.requests.at(0).to);
  // If all donors are slow, one of them gets the usual time in the end.
  fetch_for(60s);
  const std::size_t requests = out.requests.size();
  last_exchange().receive(Bytes(1), now);
  fetch_for(kStallDelay - 1s);
  BOOST_TEST(out.requests.size() == requests);
}

BOOST_FIXTURE_TEST_CASE(a_request_to_a_departed_member_is_abandoned, FetchFixture) {
  BOOST_TEST(!fetch());
  local.peers().set_members({}, now);
  BOOST_TEST(!fetch());
  BOOST_TEST(out.requests.at(0).message.rpc_stream.expired());
}

BOOST_FIXTURE_TEST_CASE(a_slow_disk_holds_the_donor_back_and_is_no_failure, FetchFixture) {
  BOOST_TEST(!fetch(TransferKind::kTrain));
  while (last_exchange().has_room()) last_exchange().receive(Bytes(kMaxChunkBytes), now);
  now += 2 * kStallDelay;
  BOOST_TEST(fetch(TransferKind::kTrain).value().bytes < 5'000'000U);
  BOOST_TEST_REQUIRE(fetcher.is_fetching(TransferKind::kTrain));
  BOOST_TEST(last_exchange().has_room());
}

BOOST_FIXTURE_TEST_CASE(joiners_within_a_second_share_a_snapshot_and_later_ones_wait,
                        FetchFixture) {
  Donor donor;
  const auto join = [&](PeerId reader) {
    const auto rpc_stream = make_rpc_stream(local, now);
    donor.add(reader, rpc_stream);
    donor.on_tick(now);
    return rpc_stream->has_body();
  };
  BOOST_TEST((!join(1) && donor.needs_copy()));
  donor.set_copy(Bytes(9), now);
  for (PeerId reader = 2; reader < 50; ++reader.bits) BOOST_TEST(join(reader));
  now += 2s;
  BOOST_TEST((!join(50) && !donor.needs_copy()));
  donor.on_tick(now + kStallDelay - 1s);  // The first joiners have stalled.
  BOOST_TEST(donor.needs_copy());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
