#include "sgd/replica/transfer.hpp"

#include <boost/test/unit_test.hpp>
#include <random>

#include "tests/sgd/replica/decoding.hpp"
#include "tests/support/print_ids.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(transfer)

namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr std::uint64_t kBytes = 3 * kPieceBytes + 17;
constexpr PeerId kReader = 40;

std::byte byte_at(std::uint64_t offset) { return static_cast<std::byte>(offset * 7 >> 3U); }

OfferedData offer_of(std::uint64_t id, std::uint64_t bytes) {
  return {id, bytes, [](std::uint64_t offset, std::span<std::byte> out) {
            for (std::byte& byte : out) byte = byte_at(offset++);
          }};
}

Donor donor_of(std::uint64_t id, double rate = 0) {
  Donor donor(1, rate);
  donor.offer(5, Content::kTrain, offer_of(id, kBytes));
  return donor;
}

/// A reply with `size` bytes of content 9, whatever its other numbers are.
Bytes piece_of(std::uint64_t total, std::uint64_t offset, std::size_t size) {
  Bytes reply{std::byte{2}};
  ByteWriter writer(reply);
  for (const std::uint64_t field : {std::uint64_t{9}, total, offset}) writer.u64(field);
  reply.resize(reply.size() + size);
  return reply;
}

/// A member that fetches from two peers, which answer as the test says.
struct Asking {
  Asking() { peers.set({{.id = 1}, {.id = 2}}, now); }

  PieceRequest ask(Content content = Content::kTrain) {
    RunOutbox out;
    fetcher.step(content, {1, 2}, now, out);
    asked = out.requests.at(0);
    return decode<PieceRequest>(asked.bytes).value();
  }
  std::optional<Arrival> answer(const std::optional<Bytes>& reply) {
    return fetcher.on_reply(asked.token, reply, std::exchange(now, now + 1s));
  }
  /// What one request to `donor` brings.
  std::optional<Arrival> exchange(Donor& donor, Content content = Content::kTrain,
                                  const Donor::Make& make = {}) {
    return answer(donor.on_request(kReader, ask(content), make, now));
  }

