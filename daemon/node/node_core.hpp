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
  membership::Profile self;  ///< with the meta as encode_meta() gives it
  std::string cluster = "hogwild";
  KeyRing keys;  ///< empty: nothing is sealed
  sgd::RunOptions run;
  double max_bytes_per_second = 125e6;  ///< of all datagrams
  std::uint64_t random_seed = 0;         ///< protocol jitter and ids; never the run's seed
};

/// Datagrams to send as they are, envelopes included: a part of NodeOutbox::bytes, which several
/// may share. They lie one after the other, each of `segment` bytes, the last perhaps shorter: so
/// the kernel takes them in one call.
struct OutgoingDatagrams {
  Endpoint to;
  bool is_data = false;  ///< from the data socket, else from the gossip socket
  std::size_t begin = 0;
  std::size_t size = 0;  ///< of all
  std::size_t segment_bytes = 0;
};

/// Connect by TCP, send `bytes` framed, await one framed reply; answer with on_stream_reply().
struct OutgoingRequest {
  std::uint64_t token = 0;
  Endpoint to;
  Bytes bytes;
  std::chrono::nanoseconds timeout{};
  std::uint32_t max_response_bytes = 0;  ///< a limit, because a stranger may answer
};

/// Messages between this node and another one were refused. Reported once per minute and reason.
struct RefusalEvent {
  RefusalReason reason = RefusalReason::kWrongProtocol;
  Endpoint from;
  bool is_remote = false;     ///< the other node refuses ours, as it reports; unproven
  std::uint8_t version = 0;  ///< of a hint: the protocol's version that the other speaks
};

/// What a step wants done, in order; the caller empties it.
struct NodeOutbox {
  std::vector<OutgoingDatagrams> datagrams;
  Bytes bytes;  ///< of all datagrams
  std::vector<OutgoingRequest> tcp_requests;
  std::vector<membership::MemberEvent> member_events;
  std::vector<sgd::RunEvent> run_events;
  std::vector<RefusalEvent> refusals;
  std::vector<sgd::FetchResult> chunks;  ///< of the run's data, to be stored

  [[nodiscard]] std::span<const std::byte> datagram_bytes(const OutgoingDatagrams& batch) const {
    return std::span(bytes).subspan(batch.begin, batch.size);
  }
  [[nodiscard]] bool empty() const {
    return datagrams.empty() && tcp_requests.empty() && member_events.empty() && run_events.empty() &&
           refusals.empty() && chunks.empty();
  }
  /// Keeps the memory, so that no datagram needs any of its own.
  void clear() {
    datagrams.clear();
    bytes.clear();
    tcp_requests.clear();
    member_events.clear();
    run_events.clear();
    refusals.clear();
    chunks.clear();
  }
};

/// An address whose node reports that it refuses messages from this node. Unproven.
struct RefusedBy {
  Endpoint at;
  RefusalReason reason = RefusalReason::kWrongProtocol;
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
  DeliveryReceipt receipt;    ///< of its datagrams, by its latest count
  DeliveryTracker delivery;  ///< of this node's datagrams, there
};

struct NodeTraffic {
  std::uint64_t sent_bytes_total = 0;  ///< all datagrams, envelopes included
  std::uint64_t received_bytes_total = 0;
  std::uint64_t delta_datagrams_sent_total = 0;
  std::uint64_t delta_datagrams_received_total = 0;
  std::uint64_t delta_bytes_sent_total = 0;
  std::uint64_t delta_bytes_received_total = 0;
  std::array<std::uint64_t, kRefusalReasonCount> refused_total{};  ///< by Refusal
  std::array<std::uint64_t, kRefusalReasonCount> hints_total{};    ///< what others refused, by Refusal
  std::uint64_t encrypt_failures_total = 0;  ///< not sent: this process has used up its numbers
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
  [[nodiscard]] Bytes on_tcp_request(Endpoint from, std::span<const std::byte> request,
                                        Instant now, NodeOutbox& out);
  void on_tcp_response(std::uint64_t token,
                       std::expected<std::span<const std::byte>, membership::TcpFailure> response,
                       Instant now, NodeOutbox& out);
  /// ICMP reports that the port of `endpoint`, gossip or data, is closed. This alone proves
  /// nothing.
  void on_port_unreachable(Endpoint endpoint, Instant now, NodeOutbox& out);
  /// The host was suspended, and its clocks stood still.
  void on_host_resumed(Instant now, NodeOutbox& out);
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
  [[nodiscard]] bool has_left(Instant now) const { return swim_.is_leave_complete(now); }

  /// Whether the other members can receive more deltas now.
  [[nodiscard]] bool can_send(Instant now);

