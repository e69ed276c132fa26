#pragma once

// daemon/core/ implements a node's logic without any sockets, clocks or threads. The daemon
// (daemon/node/) drives one node with real I/O, and the simulator (tests/sim/) drives hundreds of
// nodes in a single thread.
//
// * NodeCore (this file) owns the two protocols, membership::Swim and sgd::Run. It routes messages
//   to them, and notifies the run of membership changes.
// * Envelope (envelope.hpp) is the header of each message. It identifies the cluster, protocol,
//   sender and recipient.
// * SecureChannel encrypts and authenticates datagrams with the keys from cluster_key.hpp.
// * CongestionControl (congestion.hpp) adapts the send rate to the measured packet loss.
// * Reachability (reachability.hpp) detects members that are alive, but cut off from UDP.
// * MemberMeta holds the HTTP address, version and key ids that a node gossips.
// * message_trace.hpp classifies messages for logging.
//
// Every input is a method call that takes the current time. Output accumulates in a NodeOutbox:
//
//     received bytes -> SecureChannel (check, decrypt) -> Swim or Run, by the envelope's channel
//     their outboxes -> SecureChannel (encrypt) -> NodeOutbox (datagrams, TCP requests, events)
//
// The caller sends the contents of the NodeOutbox, clears it, and calls on_tick() at
// next_deadline().

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "daemon/core/congestion.hpp"
#include "daemon/core/member_meta.hpp"
#include "daemon/core/message_trace.hpp"
#include "daemon/core/reachability.hpp"
#include "daemon/core/secure_channel.hpp"
#include "daemon/core/strangers.hpp"
#include "membership/swim.hpp"
#include "sgd/cluster/run.hpp"

namespace hogwild::daemon {

using membership::Endpoint;
using Instant = membership::Instant;
using Bytes = std::vector<std::byte>;

/// The configuration of a NodeCore: the node's identity, its cluster and keys, and the options of
/// the membership protocol and of the training run.
struct NodeCoreOptions {
  membership::SwimConfig swim;
  /// This node's identity. Its `meta` must be the result of encode_meta().
  membership::Profile self;
  std::string cluster = "hogwild";  ///< The cluster name. Other clusters' messages are refused.
  KeyRing keys;                     ///< The cluster keys. If empty, messages are not encrypted.
  /// True if join_and_adopt_name() may replace `cluster`.
  bool adopts_cluster_name = false;
  sgd::RunOptions run;
  double max_bytes_per_second = 125e6;  ///< Upper bound of the UDP send rate.
  std::uint64_t random_seed = 0;        ///< Seeds protocol jitter and ids, but not the training.
};

/// A batch of encoded UDP datagrams for one destination, stored as a range of NodeOutbox::bytes.
/// Several batches may share a range. All datagrams but the last have exactly `segment_bytes`
/// bytes, so that the kernel can send them in one system call.
struct OutgoingDatagrams {
  Endpoint to;
  /// If true, the batch is sent from the training socket; otherwise, from the gossip socket.
  bool is_data = false;
  std::size_t begin = 0;  ///< Offset of the first datagram in NodeOutbox::bytes.
  std::size_t size = 0;   ///< Total bytes of all datagrams in the batch.
  std::size_t segment_bytes = 0;
};

/// An encoded request that the caller must send over TCP. The caller passes the response, or the
/// failure, to NodeCore::on_tcp_response() with the same token.
struct OutgoingRequest {
  std::uint64_t token = 0;
  Endpoint to;
  sgd::RpcMessage message;
  std::chrono::nanoseconds timeout{};  ///< Time limit for receiving the response head.
};

/// A notification that this node refused a message, or that another node refused one of this node's
/// requests. Emitted at most once per minute for each reason and direction.
struct RefusalEvent {
  RefusalReason reason = RefusalReason::kWrongProtocol;
  Endpoint from;  ///< Address of the other node.
  /// True if the other node refused a request from this node. This information comes from the other
  /// node's response, which is not authenticated.
  bool is_remote = false;
  std::uint8_t version = 0;  ///< The other node's protocol version. Set only if is_remote.
  Instant time{};
};

/// A notification that this node has adopted the cluster name of a seed.
struct AdoptionEvent {
  std::string cluster;
  Endpoint seed;
};

/// Collects the output of NodeCore: messages to send, events to handle, and data to store. The
/// caller processes each list in order, and then calls clear().
struct NodeOutbox {
  std::vector<OutgoingDatagrams> datagrams;
  Bytes bytes;  ///< The buffer that holds the contents of all datagrams.
  std::vector<OutgoingRequest> tcp_requests;
  std::vector<membership::MemberEvent> member_events;
  std::vector<sgd::RunEvent> run_events;
  std::vector<sgd::RunJob> jobs;  ///< Background jobs. Pass each result to NodeCore::call_run().
  std::vector<RefusalEvent> refusals;
  std::vector<AdoptionEvent> adoptions;
  std::vector<sgd::FetchedRows> chunks;  ///< Downloaded chunks of the run's data set.
  std::vector<MessageTrace> traces;      ///< See NodeCore::set_tracing().

