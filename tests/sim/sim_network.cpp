// The network of SimCluster: latency, loss and partitions, for datagrams and TCP requests.
#include <algorithm>

#include "tests/sim/sim_cluster.hpp"

namespace hogwild::sim {
namespace {

using membership::TcpFailure;
using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;
using std::chrono::seconds;

/// The UDP payload that fits IPv6's minimum MTU of 1,280 bytes. It includes the envelope.
constexpr std::size_t kMaxDatagramBytes = 1232;

/// Returns false for a TCP `request` that only asks which process or cluster is at an address.
bool names_recipient(const Bytes& request) {
  const auto recipient = std::span(request).first(daemon::Envelope::kBytes).last(8);
  return std::ranges::any_of(recipient, [](std::byte byte) { return byte != std::byte{0}; });
}

}  // namespace

void SimCluster::cut(std::size_t from, std::size_t to) {
  record_outages();
  cuts_.emplace(from, to);
}

void SimCluster::cut_udp(std::size_t from, std::size_t to) {
  record_outages();
  udp_cuts_.emplace(from, to);
}

void SimCluster::block_tcp(std::size_t address) {
  record_outages();
  tcp_blocked_.insert(address);
}

void SimCluster::heal() {
  record_outages();
  cuts_.clear();
  udp_cuts_.clear();
  tcp_blocked_.clear();
}

void SimCluster::record_outages() {
  // A stall that ends now still counts, because the record covers the time until now.
  const auto can_send = [this](std::size_t from, std::size_t to) {
    return node(from).stalled_until < now() && !is_path_broken(from, to) &&
           !udp_cuts_.contains({address(from), address(to)});
  };
  agreement_.outages().record_until(now(), up_nodes(), [&](std::size_t a, std::size_t b) {
    return agreement_.have_met(a, b) && agreement_.are_acquainted(a, b) && can_send(a, b) &&
           can_send(b, a);
  });
}

bool SimCluster::has_cut_link(std::size_t index) const {
  // A cut is harmless if nothing runs at its other end.
  const auto is_in_use = [this](const auto& end) {
    return std::ranges::any_of(up_nodes(), [&](std::size_t node) { return address(node) == end; });
  };
  const auto has_this_end = [&, own = address(index)](const auto& link) {
    return (link.first == own && is_in_use(link.second)) ||
           (link.second == own && is_in_use(link.first));
  };
  return std::ranges::any_of(cuts_, has_this_end) || std::ranges::any_of(udp_cuts_, has_this_end) ||
         tcp_blocked_.contains(address(index));
}

Limits SimCluster::find_limits(std::size_t index) const {
  Limits limits = options_.limits;
  if (const auto& own = nodes_[index].link_bytes_per_second) {
    limits.link_bytes_per_second = own;
    limits.link_queue_bytes = static_cast<std::size_t>(*own);  // It holds a second of traffic.
  }
  return limits;
}

void SimCluster::note_address_used(std::size_t from, std::optional<std::size_t> to) {
  if (!to || agreement_.are_acquainted(from, *to)) return;
  record_outages();
  agreement_.note_address_used(from, *to);
}

void SimCluster::partition(std::uint64_t side) {
  for (const std::size_t a : up_nodes()) {
    for (const std::size_t b : up_nodes()) {
      if (((side >> a ^ side >> b) & 1U) != 0) cut(a, b);
    }
  }
}

nanoseconds SimCluster::draw_latency() {
  nanoseconds time =
      options_.delay + nanoseconds(options_.delay) * static_cast<int>(random_() % 100) / 100;
  if (draw_bernoulli(options_.reorder)) {
    time += microseconds(random_() % static_cast<std::uint64_t>(std::max<std::int64_t>(
                                         1, microseconds(options_.max_reorder_delay).count())));
  }
  return time;
}

bool SimCluster::draw_bernoulli(double probability) {
  return probability > 0 && static_cast<double>(random_() >> 11U) * 0x1p-53 < probability;
}

std::optional<std::size_t> SimCluster::node_at(Endpoint endpoint) const {
  const auto found =
      node_by_address_.find(std::size_t{endpoint.address[14]} << 8U | endpoint.address[15]);
  if (found == node_by_address_.end() || node_endpoint(found->first, endpoint.port) != endpoint) {
    return std::nullopt;
  }
  return found->second;
}

/// Carries one datagram over the sender's uplink and through the network, to the receiver's
/// downlink.
void SimCluster::send_datagram(std::size_t from, const daemon::OutgoingDatagrams& datagrams,
                               std::span<const std::byte> content, Instant sent_at) {
  trace(content);
  trace_ += from << 16U | datagrams.to.address.back();
  if (content.size() > kMaxDatagramBytes) {
    node(from).violations.push_back("a datagram of " + std::to_string(content.size()) + " bytes");
  }

  const auto departure =
      hosts_[from].uplink.send_datagram(content.size(), sent_at, find_limits(from));
  if (!departure) {
    ++drops_.link;
    return;
  }
  const auto to = node_at(datagrams.to);
  note_address_used(from, to);
  if (!to || is_cut(from, *to) || udp_cuts_.contains({address(from), address(*to)})) return;

  // The network may duplicate the datagram, and drops or delays each copy independently.
  const Endpoint source = node_endpoint(address(from), kGossipPort);
  const int copies = draw_bernoulli(options_.duplicate) ? 2 : 1;
  for (int copy = 0; copy < copies; ++copy) {
    if (draw_bernoulli(options_.drop)) continue;
    schedule(*departure - now() + draw_latency(),
             [this, from, to = *to, is_data = datagrams.is_data,
              datagram = Datagram{source, {content.begin(), content.end()}}]() mutable {
               if (is_up(to) && !is_cut(from, to)) cross_downlink(to, is_data, std::move(datagram));
             });
  }
}

void SimCluster::cross_downlink(std::size_t to, bool is_data, Datagram datagram) {
  const auto arrival =
      hosts_[to].downlink.send_datagram(datagram.bytes.size(), now(), find_limits(to));
  if (!arrival) {
    ++drops_.link;
  } else if (*arrival == now()) {
    enqueue_datagram(to, is_data, std::move(datagram));
  } else {
    schedule(*arrival - now(), [this, to, is_data, datagram = std::move(datagram)]() mutable {
      enqueue_datagram(to, is_data, std::move(datagram));
    });
  }
}

void SimCluster::enqueue_datagram(std::size_t to, bool is_data, Datagram datagram) {
  // Even with unlimited buffers, a stalled process receives only the datagrams of its last 200 ms.
  if (!is_up(to) || now() + milliseconds(200) < node(to).stalled_until) return;

  Host& host = hosts_[to];
  const Limits& limits = options_.limits;
  auto& socket = is_data ? host.data_socket : host.gossip_socket;
  const auto capacity = is_data ? limits.data_buffer_datagrams : limits.gossip_buffer_datagrams;
  if (capacity && socket.size() >= *capacity) {
    ++(is_data ? drops_.data_buffer : drops_.gossip_buffer);
    return;
  }

  socket.push_back(std::move(datagram));
  scheduler_.wake(host.network_thread);
}

/// Carries the head of a request to its server. The request fails if the server is down, cut off or
/// too slow.
void SimCluster::send_tcp_request(std::size_t from, const daemon::OutgoingRequest& request) {
  trace(request.message.head);
  const auto rpc =
      std::make_shared<TcpRequest>(TcpRequest{request.token, {from, request.message.rpc_stream}});
  fail_tcp_request_after(request.timeout, rpc, TcpFailure::kTimeout);

  const auto to = node_at(request.to);
  note_address_used(from, to);
  if (!to) {
    fail_tcp_request_after(draw_latency(), rpc, TcpFailure::kRefused);
    return;
  }
  if (is_path_broken(from, *to)) {
    fail_tcp_request_after(seconds(2), rpc, TcpFailure::kTimeout);
    return;
  }

  // The handshake and the request take three one-way trips.
  const Duration with_handshake = draw_latency() * 3;
  send_tcp_message(from, *to, request.message.head.size(), with_handshake,
                   [this, rpc, to = *to, bytes = request.message.head]() mutable {
                     if (!is_up(to)) {
                       fail_tcp_request_after(draw_latency(), rpc, TcpFailure::kRefused);
                       return;
                     }
                     if (!can_run(to)) {
                       fail_tcp_request_after(seconds(2), rpc, TcpFailure::kTimeout);
                       return;
                     }
                     post(to, [this, rpc, to, bytes = std::move(bytes)]() mutable {
                       return serve_tcp_request(rpc, to, bytes);
                     });
                   });
}

/// Passes a request to `server`, and sends the head of the response. Returns the server's CPU time.
Duration SimCluster::serve_tcp_request(const std::shared_ptr<TcpRequest>& rpc, std::size_t server,
                                       Bytes& request) {
  const std::size_t client = rpc->client.node;
  const bool is_contact = names_recipient(request);
  if (intercept) intercept(server, request);
  if (log != nullptr) log->add_request(now(), client, server, request);
  auto [response, rpc_stream] = core(server).on_tcp_request(node_endpoint(address(client), 50000),
                                                            request, options_.is_encrypted, now());

  // From now on, a change of the stream at either end moves the bodies.
  rpc->server = {server, rpc_stream};
  for (const TcpEnd* end : {&rpc->client, &rpc->server}) {
    if (end->rpc_stream.expired()) continue;
    end->rpc_stream.lock()->attach(
        [this, rpc] { schedule({}, [this, rpc] { move_bodies(rpc); }); });
  }
  watch_connection(rpc, now());

  const std::size_t size = response.size();
  const CpuCosts& cpu = options_.limits.cpu;
  const Duration cost = 2 * cpu.tcp_message + time_for_bytes(request.size(), cpu.receive_byte) +
                        time_for_bytes(size, cpu.send_byte);

  const milliseconds transfer = size >= 1'000 ? options_.transfer_time : milliseconds(0);
  send_tcp_message(server, client, size, cost + draw_latency() + transfer,
                   [this, rpc, server, is_contact, response = std::move(response)]() mutable {
                     if (response.empty() || !is_up(server) || is_cut(server, rpc->client.node)) {
                       complete_tcp_request(rpc, std::unexpected(TcpFailure::kClosed));
                       return;
                     }
                     if (is_contact && !agreement_.have_met(rpc->client.node, server)) {
                       record_outages();
                       agreement_.note_contact(rpc->client.node, server);
                     }
                     complete_tcp_request(rpc, std::move(response));
                   });
  return cost;
}

void SimCluster::send_tcp_message(std::size_t from, std::size_t to, std::size_t bytes,
                                  Duration delay, std::function<void()> on_arrival) {
  delay += node(from).tcp_delay + node(to).tcp_delay;
  const Instant departure = hosts_[from].uplink.send_tcp_message(bytes, now(), find_limits(from));
  schedule(
      departure - now() + delay, [this, to, bytes, on_arrival = std::move(on_arrival)]() mutable {
        const Instant arrival = hosts_[to].downlink.send_tcp_message(bytes, now(), find_limits(to));
        schedule(arrival - now(), std::move(on_arrival));
      });
}

void SimCluster::complete_tcp_request(const std::shared_ptr<TcpRequest>& rpc, TcpResult result) {
  if (std::exchange(rpc->has_ended, true)) return;

  post(rpc->client.node, [this, rpc, result = std::move(result)]() mutable {
    const CpuCosts& cpu = options_.limits.cpu;
    std::expected<std::span<const std::byte>, TcpFailure> head;
    if (result && intercept) intercept(rpc->client.node, *result);
    if (result) {
      head = *result;
    } else {
      head = std::unexpected(result.error());
    }

    rpc->is_accepted = core(rpc->client.node).on_tcp_response(rpc->token, head, now());
    if (rpc->is_accepted) {
      move_bodies(rpc);
    } else {
      close_connection(*rpc);
    }
    return cpu.tcp_message + time_for_bytes(result ? result->size() : 0, cpu.receive_byte);
  });
}

void SimCluster::watch_connection(const std::shared_ptr<TcpRequest>& rpc, Instant alive_at) {
  if (!is_path_broken(rpc->client.node, rpc->server.node)) alive_at = now();
  if (rpc->is_closed || now() - alive_at > seconds(20)) {
    close_connection(*rpc);
    return;
  }
  move_bodies(rpc);
  schedule(milliseconds(200), [this, rpc, alive_at] { watch_connection(rpc, alive_at); });
}

void SimCluster::move_bodies(const std::shared_ptr<TcpRequest>& rpc) {
  TcpEnd& client = rpc->client;
  TcpEnd& server = rpc->server;
  if (rpc->is_closed || is_path_broken(client.node, server.node)) return;

  const bool is_refused = server.rpc_stream.expired() && !server.has_sent_all;
  if (is_refused || client.rpc_stream.expired() || !is_up(client.node) || !is_up(server.node)) {
    close_connection(*rpc);
    return;
  }

  // The body of the response starts only after the whole request has been delivered.
  deliver_chunks(client, server);
  send_chunks(rpc, client, server.node);
  if (rpc->is_accepted) deliver_chunks(server, client);
  if (client.has_sent_all && client.in_flight.empty()) send_chunks(rpc, server, client.node);

  if (server.has_sent_all) close_end(server);
  if (client.rpc_stream.lock()->has_arrived()) close_connection(*rpc);
}

/// Sends chunks of the body at `from` until its window is full. An empty chunk ends the body.
void SimCluster::send_chunks(const std::shared_ptr<TcpRequest>& rpc, TcpEnd& from, std::size_t to) {
  constexpr std::size_t kWindowChunks = 8;
  const auto rpc_stream = from.rpc_stream.lock();
  while (!from.has_sent_all && can_run(from.node) && rpc_stream->has_next_chunk() &&
         from.in_flight.size() < kWindowChunks) {
    Bytes chunk = rpc_stream->next_chunk(now());
    trace(chunk);
    const std::size_t size = chunk.size();
    from.has_sent_all = size == 0;

    // With a rate limit, the chunk also waits for the host's earlier chunks.
    Duration delay = draw_latency() + (size >= 1'000 ? options_.transfer_time : milliseconds(0));
    if (const double rate = options_.donor_bytes_per_second; rate > 0 && size > 0) {
      Instant& turn = hosts_[from.node].next_chunk_at;
      turn = std::max(turn, now());
      delay += turn - now();
      turn += nanoseconds(static_cast<std::int64_t>(1e9 * static_cast<double>(size) / rate));
    }
    post(from.node, [this, size] { return time_for_bytes(size, options_.limits.cpu.send_byte); });

    // Chunks may overtake each other, so each has a slot that keeps its place in the order.
    auto* slot = &from.in_flight.emplace_back();
    send_tcp_message(from.node, to, size, delay,
                     [this, rpc, slot, chunk = std::move(chunk)]() mutable {
                       *slot = std::move(chunk);
                       move_bodies(rpc);
                     });
  }
}

/// Passes the chunks that have arrived to the receiving stream, in order, while it has room.
void SimCluster::deliver_chunks(TcpEnd& from, TcpEnd& to) {
  const auto rpc_stream = to.rpc_stream.lock();
  while (!from.in_flight.empty() && from.in_flight.front() && can_run(to.node) &&
         rpc_stream->has_room()) {
    Bytes chunk = std::move(*from.in_flight.front());
    from.in_flight.pop_front();
    if (intercept && !chunk.empty()) intercept(to.node, chunk);

    const Duration cost = time_for_bytes(chunk.size(), options_.limits.cpu.receive_byte);
    if (!rpc_stream->has_arrived()) rpc_stream->receive(std::move(chunk), now());
    post(to.node, [cost] { return cost; });
  }
}

void SimCluster::close_end(TcpEnd& end) {
  const auto rpc_stream = std::exchange(end.rpc_stream, {}).lock();
  if (!rpc_stream) return;
  rpc_stream->close(now());
  request_turn(end.node);
}

void SimCluster::close_connection(TcpRequest& rpc) {
  rpc.is_closed = true;
  close_end(rpc.client);
  close_end(rpc.server);
}

void SimCluster::fail_tcp_request_after(Duration delay, std::shared_ptr<TcpRequest> rpc,
                                        TcpFailure failure) {
  schedule(delay, [this, rpc = std::move(rpc), failure] {
    complete_tcp_request(rpc, std::unexpected(failure));
  });
}

}  // namespace hogwild::sim
