#include "sgd/cluster/member/transfer.hpp"

#include <boost/test/unit_test.hpp>
#include <random>
#include <ranges>

#include "tests/sgd/replica/decoding.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(transfer)

namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr std::uint64_t kBytes = 3 * kMaxChunkBytes + 17;
constexpr PeerId kReader = 40;

std::byte byte_at(std::uint64_t offset) { return static_cast<std::byte>(offset * 7 >> 3U); }

OfferedData make_offer(std::uint64_t id, std::uint64_t bytes) {
  return {id, bytes, [](std::uint64_t offset, std::span<std::byte> out) {
            for (std::byte& byte : out) byte = byte_at(offset++);
          }};
}

Donor make_donor(std::uint64_t id, double rate = 0) {
  Donor donor(1, rate);
  donor.offer(5, TransferKind::kTrain, make_offer(id, kBytes));
  return donor;
}

/// Returns a response with `size` bytes of object 9. `total` and `offset` need not be consistent.
Bytes make_response(std::uint64_t total, std::uint64_t offset, std::size_t size) {
  Bytes response{std::byte{2}};
  ByteWriter writer(response);
  for (const std::uint64_t field : {std::uint64_t{9}, total, offset}) writer.u64(field);
  response.resize(response.size() + size);
  return response;
}

/// A member that fetches from two peers, whose responses the test supplies.
struct FetchFixture {
  FetchFixture() { peers.set_members({{.id = 1}, {.id = 2}}, now); }

  /// Returns all requests that the fetcher sends now.
  std::vector<PeerRequest> send_requests(TransferKind kind = TransferKind::kTrain) {
    RunOutbox out;
    fetcher.request_chunks(kind, {1, 2}, now, out);
    return out.requests;
  }
  ChunkRequest send_request(TransferKind kind = TransferKind::kTrain) {
    const std::vector<PeerRequest> requests = send_requests(kind);
    BOOST_TEST_REQUIRE(requests.size() == 1U);
    last_request = requests.front();
    return decode<ChunkRequest>(last_request.bytes).value();
  }
  /// Responds to the last request, so slowly that the window stays at one chunk, and stores the
  /// result.
  std::optional<FetchResult> respond(const std::optional<Bytes>& response) {
    auto result = fetcher.on_response(last_request.token, response, now + 1500ms);
    if (result) fetcher.on_chunk_stored(result->kind, result->size());
    now += 2s;
    return result;
  }
  /// Sends the next request to `donor`, and returns the result of its response.
  std::optional<FetchResult> exchange(Donor& donor, TransferKind kind = TransferKind::kTrain,
                                      const Donor::Serializer& serialize = {}) {
    return respond(donor.on_request(kReader, send_request(kind), serialize, now));
  }

  Instant now{1h};
  Peers peers;
  std::mt19937_64 random{1};
  Fetcher fetcher{peers, random};
  PeerRequest last_request;
};

/// A member that fetches 40 chunks of 100 bytes from a donor, with several requests in flight.
struct WindowFixture : FetchFixture {
  using Offsets = std::vector<std::uint64_t>;
  static constexpr std::uint64_t kTotal = 4'000;

  WindowFixture() {
    donor.offer(5, TransferKind::kTrain, make_offer(9, kTotal));
    make_offer(9, kTotal).read(0, content);
    fetcher.start({TransferKind::kTrain, 5});
  }

  static Offsets to_offsets(const std::vector<PeerRequest>& requests) {
    Offsets offsets;
    for (const PeerRequest& request : requests) {
      offsets.push_back(decode<ChunkRequest>(request.bytes).value().offset);
    }
    return offsets;
  }
  /// Passes the donor's response to the fetcher, and appends the result to `received`.
  void serve(const PeerRequest& request) {
    const ChunkRequest chunk = decode<ChunkRequest>(request.bytes).value();
    const Donor::Serializer serialize = [this] {
      ++serializations;
      return content;
    };
    const Bytes response = donor.on_request(
        kReader, chunk, is_dataset(chunk.kind) ? Donor::Serializer() : serialize, now);
    donor.drop_idle_snapshots(now);
    auto result = fetcher.on_response(request.token, response, now);
    if (!result) return;
    BOOST_TEST(result->offset == received.size());
    if (is_disk_fast) fetcher.on_chunk_stored(result->kind, result->size());
    std::ranges::copy(concatenate(std::move(result->parts)), std::back_inserter(received));
  }
  /// Sends all due requests, serves them in reverse order after `latency`, and returns their count.
  std::size_t run_round(milliseconds latency = 30ms, TransferKind kind = TransferKind::kTrain) {
    const std::vector<PeerRequest> requests = send_requests(kind);
    now += latency;
    for (const PeerRequest& request : requests | std::views::reverse) serve(request);
    return requests.size();
  }

