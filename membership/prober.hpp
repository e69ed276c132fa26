#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "membership/types/config.hpp"
#include "membership/types/endpoint.hpp"
#include "membership/types/outbox.hpp"
#include "membership/types/time.hpp"
#include "membership/view/member_table.hpp"

namespace hogwild::membership {

using RandomEngine = std::mt19937_64;

/// Returns the short id of the member to probe next: the live member that has gone longest without
/// sending a message or being probed. Breaks ties at random. Returns 0 if this node has no live
/// peer. Takes O(members) time.
///
/// SWIM (section 4.3) bounds the time until a member is probed by shuffling the member list. This
/// order has the same bound, and all nodes also probe a member soon after it stops responding.
/// Failed probes count too, so that a suspect does not delay the probes of other members.
[[nodiscard]] std::uint64_t next_to_probe(const MemberTable& table, RandomEngine& random);

/// The state of one liveness check of a member: first direct pings, then pings through other
/// members ("helpers") and a TCP probe.
struct Probe {
  /// How far a probe has escalated without an ack.
  enum class Stage {
    kDirect,    ///< One ping was sent.
    kResent,    ///< A second ping was sent.
    kIndirect,  ///< The helpers and the TCP probe were started. Direct pings continue.
  };

  std::uint64_t target = 0;    ///< Short id of the probed member.
  std::uint32_t sequence = 0;  ///< Sequence number of all pings of this probe.
  Stage stage = Stage::kDirect;
  Instant started;
  Instant deadline;            ///< End of the current stage.
  Instant next_ping = kNever;  ///< Time of the next direct ping in the indirect stage.
  Duration timeout{0};         ///< Ack timeout of one direct ping.
  /// Short ids of the members that were asked to ping the target.
  std::vector<std::uint64_t> helpers;
  /// Short ids of the helpers that reported no ack from the target.
  std::vector<std::uint64_t> nacks;
  TcpToken tcp_token = 0;  ///< Token of the TCP probe, or 0 if none was started.
  /// True if the TCP probe has ended without a response.
  bool tcp_failed = false;
};

/// Tracks the stages and deadlines of this node's probes (liveness checks) that are in progress. It
/// sends nothing itself: advance() tells the caller what to send.
///
/// Source: SWIM, section 3.1 (direct and indirect probes); Lifeguard (nacks); memberlist (TCP
/// probe). In addition, timeouts follow the measured RTT, pings continue during the indirect stage,
/// a probe fails early if all helpers send nacks, and a late local timer voids the probe.
/// Invariants: there are at most kMaxProbes probes, and at most one per target. A sequence number
/// repeats only after 2^32 others.
class Prober {
 public:
  /// Maximum number of concurrent probes.
  static constexpr std::size_t kMaxProbes = 8;
  /// Minimum time between direct pings while other members also ping the target. At 25% packet
  /// loss, a single ping or its ack is lost with probability 0.44, but all of seven pings only with
  /// 0.003.
  static constexpr Duration kMinPingInterval = std::chrono::milliseconds(90);

  /// The action that the caller must take for a probe whose timer has expired.
  enum class StepType {
    kResend,         ///< Send another direct ping.
    kStartIndirect,  ///< Send ping requests and a TCP probe, then call on_indirect_started().
    kFailed,         ///< The probe has ended without a response.
    kLate,           ///< The probe has ended without a result, because the local timer fired late.
  };
  /// An action that is due, and the probe that it applies to.
  struct Step {
    StepType type = StepType::kFailed;
    Probe probe;  ///< A copy, which stays valid after the probe has ended.
  };

  /// Creates a prober whose sequence numbers start after `first_sequence`. That value should be
  /// random: without encryption, a replayed ack for an earlier process must not match a new ping.
  explicit Prober(std::uint32_t first_sequence = 0) : sequence_(first_sequence) {}

  /// Starts a probe of the member with the short id `target`, and returns the sequence number for
  /// its pings, which the caller sends. `timeout` is the time to wait for the ack of one ping.
  /// Returns nullopt if the target is already being probed or kMaxProbes probes are in progress.
  std::optional<std::uint32_t> start(std::uint64_t target, Duration timeout, Instant now);
  /// Ends all probes, and returns them.
  [[nodiscard]] std::vector<Probe> finish_all() { return std::exchange(probes_, {}); }
  /// Allocates a new sequence number, also for packets that do not belong to a probe.
  [[nodiscard]] std::uint32_t next_sequence() { return ++sequence_; }

  /// Ends and returns the probe that matches a direct ack. Returns nullopt if no probe of `sender`
  /// has this sequence number.
  std::optional<Probe> on_ack(std::uint32_t sequence, std::uint64_t sender);
  /// Ends a probe whose target responded to `helper`, the short id of a member that pinged it on
  /// this node's behalf. Returns nullopt if no probe has this sequence number and this helper.
  std::optional<Probe> on_relayed_ack(std::uint32_t sequence, std::uint64_t helper);
  /// Records that `helper`, a member that pinged the target on this node's behalf, got no ack. The
  /// probe fails early once all helpers have reported that. Returns false if no probe has this
  /// sequence number and this helper.
  bool on_nack(std::uint32_t sequence, std::uint64_t helper, Instant now);

  /// Records how the caller escalated the probe `sequence` after a kStartIndirect step. `helpers`
  /// are the short ids of the members that it asked to ping the target. `tcp_token` identifies its
  /// TCP probe.
  void on_indirect_started(std::uint32_t sequence, std::vector<std::uint64_t> helpers,
                           TcpToken tcp_token);
  /// Records that the TCP probe with this token ended without a response.
  void on_tcp_failed(TcpToken tcp_token, Instant now);
  /// Ends the probe of `target` in any stage, and returns it. Returns nullopt if there is none.
  std::optional<Probe> finish(std::uint64_t target);

  /// Advances one probe whose timer has expired, and returns the action to take. Call it repeatedly
  /// until it returns nullopt.
  [[nodiscard]] std::optional<Step> advance(Instant now);
  /// Returns the time at which advance() next has work, or kNever if there are no probes.
  [[nodiscard]] Instant next_deadline() const;

 private:
  Probe* find_by_sequence(std::uint32_t sequence);
  void shorten_if_all_failed(Probe& probe, Instant now);
  Probe remove(Probe& probe);

  std::vector<Probe> probes_;
  std::uint32_t sequence_;
};

/// A ping that this node sends on behalf of another member, as a helper in an indirect probe.
struct Relay {
  std::uint32_t sequence = 0;            ///< Sequence number of this node's ping to the target.
  std::uint64_t target = 0;              ///< Short id of the probed member.
  Endpoint requester{};                  ///< Address that receives the relayed ack or the nack.
  std::uint64_t requester_id = 0;        ///< Short id of the member that sent the ping request.
  std::uint32_t requester_sequence = 0;  ///< Sequence number of the ping request.
  Duration timeout{0};                   ///< Ack timeout of one ping.
  /// Time at which the last ping times out.
  Instant deadline{};
  /// True if the second and last ping was sent.
  bool resent = false;
};

}  // namespace hogwild::membership
