// Tests one Run, alone or with a faulty peer whose messages are well formed but false.
#include "sgd/cluster/run.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/sgd/cluster/toy_member.hpp"
#include "tests/support/function_ref.hpp"
#include "tests/support/warnings.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(run)

namespace {

using namespace std::chrono_literals;

constexpr PeerId kSelf = 1;
constexpr PeerId kFaulty = 2;
constexpr OriginId kFaultyOrigin = 22;
constexpr std::chrono::milliseconds kTick = 20ms;

LocalData local_data() {
  LocalData data = toy_data();
  data.has_test = false;
  return data;
}

/// Returns the first snapshot of a run that the faulty peer has created from `data`.
Snapshot make_first_snapshot(const LocalData& data = local_data()) {
  return build_first_snapshot({.id = 7,
                               .settings = {},
                               .initial_members = {kSelf, kFaulty},
                               .data = std::make_shared<const LocalData>(data),
                               .summaries = {data.summary}})
      .value();
}

/// One node whose workers do nothing, and a faulty peer that started before it.
struct SingleNode {
  explicit SingleNode(RunOptions options = {}) : run(std::move(options), kSelf, 10, 3, now) {
    run.set_members({{.id = kFaulty, .start_time = 5, .name = "faulty"}}, now, out);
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
      if (now >= timeout_at && !silent.expired()) silent.lock()->close(now);
      if (const auto from = forwarded.lock(); from && from->has_body() && !reader.expired()) {
        carry_body(*from, *std::exchange(reader, {}).lock(), now);
      }
      run.on_tick(now, out);
      process_outbox();
      if (now >= end) return;
    }
  }
  /// Advances time until `is_done` returns true, for at most 8 minutes. Returns the elapsed time.
  std::chrono::nanoseconds until(FunctionRef<bool()> is_done) {
    const Instant begin = now;
    while (!is_done() && now - begin < 8min) step(kTick);
    return now - begin;
  }
  void send_heartbeat(Heartbeat heartbeat) {
    heartbeat.number = ++number;
    for (const Bytes& bytes : encode_heartbeat(heartbeat)) receive(bytes);
  }
  /// Returns a heartbeat of the faulty peer that claims to train in the node's run.
  [[nodiscard]] Heartbeat in_run() const {
    Heartbeat heartbeat = make_heartbeat(run.spec()->id, kFaultyOrigin);
    heartbeat.job_key = run.state()->job_key();
    return heartbeat;
  }
  /// Lets the faulty peer announce and serve the run of `snapshot` for a second.
  void offer(const Snapshot& snapshot) {
    repeated_heartbeat = make_heartbeat(snapshot.spec.id, kFaultyOrigin);
    response = Response::kObject;
    object = encode(snapshot);
    BOOST_REQUIRE(!object.empty());
    step(1s);
  }
  [[nodiscard]] Snapshot copy_checkpoint() {
    return decode<Snapshot>(run.try_copy_checkpoint(now).value().encode()).value();
  }
  void drive_workers() {
    static_cast<void>(run.drive_workers(*workers, {.can_send = [] { return true; }}, now, out));
  }
  void handle(const RunEvent& event) {
    events.push_back(event);
    if (const auto* evaluate = std::get_if<command::Evaluate>(&event)) {
      run.on_evaluated({.number = evaluate->request.number, .objective = 0.5}, now, out);
    } else if (std::holds_alternative<command::StartWorkers>(event)) {
      workers.emplace(run.spec()->layout(), 1, /*has_rounds=*/false, [] {});
    } else if (std::holds_alternative<command::StopWorkers>(event)) {
      run.on_workers_stopped(*workers, now, out);
    }
  }
  void receive(const Bytes& bytes, PeerId from = kFaulty) {
    run.on_datagram(from, bytes, now, out);
  }
  void publish(std::uint64_t seq, std::int64_t updates) {
    receive(make_updates_delta({run.spec()->id, kFaultyOrigin, seq}, updates));
  }
  void respond(const RpcMessage& request) {
    const auto rpc_stream = request.rpc_stream.lock();
    if (response == Response::kTimeout) {
      silent = rpc_stream;
      timeout_at = now + 10s;
    } else if (response == Response::kForward) {
      reader = rpc_stream;
      forwarded = donor_run->on_request(kSelf, request.head, now);
    } else {
      if (response == Response::kObject) {
        rpc_stream->receive(object, now);
        rpc_stream->receive({}, now);
      }
      rpc_stream->close(now);
    }
  }
  void process_outbox() {
    while (!out.events.empty() || !out.requests.empty() || !out.jobs.empty()) {
      RunOutbox batch = std::move(out);
      out = {};
      for (const RunEvent& event : batch.events) handle(event);
      jobs += batch.jobs.size();
      for (RunJob& job : batch.jobs) job()(now, out);
      for (const PeerRequest& request : batch.requests) {
        ++requests;
        respond(request.message);
      }
      sent += batch.datagrams.size();
    }
    sent += out.datagrams.size();
    out = {};
  }
  [[nodiscard]] std::uint64_t rejected(Rejection reason) const {
    return run.local().peers().rejections()[static_cast<std::size_t>(reason)];
  }
  [[nodiscard]] std::size_t origins() const {
    return run.state()->replica().version_vector().size();
  }

