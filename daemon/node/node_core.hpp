#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "daemon/net/member_meta.hpp"
#include "daemon/net/secure_channel.hpp"
#include "daemon/net/send_rate.hpp"
#include "membership/swim.hpp"
#include "sgd/replica/run.hpp"

namespace hogwild::daemon {

using membership::Endpoint;
using Instant = membership::Instant;
using Bytes = std::vector<std::byte>;

struct NodeCoreOptions {
  membership::SwimConfig swim;
  membership::SelfInfo self;  ///< with the meta as encode_meta() gives it
  std::string cluster = "hogwild";
  KeyRing keys;  ///< empty: nothing is sealed
  sgd::RunOptions run;
  double most_bytes_per_second = 125e6;  ///< of all datagrams
  std::uint64_t random_seed = 0;         ///< protocol jitter and ids; never the run's seed
};

/// Datagrams to send as they are, envelopes included: a part of NodeOutbox::bytes, which several
/// may share. They lie one after the other, each of `segment` bytes, the last perhaps shorter: so
/// the kernel takes them in one call.
struct OutDatagrams {
  Endpoint to;
  bool is_data = false;  ///< from the data socket, else from the gossip socket
  std::size_t begin = 0;
  std::size_t size = 0;  ///< of all
  std::size_t segment = 0;
};

/// Connect by TCP, send `bytes` framed, await one framed reply; answer with on_stream_reply().
struct OutStream {
  std::uint64_t token = 0;
  Endpoint to;
  Bytes bytes;
  std::chrono::nanoseconds timeout{};
  std::uint32_t reply_bytes_max = 0;  ///< a limit, because a stranger may answer
};

/// Messages between this node and another one were refused. Reported once per minute and reason.
struct RefusalEvent {
  Refusal reason = Refusal::kNotOurs;
  Endpoint from;
  bool by_other = false;     ///< the other node refuses ours, as it reports; unproven
  std::uint8_t version = 0;  ///< of a hint: the protocol's version that the other speaks
};

/// What a step wants done, in order; the caller empties it.
struct NodeOutbox {
  std::vector<OutDatagrams> datagrams;
  Bytes bytes;  ///< of all datagrams
  std::vector<OutStream> streams;
  std::vector<membership::MemberEvent> member_events;
  std::vector<sgd::RunEvent> run_events;
  std::vector<RefusalEvent> refusals;
  std::vector<sgd::Arrival> pieces;  ///< of the run's data, to be stored

  [[nodiscard]] std::span<const std::byte> bytes_of(const OutDatagrams& part) const {
    return std::span(bytes).subspan(part.begin, part.size);
  }
  [[nodiscard]] bool empty() const {
    return datagrams.empty() && streams.empty() && member_events.empty() && run_events.empty() &&
           refusals.empty() && pieces.empty();
  }
  /// Keeps the memory, so that no datagram needs any of its own.
  void clear() {
    datagrams.clear();
    bytes.clear();
    streams.clear();
    member_events.clear();
    run_events.clear();
    refusals.clear();
    pieces.clear();
  }
};

/// An address whose node reports that it refuses messages from this node. Unproven.
struct RefusedBy {
  Endpoint at;
  Refusal reason = Refusal::kNotOurs;
  std::uint8_t version = 0;  ///< of the protocol, there
  Instant last{};
};

/// Traffic of replication with one peer.
struct PeerTraffic {
  std::uint64_t datagrams_sent_total = 0;
  std::uint64_t datagrams_received_total = 0;
  std::uint64_t bytes_sent_total = 0;
  std::uint64_t bytes_received_total = 0;
  Instant last_received{};
  Receipt receipt;    ///< of its datagrams, by its latest count
  Arrivals arrivals;  ///< of this node's datagrams, there
};

struct NodeTraffic {
  std::uint64_t sent_bytes_total = 0;  ///< all datagrams, envelopes included
  std::uint64_t received_bytes_total = 0;
  std::uint64_t delta_datagrams_sent_total = 0;
  std::uint64_t delta_datagrams_received_total = 0;
  std::uint64_t delta_bytes_sent_total = 0;
  std::uint64_t delta_bytes_received_total = 0;
  std::array<std::uint64_t, kRefusalCount> refused_total{};  ///< by Refusal
  std::array<std::uint64_t, kRefusalCount> hints_total{};    ///< what others refused, by Refusal
  std::uint64_t unsealable_total = 0;  ///< not sent: this process has used up its numbers
};

/// One node without its sockets and clocks: routes bytes to membership and to the run, and what
/// they want back to addresses.
///
/// Threads: network thread only. Owns both cores. The simulator in tests/sim runs hundreds of these
/// in one thread; daemon/node/node.cpp runs one on real sockets.
/// Invariant: the run's members are the live members of the table after every step.
class NodeCore {
 public:
  NodeCore(NodeCoreOptions options, Instant now);

  void on_datagram(Endpoint from, std::span<const std::byte> datagram, Instant now,
                   NodeOutbox& out);
  /// The reply to a peer's framed request; empty: close without one.
  [[nodiscard]] Bytes on_stream_request(Endpoint from, std::span<const std::byte> request,
                                        Instant now, NodeOutbox& out);
  void on_stream_reply(std::uint64_t token,
                       std::expected<std::span<const std::byte>, membership::StreamFailure> reply,
                       Instant now, NodeOutbox& out);
  /// ICMP reports that the port of `endpoint`, gossip or data, is closed. This alone proves
  /// nothing.
  void on_port_unreachable(Endpoint endpoint, Instant now, NodeOutbox& out);
  /// The host was suspended, and its clocks stood still.
  void woke(Instant now, NodeOutbox& out);
  void on_tick(Instant now, NodeOutbox& out);
  [[nodiscard]] Instant next_deadline() const;

