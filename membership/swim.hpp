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
  Swim(SwimConfig config, SelfInfo self, std::uint64_t seed, Instant now);

  /// Handles one datagram. What cannot be decoded is dropped and counted.
  void on_packet(Endpoint from, std::uint64_t sender, std::span<const std::byte> payload,
                 Instant now, Outbox& out);
  /// Server side of a stream: the reply to one request. Empty: undecodable, or this node has
  /// left; close without reply.
  [[nodiscard]] std::vector<std::byte> on_stream_request(Endpoint from, std::uint64_t sender,
                                                         std::span<const std::byte> request,
                                                         Instant now, Outbox& out);
  /// Client side of a stream: the end of a StreamRequest. An unknown token is ignored.
  void on_stream_reply(StreamToken token,
                       std::expected<std::span<const std::byte>, StreamFailure> reply, Instant now,
                       Outbox& out);
  /// Any authenticated traffic of a member is evidence of its life. It may replace its next probe;
  /// it clears no suspicion, which only the member's own incarnation does. Cost: one look-up.
  void heard_from(std::uint64_t short_id, Instant now);
  /// Sets the time that round trips to a typical member lose in queues, as measured on other
  /// traffic. Probes and suspicions wait longer by a multiple of it. The probes alone cannot
  /// measure it, because they are rare and their slow answers are ambiguous.
  void set_queueing_delay(Duration delay) { view_.health().set_queueing_delay(delay); }
  /// ICMP reports that the port of `endpoint` is closed. This alone proves nothing, so a TCP probe
  /// follows at once.
  void on_port_unreachable(Endpoint endpoint, Instant now, Outbox& out);

  /// The host was suspended, and its clocks stood still. Probes that were under way prove nothing
  /// and start again.
  void woke(Instant now, Outbox& out);

  /// Brings the protocol up to `now`.
  void on_tick(Instant now, Outbox& out);
  /// When on_tick() is due. Cost: O(probes + suspects).
  [[nodiscard]] Instant next_deadline() const;

  /// Push-pull with a peer, live or not. May be called again and again, also with this node's own
  /// address.
  void join(Endpoint seed, Instant now, Outbox& out);
  /// Whether another live member has this address, or answered there when this node last joined
  /// through it: a load balancer has an address that no member has.
  [[nodiscard]] bool has_met(Endpoint seed) const;
  /// Declares a suspect or dead member to have left, which is final: a process that lives after all
  /// must start again. False: it is unknown, alive, or has left; nothing changes.
  bool remove(std::uint64_t short_id, Instant now, Outbox& out);
  /// Changes the meta of this node, raises its incarnation, and announces it. REQUIRES: at most
  /// kMaxMetaBytes.
  void set_meta(std::vector<std::byte> meta, Instant now, Outbox& out);
  /// The same for what the others should dial.
  void set_gossip(Endpoint gossip, Instant now, Outbox& out);
  /// Leaves the cluster, and informs up to 128 members directly. There are no probes afterwards. A
  /// second call does nothing.
  void leave(Instant now, Outbox& out);
  /// Whether three other members, or all if there are fewer, have acknowledged the leave, or a
  /// second has passed.
  [[nodiscard]] bool leave_complete(Instant now) const;

  [[nodiscard]] const MemberTable& members() const { return view_.table(); }
  [[nodiscard]] const SwimCounters& counters() const { return view_.counters(); }
  [[nodiscard]] const SwimConfig& config() const { return view_.config(); }
  /// How much is kept besides the members: each is bounded by their number.
  struct Load {
    std::size_t rumors = 0;
    std::size_t streams = 0;
    std::size_t burials = 0;
  };
  [[nodiscard]] Load load() const {
    return {view_.rumors().size(), streams_.size(), view_.burials().size()};
  }

 private:
  enum class StreamPurpose {
    kSync,       // compares views; without a target, with any process
    kProbe,      // part of a probe
    kRefusal,    // does a reset confirm what was heard of the target's port?
    kChallenge,  // does the older member of this node's name live?
    kHolder,     // does the member live whose address a newcomer claims?
  };
  /// A newcomer whose address a live member has, until that one has been asked.
  struct Contest {
    Claim newcomer;
    bool first_hand = false;
  };
  struct OpenStream {
    StreamPurpose purpose = StreamPurpose::kSync;
    std::uint64_t target = 0;  // short id; 0: any process
    Endpoint to{};
    bool was_alone = false;           // sync: no other member was known when it began
    std::vector<Contest> contests{};  // holder: the answer settles these
  };
  /// An address that the user named.
  struct Seed {
    Endpoint endpoint;
    std::uint64_t reached = 0;  // short id of the process that answered there last
  };
  /// This node asks the older member of its name whether it lives. Answered: both times are kNever.
  struct Challenge {
    std::uint64_t target = 0;
    std::uint32_t sequence = 0;
    Instant next_ping;
    Instant deadline;
  };
  struct Farewell {
    Instant deadline;
    Instant next_send;
    std::uint32_t sequence = 0;
    std::vector<std::uint64_t> waiting;  // informed members without an ack
    std::size_t acks_needed = 0;
    std::size_t acks = 0;
  };
  /// When dead members are asked again.
  struct Healing {
    Instant next = kNever;
    Duration interval{0};
    std::size_t turn = 0;
    std::uint64_t failed_total = 0;  // as it was after the last step
  };
  struct Source {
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
  void believe_all(const std::vector<Claim>& claims, Source source, bool spread, Instant now,
                   Outbox& out);
  [[nodiscard]] bool is_heir(const std::vector<Claim>& claims, std::uint64_t sender,
                             std::uint64_t subject) const;
  void believe(const Claim& claim, const View::Context& context, Outbox& out);
  void pass_on(const Claim& claim, Outbox& out);
  void answer_doubt(Packet& answer) const;
  void send(const Packet& packet, Endpoint to, std::uint64_t to_id, Outbox& out);
  void gossip(std::size_t fanout, Instant now, Outbox& out);

  // swim_probing.cpp
  void start_round(Instant now, Outbox& out);
  void start_probe(std::uint64_t target, Instant now, Outbox& out);
  void send_ping(const Member& target, std::uint32_t sequence, Outbox& out);
  void take_step(const Prober::Step& step, Instant now, Outbox& out);
  void take_step(const Relays::Step& step, Outbox& out);
  void ask_helpers(const Member& target, const Probe& probe, Instant now, Outbox& out);
  void probe_succeeded(Instant now);
  void probe_failed(const Probe& probe, Instant now, Outbox& out);
  void was_refused(const OpenStream& stream, std::string evidence, Instant now, Outbox& out);
  void verify(std::uint64_t suspect, bool by_stream, Instant now, Outbox& out);
  StreamToken begin_stream_probe(const Member& target, StreamPurpose purpose, Outbox& out);
  void ask_holder(const Claim& newcomer, bool first_hand, Outbox& out);
  void settle_contests(const OpenStream& stream, std::uint64_t replier, Instant now, Outbox& out);
  void challenge_namesake(Instant now, Outbox& out);
  void serve_challenge(Instant now, Outbox& out);
  void take_name(std::uint64_t from, std::string evidence, Instant now, Outbox& out);
  void namesake_answered(Outbox& out);
  [[nodiscard]] std::vector<std::uint64_t> pick(MemberState at_worst, std::size_t count,
                                                std::uint64_t except = 0);

  // swim_streams.cpp
  StreamToken open_stream(const OpenStream& stream, const StreamMessage& request, Duration timeout,
                          Outbox& out);
  [[nodiscard]] std::optional<StreamMessage> read_stream(std::span<const std::byte> bytes);
  void start_sync(Endpoint to, std::uint64_t to_id, Outbox& out);
  void on_presence(const OpenStream& stream, std::uint64_t replier, Outbox& out);
  void on_probe_reply(const OpenStream& stream, std::uint64_t replier, Instant now, Outbox& out);
  void on_sync_reply(const OpenStream& stream, const StreamMessage& reply, Instant now,
                     Outbox& out);
  void send_claims(const std::vector<Claim>& claims, Endpoint to, std::uint64_t to_id, Outbox& out);
  void compare_digest(std::uint64_t digest, std::uint64_t sender, Endpoint from, Instant now,
                      Outbox& out);
  void heal(Instant now, Outbox& out);
  [[nodiscard]] std::vector<Endpoint> heal_targets() const;
  void serve_farewell(Instant now, Outbox& out);

  RandomEngine random_;
  View view_;
  Prober prober_;
  Relays relays_;
  std::unordered_map<StreamToken, OpenStream> streams_;
  StreamToken last_token_ = 0;
  std::vector<Seed> seeds_;
  std::optional<Challenge> challenge_;
  std::optional<Farewell> farewell_;

  Instant next_round_;
  Instant next_gossip_;
  Instant next_sync_;                // no sync over a digest before this
  Instant mismatch_since_ = kNever;  // first mismatch with nothing to gossip since a change or sync
  Healing healing_;
  Instant last_answer_;  // latest answer of any member to a probe or a request for help
};

}  // namespace hogwild::membership
