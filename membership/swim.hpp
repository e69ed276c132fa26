#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "membership/config.hpp"
#include "membership/counters.hpp"
#include "membership/endpoint.hpp"
#include "membership/instant.hpp"
#include "membership/member.hpp"
#include "membership/member_table.hpp"
#include "membership/outbox.hpp"
#include "membership/prober.hpp"
#include "membership/view.hpp"
#include "membership/wire.hpp"

namespace hogwild::membership {

/// The membership protocol of one node, without I/O: packets, streams and time go in, and an Outbox
/// comes out.
///
/// Source: SWIM (Das, Gupta, Motivala 2002) and Lifeguard (Dadgar, Phillips, Currey 2017). Our
/// additions are in docs/membership.md. Threads: one owner.
/// The caller passes a `now` that never goes back, calls on_tick() at next_deadline(), which each
/// call may change, sends the content of the Outbox, and answers each StreamRequest exactly once
/// with on_stream_reply(). It checks the envelope of packets first (magic, version, cluster, key).
/// Invariants: those of View; no packet is longer than kMaxPayloadBytes; no call blocks, or
/// throws anything but bad_alloc.
class Swim {
 public:
  /// REQUIRES:  is_valid(self). `seed` drives shuffles and jitter alone.
  Swim(SwimConfig config, Profile self, std::uint64_t seed, Instant now);

  /// Handles one datagram. What cannot be decoded is dropped and counted.
  void on_packet(Endpoint from, std::uint64_t sender, std::span<const std::byte> payload,
                 Instant now, Outbox& out);
  /// Server side of a stream: the reply to one request. Empty: undecodable, or this node has
  /// left; close without reply.
  [[nodiscard]] std::vector<std::byte> on_tcp_request(Endpoint from, std::uint64_t sender,
                                                         std::span<const std::byte> request,
                                                         Instant now, Outbox& out);
  /// Client side of a stream: the end of a StreamRequest. An unknown token is ignored.
  void on_tcp_response(TcpToken token,
                       std::expected<std::span<const std::byte>, TcpFailure> response, Instant now,
                       Outbox& out);
  /// Any authenticated traffic of a member is evidence of its life. It may replace its next probe;
  /// it clears no suspicion, which only the member's own incarnation does. Cost: one look-up.
  void record_contact(std::uint64_t short_id, Instant now);
  /// Sets the time that round trips to a typical member lose in queues, as measured on other
  /// traffic. Probes and suspicions wait longer by a multiple of it. The probes alone cannot
  /// measure it, because they are rare and their slow answers are ambiguous.
  void set_queueing_delay(Duration delay) { view_.health().set_queueing_delay(delay); }
  /// ICMP reports that the port of `endpoint` is closed. This alone proves nothing, so a TCP probe
  /// follows at once.
  void on_port_unreachable(Endpoint endpoint, Instant now, Outbox& out);

  /// The host was suspended, and its clocks stood still. Probes that were under way prove nothing
  /// and start again.
  void on_host_resumed(Instant now, Outbox& out);

  /// Brings the protocol up to `now`.
  void on_tick(Instant now, Outbox& out);
  /// When on_tick() is due. Cost: O(probes + suspects).
  [[nodiscard]] Instant next_deadline() const;

  /// Push-pull with a peer, live or not. May be called again and again, also with this node's own
  /// address.
  void join(Endpoint seed, Instant now, Outbox& out);
  /// Whether another live member has this address, or answered there when this node last joined
  /// through it: a load balancer has an address that no member has.
  [[nodiscard]] bool is_joined_via(Endpoint seed) const;
  /// Declares a suspect or dead member to have left, which is final: a process that lives after all
  /// must start again. False: it is unknown, alive, or has left; nothing changes.
  bool remove(std::uint64_t short_id, Instant now, Outbox& out);
  /// Changes the meta of this node, raises its incarnation, and announces it. REQUIRES: at most
  /// kMaxMetaBytes.
  void set_meta(std::vector<std::byte> meta, Instant now, Outbox& out);
  /// The same for what the others should dial.
  void set_gossip_address(Endpoint gossip, Instant now, Outbox& out);
  /// Leaves the cluster, and informs up to 128 members directly. There are no probes afterwards. A
  /// second call does nothing.
  void leave(Instant now, Outbox& out);
  /// Whether three other members, or all if there are fewer, have acknowledged the leave, or a
  /// second has passed.
  [[nodiscard]] bool is_leave_complete(Instant now) const;

  [[nodiscard]] const MemberTable& members() const { return view_.table(); }
  [[nodiscard]] const SwimCounters& counters() const { return view_.counters(); }
  [[nodiscard]] const SwimConfig& config() const { return view_.config(); }
  /// How much is kept besides the members: each is bounded by their number.
  struct QueueSizes {
    std::size_t rumors = 0;
    std::size_t tcp_requests = 0;
    std::size_t tombstones = 0;
  };
  [[nodiscard]] QueueSizes queue_sizes() const {
    return {view_.rumors().size(), pending_tcp_.size(), view_.tombstones().size()};
  }