  void join(Endpoint seed, Instant now, NodeOutbox& out);
  /// Changes the keys. `meta` announces them to the members.
  void set_keys(KeyRing keys, std::vector<std::byte> meta, Instant now, NodeOutbox& out);
  /// From now on the others dial this node at `gossip`.
  void set_address(Endpoint gossip, Instant now, NodeOutbox& out);
  /// Declares that a suspect or dead member has left, which is final. Returns false for other
  /// members.
  bool remove(std::uint64_t short_id, Instant now, NodeOutbox& out);
  /// Leaves the run, then the cluster. See has_left().
  void leave(Instant now, NodeOutbox& out);
  [[nodiscard]] bool has_left(Instant now) const { return swim_.leave_complete(now); }

  /// Whether the other members can receive more deltas now.
  [[nodiscard]] bool may_send(Instant now);

  /// Runs a step of the run and sends what it wants: `step(run, run_outbox)`.
  template <typename Step>
  void with_run(Instant now, NodeOutbox& out, Step step) {
    sgd::RunOutbox wanted;
    step(run_, wanted);
    route(wanted, now, out);
  }
  /// The same for one function of the run: `run.step(arguments..., now, run_outbox)`.
  template <typename... Arguments>
  void call_run(Instant now, NodeOutbox& out, auto step, Arguments&&... arguments) {
    sgd::RunOutbox wanted;
    (run_.*step)(std::forward<Arguments>(arguments)..., now, wanted);
    route(wanted, now, out);
  }

  [[nodiscard]] const membership::Swim& swim() const { return swim_; }
  [[nodiscard]] const sgd::Run& run() const { return run_; }
  [[nodiscard]] sgd::Run& run() { return run_; }
  /// Run::lookahead(), and what is on the way to this node: see sgd/learn/pace.hpp.
  [[nodiscard]] double lookahead(Instant now) const;
  [[nodiscard]] const NodeTraffic& traffic() const { return traffic_; }
  [[nodiscard]] const SendRate& send_rate() const { return rate_; }
  [[nodiscard]] const SecureChannel& channel() const { return channel_; }
  /// Nodes that lately refused this node, the latest one last.
  [[nodiscard]] const std::vector<RefusedBy>& refused_by() const { return refused_by_; }
  [[nodiscard]] const std::map<std::uint64_t, PeerTraffic>& peer_traffic() const { return peers_; }
  /// The name of the member, or its short id in hex if it is unknown.
  [[nodiscard]] std::string name_of(sgd::PeerId peer) const;

 private:
  /// Calls `swim.step(arguments..., now, outbox)`, and sends what it wants.
  void call_swim(Instant now, NodeOutbox& out, auto step, auto&&... arguments);
  void route(membership::Outbox& wanted, Instant now, NodeOutbox& out);
  void route(sgd::RunOutbox& wanted, Instant now, NodeOutbox& out);
  /// Sealed datagrams in NodeOutbox::bytes, see OutDatagrams. size 0: sealing failed.
  struct Wrapped {
    std::size_t begin = 0;
    std::size_t size = 0;
    std::size_t segment = 0;
  };
  /// `addressee` is a short id; 0: all that get it may take it.
  [[nodiscard]] Wrapped wrap(Channel channel, std::uint64_t addressee,
                             std::span<const std::byte> payload, NodeOutbox& out);
  /// Several, in as few parts as their sizes allow.
  [[nodiscard]] std::vector<Wrapped> wrap_all(const sgd::DatagramBatch& payloads, NodeOutbox& out);
  void send(Endpoint to, Channel channel, Wrapped datagrams, NodeOutbox& out);
  void send_to_peer(sgd::PeerId peer, Wrapped datagrams, NodeOutbox& out);
  void adapt_rate(Instant now);
  void open_stream(Endpoint to, std::uint64_t addressee, Channel channel, std::uint64_t token,
                   std::span<const std::byte> request, std::chrono::nanoseconds timeout,
                   NodeOutbox& out);
  void refuse(Refusal reason, Endpoint from, Instant now, NodeOutbox& out);
  void report(const RefusalEvent& event, Instant now, NodeOutbox& out);
  [[nodiscard]] Bytes hint(std::span<const std::byte> request, Refusal reason, Instant now);
  void forget_refusal(Endpoint at);
  void take_hint(const Hint& hint, Endpoint from, Instant now, NodeOutbox& out);

  // Fixed after construction.
  std::uint64_t self_;
  // Network thread only.
  SecureChannel channel_;
  membership::Swim swim_;
  sgd::Run run_;
  struct OpenStream {
    Channel channel;
    std::uint64_t token;
    Endpoint to;
    SecureChannel::RequestMark mark;
  };
  std::unordered_map<std::uint64_t, OpenStream> streams_;
  std::uint64_t last_token_ = 0;
  std::map<std::uint64_t, PeerTraffic> peers_;
  SendRate rate_;
  std::size_t flushes_ = 0;
  NodeTraffic traffic_;
  std::vector<RefusedBy> refused_by_;
  /// When each reason was last reported: refused here, and by others.
  std::array<std::array<std::optional<Instant>, kRefusalCount>, 2> told_{};
  sgd::Budget hints_;  ///< to senders with a wrong key, so that many of them cause little work
  bool is_leaving_ = false;
};

}  // namespace hogwild::daemon