  Instant now = Instant(1'000s);
  RunOutbox out;
  Run run;
  std::optional<Heartbeat> repeated_heartbeat;
  Instant next_heartbeat_at{};
  std::uint64_t number = 0;
  /// The faulty peer's response to every TCP request. It can refuse, pass on the response of
  /// `donor_run`, send `object`, or let the request time out.
  enum class Response : std::uint8_t { kRefusal, kForward, kObject, kTimeout };
  Response response = Response::kRefusal;
  Run* donor_run = &run;
  Bytes object;
  std::weak_ptr<RpcStream> silent;  ///< The request that fails at `timeout_at`.
  Instant timeout_at{};
  std::weak_ptr<RpcStream> reader;  ///< The request that gets the response of `forwarded`.
  std::weak_ptr<RpcStream> forwarded;
  std::optional<WorkerChannel> workers;
  std::vector<RunEvent> events;
  std::size_t jobs = 0;
  std::size_t requests = 0;
  std::size_t sent = 0;
};

/// A SingleNode that has created a run.
struct Creator : SingleNode {
  explicit Creator(const JobOptions& job = {}) : SingleNode({.job = job}) { begin(); }
};

}  // namespace

// The creator may have scaled the columns in another way, for example because of --init.
BOOST_AUTO_TEST_CASE(a_member_encodes_its_rows_again_only_if_the_run_has_another_encoding) {
  for (const bool is_other : {false, true}) {
    Snapshot snapshot = make_first_snapshot();
    if (is_other) {
      snapshot.spec.constants.feature_scale = {1.0F, 0.5F};
      snapshot.spec.constants.feature_mean = {0.0F, 293.0F};
    }
    SingleNode node;
    node.load();
    node.offer(snapshot);
    BOOST_TEST(node.run.is_training() == !is_other);
    BOOST_TEST(count_events<command::EncodeRows>(node.events) == (is_other ? 1U : 0U));
  }
}

