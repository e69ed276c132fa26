#include "daemon/node/context/transport.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "daemon/core/member_meta.hpp"
#include "daemon/net/addresses.hpp"
#include "daemon/os/version.hpp"

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
namespace ip = asio::ip;

/// Holds about 2,900 datagrams, which is what 32 nodes send while this node is busy for a turn.
constexpr int kReceiveBufferBytes = 8 << 20;
/// The minimum time between log lines with traffic totals. Logging a line takes 10 µs, and
/// all_logs.txt must not slow down twenty nodes on one machine.
constexpr std::chrono::milliseconds kTrafficTotalsInterval{20};

/// Returns true if the node must listen on IPv6: because this machine's network has no IPv4, or
/// because the user has named an IPv6 address.
bool needs_ipv6(const NodeOptions& options) {
  const auto is_v6 = [](const HostPort& address) { return address.host.contains(':'); };
  if (options.advertise && options.advertise->is_address()) return is_v6(*options.advertise);
  return std::ranges::any_of(options.join, is_v6) || guess_local_address(/*is_v6=*/true).is_v6();
}

/// Names the system's limit if it has reduced the receive buffer of `socket`. The line is not a
/// warning, because most hosts have such a limit, and only large models on many nodes notice it.
void log_if_buffer_is_small(const UdpSocket& socket, Logging& log) {
  const int granted_bytes = socket.receive_buffer_bytes();
  if (granted_bytes >= kReceiveBufferBytes) return;

  const std::string hint = fmt::format(
      "large deltas may need retransmission; to avoid that, run: sysctl -w net.core.rmem_max={}",
      kReceiveBufferBytes);
  log.event({LogLevel::kMembership, Severity::kWarn}, "receive_buffer_small",
            {{"bytes", granted_bytes}, {"hint", hint}});
}

}  // namespace

// TCP and UDP share one port number. If the system picks a free TCP port whose UDP twin is in use,
// another port is tried.
void Transport::open() {
  HostPort& address = context_.options.gossip;
  if (context_.options.may_listen_on_ipv6 && needs_ipv6(context_.options)) address.host = "::";
  const ip::address host = resolve(address, "gossip");
  const int max_attempts = address.port == 0 ? kMaxPortAttempts : 1;
  for (int attempt = 1; attempt <= max_attempts; ++attempt) {
    try {
      bind_sockets(host, address.port);
      break;
    } catch (const boost::system::system_error& error) {
      if (attempt < max_attempts) continue;
      const auto text = fmt::format("--gossip {}: cannot listen there: {}", address.text(),
                                    error.code().message());
      if (error.code() == asio::error::address_in_use) throw PortInUse("gossip", text);
      const bool is_foreign = error.code() == boost::system::errc::address_not_available;
      throw std::runtime_error(
          is_foreign ? text +
                           "; set --gossip to an address of this machine. If the machine is behind "
                           "a router, pass the router's address to --advertise"
                     : text);
    }
  }

  address.port = tcp_->port();
  find_advertised_address();
}

// Binds the TCP socket to `port`, and both UDP sockets to the port that TCP has got.
void Transport::bind_sockets(const ip::address& host, std::uint16_t port) {
  // The UDP port is shared, so only the TCP socket keeps other nodes away from it. The UDP sockets
  // of an earlier attempt must therefore be closed before its TCP socket is.
  data_socket_.reset();
  gossip_socket_.reset();

  const std::optional<double> max_bytes_per_second =
      context_.options.bandwidth_bits_per_second.transform(
          [](std::uint64_t bits) { return static_cast<double>(bits) / 8; });
  tcp_.emplace(context_.io, ip::tcp::endpoint(host, port), max_bytes_per_second);

  const ip::udp::endpoint udp(host, tcp_->port());
  gossip_socket_.emplace(context_.io, udp, kReceiveBufferBytes / 8);
  data_socket_.emplace(context_.io, udp, kReceiveBufferBytes);
}

// Chooses the address with which the node starts. Seeds that are host names play no part, so that
// startup never waits for DNS.
void Transport::find_advertised_address() {
  const NodeOptions& options = context_.options;
  const bool is_v6 = gossip_socket_->is_v6();
  if (const auto& advertised = options.advertise) {
    const std::uint16_t port = advertised->port == 0 ? options.gossip.port : advertised->port;
    address_ = to_endpoint(resolve(*advertised, "advertise", /*prefers_v4=*/!is_v6), port);
    return;
  }

  IpAddress local = resolve(options.gossip, "gossip");
  if (local.is_unspecified()) address_source_ = AddressSource::kGuess;
  for (const HostPort& seed : options.join) {
    if (!local.is_unspecified() || !seed.is_address()) continue;
    local = local_address_toward(ip::make_address(seed.host), is_v6).value_or(local);
  }
  if (local.is_unspecified()) local = guess_local_address(is_v6);
  address_ = to_endpoint(local, options.gossip.port);
}