  /// Returns the bytes of a batch in `datagrams`. The span is valid until the outbox is modified.
  [[nodiscard]] std::span<const std::byte> datagram_bytes(const OutgoingDatagrams& batch) const {
    return std::span(bytes).subspan(batch.begin, batch.size);
  }
  [[nodiscard]] bool empty() const {
    return datagrams.empty() && tcp_requests.empty() && member_events.empty() &&
           run_events.empty() && jobs.empty() && refusals.empty() && adoptions.empty() &&
           chunks.empty() && traces.empty();
  }
  /// Clears all lists but keeps their capacity, so that sending does not allocate memory.
  void clear() {
    datagrams.clear();
    bytes.clear();
    tcp_requests.clear();
    member_events.clear();
    run_events.clear();
    jobs.clear();
    refusals.clear();
    adoptions.clear();
    chunks.clear();
    traces.clear();
  }
};

/// Statistics for the UDP training traffic between this node and one peer.
struct PeerTraffic {
  std::uint64_t datagrams_sent_total = 0;
  std::uint64_t datagrams_received_total = 0;
  Instant last_received{};
  /// Used to tell the peer how many of its datagrams this node has received.
  DeliveryReceipt receipt;
  DeliveryTracker delivery;  ///< Measures how many of this node's datagrams reach the peer.
};

/// Traffic counters, accumulated since the node started. The delta_ fields count all UDP datagrams
/// of the training run: model updates (deltas), heartbeats and retransmission requests.
struct NodeTraffic {
  std::uint64_t sent_bytes_total = 0;  ///< Bytes of all UDP datagrams, including envelopes.
  std::uint64_t received_bytes_total = 0;
  std::uint64_t delta_datagrams_sent_total = 0;
  std::uint64_t delta_datagrams_received_total = 0;
  std::uint64_t delta_bytes_sent_total = 0;
  std::uint64_t delta_bytes_received_total = 0;
  /// Messages that this node refused, indexed by RefusalReason.
  std::array<std::uint64_t, kRefusalReasonCount> refused_total{};
  /// Requests from this node that other nodes refused, indexed by RefusalReason.
  std::array<std::uint64_t, kRefusalReasonCount> hints_total{};
  /// Messages that were not sent because this process has exhausted its message numbers.
  std::uint64_t encrypt_failures_total = 0;
};

/// The protocol logic of one node, without sockets or clocks. It decrypts incoming messages and
/// routes them to the membership protocol or the training run, both of which it owns. Outgoing
/// messages are encrypted, addressed and appended to a NodeOutbox.
///
/// A member that is alive but unreachable over UDP (see reachability.hpp) is treated as dead by the
/// run, in member events and by effective_member().
///
/// Invariant: after each call, the live peers of the run are exactly the members that are live in
/// the member table and are not unreachable.
/// Thread safety: use it only on the network thread.
class NodeCore {
 public:
  NodeCore(NodeCoreOptions options, Instant now);