// The coordinator's history row may have arrived before the deltas that it was evaluated on.
BOOST_AUTO_TEST_CASE(history_rows_newer_than_the_checkpoint_are_dropped) {
  Creator before;
  Snapshot saved = before.copy_checkpoint();
  saved.state.history = {{.updates = 0, .test_loss = 0.3}, {.updates = 65, .test_loss = 0.2}};
  SingleNode after;
  after.run.set_checkpoint(std::move(saved));
  after.begin();
  BOOST_TEST(after.run.history().size() == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_snapshot_that_does_not_decode_is_reported, SingleNode) {
  repeated_heartbeat = make_heartbeat(7, kFaultyOrigin);
  response = Response::kObject;
  object = Bytes(100, std::byte{0xff});
  load();
  step(1s);
  BOOST_TEST(count_events<notice::InvalidObject>(events) > 0U);
}

BOOST_FIXTURE_TEST_CASE(malformed_messages_change_nothing_and_are_counted, Creator) {
  publish(0, 1);
  publish(1, -1);
  for (const int type : {2, 3, 5, 200}) {
    receive(Bytes{static_cast<std::byte>(type), std::byte{1}});
  }
  BOOST_TEST(rejected(Rejection::kBadHeader) == 1U);
  BOOST_TEST(rejected(Rejection::kValueOutOfRange) == 1U);
  BOOST_TEST(rejected(Rejection::kBadMessage) == 4U);
  BOOST_TEST(run.state()->replica().digest() == 0U);
  BOOST_TEST(run.history().empty());
}

BOOST_AUTO_TEST_CASE(no_run_starts_without_a_shard_whose_summary_is_unavailable_or_invalid) {
  for (const bool is_served : {false, true}) {
    SingleNode node({.job = {.expect = 2, .is_sharded = true}, .join_timeout = 30s});
    DataSummary local{.columns = {.rows = 10, .features = {{2, 0.5F}, {4, 0.25F}}},
                      .labels = {.classes = {{-1, 5, 5}, {1, 5, 5}}},
                      .fingerprint = 3};
    DataSummary forged = local;
    forged.fingerprint = 4;
    forged.columns.rows = (std::uint64_t{1} << 40U) - 1;
    node.object =
        encode(PartialSum{{{1}}, {.summaries = {std::make_shared<const DataSummary>(forged)}}},
               ReduceRequest{.kind = ReduceKind::kStatistics}, ReduceFormat());
    node.response = is_served ? SingleNode::Response::kObject : SingleNode::Response::kTimeout;
    LocalData data = local_data();
    data.shard = ShardKey{local.fingerprint, local.rows()};
    data.summary = std::make_shared<const DataSummary>(local);
    LocalMember twin(node.run.local().options(), kFaulty, 5, 1, node.now);
    twin.set_data(data);
    node.repeated_heartbeat = make_defining_heartbeat(twin);
    node.repeated_heartbeat->shard = ShardKey{forged.fingerprint, forged.columns.rows};
    node.run.on_data_loaded(std::move(data), node.now, node.out);
    BOOST_TEST((node.until([&] { return node.run.has_left(); }) < 40s));
    BOOST_TEST(node.run.spec() == nullptr);
    BOOST_TEST(last_event<command::LeaveTimedOut>(node.events)
                   .reason.contains(is_served ? "faulty to provide a shard"
                                              : "from faulty; TCP requests"));
  }
}

BOOST_AUTO_TEST_CASE(the_next_member_stops_and_finishes_a_run_whose_coordinator_is_inactive) {
  Creator node({.updates = 500});
  node.repeated_heartbeat = node.in_run();
  node.repeated_heartbeat->has_test = false;
  node.step(200ms);
  BOOST_TEST(node.run.status(node.now).coordinator == kFaulty);
  node.publish(1, 600);
  // History rows do not count as activity on the termination.
  const auto add_row_until_done = [&] {
    node.repeated_heartbeat->running->recent_rows.resize(1);
    node.repeated_heartbeat->running->history_size = node.run.history().size() + 1;
    return node.run.phase() == Phase::kDone;
  };
  BOOST_TEST((node.until(add_row_until_done) < 40s));
  BOOST_TEST(node.run.confirmation().lost == std::vector<std::string>{"faulty"});
  BOOST_TEST(find_warnings(node.events, "coordinator_skipped").size() == 1U);
  BOOST_TEST(count_events<command::ExportModel>(node.events) == 1U);
}

// Joining would discard the checkpoint's work. A snapshot of such a run is refused with a reason.
BOOST_FIXTURE_TEST_CASE(a_member_with_a_checkpoint_does_not_join_an_unrelated_run, SingleNode) {
  run.set_checkpoint(make_toy_snapshot(5));
  load();
  offer(make_first_snapshot());
  BOOST_TEST(run.spec() == nullptr);
  BOOST_TEST(
      last_event<command::LeaveRefused>(events).reason.starts_with("the checkpoint in --state"));
  BOOST_TEST(run.has_left());
}

BOOST_AUTO_TEST_CASE(the_join_timeout_counts_from_the_last_progress_of_a_loading_member) {
  SingleNode node({.job = {.expect = 2}, .join_timeout = 5s});
  node.repeated_heartbeat = make_loading_heartbeat();
  node.load();
  for (int second = 0; second < 60; ++second) {
    ++node.repeated_heartbeat->progress;
    node.step(1s);
  }
  BOOST_TEST(node.run.wait().value().text == "faulty to load its data");
  BOOST_TEST((node.until([&] { return node.run.has_left(); }) <= 5s));
  BOOST_TEST(count_events<command::LeaveTimedOut>(node.events) == 1U);
}

BOOST_AUTO_TEST_CASE(the_join_timeout_limits_a_run_in_which_nobody_trains) {
  SingleNode node({.join_timeout = 20s});
  node.begin();
  node.repeated_heartbeat = node.in_run();
  node.step(kStallDelay + 1s);
  BOOST_TEST(node.run.wait().value().text == "updates from faulty");
  node.publish(1, 10);
  node.step(kStallDelay - 1s);
  BOOST_TEST(!node.run.wait());
  node.step(22s);
  BOOST_TEST(count_events<command::LeaveTimedOut>(node.events) == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_run_of_another_job_is_reported_once_and_has_no_effect, Creator) {
  repeated_heartbeat = in_run();
  repeated_heartbeat->run = 99;
  repeated_heartbeat->job_key += 1;
  repeated_heartbeat->running->updates = 1'000'000;
  set_phase(*repeated_heartbeat, Phase::kDone);
  repeated_heartbeat->ending->stop = StopOrder{1'000'000, kFaulty, StopReason::kEpochs};
  repeated_heartbeat->ending->final_record_id = 9;
  step(10s);
  BOOST_TEST(find_warnings(events, "run_ignored").size() == 1U);
  BOOST_TEST(requests == 0U);
  BOOST_CHECK(run.lifecycle().state() == Lifecycle::State::kTraining);
}

BOOST_AUTO_TEST_CASE(the_last_member_out_exports_a_model_if_it_has_trained) {
  for (const bool has_trained : {false, true}) {
    Creator node;
    if (has_trained) node.publish(1, 10);
    node.run.set_members({}, node.now, node.out);
    node.run.leave(node.now, node.out);
    BOOST_TEST(
        (node.until([&] { return node.run.has_left() && !node.run.is_ending_alone(); }) < 1s));
    BOOST_TEST(count_events<command::ExportModel>(node.events) == (has_trained ? 1U : 0U));
    BOOST_TEST(!node.copy_checkpoint().state.stop);  // A restart continues the run.
  }
}

BOOST_AUTO_TEST_CASE(a_large_snapshot_is_encoded_and_decoded_in_jobs) {
  SingleNode donor({.max_inline_bytes = 1});
  donor.begin();
  BOOST_TEST(donor.jobs == 1U);
  donor.publish(1, 10);
  SingleNode joiner({.max_inline_bytes = 1});
  joiner.load();
  joiner.response = SingleNode::Response::kForward;
  joiner.donor_run = &donor.run;
  joiner.repeated_heartbeat = donor.in_run();
  joiner.now = donor.now;
  joiner.until([&] {
    donor.step(kTick);
    return joiner.run.is_training();
  });
  BOOST_TEST_REQUIRE(joiner.run.is_training());
  BOOST_TEST(joiner.run.state()->replica().digest() == donor.run.state()->replica().digest());
  BOOST_TEST(donor.jobs == 2U);
  BOOST_TEST(joiner.jobs == 2U);
}

BOOST_AUTO_TEST_CASE(an_overflow_names_its_feature) {
  Creator node;
  const SumsLayout layout = node.run.spec()->layout();
  auto& sums = const_cast<SharedSums&>(node.run.state()->replica().sums());
  while (sums.overflowed_index() < 0) sums.add({layout.cell_count() - 1, kMaxSumDelta});
  node.workers->pending.scalars().add(SumsLayout::kUpdatesCell, 1);
  node.drive_workers();
  BOOST_TEST(
      std::get<std::string>(find_warnings(node.out.events, "overflow").at(0).fields[0].second)
          .contains("feature 2 "));
  BOOST_TEST(node.run.stop_order().value().text() == "overflow");
}

BOOST_FIXTURE_TEST_CASE(a_member_does_not_train_a_regression_on_class_labels, SingleNode) {
  Snapshot snapshot = make_first_snapshot();
  snapshot.spec.settings.loss = Loss::kSquared;
  snapshot.spec.constants.labels = LabelEncoding::regression();
  snapshot.spec.constants.class_rows.clear();
  load();
  offer(snapshot);
  BOOST_TEST(!run.is_training());
  BOOST_TEST(count_events<command::EncodeRows>(events) == 1U);
}

// Near the update limit, a node waits for the updates of other trainers, but not of a silent
// trainer.
BOOST_AUTO_TEST_CASE(a_silent_member_that_claims_to_train_does_not_block_the_feeder) {
  Creator node({.updates = 20'000});
  Heartbeat forged = node.in_run();
  forged.has_test = false;
  forged.running->rate = std::uint64_t{1} << 47U;
  forged.running->last_seq = std::uint64_t{1} << 40U;
  node.send_heartbeat(forged);
  RowQueue& queue = node.workers->queue;
  PendingDelta& pending = node.workers->pending;
  const auto train = [&] {  // a hundred rows a tick
    for (std::uint32_t done = 0; done < 100;) {
      const auto rows = queue.pop();
      if (!rows) break;
      pending.scalars().add(SumsLayout::kUpdatesCell, rows->count);
      done += rows->count;
    }
    if (node.run.is_training()) node.drive_workers();
    node.process_outbox();
    return node.run.stop_order().has_value();
  };
  BOOST_TEST((node.until(train) < 30s));
  BOOST_TEST(node.run.state()->replica().sums().updates() >= 20'000U);
}

BOOST_FIXTURE_TEST_CASE(a_forged_heartbeat_number_hides_the_real_member_only_briefly, Creator) {
  send_heartbeat(in_run());
  Heartbeat forged = in_run();
  forged.number = ByteReader::kMaxCounter;
  forged.running->rate = 1;
  receive(encode_heartbeat(forged)[0]);
  BOOST_TEST_REQUIRE(run.local().peers().find_running(kFaulty) != nullptr);
  BOOST_TEST(run.local().peers().find_running(kFaulty)->rate == 1U);
  send_heartbeat(in_run());  // looks like a reordered heartbeat
  BOOST_TEST(run.local().peers().find_running(kFaulty)->rate == 1U);
  repeated_heartbeat = in_run();
  step(3s);
  BOOST_TEST(run.local().peers().find_running(kFaulty)->rate == 0U);
}

BOOST_FIXTURE_TEST_CASE(origins_that_exist_only_in_a_forged_heartbeat_are_forgotten, Creator) {
  publish(1, 1);
  Heartbeat heartbeat = in_run();
  for (OriginId origin = 1'000; origin < 9'000; ++origin.bits) {
    heartbeat.running->version_vector.push_back({origin, 1, {}});
  }
  send_heartbeat(heartbeat);
  BOOST_TEST(origins() == Replica::kMaxOrigins);
  run.set_members({}, now, out);
  step(200ms);
  BOOST_TEST(origins() == 1U);  // the origin that sent a delta remains
}

BOOST_FIXTURE_TEST_CASE(deltas_that_never_arrive_cause_few_snapshot_requests, Creator) {
  publish(1, 1);
  repeated_heartbeat = in_run();
  repeated_heartbeat->running->last_seq = std::uint64_t{1} << 47U;
  repeated_heartbeat->running->version_vector = {
      {kFaultyOrigin, repeated_heartbeat->running->last_seq, {}}};
  response = Response::kForward;
  step(120s);
  BOOST_TEST(requests > 0U);
  BOOST_TEST(requests < 10U);
}

// A member that targets another run serves no snapshots of its current run.
BOOST_FIXTURE_TEST_CASE(
    a_member_still_serves_snapshots_while_a_larger_run_is_advertised_but_unavailable, Creator) {
  const Bytes request = encode(TransferRequest{TransferKind::kSnapshot, run.spec()->id});
  repeated_heartbeat = in_run();
  repeated_heartbeat->run = 99;
  repeated_heartbeat->running->updates = 1'000'000;
  response = Response::kTimeout;
  int served = 0;
  for (int second = 0; second < 300; ++second) {
    const auto rpc_stream = run.on_request(3, request, now);
    step(1s);
    served += !rpc_stream.expired() && rpc_stream.lock()->has_body() ? 1 : 0;
  }
  BOOST_TEST(requests > 2U);
  BOOST_TEST(served > 180);
}

// A request that failed 20 minutes ago must not lengthen the backoff for a new failure.
BOOST_FIXTURE_TEST_CASE(old_request_failures_are_forgotten, Creator) {
  repeated_heartbeat = in_run();
  repeated_heartbeat->running->history_size = 10;
  repeated_heartbeat->running->recent_rows.resize(1);
  until([&] { return requests == 1; });
  repeated_heartbeat = in_run();
  step(20min);
  requests = 0;
  repeated_heartbeat->run = 99;  // the peer now comes from another partition with a larger run
  repeated_heartbeat->running->updates = 1'000'000;
  step(60s);
  BOOST_TEST(requests > 5U);
}

BOOST_AUTO_TEST_CASE(claims_about_an_origin_are_ignored_while_its_owner_sends_heartbeats) {
  SingleNode node;
  node.run.set_members({{kFaulty, 5, 0, false}, {3, 6, 0, false}}, node.now, node.out);
  node.begin();
  Heartbeat honest = node.in_run();
  honest.running->origin = 33;
  honest.number = 1;
  node.receive(encode_heartbeat(honest)[0], 3);
  Heartbeat forged = node.in_run();
  forged.running->version_vector = {{33, std::uint64_t{1} << 47U, {}}};
  node.send_heartbeat(forged);
  BOOST_TEST(node.run.state()->replica().highest_known(33) == 0U);
  node.now += 3s;  // the owner is silent now, so other members are believed
  node.send_heartbeat(forged);
  BOOST_TEST(node.run.state()->replica().highest_known(33) == std::uint64_t{1} << 47U);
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
