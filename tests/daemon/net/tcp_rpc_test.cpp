#include "daemon/net/tcp_rpc.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "tests/http/raw_sockets.hpp"
#include "tests/support/chunks.hpp"
#include "tests/support/heap.hpp"
#include "tests/support/labels.hpp"
#include "tests/support/stopped_clock.hpp"

namespace hogwild::daemon {

BOOST_FIXTURE_TEST_SUITE(tcp_rpc, StoppedClock)

namespace {

using namespace std::chrono_literals;
using http::RawServer;
using http::RawSocket;
using membership::TcpFailure;

const boost::asio::ip::tcp::endpoint kAnyPort(boost::asio::ip::address_v4::loopback(), 0);
constexpr double kRate = 1e15;

std::string framed(const std::string& message) {
  const auto length = static_cast<std::uint32_t>(message.size());
  std::string bytes(sizeof length, '\0');
  std::memcpy(bytes.data(), &length, sizeof length);
  return bytes + message;
}

struct RpcResult {
  std::string response;
  TcpFailure failure = TcpFailure::kRefused;
  std::chrono::steady_clock::duration took{};
};

/// Sends "aaaa" to a local port, and waits for the result.
RpcResult send_request(std::uint16_t port, std::chrono::nanoseconds timeout) {
  boost::asio::io_context context;
  TcpRpc rpc(context, kAnyPort, kRate);
  RpcResult result;
  const auto begin = std::chrono::steady_clock::now();
  const sgd::Bytes message(4, std::byte{'a'});
  rpc.request(membership::Endpoint::v4({127, 0, 0, 1}, port), {message}, timeout,
              [&](const auto& response) {
                result.took = std::chrono::steady_clock::now() - begin;
                if (response) {
                  for (const std::byte byte : *response) result.response += static_cast<char>(byte);
                } else {
                  result.failure = response.error();
                }
                return true;
              });
  context.run();
  return result;
}

}  // namespace

BOOST_AUTO_TEST_CASE(large_response_arrives_complete) {
  const std::string text(300'000, 'x');
  RawServer server({[&](RawSocket& socket) {
    socket.read(8);
    socket.send(framed(text));
    socket.read_rest();
  }});
  BOOST_TEST((send_request(server.port(), 10s).response == text));
}

BOOST_AUTO_TEST_CASE(request_to_a_silent_server_fails_at_its_timeout, *real_time()) {
  resume_clock();
  RawServer server({[](RawSocket& socket) {
    socket.read(8);
    socket.read_rest();
  }});
  const RpcResult result = send_request(server.port(), 1s);
  BOOST_CHECK(result.failure == TcpFailure::kTimeout);
  BOOST_TEST((result.took >= 1s));
}

BOOST_AUTO_TEST_CASE(response_with_an_oversized_length_fails_at_once) {
  bool has_client_closed = false;
  {
    RawServer server({[&](RawSocket& socket) {
      socket.read(8);
      socket.send(std::string("\x01\x00\x20\x00", 4));  // 2 MiB and a byte
      socket.read_rest();
      has_client_closed = true;
    }});
    BOOST_CHECK(send_request(server.port(), 60s).failure == TcpFailure::kClosed);
  }
  BOOST_TEST(has_client_closed);
}

/// A TcpRpc server that echoes requests, on its own thread.
struct Echo {
  boost::asio::io_context context;
  TcpRpc rpc{context, kAnyPort, kRate};
  std::jthread thread;

  Echo() {
    rpc.start([](const auto&, std::span<const std::byte> request, bool) {
      return sgd::RpcMessage{{request.begin(), request.end()}};
    });
    thread = std::jthread([this] { context.run(); });
  }
  ~Echo() { context.stop(); }
};

BOOST_AUTO_TEST_CASE(idle_connections_are_evicted_for_new_connections) {
  Echo echo;
  std::vector<RawSocket> silent;
  for (int i = 0; i < 200; ++i) {
    silent.push_back(RawSocket::connect(echo.rpc.port()));
    if (i % 2 == 0) silent.back().send(std::string("\x10\x00\x00\x00xxx", 7));  // 3 of 16 bytes
  }
  const RpcResult result = send_request(echo.rpc.port(), 2s);
  BOOST_TEST(result.response == "aaaa");
  BOOST_TEST(silent.front().read_rest() == "");  // closed
}

BOOST_AUTO_TEST_CASE(request_with_an_oversized_length_is_closed_at_once) {
  Echo echo;
  auto client = RawSocket::connect(echo.rpc.port());
  client.send(std::string("\x01\x00\x04\x00", 4) + "x");  // 256 KiB and a byte
  BOOST_TEST(client.read_rest() == "");
}

BOOST_AUTO_TEST_CASE(announced_length_allocates_no_memory_before_the_bytes_arrive) {
  boost::asio::io_context context;
  TcpRpc rpc(context, kAnyPort, kRate);
  bool has_request = false;
  rpc.start([&](const auto&, std::span<const std::byte>, bool) {
    has_request = true;
    return sgd::RpcMessage();
  });
  const std::size_t before = allocated_bytes();
  std::vector<RawSocket> clients;
  for (int i = 0; i < 60; ++i) {
    clients.push_back(RawSocket::connect(rpc.port()));
    clients.back().send(std::string("\x00\x00\x04\x00", 4) + "x");  // 256 KiB
  }
  // The server reads in the order of arrival, so it handles this complete request last.
  clients.push_back(RawSocket::connect(rpc.port()));
  clients.back().send(framed("last"));
  while (!has_request) context.run_one();
  BOOST_TEST(allocated_bytes() < before + (std::size_t{2} << 20U));
}

/// A client and a server on one thread, and both ends of their last request.
struct RpcPair {
  explicit RpcPair(const KeyRing& keys = {}, double rate = kRate)
      : server(context, kAnyPort, rate) {
    client.set_keys(keys);
    server.set_keys(keys);
    server.start([this](const membership::Endpoint& from, auto head, bool has_key) {
      ports.push_back(from.port);
      is_authenticated = has_key;
      served = make_end();
      return sgd::RpcMessage{{head.begin(), head.end()}, served};
    });
  }

  static std::shared_ptr<sgd::RpcStream> make_end() {
    auto end = std::make_shared<sgd::RpcStream>([](auto) {}, sgd::RpcStream::Instant());
    end->set_capacity(sgd::RpcStream::kMaxCapacity, {});
    return end;
  }
  static ClusterKey make_key(std::uint16_t id, std::uint8_t secret) {
    ClusterKey key;
    key.id = id;
    key.root.fill(std::byte{secret});
    return key;
  }
  /// Sends a request, and returns true once the server has its `body`.
  bool ask(sgd::Bytes body = {}) {
    served.reset();
    asked = make_end();
    asked->send(sgd::make_body(std::move(body)));
    client.request(membership::Endpoint::v4({127, 0, 0, 1}, server.port()), {sgd::Bytes(40), asked},
                   10s, [](auto head) { return head.has_value(); });
    while (!asked->is_closed() && !(served && served->has_arrived())) context.run_one();
    return !asked->is_closed();
  }
  /// Returns the response, or nothing after a failure.
  std::optional<sgd::Bytes> await_response() {
    while (!asked->is_closed() || (served && !served->is_closed())) context.run_one();
    if (!asked->has_arrived()) return std::nullopt;
    return sgd::concatenate(asked->take_chunks());
  }

  boost::asio::io_context context;
  TcpRpc client{context, kAnyPort, kRate};
  TcpRpc server;
  std::shared_ptr<sgd::RpcStream> asked;
  std::shared_ptr<sgd::RpcStream> served;
  std::vector<std::uint16_t> ports;
  bool is_authenticated = false;
};

BOOST_AUTO_TEST_CASE(large_requests_get_deferred_responses_over_one_connection) {
  const sgd::Bytes body(3'000'000, std::byte{7});
  for (const KeyRing& keys : {KeyRing(), KeyRing{RpcPair::make_key(1, 1)}}) {
    RpcPair pair(keys);
    for (int pass = 0; pass < 3; ++pass) {
      BOOST_TEST_REQUIRE(pair.ask(body));
      pair.served->send(sgd::make_body(sgd::concatenate(pair.served->take_chunks())));
      BOOST_CHECK(pair.await_response() == body);
      BOOST_TEST(pair.ports.back() == pair.ports.front());
      BOOST_TEST(pair.is_authenticated == !keys.empty());
    }
  }
}

BOOST_AUTO_TEST_CASE(a_full_reader_holds_back_an_endless_body_and_can_cancel_it) {
  RpcPair pair;
  BOOST_TEST_REQUIRE(pair.ask());
  pair.asked->set_capacity(0, {});
  pair.served->send([chunk = sgd::Bytes(50'000)](auto) { return std::span(chunk); });
  while (pair.asked->has_room()) pair.context.run_one();
  pair.context.poll();
  BOOST_TEST(pair.asked->buffered_bytes() == 50'000U);
  pair.asked.reset();
  while (!pair.served->is_closed()) pair.context.run_one();
}

BOOST_AUTO_TEST_CASE(strangers_do_not_displace_a_request_that_waits_for_its_response) {
  RpcPair pair;
  BOOST_TEST_REQUIRE(pair.ask());
  std::vector<RawSocket> silent;
  for (int i = 0; i < 300; ++i) {
    silent.push_back(RawSocket::connect(pair.server.port()));
    pair.context.poll();
  }
  pair.served->send(sgd::make_body(sgd::Bytes(1)));
  BOOST_CHECK(pair.await_response() == sgd::Bytes(1));
}

BOOST_AUTO_TEST_CASE(bodies_respect_the_rate_limit, *real_time()) {
  resume_clock();
  RpcPair pair({}, 4e6);
  BOOST_TEST_REQUIRE(pair.ask());
  const auto begin = std::chrono::steady_clock::now();
  pair.served->send(sgd::make_body(sgd::Bytes(3'000'000)));
  BOOST_CHECK(pair.await_response() && std::chrono::steady_clock::now() - begin > 500ms);
}

BOOST_AUTO_TEST_CASE(another_key_is_not_authenticated_even_if_it_has_the_same_id) {
  for (const ClusterKey& key : {RpcPair::make_key(1, 2), RpcPair::make_key(2, 2)}) {
    RpcPair pair({RpcPair::make_key(1, 1)});
    pair.client.set_keys({key});
    BOOST_TEST((!pair.ask() && !pair.is_authenticated));
  }
}

BOOST_AUTO_TEST_CASE(a_connection_lasts_until_its_key_is_retired) {
  const ClusterKey old = RpcPair::make_key(1, 1);
  const ClusterKey next = RpcPair::make_key(2, 2);
  RpcPair pair({old});
  for (const KeyRing& keys : {KeyRing{next, old}, KeyRing{next}}) {
    BOOST_TEST_REQUIRE(pair.ask());
    pair.server.set_keys(keys);
    pair.served->send(sgd::make_body({}));
    BOOST_TEST(pair.await_response().has_value() == (keys.size() == 2));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
