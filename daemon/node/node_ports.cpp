#include "daemon/node/node_ports.hpp"

#include <fmt/format.h>

#include <utility>

#include "daemon/host/version.hpp"
#include "daemon/net/addresses.hpp"
#include "daemon/net/member_meta.hpp"

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
namespace ip = asio::ip;

/// Holds 2,900 datagrams: what 32 nodes send while this one is busy for a turn.
constexpr int kReceiveBufferBytes = 8 << 20;
// A line about traffic costs 10 us. A user who watches wants detail, but all_logs.txt alone must
// not slow down twenty nodes on one machine.
constexpr std::chrono::milliseconds kShownTrafficPause{1};
constexpr std::chrono::milliseconds kHiddenTrafficPause{20};

}  // namespace

// TCP and UDP at one port. A port that the system chose for the one may be taken for the other:
// then another is tried.
void NodePorts::open() {
  HostPort& address = node_.options.gossip;
  const ip::address bind = resolve(address, "gossip");
  for (int left = address.port == 0 ? kMostPortsTried : 1; left > 0; --left) {
    try {
      streams_.emplace(node_.context, ip::tcp::endpoint(bind, address.port));
      gossip_port_.emplace(node_.context, ip::udp::endpoint(bind, streams_->port()),
                           kReceiveBufferBytes / 8, /*coalesces=*/false);
      data_port_.emplace(node_.context, ip::udp::endpoint(bind, 0), kReceiveBufferBytes,
                         /*coalesces=*/true);
      break;
    } catch (const boost::system::system_error& error) {
      if (left > 1) continue;
      const auto text = fmt::format("--gossip {}: cannot listen there: {}", address.text(),
                                    error.code().message());
      if (error.code() == asio::error::address_in_use) throw PortInUse("gossip", text);
      throw std::runtime_error(text);
    }
  }
  address.port = streams_->port();
  find_address();
}

// A node that is bound to every interface takes the one that leads to a seed. The names of seeds
// are looked up later, so that nothing waits here.
void NodePorts::find_address() {
  const NodeOptions& options = node_.options;
  const bool is_v6 = gossip_port_->is_v6();
  if (const auto& named = options.advertise) {
    const std::uint16_t port = named->port == 0 ? options.gossip.port : named->port;
    address_ = to_endpoint(resolve(*named, "advertise", !is_v6), port);
    return;
  }
  IpAddress own = resolve(options.gossip, "gossip");
  for (const HostPort& seed : options.join) {
    if (!own.is_unspecified() || !seed.is_address()) continue;
    own = own_address_toward(ip::make_address(seed.host), is_v6).value_or(own);
  }
  is_address_guessed_ = own.is_unspecified();
  address_ =
      to_endpoint(is_address_guessed_ ? likely_own_address(is_v6) : own, options.gossip.port);
}

Bytes NodePorts::meta(const KeyRing& keys) const {
  // Behind a router that maps the gossip port to another one, no other port can be reached. Deltas
  // then come to the gossip socket.
  const bool is_mapped = address_.port != streams_->port();
  MemberMeta meta{is_mapped ? address_.port : data_port_->port(), node_.options.http.text(),
                  std::string(version())};
  for (const ClusterKey& key : keys) meta.keys.push_back(key.id);
  return encode_meta(meta);
}

void NodePorts::start() {
  const auto receive = [this](const Endpoint& from, std::span<const std::byte> bytes) {
    received_.add(from, 1, bytes.size());
    node_.core->on_datagram(from, bytes, NodeBase::Clock::now(), node_.outbox);
  };
  const auto unreachable = [this](const Endpoint& to) {
    node_.core->on_port_unreachable(to, NodeBase::Clock::now(), node_.outbox);
  };
  gossip_port_->start(node_.options.fault, receive, unreachable);
  FaultSpec data_fault = node_.options.fault;
  data_fault.seed ^= 0x9e3779b9U;  // another sequence of draws
  data_port_->start(data_fault, receive, unreachable);
  streams_->start([this](const Endpoint& from, std::span<const std::byte> request) {
    return node_.core->on_stream_request(from, request, NodeBase::Clock::now(), node_.outbox);
  });
  if (!node_.options.key_file.empty()) watch_keys();
}

void NodePorts::join(const Endpoint& seed) {
  if (node_.is_leaving) return;
  const auto own = is_address_guessed_ ? own_address_toward(to_address(seed), gossip_port_->is_v6())
                                       : std::nullopt;
  if (own) {
    is_address_guessed_ = false;
    node_.core->set_address(to_endpoint(*own, address_.port), NodeBase::Clock::now(), node_.outbox);
  }
  node_.core->join(seed, NodeBase::Clock::now(), node_.outbox);
}

void NodePorts::send(NodeOutbox& wanted) {
  for (const OutDatagrams& datagrams : wanted.datagrams) {
    const auto bytes = wanted.bytes_of(datagrams);
    sent_.add(datagrams.to, (bytes.size() + datagrams.segment - 1) / datagrams.segment,
              bytes.size());
    (datagrams.is_data ? data_port_ : gossip_port_)->send(datagrams.to, bytes, datagrams.segment);
  }
  for (OutStream& stream : wanted.streams) {
    streams_->request(stream.to, std::move(stream.bytes), stream.timeout, stream.reply_bytes_max,
                      [this, token = stream.token](auto reply) {
                        node_.core->on_stream_reply(token, reply, NodeBase::Clock::now(),
                                                    node_.outbox);
                      });
  }
}

void NodePorts::log_traffic(Instant now) {
  if (now < next_traffic_line_) return;
  for (const auto& [event, burst] : {std::pair("received", &received_), {"sent", &sent_}}) {
    const auto [datagrams, bytes, peer] = std::exchange(*burst, {});
    if (datagrams == 0) continue;
    node_.log.event(LogLevel::kTraffic, event,
                    {{"datagrams", datagrams},
                     {"bytes", bytes},
                     {"peer", peer ? membership::to_string(*peer) : "several"}});
    const bool is_shown = node_.log.shows(LogLevel::kTraffic);
    next_traffic_line_ = now + (is_shown ? kShownTrafficPause : kHiddenTrafficPause);
  }
}

// A mounted secret changes without a signal.
void NodePorts::watch_keys() {
  std::error_code unreadable;
  const auto time = last_write_time(node_.options.key_file, unreadable);
  if (keys_written_at_ == std::filesystem::file_time_type()) keys_written_at_ = time;
  if (!unreadable && time != keys_written_at_) reload_keys();
  node_.after(std::chrono::seconds(5), [this] { watch_keys(); });
}

void NodePorts::reload_keys() {
  const std::filesystem::path& file = node_.options.key_file;
  if (file.empty()) return;
  std::error_code unreadable;
  keys_written_at_ = last_write_time(file, unreadable);
  // Waiting for a pipe would stop the node.
  const auto keys =
      is_fifo(file, unreadable)
          ? std::unexpected("--key-file is a pipe now, which is read at the start alone")
          : read_key_file(file);
  if (!keys) return node_.log.warning("keys_kept", {{"reason", keys.error()}});
  node_.log.event(
      LogLevel::kMinimal, "keys_loaded",
      {{"seals_with", key_id_text(keys->front().id)}, {"accepts", ids_text(*keys, ",")}});
  node_.core->set_keys(*keys, meta(*keys), NodeBase::Clock::now(), node_.outbox);
}

void NodePorts::close() {
  gossip_port_->close();
  data_port_->close();
  streams_->close();
}

}  // namespace hogwild::daemon
