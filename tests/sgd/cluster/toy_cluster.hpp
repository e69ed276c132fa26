#pragma once

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <string>

#include "tests/sgd/cluster/toy_member.hpp"
#include "tests/support/function_ref.hpp"

namespace hogwild::sgd {

/// A cluster as the member kSelf sees it, at the start of a run on 1,000 rows by default.
///
/// Only this member is real. ToyMember supplies its state (`local` and `run`) and its steps
/// (`feeder`, `mode`, `stop_rules`, `anti_entropy` and `termination`). There is no network, clock
/// or worker thread: a test advances `now`, and finds the steps' commands and messages in `out`.
///
/// A peer exists only through the heartbeats that the test makes up. A member's start time equals
/// its id, so peers with ids below 10 are older than kSelf. The origin of a peer's deltas is ten
/// times its id. For example:
///
///     add_members({3, 12});  // Member 3 is the oldest, and so is the coordinator.
///     train(30, 1, 50);      // The first delta of member 3 arrives, with 50 updates.
struct ToyCluster : ToyMember {
  static constexpr PeerId kSelf = 10;

  explicit ToyCluster(const RunSettings& settings = {}, RunOptions options = {},
                      RunConstants constants = toy_constants())
      : ToyMember(kSelf, settings, std::move(options), std::move(constants)),
        workers(run.spec().layout(), 1, settings.is_sync(), [] {}) {}
  /// Makes `others` the peers of this member, and delivers a first heartbeat from each.
  void add_members(const std::vector<PeerId>& others) {
    std::vector<MemberView> members;
    for (const PeerId id : others) {
      members.push_back(
          {.id = id, .start_time = id.bits, .name = "node" + std::to_string(id.bits)});
    }
    local.peers().set_members(members, now);
    for (const PeerId id : others) send_heartbeat(id);
  }
  /// Delivers a heartbeat of a training member with all data, after `change` has modified it.
  void send_heartbeat(PeerId from, FunctionRef<void(Heartbeat&)> change = [](Heartbeat&) {}) {
    Heartbeat heartbeat = make_heartbeat(kRun, OriginId(10 * from.bits));
    heartbeat.number = ++heartbeat_number;
    heartbeat.job_key = run.job_key();
    change(heartbeat);
    local.peers().record_heartbeat(from, heartbeat, now);
    local.participants().on_heartbeat(from, *local.peers().find(from));
  }
  /// Applies the delta number `seq` of `origin`, which only counts `updates` updates.
  void train(OriginId origin, std::uint64_t seq, std::int64_t updates) {
    BOOST_TEST_REQUIRE(
        run.replica().apply(make_updates_delta({kRun, origin, seq}, updates), now).value() ==
        origin);
  }
  /// Calls `tick` every 100 ms until an `Event` occurs, for at most a minute. Returns the elapsed
  /// time, so a result of one minute means that the event has not occurred.
  template <typename Event>
  std::chrono::nanoseconds time_until(auto&& tick) {
    out.events.clear();
    const Instant begin = now;
    for (tick(); count_events<Event>(out.events) == 0; tick()) {
      if ((now += std::chrono::milliseconds(100)) - begin == std::chrono::minutes(1)) break;
    }
    return now - begin;
  }
  void set_has_test(bool has_test) {
    LocalData data = toy_data();
    data.has_test = has_test;
    local.set_data(std::move(data));
  }
  /// Tells the steps that the workers have started. The test itself plays the worker.
  void start_workers() {
    feeder.start(now);
    local.lifecycle().start_workers(now, out);
  }
  /// Lets the training mode release rows to `workers`, and publish their pending updates.
  void drive_workers() {
    static_cast<void>(mode->drive(workers, {.can_send = [] { return true; }}, now, out));
  }
  /// Stops the run, and confirms a final record that `coordinator` has created.
  void confirm(PeerId coordinator) {
    stop_rules.request_stop(StopReason::kRequested, now, out);
    local.lifecycle().adopt_record({.coordinator = coordinator, .stop = {}, .result = {}}, now);
    local.lifecycle().confirm(now, out);
  }
  /// Ends the run with a final record that `coordinator` has created.
  void finish(PeerId coordinator) {
    confirm(coordinator);
    local.lifecycle().finish(now, out);
  }
  /// Returns the number of the last evaluation that was requested.
  [[nodiscard]] std::uint64_t evaluation_number() const {
    return last_event<command::Evaluate>(out.events).request.number;
  }

  /// A test takes rows from its queue or barrier, and adds their count to its pending delta.
  WorkerChannel workers;
  std::uint64_t heartbeat_number = 0;
};

}  // namespace hogwild::sgd
