#include "daemon/node/context/transport.hpp"

#include <fmt/format.h>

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

}  // namespace

// TCP and UDP share one port number. If the system picks a free TCP port whose UDP twin is in use,
// another port is tried.
void Transport::open() {
  HostPort& address = context_.options.gossip;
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
      throw std::runtime_error(text);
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

// A node that is bound to all interfaces advertises the interface that routes to a seed. Seeds that
// are host names are resolved later, so that startup never waits for DNS.
void Transport::find_advertised_address() {
  const NodeOptions& options = context_.options;
  const bool is_v6 = gossip_socket_->is_v6();
  if (const auto& advertised = options.advertise) {
    const std::uint16_t port = advertised->port == 0 ? options.gossip.port : advertised->port;
    address_ = to_endpoint(resolve(*advertised, "advertise", /*prefers_v4=*/!is_v6), port);
    return;
  }

  IpAddress local = resolve(options.gossip, "gossip");
  for (const HostPort& seed : options.join) {
    if (!local.is_unspecified() || !seed.is_address()) continue;
    local = local_address_toward(ip::make_address(seed.host), is_v6).value_or(local);
  }

  // Without a route, guess the address. join() corrects it once a seed has been resolved.
  is_address_guessed_ = local.is_unspecified();
  address_ =
      to_endpoint(is_address_guessed_ ? guess_local_address(is_v6) : local, options.gossip.port);
}

Bytes Transport::member_meta(const KeyRing& keys) const {
  MemberMeta meta{context_.options.http.text(), std::string(version())};

  // A host name that is too long becomes the wildcard, which clients replace by the gossip address.
  if (meta.http.size() > MemberMeta::kMaxHttpBytes) {
    meta.http = HostPort{"0.0.0.0", context_.options.http.port}.text();
  }
  for (const ClusterKey& key : keys) meta.keys.push_back(key.id);
  meta.has_upload_url =
      !context_.options.upload.empty() && context_.options.mode != NodeMode::kIdle;
  return encode_meta(meta);
}

void Transport::start() {
  // Both UDP sockets share one port. Steer the training traffic away from the membership probes.
  if (!gossip_socket_->divert_to_second_socket()) {
    context_.log.event(LogLevel::kMembership, "notice",
                       {{"text", "this kernel cannot give probes a receive queue of their own"}});
  }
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

  // If the advertised address was only a guess, replace it by the address that routes to the seed.
  const auto local = is_address_guessed_
                         ? local_address_toward(to_address(seed), gossip_socket_->is_v6())
                         : std::nullopt;
  if (local) {
    is_address_guessed_ = false;
    membership::Profile self = context_.members().self().profile;
    self.gossip = to_endpoint(*local, address_.port);
    context_.core->call_swim(now, &membership::Swim::set_profile, self);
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
    context_.log.warning("keys_kept", {{"reason", keys.error()}});
    return;
  }

  context_.log.event(
      LogLevel::kMinimal, "keys_loaded",
      {{"seals_with", format_key_id(keys->front().id)}, {"accepts", format_key_ids(*keys, ",")}});
  tcp_->set_keys(*keys);
  context_.core->set_keys(*keys);

  // Tell the other members which keys this node now has.
  membership::Profile self = context_.members().self().profile;
  self.meta = member_meta(*keys);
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