  /// Handles an untrusted UDP datagram of the membership protocol or the training run, and appends
  /// the resulting messages and events to the outbox. Drops and counts a datagram that fails
  /// authentication. Ignores run messages from senders that are dead or unreachable.
  void on_datagram(Endpoint from, std::span<const std::byte> datagram, Instant now);
  /// Handles the head of an untrusted TCP request, and returns the response. `has_key` is true if
  /// the sender was authenticated by TLS. Appends events and any additional messages to the outbox.
  /// If the request is refused, the response is either empty or a RefusalHint with the reason.
  [[nodiscard]] sgd::RpcMessage on_tcp_request(Endpoint from, std::span<const std::byte> request,
                                               bool has_key, Instant now);
  /// Handles the result of the OutgoingRequest identified by `token`: either the response head or a
  /// failure. Returns true if the response is accepted. Must be called exactly once per request.
  /// REQUIRES: if a key is in use, any response longer than a RefusalHint was received over TLS.
  bool on_tcp_response(std::uint64_t token,
                       std::expected<std::span<const std::byte>, membership::TcpFailure> response,
                       Instant now);
  /// Fires all membership and run timers that are due at `now`, and appends the resulting messages
  /// and events to the outbox.
  void on_tick(Instant now);
  /// Returns the time at which the caller must next call on_tick(). Any call may change the result.
  [[nodiscard]] Instant next_deadline() const;

  /// Starts joining the cluster through the node at `seed`, by appending a TCP request to the
  /// outbox. It is safe to call this repeatedly.
  void join(Endpoint seed, Instant now);
  /// Like join(), but first asks `seed` for the name of its cluster, and adopts that name. The name
  /// is adopted only if `adopts_cluster_name` is true and this node has not yet accepted a message
  /// from another node or entered a run. Otherwise, a seed with a different cluster name refuses
  /// this node as usual.
  void join_and_adopt_name(Endpoint seed, Instant now);
  /// A callback invoked when this node communicates with another process over TCP. `peer` is the
  /// actual address of that process, and `is_inbound` is true if that process opened the
  /// connection.
  using ContactHandler = std::function<void(const Endpoint& peer, bool is_inbound)>;
  /// Registers `handler` to be called before each membership TCP message is handled. It is not
  /// called for refused messages. The handler may call call_swim().
  void set_contact_handler(ContactHandler handler) { on_contact_ = std::move(handler); }
  /// Enables or disables the recording of sent and accepted messages in NodeOutbox::traces.
  void set_tracing(bool is_tracing) { is_tracing_ = is_tracing; }
  void set_keys(KeyRing keys) { channel_.set_keys(std::move(keys)); }
  /// If the member is suspect or dead, permanently marks it as having left, and appends the member
  /// event and gossip packets to the outbox. Otherwise, returns false and changes nothing.
  bool remove(std::uint64_t short_id, Instant now);
  /// Sets the opaque data that this node sends to the other members when it leaves the cluster.
  /// The other members receive it in Member::leave_reason.
  /// REQUIRES: leave_reason.size() < membership::kMaxLeaveReasonBytes.
  void set_leave_reason(Bytes leave_reason) { swim_.set_leave_reason(std::move(leave_reason)); }
  /// Starts a graceful shutdown: leaves the run, and then the cluster. Appends the first messages
  /// and events of the shutdown to the outbox. Keep driving the node until has_left() returns true.
  void leave(Instant now);
  /// Returns true once the shutdown that leave() started is complete, so that the process may exit.
  /// For the last member of a run, this happens only after the ExportModel command.
  [[nodiscard]] bool has_left(Instant now) const {
    return swim_.is_leave_complete(now) && !run_.is_ending_alone();
  }

