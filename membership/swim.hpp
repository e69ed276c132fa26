#pragma once

// membership/ tracks which nodes belong to the cluster, and detects failures. It implements SWIM
// with the Lifeguard extensions, as a state machine without sockets, clocks or threads.
//
// * Swim (this file) is the entry point. It handles messages and timers, and decides what to send.
// * Prober (prober.hpp) tracks the probes that are in progress.
// * View (view/) holds the member table, and the rules by which gossiped updates change it.
// * types/ defines the messages, their encoding, and the timeouts.
//
// A failure is detected in three steps:
//
// 1. Probe (swim_probing.cpp). In each probe interval, a node pings one member. If no ack arrives,
//    the node asks a few other members ("helpers") to ping that member, and also tries TCP.
// 2. Suspicion (view/view_suspicion.cpp). If the probe fails, the member becomes suspect. It is
//    declared dead unless it refutes the suspicion in time, by announcing a higher incarnation.
// 3. Gossip (swim_udp.cpp). Each change of a member's state is piggybacked on outgoing packets.
//
// To join, and to repair lost gossip, two nodes exchange their member lists in a "push-pull"
// (swim_tcp.cpp). Nodes keep contacting dead members, to heal partitions (swim_reconnect.cpp).
//
// The caller owns the I/O. It passes each input to Swim, and then processes the Outbox:
//
//     Swim swim(config, profile, random_seed, now());
//     swim.join(seed_address, now());
//     while (!swim.is_leave_complete(now())) {
//       // Send the datagrams of swim.outbox(), start its TCP requests, and handle its events.
//       swim.outbox().clear();
//       // Wait for an input, but no longer than until swim.next_deadline(). Then call one of:
//       swim.on_packet(from, sender, payload, now());                  // a UDP datagram
//       response = swim.on_tcp_request(from, sender, request, now());  // a peer's request
//       swim.on_tcp_response(token, response_or_failure, now());       // a request ended
//       swim.on_tick(now());                                           // the deadline passed
//       swim.leave(now());                                             // shutdown
//     }
//
// daemon/core/node_core.cpp is the production caller.
// docs/internals/membership.md describes the protocol.

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "membership/prober.hpp"
#include "membership/types/config.hpp"
#include "membership/types/counters.hpp"
#include "membership/types/endpoint.hpp"
#include "membership/types/member.hpp"
#include "membership/types/outbox.hpp"
#include "membership/types/time.hpp"
#include "membership/types/wire.hpp"
#include "membership/view/member_table.hpp"
#include "membership/view/view.hpp"

namespace hogwild::membership {

/// Runs the membership protocol of one node, without I/O. Messages and the current time go in, and
/// the messages to send and the membership events come out in an Outbox.
///
/// The caller must pass a `now` that never decreases, call on_tick() at next_deadline() (which any
/// call may change), and call on_tcp_response() exactly once for each TcpRequest. It must also
/// authenticate each message and remove its envelope first.
///
/// No packet is longer than kMaxPayloadBytes. No call blocks, or throws anything but bad_alloc.
/// Thread safety: not thread-safe.
/// Source: SWIM (Das, Gupta and Motivala 2002) and Lifeguard (Dadgar, Phillips and Currey 2017).
/// docs/internals/membership.md lists the differences.
class Swim {
 public:
  /// Creates a cluster that consists of only this node, whose identity is `self`. `seed` seeds the
  /// random choices and jitter.
  /// REQUIRES: is_valid(self).
  Swim(SwimConfig config, Profile self, std::uint64_t seed, Instant now);
  Swim(const Swim&) = delete;  // `view_` refers to `outbox_`.

  /// Returns the output of all calls since the caller last cleared it.
  [[nodiscard]] Outbox& outbox() { return outbox_; }