 private:
  enum class TcpPurpose {
    kPushPull,       // compares views; without a target, with any process
    kProbe,      // part of a probe
    kClosedPortCheck,    // does a reset confirm what was heard of the target's port?
    kNameChallenge,  // does the older member of this node's name live?
    kAddressCheck,     // does the member live whose address a newcomer claims?
  };
  /// A newcomer whose address a live member has, until that one has been asked.
  struct AddressConflict {
    MemberUpdate newcomer;
    bool is_first_hand = false;
  };
  struct PendingTcpRequest {
    TcpPurpose purpose = TcpPurpose::kPushPull;
    std::uint64_t target = 0;  // short id; 0: any process
    Endpoint to{};
    bool was_alone = false;           // sync: no other member was known when it began
    std::vector<AddressConflict> conflicts{};  // holder: the answer settles these
  };
  /// An address that the user named.
  struct Seed {
    Endpoint endpoint;
    std::uint64_t responder_id = 0;  // short id of the process that answered there last
  };
  /// This node asks the older member of its name whether it lives. Answered: both times are kNever.
  struct NameChallenge {
    std::uint64_t target = 0;
    std::uint32_t sequence = 0;
    Instant next_ping;
    Instant deadline;
  };
  struct LeaveProgress {
    Instant deadline;
    Instant next_send;
    std::uint32_t sequence = 0;
    std::vector<std::uint64_t> unacked;  // informed members without an ack
    std::size_t acks_needed = 0;
    std::size_t acks = 0;
  };
  /// When dead members are asked again.
  struct ReconnectSchedule {
    Instant next = kNever;
    Duration interval{0};
    std::size_t cursor = 0;
    std::uint64_t failed_total = 0;  // as it was after the last step
  };
  struct UpdateSource {
    Endpoint from;
    std::uint64_t sender = 0;
  };

  // swim.cpp
  void set_profile(Profile profile, Instant now, Outbox& out);
  void end_step(Instant now);
  [[nodiscard]] bool has_live_peers() const;

  // swim_packets.cpp
  void on_ping(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now, Outbox& out);
  void on_ack(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now, Outbox& out);
  void on_ping_request(const Packet& packet, Endpoint from, std::uint64_t sender, Instant now,
                       Outbox& out);
  void apply_updates(const std::vector<MemberUpdate>& updates, UpdateSource source, bool should_gossip, Instant now,
                   Outbox& out);
  [[nodiscard]] bool is_name_successor(const std::vector<MemberUpdate>& updates, std::uint64_t sender,
                             std::uint64_t subject) const;
  void apply_update(const MemberUpdate& update, const View::ApplyContext& context, Outbox& out);
  void forward_to_accused(const MemberUpdate& update, Outbox& out);
  void append_refutation(Packet& response) const;
  void send(const Packet& packet, Endpoint to, std::uint64_t to_id, Outbox& out);
  void gossip(std::size_t fanout, Instant now, Outbox& out);

  // swim_probing.cpp
  void start_probe_round(Instant now, Outbox& out);
  void start_probe(std::uint64_t target, Instant now, Outbox& out);
  void send_ping(const Member& target, std::uint32_t sequence, Outbox& out);
  void handle_step(const Prober::Step& step, Instant now, Outbox& out);
  void handle_step(const RelayTable::Step& step, Outbox& out);
  void start_indirect_probe(const Member& target, const Probe& probe, Instant now, Outbox& out);
  void on_probe_succeeded(Instant now);
  void on_probe_failed(const Probe& probe, Instant now, Outbox& out);
  void on_tcp_refused(const PendingTcpRequest& pending, std::string evidence, Instant now, Outbox& out);
  void verify_suspicion(std::uint64_t suspect, bool over_tcp, Instant now, Outbox& out);
  TcpToken start_tcp_probe(const Member& target, TcpPurpose purpose, Outbox& out);
  void probe_address_holder(const MemberUpdate& newcomer, bool is_first_hand, Outbox& out);
  void resolve_address_conflicts(const PendingTcpRequest& pending, std::uint64_t responder, Instant now, Outbox& out);
  void start_name_challenge(Instant now, Outbox& out);
  void advance_name_challenge(Instant now, Outbox& out);
  void take_over_name(std::uint64_t holder_id, std::string evidence, Instant now, Outbox& out);
  void report_name_conflict(Outbox& out);
  [[nodiscard]] std::vector<std::uint64_t> pick_random_members(MemberState worst_state, std::size_t count,
                                                std::uint64_t excluded = 0);

  // swim_streams.cpp
  TcpToken send_tcp_request(const PendingTcpRequest& pending, const TcpMessage& request, Duration timeout,
                          Outbox& out);
  [[nodiscard]] std::optional<TcpMessage> parse_tcp_message(std::span<const std::byte> bytes);
  void start_push_pull(Endpoint to, std::uint64_t to_id, Outbox& out);
  void on_peer_identified(const PendingTcpRequest& pending, std::uint64_t responder, Outbox& out);
  void on_probe_response(const PendingTcpRequest& pending, std::uint64_t responder, Instant now, Outbox& out);
  void on_push_pull_response(const PendingTcpRequest& pending, const TcpMessage& response, Instant now,
                     Outbox& out);
  void send_updates(const std::vector<MemberUpdate>& updates, Endpoint to, std::uint64_t to_id, Outbox& out);
  void compare_digest(std::uint64_t digest, std::uint64_t sender, Endpoint from, Instant now,
                      Outbox& out);
  void reconnect(Instant now, Outbox& out);
  [[nodiscard]] std::vector<Endpoint> reconnect_targets() const;
  void advance_leave(Instant now, Outbox& out);

  RandomEngine random_;
  View view_;
  Prober prober_;
  RelayTable relays_;
  std::unordered_map<TcpToken, PendingTcpRequest> pending_tcp_;
  TcpToken last_token_ = 0;
  std::vector<Seed> seeds_;
  std::optional<NameChallenge> challenge_;
  std::optional<LeaveProgress> leave_;

  Instant next_probe_round_;
  Instant next_gossip_;
  Instant next_push_pull_;                // no sync over a digest before this
  Instant mismatch_since_ = kNever;  // first mismatch with nothing to gossip since a change or sync
  ReconnectSchedule reconnect_;
  Instant last_response_;  // latest answer of any member to a probe or a request for help
};

}  // namespace hogwild::membership