  Donor donor{1, 0, /*chunk_bytes=*/100};
  Bytes content = Bytes(kTotal);
  Bytes received;
  int serializations = 0;
  bool is_disk_fast = true;
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(chunks_arrive_in_order_and_add_up_to_the_data, FetchFixture) {
  Donor donor = make_donor(9);
  fetcher.start({TransferKind::kTrain, 5});
  Bytes stored;
  for (bool is_last = false; !is_last;) {
    const FetchResult chunk = exchange(donor).value();
    BOOST_TEST(chunk.offset == stored.size());
    std::ranges::copy(concatenate(chunk.parts), std::back_inserter(stored));
    is_last = chunk.is_last;
  }
  Bytes expected(kBytes);
  make_offer(9, kBytes).read(0, expected);
  BOOST_TEST((stored == expected));
}

// Offsets exceed 32 bits, but the data is never in memory. Each chunk comes from a different donor.
BOOST_FIXTURE_TEST_CASE(a_five_gigabyte_transfer_resumes_at_the_stored_offset_with_any_donor,
                        FetchFixture) {
  constexpr std::uint64_t kMany = 5'000'000'000;
  fetcher.start({TransferKind::kTrain, 5, 9, kMany - kMaxChunkBytes - 3});
  for (const std::uint64_t end : {kMany - 3, kMany}) {
    Donor donor(end, 0);
    donor.offer(5, TransferKind::kTrain, make_offer(9, kMany));
    const FetchResult chunk = exchange(donor).value();
    BOOST_TEST(!chunk.is_restart);
    BOOST_TEST(chunk.offset + chunk.size() == end);
    BOOST_TEST((chunk.parts.back().back() == byte_at(end - 1)));
    BOOST_TEST(chunk.is_last == (end == kMany));
  }
}

BOOST_FIXTURE_TEST_CASE(a_snapshot_may_exceed_four_gigabytes, FetchFixture) {
  Donor donor(1, 0);
  donor.offer(5, TransferKind::kSnapshot, make_offer(9, 5'000'000'000));
  fetcher.start({TransferKind::kSnapshot, 5});
  for (int chunk = 0; chunk < 2; ++chunk) BOOST_TEST(!exchange(donor, TransferKind::kSnapshot));
  BOOST_TEST(send_request(TransferKind::kSnapshot).offset == 2 * kMaxChunkBytes);
}

BOOST_FIXTURE_TEST_CASE(a_transfer_restarts_if_the_stored_bytes_do_not_match, FetchFixture) {
  Donor donor = make_donor(9);
  for (const std::uint64_t stored_bytes : {std::uint64_t{1000}, kBytes + 5}) {
    fetcher.start({TransferKind::kTrain, 5, /*id=*/stored_bytes > kBytes ? 9U : 4U, stored_bytes});
    const FetchResult chunk = exchange(donor).value();
    BOOST_TEST(chunk.is_restart);
    BOOST_TEST(chunk.offset == 0U);
    const ChunkRequest next = send_request();
    BOOST_TEST(next.id == 9U);
    BOOST_TEST(next.offset == kMaxChunkBytes);
  }
}

BOOST_FIXTURE_TEST_CASE(a_donor_with_different_data_is_skipped_unless_no_donor_matches,
                        FetchFixture) {
  Donor donor = make_donor(9);
  Donor other = make_donor(8);
  fetcher.start({TransferKind::kTrain, 5});
  BOOST_TEST(exchange(donor).value().offset == 0U);
  for (int i = 0; i < 5; ++i) BOOST_TEST(!exchange(other));
  BOOST_TEST(exchange(donor).value().offset == kMaxChunkBytes);
  for (int i = 0; i < 7; ++i) BOOST_TEST(!exchange(other));
  BOOST_TEST(exchange(other).value().is_restart);
}

BOOST_AUTO_TEST_CASE(a_donor_respects_its_rate_limit) {
  Donor donor = make_donor(9, 4.0 * kMaxChunkBytes);
  std::uint64_t served = 0;
  for (int ms = 0; ms < 5000; ++ms) {
    const Bytes response = donor.on_request(kReader, {TransferKind::kTrain, 5, 0, 0}, {},
                                            Instant{} + milliseconds(1000 + ms));
    if (response.size() > 1) ++served;
  }
  BOOST_TEST(served >= 20U);
  BOOST_TEST(served <= 22U);
}

BOOST_AUTO_TEST_CASE(a_donor_refuses_data_that_it_does_not_have) {
  Donor donor = make_donor(9);
  const auto is_refused = [&](const ChunkRequest& request) {
    return donor.on_request(kReader, request, {}, Instant{}) == Donor::absent_response();
  };
  BOOST_TEST(is_refused({TransferKind::kTrain, 6, 0, 0}));
  BOOST_TEST(is_refused({TransferKind::kTest, 5, 0, 0}));
  BOOST_TEST(!is_refused({TransferKind::kTrain, 5, 0, 0}));
}

// A member that comes much later waits until the others have finished, and gets a new snapshot.
BOOST_AUTO_TEST_CASE(fifty_joiners_within_a_second_share_one_snapshot) {
  Donor donor(1, 0, /*chunk_bytes=*/100);
  int snapshot_count = 0;
  const Donor::Serializer serialize = [&] {
    return Bytes(250, static_cast<std::byte>(++snapshot_count));
  };
  const auto send_request = [&](PeerId from, std::uint64_t id, std::uint64_t offset, Instant now) {
    return donor.on_request(from, {TransferKind::kSnapshot, 5, id, offset}, serialize, now);
  };
  const Instant start{1h};
  const Bytes first = send_request(1, 0, 0, start);
  std::uint64_t id = 0;
  std::memcpy(&id, first.data() + 1, sizeof id);
  for (PeerId peer = 2; peer <= 50; ++peer.bits)
    BOOST_TEST((send_request(peer, 0, 0, start + 1s) == first));
  BOOST_TEST(snapshot_count == 1);
  BOOST_TEST(send_request(60, 0, 0, start + 2s).size() == 1U);  // busy
  BOOST_TEST(donor.has_readers(start + 2s));
  for (PeerId peer = 1; peer <= 50; ++peer.bits) {
    BOOST_TEST(send_request(peer, id, 100, start + 2s).size() == first.size());
    BOOST_TEST(send_request(peer, id, 200, start + 2s).size() == first.size() - 50);
  }
  BOOST_TEST(!donor.has_readers(start + 2s));
  BOOST_TEST((send_request(60, 0, 0, start + 2s).back() == std::byte{2}));
  BOOST_TEST(snapshot_count == 2);
  // A reader that died does not block other members for long.
  BOOST_TEST(send_request(61, 0, 0, start + 9s).size() == 1U);
  BOOST_TEST((send_request(61, 0, 0, start + 13s).back() == std::byte{3}));
}

BOOST_AUTO_TEST_CASE(a_snapshot_that_took_long_to_serialize_is_reused) {
  Donor donor(1, 0, /*chunk_bytes=*/100);
  const auto send_request = [&](PeerId from, Instant now) {
    return donor.on_request(
        from, {TransferKind::kSnapshot, 5}, [] { return Bytes(250); }, now);
  };
  const Instant start{1h};
  const Bytes first = send_request(1, start);
  donor.drop_idle_snapshots(start + 30s);
  // This request waited during the serialization.
  BOOST_TEST((send_request(2, start + 30s) == first));
  // The first request has timed out and is retried.
  BOOST_TEST((send_request(1, start + 35s) == first));
}

BOOST_FIXTURE_TEST_CASE(only_consistent_chunks_are_accepted_and_malformed_responses_are_harmless,
                        FetchFixture) {
  BOOST_TEST(
      checked_decode<ChunkRequest>(encode(ChunkRequest{TransferKind::kTrain, 5, 1, 12})).offset ==
      12U);
  fetcher.start({TransferKind::kTrain, 5});
  const auto is_accepted = [&](const Bytes& response) {
    send_request();
    return respond(response).has_value();
  };
  BOOST_TEST(!is_accepted(make_response(300, 0, 0)));
  BOOST_TEST(!is_accepted(make_response(300, 0, 301)));
  BOOST_TEST(!is_accepted(make_response(300, 50, 10)));
  BOOST_TEST(!is_accepted(make_response(std::uint64_t{1} << 51U, 0, 10)));
  BOOST_TEST(is_accepted(make_response(300, 0, 100)));
  BOOST_TEST(!is_accepted(make_response(400, 100, 10)));
  BOOST_TEST(!is_accepted(make_response(300, 100, 201)));
  BOOST_TEST(is_accepted(make_response(300, 100, 200)));
  // A response that is truncated within its 25-byte header, or right after it, is no chunk.
  BOOST_TEST(count_accepted_truncations(make_response(300, 0, 10), [&](auto bytes) {
               fetcher.start({TransferKind::kTrain, 5});
               return is_accepted({bytes.begin(), bytes.end()});
             }) == 9U);
}

BOOST_FIXTURE_TEST_CASE(an_interrupted_snapshot_transfer_resumes_with_the_same_donor,
                        FetchFixture) {
  Donor donor(1, 0, /*chunk_bytes=*/100);
  const Donor::Serializer serialize = [] { return Bytes(250, std::byte{7}); };
  fetcher.start({TransferKind::kSnapshot, 5});
  BOOST_TEST(!exchange(donor, TransferKind::kSnapshot, serialize));
  const PeerId from = last_request.to;
  BOOST_TEST(send_request(TransferKind::kSnapshot).offset == 100U);
  BOOST_TEST(!respond(std::nullopt));  // a broken connection
  BOOST_TEST(!exchange(donor, TransferKind::kSnapshot, serialize));
  const FetchResult result = exchange(donor, TransferKind::kSnapshot, serialize).value();
  BOOST_TEST(result.parts.size() == 3U);
  BOOST_TEST((concatenate(result.parts) == *serialize()));
  BOOST_TEST(last_request.to == from);
}

BOOST_FIXTURE_TEST_CASE(a_busy_donor_is_retried_and_a_donor_that_fails_three_times_is_dropped,
                        FetchFixture) {
  fetcher.start({TransferKind::kSnapshot, 5});
  for (const auto& response :
       std::vector<std::optional<Bytes>>{Bytes{std::byte{1}}, make_response(300, 0, 100), {}, {}}) {
    send_request(TransferKind::kSnapshot);
    BOOST_TEST(!respond(response));
  }
  send_request(TransferKind::kSnapshot);
  BOOST_TEST(respond(std::nullopt).value().parts.empty());
  BOOST_TEST(!fetcher.is_fetching(TransferKind::kSnapshot));
}

BOOST_FIXTURE_TEST_CASE(a_delay_follows_each_refusal, FetchFixture) {
  for (const auto& [kind, pause] :
       {std::pair(TransferKind::kTrain, 30ms), {TransferKind::kSnapshot, 100ms}}) {
    if (kind == TransferKind::kTrain) fetcher.start({kind, 5});
    RunOutbox out;
    for (const Instant end = now + 300ms; now < end; now += 10ms) {
      const std::size_t before = out.requests.size();
      BOOST_TEST(fetcher.fetch(FetchTarget{kind, 5, {1}}, now, out));
      if (out.requests.size() == before) continue;
      static_cast<void>(
          fetcher.on_response(out.requests.back().token, Donor::absent_response(), now));
    }
    BOOST_TEST(std::ssize(out.requests) == 300ms / pause);
  }
}

BOOST_FIXTURE_TEST_CASE(a_request_to_a_departed_member_is_abandoned, FetchFixture) {
  fetcher.start({TransferKind::kTrain, 5});
  send_request();
  peers.set_members({}, now);
  fetcher.on_members_changed(now);
  BOOST_CHECK(fetcher.next_deadline(now) == now);
}

BOOST_FIXTURE_TEST_CASE(a_snapshot_fetch_ends_when_its_last_donor_is_gone, FetchFixture) {
  RunOutbox out;
  BOOST_TEST(fetcher.fetch(FetchTarget{TransferKind::kSnapshot, 5, {1}}, now, out));
  BOOST_TEST(!fetcher.fetch(FetchTarget{TransferKind::kSnapshot, 5, {}}, now + 1s, out));
  BOOST_TEST(!fetcher.is_fetching(TransferKind::kSnapshot));
}

BOOST_FIXTURE_TEST_CASE(a_donor_of_corrupt_data_is_chosen_last, FetchFixture) {
  Donor donor = make_donor(9);
  PeerId last = 0;
  for (int attempt = 0; attempt < 2; ++attempt) {
    fetcher.start({TransferKind::kTrain, 5});
    std::set<PeerId> used_donors;
    for (bool is_last = false; !is_last; used_donors.insert(last_request.to))
      is_last = exchange(donor).value().is_last;
    BOOST_TEST(used_donors.size() == 1U);  // the donor stays the same while it responds
    BOOST_TEST(std::exchange(last, last_request.to) != last_request.to);
    fetcher.report_corrupt_data(TransferKind::kTrain, now);
  }
}

BOOST_FIXTURE_TEST_CASE(the_window_grows_to_eight_chunks_that_may_arrive_in_any_order,
                        WindowFixture) {
  for (const std::size_t expected : {1U, 2U, 8U, 8U, 8U, 8U, 5U, 0U}) {
    BOOST_TEST(run_round() == expected);
  }
  BOOST_TEST((received == content));
}

BOOST_FIXTURE_TEST_CASE(the_window_shrinks_on_a_slow_link, WindowFixture) {
  run_round();
  run_round();
  BOOST_TEST(run_round(3s) == 8U);
  BOOST_TEST(run_round(3s) == 1U);
}

BOOST_FIXTURE_TEST_CASE(chunks_that_are_not_stored_count_against_the_window, WindowFixture) {
  run_round();
  is_disk_fast = false;
  for (int round = 0; round < 5; ++round) run_round();
  BOOST_TEST(received.size() == 900U);
  BOOST_CHECK(fetcher.next_deadline(now) == Instant::max());
  fetcher.on_chunk_stored(TransferKind::kTrain, 200);
  BOOST_CHECK(fetcher.next_deadline(now) <= now);
  BOOST_CHECK(to_offsets(send_requests()) == Offsets({900, 1000}));
}

BOOST_FIXTURE_TEST_CASE(only_the_refused_chunks_are_requested_again, WindowFixture) {
  run_round();
  run_round();
  const std::vector<PeerRequest> requests = send_requests();
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (i == 0 || i == 3) {
      BOOST_TEST(!fetcher.on_response(requests[i].token, Bytes{std::byte{1}}, now));
    } else {
      serve(requests[i]);
    }
  }
  BOOST_TEST(send_requests().empty());
  now += 30ms;
  BOOST_CHECK(to_offsets(send_requests()) == Offsets({300, 600}));
}

BOOST_FIXTURE_TEST_CASE(a_snapshot_survives_the_loss_of_all_requests_in_flight_at_its_end,
                        WindowFixture) {
  constexpr TransferKind kKind = TransferKind::kSnapshot;
  fetcher.start({kKind, 5});
  for (int round = 0; round < 6; ++round) run_round(30ms, kKind);
  const std::vector<PeerRequest> requests = send_requests(kKind);
  BOOST_CHECK(to_offsets(requests) == Offsets({3500, 3600, 3700, 3800}));
  for (const PeerRequest& request : requests) {
    static_cast<void>(donor.on_request(kReader, *decode<ChunkRequest>(request.bytes), {}, now));
    BOOST_TEST(!fetcher.on_response(request.token, std::nullopt, now));
  }
  BOOST_TEST(donor.has_readers(now));
  for (int round = 0; round < 9 && fetcher.is_fetching(kKind); ++round) run_round(30ms, kKind);
  BOOST_TEST((received == content));
  BOOST_TEST(serializations == 1);
  BOOST_TEST(!donor.has_readers(now));
}

BOOST_FIXTURE_TEST_CASE(a_fetcher_waits_five_seconds_for_a_donor_that_is_still_serializing,
                        FetchFixture) {
  Donor donor(1, 0);
  const Donor::Serializer not_ready = [] { return std::unexpected(Unavailable::kBusy); };
  fetcher.start({TransferKind::kSnapshot, 5});
  const auto poll_until = [&](Instant end) {
    std::set<PeerId> asked;
    for (; now < end; now += 100ms) {
      const Bytes busy =
          donor.on_request(kReader, send_request(TransferKind::kSnapshot), not_ready, now);
      BOOST_TEST(!fetcher.on_response(last_request.token, busy, now));
      asked.insert(last_request.to);
    }
    return asked.size();
  };
  BOOST_TEST(poll_until(now + 5s) == 1U);
  BOOST_TEST(poll_until(now + 60s) == 2U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