// A host name often resolves to a loopback address on its own machine, and to the real address
// everywhere else.
void Transport::warn_of_loopback_name() const {
  const NodeOptions& options = context_.options;
  const HostPort& given = options.advertise ? *options.advertise : options.gossip;
  if (given.is_loopback() || given.is_address() || !to_address(address_).is_loopback()) return;

  const char* const option = options.advertise ? "--advertise" : "--gossip";
  context_.log.warning(
      "address_unreachable",
      {{"reason", fmt::format("{} resolves to {} here, which other machines cannot reach",
                              given.host, to_host_port(address_).host)},
       {"hint", fmt::format("omit {}, or set it to the IP address of this machine", option)}});
}

bool Transport::is_own_address(const Endpoint& endpoint) const {
  if (endpoint == address_) return true;
  return address_source_ != AddressSource::kOption && endpoint.port == address_.port &&
         !is_on_other_machine(to_address(endpoint));
}

// The core calls this before it handles the message of `peer`, so the member list that it sends
// next already has the new address.
void Transport::on_contact(const Endpoint& peer, bool is_inbound) {
  // A seed shows which network the user means. A node that arrives over another network must not
  // cut this node off from that seed.
  const bool has_remote_seed = address_source_ == AddressSource::kSeed;
  if (address_source_ == AddressSource::kOption || (is_inbound && has_remote_seed)) return;

  const auto address = choose_address_for(peer);
  if (address) advertise(*address, has_remote_seed ? AddressSource::kSeed : AddressSource::kPeer);
}

void Transport::on_member_changed(const membership::Member& member) {
  const Endpoint& gossip = member.profile.gossip;
  const Endpoint before =
      std::exchange(member_addresses_.try_emplace(member.short_id(), gossip).first->second, gossip);
  if (before != gossip && is_on_other_machine(to_address(before))) tcp_->close_links_at(before);
  if (!member.is_live()) member_addresses_.erase(member.short_id());
  if (address_source_ == AddressSource::kOption || follows_route_ || !member.is_live()) return;

  // Only a route that differs from the guess is evidence. The member's address may itself be a
  // wrong guess that is about to change, and the default route leads to any address.
  if (address_source_ == AddressSource::kGuess) {
    const auto address = choose_address_for(gossip);
    if (address && *address != address_) advertise(*address, AddressSource::kPeer);
  }
  if (is_remote(gossip) && find_address_toward(gossip) == address_) cluster_network_ = gossip;
}

bool Transport::is_remote(const Endpoint& other) const {
  return other.address != address_.address && is_on_other_machine(to_address(other));
}

// Returns this node's address on the route to `peer`, or nullopt if there is no route.
std::optional<Endpoint> Transport::find_address_toward(const Endpoint& peer) const {
  const auto local = local_address_toward(to_address(peer), gossip_socket_->is_v6());
  if (!local) return std::nullopt;
  return to_endpoint(*local, address_.port);
}

// Returns this node's address on the route to `peer`. Returns nullopt if `peer` is on this machine,
// or if a member on another machine relies on the current address.
std::optional<Endpoint> Transport::choose_address_for(const Endpoint& peer) const {
  if (follows_route_) return std::nullopt;

  const auto relies_on_address = [&](const membership::Member& member) {
    return member.is_live() && member.last_contact != Instant() && is_remote(member.profile.gossip);
  };
  if (!is_remote(peer) || std::ranges::any_of(context_.members().all(), relies_on_address)) {
    return std::nullopt;
  }
  return find_address_toward(peer);
}

// Announces `address`, which lies on the route to a node on another machine.
void Transport::advertise(const Endpoint& address, AddressSource source) {
  address_source_ = source;
  if (address == address_ || context_.is_leaving) return;

  context_.log.event(LogLevel::kEvaluations, "address_changed",
                     {{"gossip", to_host_port(address).text()},
                      {"old_address", to_host_port(address_).text()},
                      {"hint",
                       "the new address is on the cluster's network; use --advertise to choose a "
                       "different address"}});
  address_ = address;
  if (!follows_route_) cluster_network_.reset();  // It was the network of the old address.
  membership::Profile self = context_.members().self().profile;
  self.gossip = address;
  context_.core->call_swim(Clock::now(), &membership::Swim::set_profile, self);
}

