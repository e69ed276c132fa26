#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "membership/endpoint.hpp"
#include "membership/instant.hpp"
#include "membership/member_table.hpp"
#include "membership/outbox.hpp"

namespace hogwild::membership {

using RandomEngine = std::mt19937_64;

/// The member to probe next: the live one that was neither heard nor probed for the longest time.
/// Random among equal ones. 0 if no other member is alive.
///
/// SWIM, 4.3, bounds the time until a member is probed by a shuffled order. This order has the same
/// bound, and all nodes probe a member soon after it falls silent. Failed probes count, too, so
/// that a suspect does not delay others. Cost: O(members).
[[nodiscard]] std::uint64_t next_to_probe(const MemberTable& table, RandomEngine& random);

/// One question "do you live?" on its way through its stages.
struct Probe {
  enum class Stage {
    kDirect,    // one ping sent
    kResent,    // a second one
    kIndirect,  // helpers and TCP asked, and pings sent on
  };

  std::uint64_t target = 0;
  std::uint32_t sequence = 0;
  Stage stage = Stage::kDirect;
  Instant started;
  Instant deadline;            // of the stage
  Instant next_ping = kNever;  // while helpers try
  Duration timeout{0};         // of a direct ping
  std::vector<std::uint64_t> helpers;
  std::vector<std::uint64_t> nacks;
  TcpToken tcp_token = 0;  // 0: none running
  bool tcp_failed = false;
};

/// The probes that this node has under way: bookkeeping of stages, answers and lateness. Sends
/// nothing itself.
///
/// Source: SWIM, 3.1 (direct, then indirect), Lifeguard (nack), memberlist (TCP probe). Ours:
/// timeouts from measured round trips, pings sent on while there is time for an answer, the verdict
/// as soon as nothing is left to wait for, none from a round in which this node was late.
/// Invariant: at most kMaxProbes, at most one per target; sequences are never used twice within
/// 2^32.
class Prober {
 public:
  static constexpr std::size_t kMaxProbes = 8;
  /// Where a quarter of all packets is lost, 44 of 100 single pings are in vain, and three in a
  /// thousand of seven.
  static constexpr Duration kMinPingInterval = std::chrono::milliseconds(90);

  enum class StepType {
    kResend,      // send another ping
    kStartIndirect,  // ask helpers, begin the TCP probe; then helpers_asked()
    kFailed,      // over: nothing came in time
    kLate,        // over without verdict: this node served its own timer too late
  };
  struct Step {
    StepType type = StepType::kFailed;
    Probe probe;  // as it was
  };
  struct ProbeAck {
    std::uint64_t target = 0;
    std::optional<Duration> rtt;  // empty if it is unknown which ping was answered
    bool direct = false;
  };

  /// Sequences begin after `first`, which should be drawn: where messages are not sealed, a
  /// recorded ack of an earlier process must not answer a ping of this one.
  explicit Prober(Duration indirect_timeout, std::uint32_t first_sequence = 0)
      : indirect_timeout_(indirect_timeout), sequence_(first_sequence) {}

  /// Begins a probe and returns its sequence; empty if one of this target runs or there are too
  /// many.
  std::optional<std::uint32_t> start(std::uint64_t target, Duration timeout, Instant now);
  [[nodiscard]] bool is_probing(std::uint64_t target) const;
  [[nodiscard]] std::span<const Probe> all() const { return probes_; }
  /// A sequence for a packet that begins no probe.
  [[nodiscard]] std::uint32_t next_sequence() { return ++sequence_; }

  /// An ack from `sender`. Empty for one that answers nothing that is still open.
  std::optional<ProbeAck> on_ack(std::uint32_t sequence, std::uint64_t sender, Instant now);
  /// A helper reports that the target answered.
  std::optional<ProbeAck> on_relayed_ack(std::uint32_t sequence, std::uint64_t helper);
  /// A helper reports that it got no answer. The wait ends early once all helpers did. Returns
  /// false for a member that was not asked.
  bool on_nack(std::uint32_t sequence, std::uint64_t helper, Instant now);

  /// What kAskHelpers led to. `stream` is 0 where no TCP probe was begun.
  void on_indirect_started(std::uint32_t sequence, std::vector<std::uint64_t> helpers, TcpToken tcp_token,
                     Instant now);
  /// The TCP probe of an open probe ended without reply.
  void on_tcp_failed(TcpToken tcp_token, Instant now);
  /// Ends the probe of a target, whatever its stage. Empty if there is none.
  std::optional<Probe> finish(std::uint64_t target);

  /// The earliest stage to be over; empty when none is. Call until empty.
  [[nodiscard]] std::optional<Step> advance(Instant now);
  [[nodiscard]] Instant next_deadline() const;

 private:
  Probe* find_by_sequence(std::uint32_t sequence);
  void shorten_if_all_failed(Probe& probe, Instant now);
  Probe remove(Probe& probe);

  Duration indirect_timeout_;
  std::vector<Probe> probes_;
  std::uint32_t sequence_;
};

/// A ping sent on behalf of another member.
struct Relay {
  std::uint32_t sequence = 0;        // of our ping
  std::uint64_t target = 0;          // short id
  Endpoint requester{};                  // where the answer goes
  std::uint64_t requester_id = 0;        // short id
  std::uint32_t requester_sequence = 0;  // what it is called there
  Duration timeout{0};
  Instant deadline{};
  bool resent = false;
};

/// The pings that this node has under way as a helper (SWIM, 3.1; nack of Lifeguard).
/// Invariant: at most kMaxRelays; more are refused, as if the request had been lost.
class RelayTable {
 public:
  static constexpr std::size_t kMaxRelays = 64;

  enum class StepType { kResend, kNack };
  struct Step {
    StepType type = StepType::kNack;
    Relay relay;
  };

  /// False if there are too many.
  bool add(Relay relay);
  /// The relay that an ack answers; it is over.
  std::optional<Relay> on_ack(std::uint32_t sequence, std::uint64_t sender);
  /// What is due: a second ping, then a nack and the end. Call until empty.
  [[nodiscard]] std::optional<Step> advance(Instant now);
  [[nodiscard]] Instant next_deadline() const;

 private:
  std::vector<Relay> relays_;
};

}  // namespace hogwild::membership