  /// Handles a UDP datagram from the member with the short id `sender`, at the address `from`.
  /// Appends responses, follow-up probes and membership events to the outbox. Drops a payload
  /// that cannot be decoded.
  void on_packet(Endpoint from, std::uint64_t sender, std::span<const std::byte> payload,
                 Instant now);
  /// Handles a TCP request (a probe or an exchange of member lists) from the member with the short
  /// id `sender`, and returns the response. Appends membership events and follow-up messages to
  /// the outbox. Returns an empty vector if the request is invalid or this node has left. The
  /// caller then closes the connection without a response.
  [[nodiscard]] std::vector<std::byte> on_tcp_request(Endpoint from, std::uint64_t sender,
                                                      std::span<const std::byte> request,
                                                      Instant now);
  /// Handles the response to, or the failure of, the TcpRequest with this token. Appends membership
  /// events and follow-up messages to the outbox. Ignores an unknown token.
  void on_tcp_response(TcpToken token,
                       std::expected<std::span<const std::byte>, TcpFailure> response, Instant now);
  /// Records that an authenticated message from a member arrived outside this protocol, which
  /// defers the member's next probe. It does not clear a suspicion; only the member's refutation
  /// does. Takes O(1) time.
  void record_contact(std::uint64_t short_id, Instant now);
  /// Probes a live member out of turn, unless a probe of that member is in progress.
  void probe(std::uint64_t short_id, Instant now);
  /// Sets the time that round trips to a typical member spend in queues, as measured on other
  /// traffic. Probes and suspicions wait longer by a multiple of it. The probes alone cannot
  /// measure it, because they are rare and their late acks are ambiguous.
  void set_queueing_delay(Duration delay) { view_.health().set_queueing_delay(delay); }
  /// Handles an ICMP "port unreachable" error for a member's gossip address. ICMP errors can be
  /// forged, so this only appends a TCP probe of the member to the outbox.
  void on_port_unreachable(Endpoint endpoint, Instant now);

  /// Handles the resumption of the host after a suspend, during which the monotonic clock stood
  /// still. Restarts the probes in progress, appending their pings to the outbox, and gives all
  /// suspects more time to respond.
  void on_host_resumed(Instant now);

  /// Runs all timers that are due at `now`: probes, suspicions, gossip, reconnects and the leave.
  /// Appends the resulting messages and membership events to the outbox.
  void on_tick(Instant now);
  /// Returns the time at which the caller must next call on_tick(), or kNever. Takes O(probes +
  /// suspects) time.
  [[nodiscard]] Instant next_deadline() const;

  /// Starts to join the cluster by exchanging member lists with the node at `seed`. Appends the
  /// first TCP request to the outbox. It is safe to call this repeatedly, and with this node's own
  /// address.
  void join(Endpoint seed, Instant now);
  /// Exchanges member lists again with the first seed that is a live peer, which knows the nodes
  /// that joined through it. Use it when this node is known to have missed some gossip.
  void refresh_from_seed(Instant now);
  /// Returns true if a live peer has the address `seed`, or responded at that address in the last
  /// join. The second case covers a load balancer, whose address belongs to no member.
  [[nodiscard]] bool is_joined_via(Endpoint seed) const;
  /// Returns true if this node has a live peer, and one of its seeds is such a peer or this node
  /// itself.
  [[nodiscard]] bool has_joined() const;
  /// Marks a suspect or dead member as left, and appends a kLeft event and gossip packets to the
  /// outbox. This is final: if the process is still running, it must restart. Returns false, and
  /// changes nothing, for any other member.
  bool remove(std::uint64_t short_id, Instant now);
  /// Replaces the address and the metadata of this node, and gossips the change.
  /// REQUIRES: is_valid(profile), and its id and name are unchanged.
  void set_profile(Profile profile, Instant now);
  /// Sets the opaque application data that leave() will send, such as the reason for leaving. The
  /// other nodes find it in Member::leave_reason. Has no effect after leave().
  /// REQUIRES: leave_reason.size() <= kMaxLeaveReasonBytes.
  void set_leave_reason(std::vector<std::byte> leave_reason);
  /// Starts to leave the cluster: appends leave packets for up to 128 members to the outbox, and
  /// stops probing. A second call does nothing. Poll is_leave_complete() to find out when the
  /// process may exit.
  void leave(Instant now);
  /// Returns true once three members (or all that stay) have acked this node's leave, or a second
  /// has passed since leave().
  [[nodiscard]] bool is_leave_complete(Instant now) const;

