#include "sgd/replica/transfer.hpp"

#include <boost/test/unit_test.hpp>
#include <random>

#include "sgd/replica/fetcher.hpp"
#include "tests/sgd/replica/decoding.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(transfer)

namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr std::uint64_t kBytes = 3 * Donor::kPieceBytes + 17;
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

/// What one exchange with `donor` brings.
std::expected<Fetch::Piece, Fetch::Failure> exchange(Fetch& fetch, Donor& donor, Bytes& reply,
                                                     const Donor::Make& make = {},
                                                     Instant now = {}) {
  reply = donor.on_request(kReader, *decode<PieceRequest>(fetch.next_request()), make, now);
  return fetch.on_reply(reply);
}

}  // namespace

BOOST_AUTO_TEST_CASE(all_pieces_come_in_order_and_make_the_whole) {
  Donor donor = donor_of(9);
  Fetch fetch(Content::kTrain, 5);
  Bytes stored;
  Bytes reply;
  while (!fetch.is_complete()) {
    const auto piece = exchange(fetch, donor, reply);
    BOOST_TEST_REQUIRE(piece.has_value());
    BOOST_TEST(piece->offset == stored.size());
    stored.insert(stored.end(), piece->bytes.begin(), piece->bytes.end());
  }
  BOOST_TEST(stored.size() == kBytes);
  for (std::uint64_t i = 0; i < kBytes; ++i) BOOST_TEST_REQUIRE((stored[i] == byte_at(i)));
  BOOST_TEST(donor.given_bytes_total() == kBytes);
}

BOOST_AUTO_TEST_CASE(what_is_stored_is_not_fetched_again_whoever_gives_the_rest) {
  Donor first = donor_of(9);
  Donor second = donor_of(9);
  Fetch fetch(Content::kTrain, 5, 9, 1000);
  Bytes reply;
  BOOST_TEST(exchange(fetch, first, reply)->offset == 1000U);
  const auto piece = exchange(fetch, second, reply);
  BOOST_TEST(piece->offset == 1000 + Donor::kPieceBytes);
  BOOST_TEST(!piece->begins_anew);
}

// More than 32 bits of them, without the memory for it.
BOOST_AUTO_TEST_CASE(the_end_of_five_gigabytes_comes) {
  constexpr std::uint64_t kMany = 5'000'000'000;
  Donor donor(1, 0);
  donor.offer(5, Content::kTrain, offer_of(9, kMany));
  Fetch fetch(Content::kTrain, 5, 9, kMany - Donor::kPieceBytes - 3);
  Bytes reply;
  BOOST_TEST(exchange(fetch, donor, reply)->bytes.size() == Donor::kPieceBytes);
  const auto last = exchange(fetch, donor, reply);
  BOOST_TEST_REQUIRE(last.has_value());
  BOOST_TEST((last->bytes.back() == byte_at(kMany - 1)));
  BOOST_TEST(fetch.is_complete());
}

BOOST_AUTO_TEST_CASE(other_contents_begin_anew) {
  Donor donor = donor_of(9);
  for (const std::uint64_t have : {std::uint64_t{1000}, kBytes + 5}) {
    Fetch fetch(Content::kTrain, 5, /*id=*/have > kBytes ? 9 : 4, have);
    Bytes reply;
    const auto piece = exchange(fetch, donor, reply);
    BOOST_TEST_REQUIRE(piece.has_value());
    BOOST_TEST(piece->begins_anew);
    BOOST_TEST(piece->offset == 0U);
    BOOST_TEST(fetch.id() == 9U);
    BOOST_TEST(fetch.have_bytes() == Donor::kPieceBytes);
  }
}

// One that gives other contents each time does not make it begin anew each time.
BOOST_AUTO_TEST_CASE(a_donor_that_disagrees_is_passed_over) {
  Donor donor = donor_of(9);
  Donor other = donor_of(8);
  Fetch fetch(Content::kTrain, 5);
  Bytes reply;
  BOOST_TEST(exchange(fetch, donor, reply)->offset == 0U);
  for (int i = 0; i < 5; ++i) BOOST_TEST(!exchange(fetch, other, reply).has_value());
  BOOST_TEST(exchange(fetch, donor, reply)->offset == Donor::kPieceBytes);
  // Where nobody agrees with what was fetched it does.
  int tries = 1;
  while (!exchange(fetch, other, reply)) ++tries;
  BOOST_TEST(tries == 8);
}

