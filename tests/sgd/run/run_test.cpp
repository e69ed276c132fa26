// Tests one Run, alone or with a faulty peer whose messages are well formed but false.
#include "sgd/run/run.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "sgd/run/messages/bootstrap_message.hpp"
#include "tests/sgd/run/toy_run.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(run)

namespace {

using namespace std::chrono_literals;

constexpr PeerId kSelf = 1;
constexpr PeerId kFaulty = 2;
constexpr OriginId kFaultyOrigin = 22;
constexpr std::chrono::milliseconds kTick = 20ms;

/// Returns constants with one column that is centred and scaled.
RunConstants standardized() {
  RunConstants standardized = toy_constants();
  standardized.feature_scale = {1.0F, 0.5F};
  standardized.feature_mean = {0.0F, 293.0F};
  return standardized;
}

LocalData local_data() {
  return {.has_train = true,
          .constants = toy_constants(),
          .standardized = standardized(),
          .nonzeros = 500'000};
}

BootstrapMessage make_bootstrap_message(const RunConstants& constants) {
  BootstrapMessage bootstrap_message;
  bootstrap_message.spec.id = 7;
  bootstrap_message.spec.initial_members = {kSelf, kFaulty};
  bootstrap_message.constants_hash = hash_constants(constants);
  return bootstrap_message;
}

/// One node whose workers do nothing, and a faulty peer that started before it.
struct SingleNode {
  explicit SingleNode(const RunSettings& settings = {})
      : run({.settings = settings, .explicit_settings = {{"expect", "1"}}}, kSelf, 10, 3, now) {
    run.set_members({{kFaulty, 5, 0, false}}, now, out);
  }

  void load() {
    run.on_data_loaded(local_data(), now, out);
    step(0ms);
  }
  /// Creates a run.
  void begin() {
    load();
    until([&] { return run.spec() != nullptr; });
  }
  /// Advances time in ticks. The faulty peer sends `repeated_heartbeat` every 100 ms.
  void step(std::chrono::milliseconds time) {
    for (const Instant end = now + time;; now += kTick) {
      if (repeated_heartbeat && now >= next_heartbeat_at) {
        next_heartbeat_at = now + 100ms;
        send_heartbeat(*repeated_heartbeat);
      }
      if (pending_timeout && now >= pending_timeout->second) {
        run.on_response(std::exchange(pending_timeout, std::nullopt)->first, std::nullopt, now,
                        out);
      }
      run.on_tick(now, out);
      process_outbox();
      if (now >= end) return;
    }
  }
  /// Advances time until `is_done` returns true, for at most 8 minutes. Returns the elapsed time.
  std::chrono::nanoseconds until(const std::function<bool()>& is_done) {
    const Instant begin = now;
    while (!is_done() && now - begin < 8min) step(kTick);
    return now - begin;
  }
  void send_heartbeat(Heartbeat heartbeat) {
    heartbeat.number = ++number;
    for (const Bytes& bytes : encode_heartbeat(heartbeat)) receive(bytes);
  }
  /// Returns a heartbeat of the faulty peer that claims to train in the node's run.
  [[nodiscard]] Heartbeat in_run() const { return make_heartbeat(run.spec()->id, kFaultyOrigin); }
  void receive(const Bytes& bytes, PeerId from = kFaulty) {
    run.on_datagram(from, bytes, now, out);
  }
  void publish(std::uint64_t seq, std::int64_t updates) {
    receive(make_updates_delta({run.spec()->id, kFaultyOrigin, seq}, updates));
  }
  void process_outbox() {
    while (!out.events.empty() || !out.requests.empty()) {
      RunOutbox batch = std::move(out);
      out = {};
      for (const RunEvent& event : batch.events) {
        events.push_back(event.type);
        if (event.type == RunEventType::kEvaluate)
          run.on_evaluated({.number = event.evaluation->number, .objective = 0.5}, now, out);
        if (event.type == RunEventType::kStopTraining) run.on_workers_stopped(nullptr, now, out);
      }
      for (const PeerRequest& request : batch.requests) {
        ++requests;
        if (response == Response::kRefusal)
          run.on_response(request.token, Donor::absent_response(), now, out);
        if (response == Response::kEchoSnapshot) {
          run.on_response(request.token, run.on_request(kSelf, request.bytes, now), now, out);
        }
        if (response == Response::kDataSummary) {
          Donor donor(1, 0);
          const Bytes chunk = donor.on_request(
              kSelf, *decode<ChunkRequest>(request.bytes), [this] { return summary; }, now);
          run.on_response(request.token, chunk, now, out);
        }
        if (response == Response::kTimeout) pending_timeout = {request.token, now + 10s};
      }
      sent += batch.datagrams.size();
    }
    sent += out.datagrams.size();
    out = {};
  }
  [[nodiscard]] std::uint64_t rejected(Rejection reason) const {
    return run.peers().rejections_from(kFaulty)[static_cast<std::size_t>(reason)];
  }
  [[nodiscard]] std::size_t origins() const { return run.replica()->version_vector().size(); }

  Instant now = Instant(1'000s);
  RunOutbox out;
  Run run;
  std::optional<Heartbeat> repeated_heartbeat;
  Instant next_heartbeat_at{};
  std::uint64_t number = 0;
  /// The faulty peer's response to every TCP request. It can refuse, echo the node's own response,
  /// send `summary`, or let the request time out.
  enum class Response : std::uint8_t { kRefusal, kEchoSnapshot, kDataSummary, kTimeout };
  Response response = Response::kRefusal;
  Bytes summary;
  /// The token and the deadline of the request that will time out.
  std::optional<std::pair<std::uint64_t, Instant>> pending_timeout;
  std::vector<RunEventType> events;
  std::size_t requests = 0;
  std::size_t sent = 0;
};

/// A SingleNode that has created a run.
struct Creator : SingleNode {
  explicit Creator(const RunSettings& settings = {}) : SingleNode(settings) { begin(); }
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_run_uses_the_standardized_columns_of_its_creator, Creator) {
  BOOST_CHECK(run.spec()->constants == standardized());
}

// The creator may have left the columns unchanged, for example with --l1.
BOOST_AUTO_TEST_CASE(an_initial_member_adopts_the_columns_of_the_creator) {
  for (const RunConstants& creators : {toy_constants(), standardized()}) {
    SingleNode node;
    node.load();
    node.receive(encode(make_bootstrap_message(creators)));
    BOOST_CHECK(node.run.spec() != nullptr && node.run.spec()->constants == creators);
  }
}

// The leader's history row may have arrived before the deltas that it was evaluated on.
BOOST_AUTO_TEST_CASE(history_rows_newer_than_the_checkpoint_are_dropped) {
  Creator before;
  Snapshot saved{*before.run.spec(), before.run.state(before.now)};
  saved.state.history = {{.updates = 0, .test_loss = 0.3}, {.updates = 65, .test_loss = 0.2}};
  saved.state.best_model = BestModel{1, saved.state.replica.sums};
  SingleNode after;
  after.run.set_checkpoint(std::move(saved));
  after.begin();
  BOOST_TEST(after.run.history().size() == 1U);
  BOOST_TEST(!after.run.state(after.now).best_model.has_value());
}

BOOST_AUTO_TEST_CASE(a_long_stop_reason_is_truncated_at_a_character_boundary) {
  for (const auto& [letter, length] : {std::pair{"\u00fc", 39U}, {"\u20ac", 39U}, {"x", 40U}}) {
    Creator node;
    node.run.request_stop(std::string(39, 'a') + letter + "more", node.now, node.out);
    BOOST_TEST(node.run.stop_order()->reason.size() == length);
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
  BOOST_TEST(rejected(Rejection::kBadMessage) == 4U);
  BOOST_CHECK(run.peers().rejections() == run.peers().rejections_from(kFaulty));
  BOOST_TEST(run.replica()->digest() == 0U);
  BOOST_TEST(run.history().empty());
}

BOOST_AUTO_TEST_CASE(a_shard_whose_summary_is_unavailable_or_invalid_is_left_out) {
  for (const bool is_served : {false, true}) {
    SingleNode node({.is_sharded = true});
    DataSummary local{.rows = 10,
                      .fingerprint = 3,
                      .labels = {-1, 1},
                      .features = {4, 2},
                      .frequency = {9, 5},
                      .mean_square = {0.5, 0.25}};
    DataSummary forged = local;
    forged.fingerprint = 4;
    forged.rows = (std::uint64_t{1} << 40U) - 1;
    forged.mean_square[1] = 9e299;
    node.summary = encode(forged);
    node.response = is_served ? SingleNode::Response::kDataSummary : SingleNode::Response::kTimeout;
    node.repeated_heartbeat = Heartbeat{};
    node.repeated_heartbeat->has_train = node.repeated_heartbeat->is_loaded =
        node.repeated_heartbeat->has_shard = true;
    LocalData data = local_data();
    data.constants.reset();
    data.summary = std::make_shared<const DataSummary>(local);
    node.run.on_data_loaded(std::move(data), node.now, node.out);
    const auto took = node.until([&] { return node.run.spec() != nullptr; });
    BOOST_TEST((took < 100s));
    BOOST_TEST_REQUIRE(node.run.spec() != nullptr);
    BOOST_TEST(node.run.spec()->constants.rows == 10U);
    BOOST_TEST((node.run.spec()->initial_members == std::vector<PeerId>{kSelf}));
  }
}

BOOST_AUTO_TEST_CASE(the_next_member_stops_and_finishes_a_run_whose_leader_is_inactive) {
  Creator node({.updates = 500});
  node.repeated_heartbeat = node.in_run();
  node.repeated_heartbeat->has_test = false;
  node.step(200ms);
  BOOST_TEST(node.run.leader() == kFaulty);
  node.publish(1, 600);
  // History rows do not count as activity on the termination.
  const auto add_row_until_done = [&] {
    node.repeated_heartbeat->recent_rows.resize(1);
    node.repeated_heartbeat->first_recent_row = node.run.history().size();
    node.repeated_heartbeat->history_size = node.repeated_heartbeat->first_recent_row + 1;
    return node.run.phase() == Phase::kDone;
  };
  BOOST_TEST((node.until(add_row_until_done) < 40s));
  BOOST_TEST((node.run.unreached() == std::vector<PeerId>{kFaulty}));
  BOOST_TEST(std::ranges::count(node.events, RunEventType::kLeaderBypassed) == 1);
  BOOST_TEST(std::ranges::count(node.events, RunEventType::kUpload) == 1);
}

// Joining would discard the checkpoint's work. A snapshot of such a run is refused with a reason.
BOOST_AUTO_TEST_CASE(a_member_with_a_checkpoint_does_not_join_an_unrelated_run) {
  const BootstrapMessage bootstrap_message = make_bootstrap_message(toy_constants());
  for (const bool has_checkpoint : {false, true}) {
    SingleNode node;
    if (has_checkpoint) {
      Snapshot checkpoint;
      checkpoint.spec.id = 5;
      checkpoint.spec.constants = toy_constants();
      checkpoint.state.replica.sums = SharedSums(checkpoint.spec.layout()).snapshot();
      node.run.set_checkpoint(std::move(checkpoint));
    }
    node.load();
    node.receive(encode(bootstrap_message));
    const bool is_in_it =
        node.run.spec() != nullptr && node.run.spec()->id == bootstrap_message.spec.id;
    BOOST_TEST(is_in_it == !has_checkpoint);
  }
}

BOOST_AUTO_TEST_CASE(an_overflow_names_its_feature) {
  Creator node;
  const SumsLayout layout = node.run.spec()->layout();
  SharedSums& sums = node.run.replica()->sums();
  while (sums.overflowed_index() < 0) sums.add({layout.cell_count() - 1, kMaxSumDelta});
  PendingDelta pending(layout);
  pending.add_scalar(SumsLayout::kUpdatesCell, 1);
  node.run.flush(pending, node.now, node.out);
  BOOST_TEST(node.out.events.at(0).detail.contains("feature 2 "));
}

BOOST_FIXTURE_TEST_CASE(an_unavailable_report_does_not_block_fetching_the_best_model, Creator) {
  Heartbeat heartbeat = in_run();
  heartbeat.final_record_id = 9;
  send_heartbeat(heartbeat);
  heartbeat.final_record_id = 0;  // the peer has abandoned that record
  heartbeat.recent_rows = {{.updates = 1}};
  heartbeat.history_size = 1;
  heartbeat.best_row = 0;
  send_heartbeat(heartbeat);
  run.on_tick(now, out);
  BOOST_CHECK(decode<ChunkRequest>(out.requests.at(0).bytes)->kind == TransferKind::kBestModel);
}

BOOST_AUTO_TEST_CASE(a_bootstrap_message_for_regression_is_ignored_by_a_member_with_class_labels) {
  BootstrapMessage bootstrap_message = make_bootstrap_message(toy_constants());
  bootstrap_message.spec.settings.loss = Loss::kSquared;
  SingleNode node;
  node.load();
  node.receive(encode(bootstrap_message));
  BOOST_TEST(node.run.spec() == nullptr);
}

// Near the update limit, a node waits for the updates of other trainers, but not of a silent
// trainer.
BOOST_AUTO_TEST_CASE(a_silent_member_that_claims_to_train_does_not_block_the_feeder) {
  Creator node({.updates = 20'000});
  Heartbeat forged = node.in_run();
  forged.has_test = false;
  forged.rate = std::uint64_t{1} << 47U;
  forged.last_seq = std::uint64_t{1} << 40U;
  node.send_heartbeat(forged);
  RowQueue queue(1'024);
  PendingDelta pending(node.run.spec()->layout());
  const auto train = [&] {  // a hundred rows a tick
    static_cast<void>(node.run.feed(queue, node.now));
    for (std::uint32_t done = 0; done < 100;) {
      const auto rows = queue.pop();
      if (!rows) break;
      pending.add_scalar(SumsLayout::kUpdatesCell, rows->count);
      done += rows->count;
    }
    node.run.flush(pending, node.now, node.out);
    node.process_outbox();
    return node.run.stop_order().has_value();
  };
  BOOST_TEST((node.until(train) < 30s));
  BOOST_TEST(node.run.replica()->sums().updates() >= 20'000U);
}

BOOST_FIXTURE_TEST_CASE(a_forged_heartbeat_number_hides_the_real_member_only_briefly, Creator) {
  send_heartbeat(in_run());
  Heartbeat forged = in_run();
  forged.number = ByteReader::kMaxCounter;
  forged.rate = 1;
  receive(encode_heartbeat(forged)[0]);
  BOOST_TEST_REQUIRE(run.peers().find_heartbeat(kFaulty) != nullptr);
  BOOST_TEST(run.peers().find_heartbeat(kFaulty)->rate == 1U);
  send_heartbeat(in_run());  // looks like a reordered heartbeat
  BOOST_TEST(run.peers().find_heartbeat(kFaulty)->rate == 1U);
  repeated_heartbeat = in_run();
  step(3s);
  BOOST_TEST(run.peers().find_heartbeat(kFaulty)->rate == 0U);
}

BOOST_FIXTURE_TEST_CASE(origins_that_exist_only_in_a_forged_heartbeat_are_forgotten, Creator) {
  publish(1, 1);
  Heartbeat heartbeat = in_run();
  for (OriginId origin = 1'000; origin < 9'000; ++origin.bits)
    heartbeat.version_vector.push_back({origin, 1, {}});
  send_heartbeat(heartbeat);
  BOOST_TEST(origins() == Replica::kMaxOrigins);
  run.set_members({}, now, out);
  step(200ms);
  BOOST_TEST(origins() == 1U);  // the origin that sent a delta remains
}

BOOST_FIXTURE_TEST_CASE(deltas_that_never_arrive_cause_few_snapshot_requests, Creator) {
  publish(1, 1);
  repeated_heartbeat = in_run();
  repeated_heartbeat->last_seq = std::uint64_t{1} << 47U;
  repeated_heartbeat->version_vector = {{kFaultyOrigin, repeated_heartbeat->last_seq, {}}};
  response = Response::kEchoSnapshot;
  step(120s);
  BOOST_TEST(requests > 0U);
  BOOST_TEST(requests < 10U);
}

// A member that targets another run serves no snapshots of its current run.
BOOST_FIXTURE_TEST_CASE(
    a_member_still_serves_snapshots_while_a_larger_run_is_advertised_but_unavailable, Creator) {
  const Bytes request = encode(ChunkRequest{TransferKind::kSnapshot, run.spec()->id, 0, 0});
  repeated_heartbeat = in_run();
  repeated_heartbeat->run = 99;
  repeated_heartbeat->updates = 1'000'000;
  response = Response::kTimeout;
  int served = 0;
  for (int second = 0; second < 300; ++second) {
    step(1s);
    served += run.on_request(3, request, now).size() > 1 ? 1 : 0;
  }
  BOOST_TEST(requests > 2U);
  BOOST_TEST(served > 180);
}

// A request that failed 20 minutes ago must not lengthen the backoff for a new failure.
BOOST_FIXTURE_TEST_CASE(old_request_failures_are_forgotten, Creator) {
  repeated_heartbeat = in_run();
  repeated_heartbeat->history_size = 10;
  repeated_heartbeat->first_recent_row = 9;
  repeated_heartbeat->recent_rows.resize(1);
  until([&] { return requests == 1; });
  repeated_heartbeat = in_run();
  step(20min);
  requests = 0;
  repeated_heartbeat->run = 99;  // the peer now comes from another partition with a larger run
  repeated_heartbeat->updates = 1'000'000;
  step(60s);
  BOOST_TEST(requests > 5U);
}

BOOST_AUTO_TEST_CASE(claims_about_an_origin_are_ignored_while_its_owner_sends_heartbeats) {
  SingleNode node;
  node.run.set_members({{kFaulty, 5, 0, false}, {3, 6, 0, false}}, node.now, node.out);
  node.begin();
  Heartbeat honest = node.in_run();
  honest.origin = 33;
  honest.number = 1;
  node.receive(encode_heartbeat(honest)[0], 3);
  Heartbeat forged = node.in_run();
  forged.version_vector = {{33, std::uint64_t{1} << 47U, {}}};
  node.send_heartbeat(forged);
  BOOST_TEST(node.run.replica()->highest_known(33) == 0U);
  node.now += 3s;  // the owner is silent now, so other members are believed
  node.send_heartbeat(forged);
  BOOST_TEST(node.run.replica()->highest_known(33) == std::uint64_t{1} << 47U);
}

BOOST_AUTO_TEST_CASE(retransmissions_are_rate_limited) {
  SingleNode node;
  node.run.set_members({{kFaulty, 5, 0, false}, {3, 6, 0, false}}, node.now, node.out);
  node.begin();
  node.send_heartbeat(node.in_run());
  for (std::uint64_t seq = 1; seq <= 200; ++seq) node.publish(seq, 1);
  node.process_outbox();
  const Bytes nack = encode(Nack{node.run.spec()->id, kFaultyOrigin, {{1, 200}}});
  node.sent = 0;
  for (int i = 0; i < 200; ++i) node.receive(nack);
  node.process_outbox();
  BOOST_TEST(node.sent == 2'000U);
  node.now += 100ms;
  for (int i = 0; i < 200; ++i) node.receive(nack);
  node.process_outbox();
  BOOST_TEST(node.sent == 3'000U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