  /// Returns all members that this node knows, including itself.
  [[nodiscard]] const MemberTable& members() const { return view_.table(); }
  [[nodiscard]] const SwimCounters& counters() const { return view_.counters(); }
  [[nodiscard]] const View& view() const { return view_; }
  /// Returns the time of the last ping from any member, which proves that this node receives
  /// datagrams at its advertised address.
  [[nodiscard]] Instant last_pinged_at() const { return last_pinged_at_; }
  /// Returns the number of TCP requests that wait for a response.
  [[nodiscard]] std::size_t pending_request_count() const { return pending_tcp_.size(); }

 private:
  /// The reason why this node sent a TCP request, which decides how the response is handled.
  enum class TcpPurpose {
    /// Exchanges member lists. Without a target, it first asks for the id of the process.
    kPushPull,
    /// Probes a member that did not ack its pings.
    kProbe,
    /// Verifies a report that the target's port is closed.
    kClosedPortCheck,
    /// Checks whether the older member with this node's name is alive.
    kNameChallenge,
    /// Checks whether the member whose address a newcomer announces is still there.
    kAddressCheck,
    /// Checks whether the process at a dead member's address belongs to this cluster.
    kLookup,
  };
  /// A newcomer that announced a live member's address, and waits until that member is probed.
  struct AddressConflict {
    MemberUpdate newcomer;
    bool is_first_hand = false;  ///< See View::ApplyContext.
  };
  /// A TCP request of this node whose response has not arrived yet.
  struct PendingTcpRequest {
    TcpPurpose purpose = TcpPurpose::kPushPull;
    std::uint64_t target = 0;  ///< Short id of the recipient, or 0 for any process.
    Endpoint to{};
    /// For kPushPull: true if this node had no live peer when it sent the request.
    bool was_alone = false;
    /// For kAddressCheck: the newcomers that wait for the result.
    std::vector<AddressConflict> conflicts{};
  };
  /// An address that was passed to join().
  struct Seed {
    Endpoint endpoint;
    std::uint64_t responder_id = 0;  ///< Short id of the process that last responded there.
  };
  /// A check of whether the older member with this node's name is alive. Both times become kNever
  /// once that member has responded.
  struct NameChallenge {
    std::uint64_t target = 0;
    std::uint32_t sequence = 0;
    Instant next_ping;
    Instant deadline;
  };
  /// The progress of this node's leave.
  struct LeaveProgress {
    Instant deadline;
    Instant next_send;
    std::uint32_t sequence = 0;
    std::vector<std::uint64_t> unacked;  ///< Short ids of notified members that have not acked.
    std::size_t acks = 0;
  };
  /// Tracks when this node next tries to reach dead members.
  struct ReconnectSchedule {
    Instant next = kNever;
    Duration interval{0};
    std::size_t cursor = 0;  ///< Round-robin position in reconnect_targets().
    /// The number of deaths, leaves and seeds at the time when the backoff last restarted.
    std::uint64_t causes = 0;
  };

  // swim.cpp
  void end_step(Instant now);
  [[nodiscard]] bool has_live_peers() const;

  // swim_udp.cpp
  void on_ping(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now);
  void on_ack(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now);
  void on_ping_request(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now);
  void on_relayed_ack(const Packet& packet, std::uint64_t sender, Instant now);
  void on_gossip(const Packet& packet, Endpoint from, std::uint64_t sender);
  void on_leave(const Packet& packet, Endpoint from, std::uint64_t sender);
  void on_leave_ack(const Packet& packet, std::uint64_t sender);
  void apply_updates(const std::vector<MemberUpdate>& updates, Endpoint from, std::uint64_t sender,
                     bool should_gossip, Instant now);
  [[nodiscard]] bool is_name_successor(const std::vector<MemberUpdate>& updates,
                                       std::uint64_t sender, std::uint64_t subject) const;
  void apply_update(const MemberUpdate& update, const View::ApplyContext& context);
  void forward_to_accused(const MemberUpdate& update);
  void append_refutation(Packet& response) const;
  void send(const Packet& packet, Endpoint to, std::uint64_t to_id);
  void gossip(std::size_t fanout, Instant now);