  /// Assigns rows to `workers`, and appends their updates to the outbox when they are due. Updates
  /// are delayed while `has_backlog` is true or congestion control does not allow sending. Returns
  /// the time at which this function must be called next. The caller must also call it after every
  /// input.
  [[nodiscard]] Instant drive_workers(sgd::WorkerChannel& workers, bool has_backlog, Instant now);
  /// Returns true if congestion control allows this node to broadcast new model updates now.
  [[nodiscard]] bool can_send(Instant now);

  /// Calls `swim.step(arguments..., now)`, and moves the messages and events that it produces into
  /// the outbox.
  void call_swim(Instant now, auto step, auto&&... arguments) {
    (swim_.*step)(std::forward<decltype(arguments)>(arguments)..., now);
    route_membership(now);
  }
  /// Calls `step`, usually a member of sgd::Run, with `(run, arguments..., now, run_outbox)`, and
  /// moves the messages and events that it produces into the outbox.
  template <typename... Arguments>
  void call_run(Instant now, auto step, Arguments&&... arguments) {
    sgd::RunOutbox actions;
    std::invoke(step, run_, std::forward<Arguments>(arguments)..., now, actions);
    route(actions, now);
  }

  /// Returns the outbox, which holds all output produced since the caller last cleared it.
  [[nodiscard]] NodeOutbox& outbox() { return outbox_; }
  /// Returns the membership protocol, which holds the member table.
  [[nodiscard]] const membership::Swim& swim() const { return swim_; }
  /// Returns a copy of a member table entry, marked as dead if the member is unreachable.
  [[nodiscard]] membership::Member effective_member(membership::Member member) const;
  [[nodiscard]] const Reachability& reachability() const { return reachability_; }
  /// Returns this node's view of the training run.
  [[nodiscard]] const sgd::Run& run() const { return run_; }
  [[nodiscard]] sgd::Run& run() { return run_; }
  [[nodiscard]] const NodeTraffic& traffic() const { return traffic_; }
  [[nodiscard]] const CongestionControl& congestion_control() const { return congestion_; }
  /// Returns the channel that encrypts this node's messages and holds its keys.
  [[nodiscard]] const SecureChannel& channel() const { return channel_; }
  /// Returns up to 16 nodes that have refused this node in the last minute, oldest first.
  [[nodiscard]] const std::vector<RefusalEvent>& refused_by() const { return refused_by_; }
  /// Returns the actual address of another live process that advertises this node's address, or
  /// nullopt if no such process has been seen. The two processes cannot accept each other as
  /// members.
  [[nodiscard]] const std::optional<Endpoint>& address_rival() const { return address_rival_; }
  /// Returns the run's UDP traffic statistics for each peer, keyed by short id.
  [[nodiscard]] const std::map<std::uint64_t, PeerTraffic>& peer_traffic() const { return peers_; }

 private:
  /// A TCP request whose response has not arrived yet.
  struct InFlightRequest {
    Channel channel;
    Endpoint to;
    membership::TcpToken swim_token = 0;
    bool asks_for_name = false;
  };

