#include "daemon/node/node_ports.hpp"

#include <fmt/format.h>

namespace hogwild::daemon {
namespace {

namespace asio = boost::asio;
namespace ip = asio::ip;

/// Holds 2,900 datagrams: what 32 nodes send while this one is busy for a turn.
constexpr int kReceiveBufferBytes = 8 << 20;

}  // namespace

// TCP and UDP at one port. A port that the system chose for the one may be taken for the other:
// then another is tried.
void NodePorts::open() {
  HostPort& address = node_.options.gossip;
  const ip::address bind = resolve(address, "gossip");
  for (int left = address.port == 0 ? kMostPortsTried : 1; left > 0; --left) {
    streams_.reset();  // its port may be the one that is asked for again
    gossip_port_.reset();
    try {
      streams_ = std::make_unique<StreamPort>(node_.context, ip::tcp::endpoint(bind, address.port));
      gossip_port_ = std::make_unique<UdpPort>(
          node_.context, ip::udp::endpoint(bind, streams_->port()), kReceiveBufferBytes / 8, false);
      data_port_ = std::make_unique<UdpPort>(node_.context, ip::udp::endpoint(bind, 0),
                                             kReceiveBufferBytes, true);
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
  address_.emplace(node_.context, node_.options, gossip_port_->is_v6());
}

void NodePorts::start() {
  const auto receive = [this](const membership::Endpoint& from, std::span<const std::byte> bytes) {
    traffic_log_.received(from, bytes.size());
    node_.core->on_datagram(from, bytes, NodeBase::Clock::now(), node_.outbox);
  };
  const auto unreachable = [this](const membership::Endpoint& to) {
    node_.core->on_port_unreachable(to, NodeBase::Clock::now(), node_.outbox);
  };
  gossip_port_->start(node_.options.fault, receive, unreachable);
  FaultSpec data_fault = node_.options.fault;
  data_fault.seed ^= 0x9e3779b9U;  // another sequence of draws
  data_port_->start(data_fault, receive, unreachable);
  streams_->start([this](const membership::Endpoint& from, std::span<const std::byte> request) {
    return node_.core->on_stream_request(from, request, NodeBase::Clock::now(), node_.outbox);
  });
}

void NodePorts::find_seeds(const std::string& host) {
  SeedFinder::Node finder;
  finder.join = [this](const membership::Endpoint& seed) {
    if (node_.is_leaving) return;
    if (address_->settle(seed)) {
      node_.core->set_address(address_->get(), NodeBase::Clock::now(), node_.outbox);
    }
    node_.core->join(seed, NodeBase::Clock::now(), node_.outbox);
  };
  finder.is_met = [this](const membership::Endpoint& seed) {
    return node_.core->swim().has_met(seed);
  };
  finder.is_alone = [this] { return node_.members().counts().live() < 2; };
  finder.is_self = [this](const membership::Endpoint& seed) {
    return seed == node_.members().self().profile.gossip;
  };
  finder.is_own_name = [this, host](const http::HostPort& seed) {
    return seed.host == host && seed.port == node_.members().self().profile.gossip.port;
  };
  seeds_ = std::make_unique<SeedFinder>(node_.context, node_.options.join, std::move(finder));
  seeds_->start();
}

void NodePorts::send(NodeOutbox& wanted) {
  for (const OutDatagrams& datagrams : wanted.datagrams) {
    const auto bytes = wanted.bytes_of(datagrams);
    traffic_log_.sent(datagrams.to, bytes.size(), datagrams.segment);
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

void NodePorts::close() {
  seeds_->close();
  gossip_port_->close();
  data_port_->close();
  streams_->close();
}

}  // namespace hogwild::daemon
