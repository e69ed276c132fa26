// One member of a run, alone or beside members whose messages are well formed and false.
#include "sgd/replica/run.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "tests/sgd/replica/toy_run.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(runs)

namespace {

using namespace std::chrono_literals;

constexpr PeerId kSelf = 1;
constexpr PeerId kLiar = 2;
constexpr OriginId kLiarsOrigin = 22;
constexpr std::chrono::milliseconds kTick = 20ms;

/// Data with a column that is centred and scaled.
RunConstants changed() {
  RunConstants changed = toy_constants();
  changed.column_factor = {1.0F, 0.5F};
  changed.column_mean = {0.0F, 293.0F};
  return changed;
}

LocalData local_data() {
  return {
      .has_train = true, .constants = toy_constants(), .changed = changed(), .nonzeros = 500'000};
}

Founding founding_of(const RunConstants& constants) {
  Founding founding;
  founding.info.id = 7;
  founding.info.founders = {kSelf, kLiar};
  founding.constants_hash = hash_of(constants);
  return founding;
}

/// One node whose workers do nothing, and a liar that was there before it.
struct Lone {
  explicit Lone(const RunSettings& wanted = {})
      : run({.settings = wanted, .given = {{"expect", "1"}}}, kSelf, 10, 3, now) {
    run.set_members({{kLiar, 5, 0, false}}, now, out);
  }

  void load() {
    run.data_loaded(local_data(), now, out);
    step(0ms);
  }
  /// Creates a run.
  void begin() {
    load();
    until([&] { return run.info() != nullptr; });
  }
  /// Time goes by in ticks; each tenth of a second the liar says `word`.
  void step(std::chrono::milliseconds time) {
    for (const Instant end = now + time;; now += kTick) {
      if (word && now >= next_word) {
        next_word = now + 100ms;
        say(*word);
      }
      if (given_up && now >= given_up->second) {
        run.on_reply(std::exchange(given_up, std::nullopt)->first, std::nullopt, now, out);
      }
      run.on_tick(now, out);
      carry_out();
      if (now >= end) return;
    }
  }
  /// Until `wanted` holds: how long it took.
  std::chrono::nanoseconds until(const std::function<bool()>& wanted) {
    const Instant begin = now;
    while (!wanted() && now - begin < 8min) step(kTick);
    return now - begin;
  }
  void say(Status status) {
    status.number = ++number;
    for (const Bytes& bytes : encode_status(status)) receive(bytes);
  }
  /// As one that trains in the run that there is.
  [[nodiscard]] Status in_run() const { return status_in(run.info()->id, kLiarsOrigin); }
  void receive(const Bytes& bytes, PeerId from = kLiar) { run.on_datagram(from, bytes, now, out); }
  void publish(std::uint64_t seq, std::int64_t updates) {
    receive(delta_of({run.info()->id, kLiarsOrigin, seq}, updates));
  }
  void carry_out() {
    while (!out.events.empty() || !out.requests.empty()) {
      RunOutbox doing = std::move(out);
      out = {};
      for (const RunEvent& event : doing.events) {
        events.push_back(event.type);
        if (event.type == RunEventType::kEvaluate)
          run.evaluated({.number = event.evaluation->number, .objective = 0.5}, now, out);
        if (event.type == RunEventType::kStopTraining) run.workers_stopped(nullptr, now, out);
      }
      for (const PeerRequest& request : doing.requests) {
        ++requests;
        if (answer == Answer::kRefusal) run.on_reply(request.token, Donor::refusal(), now, out);
        if (answer == Answer::kOwnState) {
          run.on_reply(request.token, run.on_request(kSelf, request.bytes, now), now, out);
        }
        if (answer == Answer::kPart) {
          Donor donor(1, 0);
          const Bytes reply = donor.on_request(
              kSelf, *decode<PieceRequest>(request.bytes), [this] { return part; }, now);
          run.on_reply(request.token, reply, now, out);
        }
        if (answer == Answer::kNothing) given_up = {request.token, now + 10s};
      }
      sent += doing.datagrams.size();
    }
    sent += out.datagrams.size();
    out = {};
  }
  [[nodiscard]] std::uint64_t rejected(Rejection reason) const {
    return run.peers().rejections_of(kLiar)[static_cast<std::size_t>(reason)];
  }
  [[nodiscard]] std::size_t origins() const { return run.replica()->coverage().size(); }

  Instant now = Instant(1'000s);
  RunOutbox out;
  Run run;
  std::optional<Status> word;
  Instant next_word{};
  std::uint64_t number = 0;
  /// The liar's, to whatever it is asked for: a refusal, what the node itself would answer, `part`,
  /// none.
  enum class Answer : std::uint8_t { kRefusal, kOwnState, kPart, kNothing };
  Answer answer = Answer::kRefusal;
  Bytes part;
  std::optional<std::pair<std::uint64_t, Instant>> given_up;  ///< when the request under way is
  std::vector<RunEventType> events;
  std::size_t requests = 0;
  std::size_t sent = 0;
};

/// The same node, once it has created a run.
struct Creator : Lone {
  explicit Creator(const RunSettings& wanted = {}) : Lone(wanted) { begin(); }
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_run_has_the_changed_columns_of_its_creator, Creator) {
  BOOST_CHECK(run.info()->constants == changed());
}

// The creator may have left them as they are, with --l1 for instance.
BOOST_AUTO_TEST_CASE(a_founder_has_the_columns_of_the_creator) {
  for (const RunConstants& creators : {toy_constants(), changed()}) {
    Lone node;
    node.load();
    node.receive(encode(founding_of(creators)));
    BOOST_CHECK(node.run.info() != nullptr && node.run.info()->constants == creators);
  }
}

// The nominee's row may have come before the deltas that it was measured on.
BOOST_AUTO_TEST_CASE(rows_of_states_that_a_checkpoint_does_not_have_are_forgotten) {
  Creator before;
  Snapshot saved{*before.run.info(), before.run.state(before.now)};
  saved.state.history = {{.updates = 0, .test_loss = 0.3}, {.updates = 65, .test_loss = 0.2}};
  saved.state.kept = KeptState{1, saved.state.image.sums};
  Lone after;
  after.run.offer_checkpoint(std::move(saved));
  after.begin();
  BOOST_TEST(after.run.history().size() == 1U);
  BOOST_TEST(!after.run.state(after.now).kept.has_value());
}

BOOST_AUTO_TEST_CASE(a_long_reason_to_stop_is_cut_between_two_letters) {
  for (const auto& [letter, kept] : {std::pair{"\u00fc", 39U}, {"\u20ac", 39U}, {"x", 40U}}) {
    Creator node;
    node.run.request_stop(std::string(39, 'a') + letter + "more", node.now, node.out);
    BOOST_TEST(node.run.stop_order()->reason.size() == kept);
  }
}

BOOST_FIXTURE_TEST_CASE(malformed_messages_change_nothing_and_count_against_their_sender, Creator) {
  publish(0, 1);
  publish(1, -1);
  for (const int type : {2, 3, 5, 200}) {
    receive(Bytes{static_cast<std::byte>(type), std::byte{1}});
  }
  BOOST_TEST(rejected(Rejection::kBadHeader) == 1U);
  BOOST_TEST(rejected(Rejection::kValueOutOfRange) == 1U);
  BOOST_TEST(rejected(Rejection::kMessage) == 4U);
  BOOST_CHECK(run.peers().rejections() == run.peers().rejections_of(kLiar));
  BOOST_TEST(run.replica()->digest() == 0U);
  BOOST_TEST(run.history().empty());
}

BOOST_AUTO_TEST_CASE(a_part_that_is_not_given_or_cannot_be_is_left_out) {
  for (const bool is_given : {false, true}) {
    Lone node({.is_sharded = true});
    PartSummary own{.rows = 10,
                    .fingerprint = 3,
                    .labels = {-1, 1},
                    .features = {4, 2},
                    .frequency = {9, 5},
                    .mean_square = {0.5, 0.25}};
    PartSummary forged = own;
    forged.fingerprint = 4;
    forged.rows = (std::uint64_t{1} << 40U) - 1;
    forged.mean_square[1] = 9e299;
    node.part = encode(forged);
    node.answer = is_given ? Lone::Answer::kPart : Lone::Answer::kNothing;
    node.word = Status{};
    node.word->has_train = node.word->is_loaded = node.word->is_part = true;
    LocalData data = local_data();
    data.constants.reset();
    data.part = std::make_shared<const PartSummary>(own);
    node.run.data_loaded(std::move(data), node.now, node.out);
    const auto took = node.until([&] { return node.run.info() != nullptr; });
    BOOST_TEST((took < 100s));
    BOOST_TEST_REQUIRE(node.run.info() != nullptr);
    BOOST_TEST(node.run.info()->constants.rows == 10U);
    BOOST_TEST((node.run.info()->founders == std::vector<PeerId>{kSelf}));
  }
}

BOOST_AUTO_TEST_CASE(the_next_member_stops_and_ends_a_run_whose_nominee_does_nothing) {
  Creator node({.updates = 500});
  node.word = node.in_run();
  node.word->has_test = false;
  node.step(200ms);
  BOOST_TEST(node.run.nominee() == kLiar);
  node.publish(1, 600);
  const auto add_row_until_done = [&] {  // rows are no sign of work on the end
    node.word->points.resize(1);
    node.word->first_point = node.run.history().size();
    node.word->history_size = node.word->first_point + 1;
    return node.run.phase() == Phase::kDone;
  };
  BOOST_TEST((node.until(add_row_until_done) < 40s));
  BOOST_TEST((node.run.unreached() == std::vector<PeerId>{kLiar}));
  BOOST_TEST(std::ranges::count(node.events, RunEventType::kPassedOver) == 1);
  BOOST_TEST(std::ranges::count(node.events, RunEventType::kUpload) == 1);
}

// It would be the end of what its checkpoint has. A snapshot of such a run is refused and says why.
BOOST_AUTO_TEST_CASE(a_member_with_a_checkpoint_does_not_begin_in_another_line) {
  const Founding founding = founding_of(toy_constants());
  for (const bool has_checkpoint : {false, true}) {
    Lone node;
    if (has_checkpoint) {
      Snapshot checkpoint;
      checkpoint.info.id = 5;
      checkpoint.info.constants = toy_constants();
      checkpoint.state.image.sums = PublishedSums(checkpoint.info.layout()).image();
      node.run.offer_checkpoint(std::move(checkpoint));
    }
    node.load();
    node.receive(encode(founding));
    const bool is_in_it = node.run.info() != nullptr && node.run.info()->id == founding.info.id;
    BOOST_TEST(is_in_it == !has_checkpoint);
  }
}

BOOST_AUTO_TEST_CASE(an_overflow_names_its_feature) {
  Creator node;
  const SumsLayout layout = node.run.info()->layout();
  PublishedSums& sums = node.run.replica()->sums();
  while (sums.overflowed() < 0) sums.add({layout.cell_count() - 1, kLargestSumDelta});
  OwnWork own(layout);
  own.add_scalar(SumsLayout::kExamples, 1);
  node.run.flush(own, node.now, node.out);
  BOOST_TEST(node.out.events.at(0).detail.contains("feature 2 "));
}

BOOST_FIXTURE_TEST_CASE(a_report_that_no_member_has_does_not_hold_up_the_best_state, Creator) {
  Status status = in_run();
  status.final_id = 9;
  say(status);
  status.final_id = 0;  // it gave up that record
  status.points = {{.updates = 1}};
  status.history_size = status.kept_rows = 1;
  say(status);
  run.on_tick(now, out);
  BOOST_CHECK(decode<PieceRequest>(out.requests.at(0).bytes)->content == Content::kBestState);
}

BOOST_AUTO_TEST_CASE(a_founding_with_a_loss_for_numbers_is_refused_by_a_member_with_classes) {
  Founding founding = founding_of(toy_constants());
  founding.info.settings.loss = Loss::kSquared;
  Lone node;
  node.load();
  node.receive(encode(founding));
  BOOST_TEST(node.run.info() == nullptr);
}

// Near the limit a node waits for news of what the others did; not of one that is not heard.
BOOST_AUTO_TEST_CASE(one_that_says_that_it_trains_and_is_silent_holds_no_rows_back) {
  Creator node({.updates = 20'000});
  Status forged = node.in_run();
  forged.has_test = false;
  forged.rate = std::uint64_t{1} << 47U;
  forged.last_seq = std::uint64_t{1} << 40U;
  node.say(forged);
  RowQueue queue(1'024);
  OwnWork own(node.run.info()->layout());
  const auto train = [&] {  // a hundred rows a tick
    static_cast<void>(node.run.feed(queue, node.now));
    for (std::uint32_t done = 0; done < 100;) {
      const auto rows = queue.pop();
      if (!rows) break;
      own.add_scalar(SumsLayout::kExamples, rows->count);
      done += rows->count;
    }
    node.run.flush(own, node.now, node.out);
    node.carry_out();
    return node.run.stop_order().has_value();
  };
  BOOST_TEST((node.until(train) < 30s));
  BOOST_TEST(node.run.replica()->sums().examples() >= 20'000U);
}

BOOST_FIXTURE_TEST_CASE(a_forged_status_number_hides_the_real_member_only_briefly, Creator) {
  say(in_run());
  Status forged = in_run();
  forged.number = ByteReader::kMostCounted;
  forged.rate = 1;
  receive(encode_status(forged)[0]);
  BOOST_TEST_REQUIRE(run.peers().status_of(kLiar) != nullptr);
  BOOST_TEST(run.peers().status_of(kLiar)->rate == 1U);
  say(in_run());  // overtaken, as far as can be told
  BOOST_TEST(run.peers().status_of(kLiar)->rate == 1U);
  word = in_run();
  step(3s);
  BOOST_TEST(run.peers().status_of(kLiar)->rate == 0U);
}

BOOST_FIXTURE_TEST_CASE(what_a_member_says_of_origins_that_are_not_is_forgotten, Creator) {
  publish(1, 1);
  Status status = in_run();
  for (OriginId origin = 1'000; origin < 9'000; ++origin.bits)
    status.coverage.push_back({origin, 1, {}});
  say(status);
  BOOST_TEST(origins() == Replica::kMostOrigins);
  run.set_members({}, now, out);
  step(200ms);
  BOOST_TEST(origins() == 1U);  // what came stays
}

BOOST_FIXTURE_TEST_CASE(numbers_that_never_come_cost_few_snapshots, Creator) {
  publish(1, 1);
  word = in_run();
  word->last_seq = std::uint64_t{1} << 47U;
  word->coverage = {{kLiarsOrigin, word->last_seq, {}}};
  answer = Answer::kOwnState;
  step(120s);
  BOOST_TEST(requests > 0U);
  BOOST_TEST(requests < 10U);
}

// A member that wants another run does not give the state of its own.
BOOST_FIXTURE_TEST_CASE(a_larger_run_that_is_claimed_and_not_given_lets_members_give_theirs,
                        Creator) {
  const Bytes request = encode(PieceRequest{Content::kState, run.info()->id, 0, 0});
  word = in_run();
  word->run = 99;
  word->examples = 1'000'000;
  answer = Answer::kNothing;
  int given = 0;
  for (int second = 0; second < 300; ++second) {
    step(1s);
    given += run.on_request(3, request, now).size() > 1 ? 1 : 0;
  }
  BOOST_TEST(requests > 2U);
  BOOST_TEST(given > 180);
}

// That a request failed an hour ago says nothing of one that fails now.
BOOST_FIXTURE_TEST_CASE(what_failed_long_ago_is_forgotten, Creator) {
  word = in_run();
  word->history_size = 10;
  word->first_point = 9;
  word->points.resize(1);
  until([&] { return requests == 1; });
  word = in_run();
  step(20min);
  requests = 0;
  word->run = 99;  // it comes from another island, whose run is the larger one
  word->examples = 1'000'000;
  step(60s);
  BOOST_TEST(requests > 5U);
}

BOOST_AUTO_TEST_CASE(nobody_speaks_for_an_origin_that_is_heard) {
  Lone node;
  node.run.set_members({{kLiar, 5, 0, false}, {3, 6, 0, false}}, node.now, node.out);
  node.begin();
  Status honest = node.in_run();
  honest.origin = 33;
  honest.number = 1;
  node.receive(encode_status(honest)[0], 3);
  Status lie = node.in_run();
  lie.coverage = {{33, std::uint64_t{1} << 47U, {}}};
  node.say(lie);
  BOOST_TEST(node.run.replica()->known_last(33) == 0U);
  node.now += 3s;  // not heard any more: others may know better
  node.say(lie);
  BOOST_TEST(node.run.replica()->known_last(33) == std::uint64_t{1} << 47U);
}

BOOST_AUTO_TEST_CASE(requests_for_more_than_can_be_lost_are_not_served) {
  Lone node;
  node.run.set_members({{kLiar, 5, 0, false}, {3, 6, 0, false}}, node.now, node.out);
  node.begin();
  node.say(node.in_run());
  for (std::uint64_t seq = 1; seq <= 200; ++seq) node.publish(seq, 1);
  node.carry_out();
  const Bytes nack = encode(Nack{node.run.info()->id, kLiarsOrigin, {{1, 200}}});
  node.sent = 0;
  for (int i = 0; i < 200; ++i) node.receive(nack);
  node.carry_out();
  BOOST_TEST(node.sent == 2'000U);
  node.now += 100ms;
  for (int i = 0; i < 200; ++i) node.receive(nack);
  node.carry_out();
  BOOST_TEST(node.sent == 3'000U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