  Instant now{1h};
  Peers peers;
  std::mt19937_64 random{1};
  Fetcher fetcher{peers, random};
  PeerRequest asked;
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(all_pieces_come_in_order_and_make_the_whole, Asking) {
  Donor donor = donor_of(9);
  fetcher.begin({Content::kTrain, 5});
  Bytes stored;
  for (bool is_last = false; !is_last;) {
    const Arrival piece = exchange(donor).value();
    BOOST_TEST(piece.offset == stored.size());
    stored.insert(stored.end(), piece.bytes.begin(), piece.bytes.end());
    is_last = piece.is_last;
  }
  Bytes whole(kBytes);
  offer_of(9, kBytes).read(0, whole);
  BOOST_TEST((stored == whole));
}

// More than 32 bits of them, without the memory for it. Each piece comes from another donor.
BOOST_FIXTURE_TEST_CASE(five_gigabytes_go_on_after_the_stored_part_with_any_donor, Asking) {
  constexpr std::uint64_t kMany = 5'000'000'000;
  fetcher.begin({Content::kTrain, 5, 9, kMany - kPieceBytes - 3});
  for (const std::uint64_t end : {kMany - 3, kMany}) {
    Donor donor(end, 0);
    donor.offer(5, Content::kTrain, offer_of(9, kMany));
    const Arrival piece = exchange(donor).value();
    BOOST_TEST(!piece.begins_anew);
    BOOST_TEST(piece.offset + piece.bytes.size() == end);
    BOOST_TEST((piece.bytes.back() == byte_at(end - 1)));
    BOOST_TEST(piece.is_last == (end == kMany));
  }
}

BOOST_FIXTURE_TEST_CASE(a_state_may_have_more_than_four_gigabytes, Asking) {
  Donor donor(1, 0);
  donor.offer(5, Content::kState, offer_of(9, 5'000'000'000));
  fetcher.begin({Content::kState, 5});
  for (int piece = 0; piece < 2; ++piece) BOOST_TEST(!exchange(donor, Content::kState));
  BOOST_TEST(ask(Content::kState).offset == 2 * kPieceBytes);
}

BOOST_FIXTURE_TEST_CASE(other_contents_begin_anew, Asking) {
  Donor donor = donor_of(9);
  for (const std::uint64_t have : {std::uint64_t{1000}, kBytes + 5}) {
    fetcher.begin({Content::kTrain, 5, /*id=*/have > kBytes ? 9U : 4U, have});
    const Arrival piece = exchange(donor).value();
    BOOST_TEST(piece.begins_anew);
    BOOST_TEST(piece.offset == 0U);
    const PieceRequest next = ask();
    BOOST_TEST(next.id == 9U);
    BOOST_TEST(next.offset == kPieceBytes);
  }
}

BOOST_FIXTURE_TEST_CASE(a_donor_that_disagrees_is_passed_over_unless_no_other_agrees, Asking) {
  Donor donor = donor_of(9);
  Donor other = donor_of(8);
  fetcher.begin({Content::kTrain, 5});
  BOOST_TEST(exchange(donor).value().offset == 0U);
  for (int i = 0; i < 5; ++i) BOOST_TEST(!exchange(other));
  BOOST_TEST(exchange(donor).value().offset == kPieceBytes);
  for (int i = 0; i < 7; ++i) BOOST_TEST(!exchange(other));
  BOOST_TEST(exchange(other).value().begins_anew);
}

BOOST_AUTO_TEST_CASE(a_donor_gives_no_more_than_its_rate) {
  Donor donor = donor_of(9, 4.0 * kPieceBytes);
  std::uint64_t given = 0;
  for (int ms = 0; ms < 5000; ++ms) {
    const Bytes reply = donor.on_request(kReader, {Content::kTrain, 5, 0, 0}, {},
                                         Instant{} + milliseconds(1000 + ms));
    if (reply.size() > 1) ++given;
  }
  BOOST_TEST(given >= 20U);
  BOOST_TEST(given <= 22U);
}

BOOST_AUTO_TEST_CASE(a_donor_refuses_what_it_has_not) {
  Donor donor = donor_of(9);
  const auto is_refused = [&](const PieceRequest& request) {
    return donor.on_request(kReader, request, {}, Instant{}) == Donor::refusal();
  };
  BOOST_TEST(is_refused({Content::kTrain, 6, 0, 0}));
  BOOST_TEST(is_refused({Content::kTest, 5, 0, 0}));
  BOOST_TEST(!is_refused({Content::kTrain, 5, 0, 0}));
}

// A member that comes much later waits until they have it, and gets a new one.
BOOST_AUTO_TEST_CASE(fifty_joiners_within_a_second_cost_one_image) {
  Donor donor(1, 0, /*piece_bytes=*/100);
  int made = 0;
  const Donor::Make make = [&] {
    return std::optional(Bytes(250, static_cast<std::byte>(++made)));
  };
  const auto ask = [&](PeerId from, std::uint64_t id, std::uint64_t offset, Instant now) {
    return donor.on_request(from, {Content::kState, 5, id, offset}, make, now);
  };
  const Instant start{1h};
  const Bytes first = ask(1, 0, 0, start);
  std::uint64_t id = 0;
  std::memcpy(&id, first.data() + 1, sizeof id);
  for (PeerId peer = 2; peer <= 50; ++peer.bits) BOOST_TEST((ask(peer, 0, 0, start + 1s) == first));
  BOOST_TEST(made == 1);
  BOOST_TEST(ask(60, 0, 0, start + 2s).size() == 1U);  // not now
  BOOST_TEST(donor.is_read(start + 2s));
  for (PeerId peer = 1; peer <= 50; ++peer.bits) {
    BOOST_TEST(ask(peer, id, 100, start + 2s).size() == first.size());
    BOOST_TEST(ask(peer, id, 200, start + 2s).size() == first.size() - 50);
  }
  BOOST_TEST(!donor.is_read(start + 2s));
  BOOST_TEST((ask(60, 0, 0, start + 2s).back() == std::byte{2}));
  BOOST_TEST(made == 2);
  // A reader that died holds nobody up for long.
  BOOST_TEST(ask(61, 0, 0, start + 9s).size() == 1U);
  BOOST_TEST((ask(61, 0, 0, start + 13s).back() == std::byte{3}));
}

BOOST_AUTO_TEST_CASE(an_image_that_took_long_to_make_is_not_made_again) {
  Donor donor(1, 0, /*piece_bytes=*/100);
  const auto ask = [&](PeerId from, Instant now) {
    return donor.on_request(
        from, {Content::kState, 5}, [] { return Bytes(250); }, now);
  };
  const Instant start{1h};
  const Bytes first = ask(1, start);
  donor.tidy(start + 30s);
  BOOST_TEST((ask(2, start + 30s) == first));  // it has waited meanwhile
  BOOST_TEST((ask(1, start + 35s) == first));  // its first request has timed out
}

BOOST_FIXTURE_TEST_CASE(only_pieces_that_fit_are_taken_and_no_bytes_do_harm, Asking) {
  BOOST_TEST(checked_decode<PieceRequest>(encode(PieceRequest{Content::kTrain, 5, 1, 12})).offset ==
             12U);
  fetcher.begin({Content::kTrain, 5});
  const auto takes = [&](const Bytes& reply) {
    ask();
    return answer(reply).has_value();
  };
  BOOST_TEST(!takes(piece_of(300, 0, 0)));
  BOOST_TEST(!takes(piece_of(300, 0, 301)));
  BOOST_TEST(!takes(piece_of(300, 50, 10)));
  BOOST_TEST(!takes(piece_of(std::uint64_t{1} << 51U, 0, 10)));
  BOOST_TEST(takes(piece_of(300, 0, 100)));
  BOOST_TEST(!takes(piece_of(400, 100, 10)));
  BOOST_TEST(!takes(piece_of(300, 100, 201)));
  BOOST_TEST(takes(piece_of(300, 100, 200)));
  // Cut within its head of 25 bytes, or just after it, a reply is no piece.
  BOOST_TEST(count_accepted_truncations(piece_of(300, 0, 10), [&](auto bytes) {
               fetcher.begin({Content::kTrain, 5});
               return takes({bytes.begin(), bytes.end()});
             }) == 9U);
}

BOOST_FIXTURE_TEST_CASE(a_state_that_broke_off_goes_on_at_its_donor, Asking) {
  Donor donor(1, 0, /*piece_bytes=*/100);
  const Donor::Make make = [] { return std::optional(Bytes(250, std::byte{7})); };
  fetcher.begin({Content::kState, 5});
  BOOST_TEST(!exchange(donor, Content::kState, make));
  const PeerId from = asked.to;
  BOOST_TEST(ask(Content::kState).offset == 100U);
  BOOST_TEST(!answer(std::nullopt));  // a broken connection
  BOOST_TEST(!exchange(donor, Content::kState, make));
  BOOST_TEST((exchange(donor, Content::kState, make).value().bytes == *make()));
  BOOST_TEST(asked.to == from);
}

BOOST_FIXTURE_TEST_CASE(a_busy_donor_is_asked_again_and_one_that_fails_three_times_is_not, Asking) {
  fetcher.begin({Content::kState, 5});
  for (const auto& reply :
       std::vector<std::optional<Bytes>>{Bytes{std::byte{1}}, piece_of(300, 0, 100), {}, {}}) {
    ask(Content::kState);
    BOOST_TEST(!answer(reply));
  }
  ask(Content::kState);
  BOOST_TEST(answer(std::nullopt).value().bytes.empty());
  BOOST_TEST(!fetcher.is_fetching(Content::kState));
}

BOOST_FIXTURE_TEST_CASE(a_pause_follows_each_refusal, Asking) {
  for (const auto& [content, pause] :
       {std::pair(Content::kTrain, 30ms), {Content::kState, 100ms}}) {
    if (content == Content::kTrain) fetcher.begin({content, 5});
    RunOutbox out;
    for (const Instant end = now + 300ms; now < end; now += 10ms) {
      const std::size_t before = out.requests.size();
      BOOST_TEST(fetcher.pursue(Lack{content, 5, {1}}, now, out));
      if (out.requests.size() == before) continue;
      static_cast<void>(fetcher.on_reply(out.requests.back().token, Donor::refusal(), now));
    }
    BOOST_TEST(std::ssize(out.requests) == 300ms / pause);
  }
}

BOOST_FIXTURE_TEST_CASE(the_reply_of_a_member_that_is_gone_is_not_waited_for, Asking) {
  fetcher.begin({Content::kTrain, 5});
  ask();
  peers.set({}, now);
  fetcher.members_changed(now);
  BOOST_CHECK(fetcher.next_deadline(now) == now);
}

BOOST_FIXTURE_TEST_CASE(a_state_is_given_up_when_its_last_donor_is_gone, Asking) {
  RunOutbox out;
  BOOST_TEST(fetcher.pursue(Lack{Content::kState, 5, {1}}, now, out));
  BOOST_TEST(!fetcher.pursue(Lack{Content::kState, 5, {}}, now + 1s, out));
  BOOST_TEST(!fetcher.is_fetching(Content::kState));
}

BOOST_FIXTURE_TEST_CASE(a_donor_of_bad_data_is_asked_last, Asking) {
  Donor donor = donor_of(9);
  PeerId last = 0;
  for (int attempt = 0; attempt < 2; ++attempt) {
    fetcher.begin({Content::kTrain, 5});
    std::set<PeerId> gave;
    for (bool is_last = false; !is_last; gave.insert(asked.to))
      is_last = exchange(donor).value().is_last;
    BOOST_TEST(gave.size() == 1U);  // the same one for as long as it gives
    BOOST_TEST(std::exchange(last, asked.to) != asked.to);
    fetcher.fetched_badly(Content::kTrain, now);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