// DHCP, a VPN or another Wi-Fi may take the advertised address away. From then on, the node keeps
// following its route to the cluster, because the next address may be only a stopgap.
void Transport::watch_own_address() {
  context_.schedule(std::chrono::seconds(1), [this] { watch_own_address(); });

  const bool has_address = !is_on_other_machine(to_address(address_));
  if (!follows_route_ && has_address && !has_lost_all_routes()) return;

  if (cluster_network_) {
    follows_route_ = true;
    follow_route_to_cluster();
  } else {
    // No other machine knows this node, so it can start again with a guess.
    tcp_->close_links_at(address_);
    advertise(to_endpoint(guess_local_address(gossip_socket_->is_v6()), address_.port),
              AddressSource::kGuess);
  }
}

// Returns true if no route to a member starts at the advertised address any more. An interface that
// goes down keeps its address, but loses its routes.
bool Transport::has_lost_all_routes() const {
  if (!cluster_network_ || find_address_toward(*cluster_network_) == address_) return false;
  return std::ranges::none_of(context_.members().all(), [this](const membership::Member& member) {
    return is_remote(member.profile.gossip) &&
           find_address_toward(member.profile.gossip) == address_;
  });
}

// Advertises the address on the route to the cluster, once a member has answered over that route.
// While a VPN is down, the route leads elsewhere. If several nodes announced such addresses, they
// would look for each other there even after the VPN had returned.
void Transport::follow_route_to_cluster() {
  const std::optional<Endpoint> address = find_address_toward(*cluster_network_);
  if (std::exchange(route_address_, address) != address) route_since_ = Clock::now();
  if (!address || *address == address_) return;

  const auto has_answered = [this](const membership::Member& member) {
    return member.last_contact > route_since_ && is_remote(member.profile.gossip);
  };
  if (std::ranges::none_of(context_.members().all(), has_answered)) return;
  tcp_->close_links_at(address_);
  advertise(*address, address_source_);
}

Bytes Transport::member_meta(const KeyRing& keys) const {
  MemberMeta meta{context_.options.http.text(), std::string(version())};

  // A host name that is too long becomes the wildcard, which clients replace by the gossip address.
  if (meta.http.size() > MemberMeta::kMaxHttpBytes) {
    meta.http = HostPort{"0.0.0.0", context_.options.http.port}.text();
  }
  for (const ClusterKey& key : keys) meta.keys.push_back(key.id);
  meta.has_upload_url = context_.options.upload && context_.options.writes_results();
  meta.is_upload_over = is_upload_over_;
  return encode_meta(meta);
}

void Transport::start() {
  warn_of_loopback_name();
  if (address_source_ != AddressSource::kOption) watch_own_address();
  context_.core->set_contact_handler(
      [this](const Endpoint& peer, bool is_inbound) { on_contact(peer, is_inbound); });

  // Both UDP sockets share one port. Steer the training traffic away from the membership probes.
  if (!gossip_socket_->divert_to_second_socket()) {
    context_.log.event(
        LogLevel::kMembership, "notice",
        {{"text", "this kernel does not support a separate receive queue for probes"}});
  }
  log_if_buffer_is_small(*data_socket_, context_.log);
  context_.core->set_tracing(context_.log.is_enabled(LogLevel::kTraffic));

  // Both UDP sockets pass their datagrams and errors to the core.
  const auto receive = [this](const Endpoint& from, std::span<const std::byte> bytes) {
    received_.add(1, bytes.size());
    context_.core->on_datagram(from, bytes, Clock::now());
  };
  const auto unreachable = [this](const Endpoint& to) {
    context_.core->call_swim(Clock::now(), &membership::Swim::on_port_unreachable, to);
  };
  // `fault` simulates a lossy network, for tests.
  gossip_socket_->start(context_.options.fault, receive, unreachable);
  FaultSpec data_fault = context_.options.fault;
  data_fault.seed ^= 0x9e3779b9U;  // Gives this socket its own random sequence.
  data_socket_->start(data_fault, receive, unreachable);

  tcp_->set_keys(context_.core->channel().keys());
  tcp_->start([this](const Endpoint& from, std::span<const std::byte> head, bool has_key) {
    return context_.core->on_tcp_request(from, head, has_key, Clock::now());
  });

  if (!context_.options.key_file.empty()) watch_key_file();
}

// Asks the node at `seed` to admit this node. With `may_adopt_name`, this node may first take over
// the cluster name of that node.
void Transport::join(const Endpoint& seed, bool may_adopt_name) {
  if (context_.is_leaving) return;
  const Instant now = Clock::now();

  if (address_source_ == AddressSource::kGuess) {
    if (const auto address = choose_address_for(seed)) advertise(*address, AddressSource::kSeed);
  }

  if (may_adopt_name) {
    context_.core->join_and_adopt_name(seed, now);
  } else {
    context_.core->join(seed, now);
  }
}