  // swim_probing.cpp
  void start_probe_round(Instant now);
  void start_probe(std::uint64_t target, Instant now);
  void send_ping(const Member& target, std::uint32_t sequence);
  void handle_step(const Prober::Step& step, Instant now);
  void advance_relays(Instant now);
  void start_indirect_probe(const Member& target, const Probe& probe);
  void on_probe_succeeded(Instant now);
  void on_probe_failed(const Probe& probe, Instant now);
  void on_tcp_refused(const PendingTcpRequest& pending, std::string evidence, Instant now);
  void verify_suspicion(std::uint64_t suspect, bool over_tcp, Instant now);
  TcpToken start_tcp_probe(const Member& target, TcpPurpose purpose);
  void probe_address_holder(const MemberUpdate& newcomer, bool is_first_hand);
  void resolve_address_conflicts(const PendingTcpRequest& pending, std::uint64_t responder,
                                 Instant now);
  void start_name_challenge(Instant now);
  void advance_name_challenge(Instant now);
  void take_over_name(std::uint64_t holder_id, std::string evidence, Instant now);
  void report_name_conflict();
  [[nodiscard]] std::vector<std::uint64_t> pick_random_members(MemberState worst_state,
                                                               std::size_t count,
                                                               std::uint64_t excluded = 0);

  // swim_tcp.cpp
  TcpToken send_tcp_request(const PendingTcpRequest& pending, const TcpMessage& request,
                            Duration timeout);
  [[nodiscard]] bool has_pending_request(TcpPurpose purpose, Endpoint to) const;
  void start_push_pull(Endpoint to, std::uint64_t to_id);
  void on_peer_identified(const PendingTcpRequest& pending, std::uint64_t responder);
  void on_probe_response(const PendingTcpRequest& pending, std::uint64_t responder, Instant now);
  void on_push_pull_response(const PendingTcpRequest& pending, const TcpMessage& response,
                             Instant now);
  void send_updates(const std::vector<MemberUpdate>& updates, Endpoint to, std::uint64_t to_id);
  void compare_digest(std::uint64_t digest, std::uint64_t sender, Endpoint from, Instant now);
  void advance_leave(Instant now);

  // swim_reconnect.cpp
  void reconnect(Instant now);
  void reconnect_to(Endpoint address);
  [[nodiscard]] std::vector<Endpoint> reconnect_targets() const;
  [[nodiscard]] bool belongs_to_cluster(const TcpMessage& lookup_response, Endpoint address) const;
  [[nodiscard]] bool is_restarted_member(std::string_view name, Endpoint address,
                                         std::span<const std::string_view> peer_names) const;

  Outbox outbox_;
  RandomEngine random_;
  View view_;
  Prober prober_;
  std::vector<Relay> relays_;
  std::unordered_map<TcpToken, PendingTcpRequest> pending_tcp_;
  TcpToken last_token_ = 0;
  std::vector<Seed> seeds_;
  bool is_own_seed_ = false;  ///< True if a seed has turned out to be this node.
  std::optional<NameChallenge> challenge_;
  std::optional<LeaveProgress> leave_;
  std::vector<std::byte> leave_reason_;  ///< The application data that leave() will send.

  Instant next_probe_round_;
  Instant next_gossip_;
  /// A digest mismatch starts no push-pull before this time.
  Instant next_push_pull_;
  /// Time of the first digest mismatch with no rumors queued, since the last change or push-pull.
  Instant mismatch_since_ = kNever;
  ReconnectSchedule reconnect_;
  /// Time at which any member last responded to a probe or to a ping request.
  Instant last_response_;
  Instant last_pinged_at_{};
};

}  // namespace hogwild::membership