  /// Runs a step of the run and sends what it wants: `step(run, run_outbox)`.
  template <typename Step>
  void with_run(Instant now, NodeOutbox& out, Step step) {
    sgd::RunOutbox actions;
    step(run_, actions);
    route(actions, now, out);
  }
  /// The same for one function of the run: `run.step(arguments..., now, run_outbox)`.
  template <typename... Arguments>
  void call_run(Instant now, NodeOutbox& out, auto step, Arguments&&... arguments) {
    sgd::RunOutbox actions;
    (run_.*step)(std::forward<Arguments>(arguments)..., now, actions);
    route(actions, now, out);
  }

  [[nodiscard]] const membership::Swim& swim() const { return swim_; }
  [[nodiscard]] const sgd::Run& run() const { return run_; }
  [[nodiscard]] sgd::Run& run() { return run_; }
  /// Run::lookahead(), and what is on the way to this node: see sgd/learn/pace.hpp.
  [[nodiscard]] double lookahead(Instant now) const;
  [[nodiscard]] const NodeTraffic& traffic() const { return traffic_; }
  [[nodiscard]] const CongestionControl& congestion_control() const { return congestion_; }
  [[nodiscard]] const SecureChannel& channel() const { return channel_; }
  /// Nodes that lately refused this node, the latest one last.
  [[nodiscard]] const std::vector<RefusedBy>& refused_by() const { return refused_by_; }
  [[nodiscard]] const std::map<std::uint64_t, PeerTraffic>& peer_traffic() const { return peers_; }
  /// The name of the member, or its short id in hex if it is unknown.
  [[nodiscard]] std::string member_name(sgd::PeerId peer) const;

 private:
  /// Calls `swim.step(arguments..., now, outbox)`, and sends what it wants.
  void call_swim(Instant now, NodeOutbox& out, auto step, auto&&... arguments);
  void route(membership::Outbox& actions, Instant now, NodeOutbox& out);
  void route(sgd::RunOutbox& actions, Instant now, NodeOutbox& out);
  /// Sealed datagrams in NodeOutbox::bytes, see OutDatagrams. size 0: sealing failed.
  struct EncodedBatch {
    std::size_t begin = 0;
    std::size_t size = 0;
    std::size_t segment_bytes = 0;
  };
  /// `addressee` is a short id; 0: all that get it may take it.
  [[nodiscard]] EncodedBatch encode_datagram(Channel channel, std::uint64_t recipient,
                             std::span<const std::byte> payload, NodeOutbox& out);
  /// Several, in as few parts as their sizes allow.
  [[nodiscard]] std::vector<EncodedBatch> encode_broadcasts(const sgd::DatagramBatch& payloads, NodeOutbox& out);
  void send(Endpoint to, Channel channel, EncodedBatch datagrams, NodeOutbox& out);
  void send_to_peer(sgd::PeerId peer, EncodedBatch datagrams, NodeOutbox& out);
  void adapt_rate(Instant now);
  void send_tcp_request(Endpoint to, std::uint64_t recipient, Channel channel, std::uint64_t token,
                   std::span<const std::byte> request, std::chrono::nanoseconds timeout,
                   NodeOutbox& out);
  void record_refusal(RefusalReason reason, Endpoint from, Instant now, NodeOutbox& out);
  void report_refusal(const RefusalEvent& event, Instant now, NodeOutbox& out);
  [[nodiscard]] Bytes encode_hint(std::span<const std::byte> request, RefusalReason reason, Instant now);
  void forget_refusal(Endpoint at);
  void on_hint(const RefusalHint& hint, Endpoint from, Instant now, NodeOutbox& out);

  // Fixed after construction.
  std::uint64_t self_;
  // Network thread only.
  SecureChannel channel_;
  membership::Swim swim_;
  sgd::Run run_;
  struct InFlightRequest {
    Channel channel;
    std::uint64_t token;
    Endpoint to;
    SecureChannel::RequestHeader header;
  };
  std::unordered_map<std::uint64_t, InFlightRequest> pending_tcp_;
  std::uint64_t last_token_ = 0;
  std::map<std::uint64_t, PeerTraffic> peers_;
  CongestionControl congestion_;
  std::size_t flushes_ = 0;
  NodeTraffic traffic_;
  std::vector<RefusedBy> refused_by_;
  /// When each reason was last reported: refused here, and by others.
  std::array<std::array<std::optional<Instant>, kRefusalReasonCount>, 2> last_reported_{};
  sgd::TokenBucket hint_limiter_;  ///< to senders with a wrong key, so that many of them cause little work
  bool is_leaving_ = false;
};

}  // namespace hogwild::daemon