void Transport::send(NodeOutbox& outbox) {
  for (const MessageTrace& trace : outbox.traces) log_trace(trace);

  // Each entry holds several datagrams of `segment_bytes` each, of which the last may be shorter.
  for (const OutgoingDatagrams& datagrams : outbox.datagrams) {
    const auto bytes = outbox.datagram_bytes(datagrams);
    const std::size_t count =
        (bytes.size() + datagrams.segment_bytes - 1) / datagrams.segment_bytes;
    sent_.add(count, bytes.size());
    tcp_->count_other_traffic(bytes.size());  // UDP and TCP share the limit of --bandwidth.
    UdpSocket& socket = datagrams.is_data ? *data_socket_ : *gossip_socket_;
    socket.send(datagrams.to, bytes, datagrams.segment_bytes);
  }

  for (OutgoingRequest& request : outbox.tcp_requests) {
    // If the peer just closes the connection of a membership request, the user may have given its
    // HTTP port to --join. SeedJoiner checks that in on_broken_request_.
    const bool is_membership_request = request.message.rpc_stream.expired();  // It has no body.
    const bool reports_close = on_broken_request_ && is_membership_request;
    const auto on_response = [this, reports_close, token = request.token,
                              to = request.to](auto head) {
      if (reports_close && !head && head.error() == membership::TcpFailure::kClosed) {
        on_broken_request_(to);
      }
      if (!head && on_failed_request_) on_failed_request_(to);
      return context_.core->on_tcp_response(token, head, Clock::now());
    };
    tcp_->request(request.to, std::move(request.message), request.timeout, on_response);
  }
}

void Transport::log_trace(const MessageTrace& trace) {
  const bool is_sent = trace.direction == Direction::kSent;
  const std::string peer = trace.peer == 0 ? "seed" : context_.members().name(trace.peer);
  std::vector<LogField> fields{{"kind", trace.kind.name}, {"peer", peer}};
  if (trace.kind.round) fields.push_back({"round", *trace.kind.round});
  if (trace.messages > 1) fields.push_back({"messages", trace.messages});
  fields.push_back({"bytes", trace.bytes});
  context_.log.event(LogLevel::kTraffic, is_sent ? "sent" : "received", fields);
}

void Transport::log_traffic(Instant now) {
  const bool is_tracing = context_.log.is_enabled(LogLevel::kTraffic);
  context_.core->set_tracing(is_tracing);

  if (now < next_traffic_log_at_) return;
  for (const auto& [event, totals] : {std::pair("received", &received_), {"sent", &sent_}}) {
    const auto [datagrams, bytes] = std::exchange(*totals, {});
    if (datagrams == 0 || is_tracing) continue;
    context_.log.event(LogLevel::kTraffic, event, {{"datagrams", datagrams}, {"bytes", bytes}});
    next_traffic_log_at_ = now + kTrafficTotalsInterval;
  }
}

// Polls, because a mounted Kubernetes secret changes without a signal.
void Transport::watch_key_file() {
  std::error_code error;
  const auto time = last_write_time(context_.options.key_file, error);
  const bool is_first_poll = key_file_mtime_ == std::filesystem::file_time_type();
  if (is_first_poll) key_file_mtime_ = time;
  if (!error && time != key_file_mtime_) reload_keys();
  context_.schedule(std::chrono::seconds(5), [this] { watch_key_file(); });
}

void Transport::reload_keys() {
  const std::filesystem::path& file = context_.options.key_file;
  if (file.empty()) return;
  std::error_code error;
  key_file_mtime_ = last_write_time(file, error);

  // Reading a pipe could block the network thread.
  const auto keys = is_fifo(file, error)
                        ? std::unexpected("--key-file is a pipe, which can only be read at startup")
                        : read_key_file(file);
  if (!keys) {
    context_.log.warning("keys_reload_failed", {{"reason", keys.error()}});
    return;
  }

  context_.log.event(
      LogLevel::kMinimal, "keys_loaded",
      {{"key_id", format_key_id(keys->front().id)}, {"accepts", format_key_ids(*keys, ",")}});
  tcp_->set_keys(*keys);
  context_.core->set_keys(*keys);
  gossip_meta(*keys);
}

void Transport::announce_upload_over() {
  is_upload_over_ = true;
  if (context_.options.upload) gossip_meta(context_.core->channel().keys());
}

// Sends this node's changed metadata to the other members. The node now has these `keys`.
void Transport::gossip_meta(const KeyRing& keys) {
  membership::Profile self = context_.members().self().profile;
  self.meta = member_meta(keys);
  if (!context_.is_leaving) {
    context_.core->call_swim(Clock::now(), &membership::Swim::set_profile, self);
  }
}

void Transport::close() {
  gossip_socket_->close();
  data_socket_->close();
  tcp_->close();
}

}  // namespace hogwild::daemon