  void on_run_datagram(Endpoint from, const DecryptedMessage& message, std::size_t datagram_bytes,
                       Instant now);
  void record_tcp_contact(Endpoint peer, std::uint64_t id, bool is_inbound);
  void route_membership(Instant now);
  void poll_reachability(Instant now);
  void publish_member_events(std::vector<membership::MemberEvent> events, Instant now);
  void on_member_changed(const membership::Member& member);
  void route(sgd::RunOutbox& actions, Instant now);
  void send_broadcasts(const sgd::DatagramBatch& deltas, std::span<sgd::PeerId> recipients);
  void send_unicasts(std::span<sgd::PeerDatagram> datagrams, Instant now);
  void append_trailer(sgd::PeerDatagram& datagram) const;
  /// Requests a seed's member list if any initial member of the run is still unknown to this node.
  void meet_initial_members(Instant now);
  /// Appends one datagram to NodeOutbox::bytes. `recipient` is the short id of the recipient, or 0
  /// to allow any recipient. The caller must set the destination of the returned batch. If
  /// encryption fails, the batch has size 0.
  [[nodiscard]] OutgoingDatagrams encode_datagram(Channel channel, std::uint64_t recipient,
                                                  std::span<const std::byte> payload);
  /// Appends broadcast datagrams to NodeOutbox::bytes, in as few batches as their sizes allow.
  [[nodiscard]] std::vector<OutgoingDatagrams> encode_broadcasts(
      const sgd::DatagramBatch& payloads);
  void send(Endpoint to, OutgoingDatagrams datagrams);
  void send_to_peer(sgd::PeerId peer, OutgoingDatagrams datagrams);
  void trace(Direction direction, std::uint64_t peer, Channel channel, Carrier carrier,
             std::span<const std::byte> payload);
  void adapt_rate(Instant now);
  /// Returns half of the median round-trip time to the live members, in seconds, or 0 if unknown.
  [[nodiscard]] double measure_latency_s() const;
  /// Returns the head of a TCP message: the envelope for `cluster`, followed by `payload`.
  [[nodiscard]] Bytes encode_head(std::string_view cluster, Channel channel,
                                  std::uint64_t recipient,
                                  std::span<const std::byte> payload) const;
  /// Validates the envelope of a TCP message against the cluster name `cluster`. `has_key` has the
  /// same meaning as in on_tcp_request().
  [[nodiscard]] std::expected<Envelope, RefusalReason> check_head(std::string_view cluster,
                                                                  std::span<const std::byte> head,
                                                                  bool has_key) const;
  /// Returns the payload of `response`. If the peer refused the request, or this node refuses the
  /// response, records the reason and returns a failure.
  [[nodiscard]] std::expected<std::span<const std::byte>, membership::TcpFailure> open_response(
      const InFlightRequest& request, std::span<const std::byte> response, Instant now);
  void send_tcp_request(const InFlightRequest& request, std::uint64_t recipient,
                        sgd::RpcMessage message, std::chrono::nanoseconds timeout);
  void record_refusal(RefusalReason reason, Endpoint from, Instant now);
  void report_refusal(const RefusalEvent& event);
  [[nodiscard]] Bytes encode_hint(std::span<const std::byte> request, RefusalReason reason,
                                  Instant now);
  void forget_refusal(Endpoint at);
  void on_hint(const RefusalHint& hint, Endpoint from, Instant now);
  // Cluster name adoption (node_core_join.cpp).
  void on_name_response(Endpoint seed, std::span<const std::byte> payload, Instant now);
  /// Prevents any further change to the cluster name. Does nothing if the name is already frozen.
  void freeze_cluster_name(Instant now);

  // Fixed after construction.
  std::uint64_t self_;
  // Network thread only.
  NodeOutbox outbox_;
  SecureChannel channel_;
  bool is_name_open_;                 ///< True while this node may adopt another cluster name.
  std::vector<Endpoint> open_seeds_;  ///< Seeds contacted while is_name_open_ was true.
  membership::Swim swim_;
  Reachability reachability_;
  Strangers strangers_;
  sgd::Run run_;
  std::unordered_map<std::uint64_t, InFlightRequest> pending_tcp_;
  std::uint64_t last_token_ = 0;
  std::map<std::uint64_t, PeerTraffic> peers_;
  CongestionControl congestion_;
  double latency_s_ = 0;     ///< The result of measure_latency_s() at the last tick.
  std::size_t flushes_ = 0;  ///< Broadcast count, used to rotate the order of recipients.
  NodeTraffic traffic_;
  std::vector<RefusalEvent> refused_by_;
  ContactHandler on_contact_;
  std::optional<Endpoint> address_rival_;
  /// The time of the last RefusalEvent of each kind, indexed by [is_remote][RefusalReason].
  std::array<std::array<std::optional<Instant>, kRefusalReasonCount>, 2> last_reported_{};
  /// Rate limiter for refusal hints, which bounds the work caused by misconfigured senders.
  sgd::TokenBucket hint_limiter_;
  bool is_leaving_ = false;
  bool is_tracing_ = false;
};

}  // namespace hogwild::daemon