BOOST_AUTO_TEST_CASE(a_donor_gives_no_more_than_its_rate) {
  Donor donor = donor_of(9, 4.0 * Donor::kPieceBytes);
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

// A crowd of joiners costs one state; who comes much later waits until they have it, and gets a new
// one.
BOOST_AUTO_TEST_CASE(who_begins_within_a_second_gets_the_same_state) {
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
  for (PeerId peer = 2; peer <= 50; ++peer) BOOST_TEST((ask(peer, 0, 0, start + 1s) == first));
  BOOST_TEST(made == 1);
  BOOST_TEST(ask(60, 0, 0, start + 2s).size() == 1U);  // not now
  BOOST_TEST(donor.is_read(start + 2s));
  for (PeerId peer = 1; peer <= 50; ++peer) {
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

BOOST_AUTO_TEST_CASE(any_bytes_are_taken_without_harm) {
  const Bytes request = encode(PieceRequest{Content::kTrain, 5, 1, 12});
  BOOST_TEST(count_accepted_truncations(request, [](auto bytes) {
               return decode<PieceRequest>(bytes).has_value();
             }) == 0U);
  std::mt19937_64 random(3);
  Donor donor = donor_of(9);
  Fetch fetch(Content::kTrain, 5);
  for (int round = 0; round < 300; ++round) {
    const std::uint64_t before = fetch.have_bytes();
    Bytes reply =
        donor.on_request(kReader, *decode<PieceRequest>(fetch.next_request()), {}, Instant{});
    reply.resize(random() % std::min<std::size_t>(reply.size() + 1, 200));
    for (int i = 0; i < 3 && !reply.empty(); ++i) {
      reply[random() % reply.size()] = static_cast<std::byte>(random());
    }
    if (const auto piece = fetch.on_reply(reply)) {
      BOOST_TEST((piece->begins_anew || piece->offset == before));
      BOOST_TEST(piece->bytes.size() <= reply.size());
    }
    if (fetch.is_complete()) fetch = Fetch(Content::kTrain, 5);  // by a miracle of these bytes
  }
}

// ── Whom to ask ──

namespace {

/// A node that fetches from peers which answer as the test says.
struct Asking {
  explicit Asking(const std::vector<PeerId>& donors) : ids(donors) {
    std::vector<MemberView> members;
    for (const PeerId id : ids) members.push_back({.id = id});
    peers.set(members, now);
  }
  /// The peer that is asked next; 0: none, yet.
  PeerId step(Content content) {
    RunOutbox out;
    fetcher.step(content, ids, now, out);
    if (out.requests.empty()) return 0;
    token = out.requests[0].token;
    request = *decode<PieceRequest>(out.requests[0].bytes);
    return out.requests[0].to;
  }
  std::optional<Arrival> answer(std::optional<Bytes> reply) {
    const auto arrived = fetcher.on_reply(
        token, reply ? std::optional(std::span<const std::byte>(*reply)) : std::nullopt, now);
    now += 1s;
    return arrived;
  }

  std::vector<PeerId> ids;
  Instant now{1h};
  Peers peers;
  std::mt19937_64 random{1};
  Fetcher fetcher{peers, random};
  std::uint64_t token = 0;
  PieceRequest request;
};

}  // namespace

BOOST_AUTO_TEST_CASE(a_state_that_broke_off_goes_on_at_its_donor) {
  Asking node({1, 2, 3});
  Donor donor(1, 0, /*piece_bytes=*/100);
  const Donor::Make make = [] { return std::optional(Bytes(250, std::byte{7})); };
  node.fetcher.begin(Fetch(Content::kState, 5));
  const PeerId from = node.step(Content::kState);
  BOOST_TEST(!node.answer(donor.on_request(9, node.request, make, node.now)));
  BOOST_TEST(node.step(Content::kState) == from);
  BOOST_TEST(!node.answer(std::nullopt));  // a broken connection
  BOOST_TEST(node.step(Content::kState) == from);
  BOOST_TEST(node.request.offset == 100U);
  BOOST_TEST(!node.answer(donor.on_request(9, node.request, make, node.now)));
  BOOST_TEST(node.step(Content::kState) == from);
  const auto whole = node.answer(donor.on_request(9, node.request, make, node.now));
  BOOST_TEST_REQUIRE(whole.has_value());
  BOOST_TEST((whole->bytes == Bytes(250, std::byte{7})));
}

BOOST_AUTO_TEST_CASE(who_gave_bad_data_is_asked_last) {
  Asking node({1, 2});
  Donor donor = donor_of(9);
  const auto fetch_all = [&] {
    node.fetcher.begin(Fetch(Content::kTrain, 5));
    PeerId from = 0;
    while (const PeerId asked = node.step(Content::kTrain)) {
      BOOST_TEST((from == 0 || from == asked));  // the same as long as it gives
      from = asked;
      BOOST_TEST(node.answer(donor.on_request(9, node.request, {}, node.now)).has_value());
    }
    return from;
  };
  const PeerId first = fetch_all();
  node.fetcher.fetched_badly(Content::kTrain, node.now);
  BOOST_TEST(fetch_all() == 3 - first);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
