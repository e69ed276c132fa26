#include "daemon/net/tcp_rpc.hpp"

#include <malloc.h>

#include <boost/asio/io_context.hpp>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "tests/http/raw_sockets.hpp"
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

std::string framed(const std::string& message, bool is_pipelined = false) {
  const auto length = static_cast<std::uint32_t>(message.size()) | (is_pipelined ? 1U << 31U : 0);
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
RpcResult send_request(std::uint16_t port, std::chrono::nanoseconds timeout,
                       std::uint32_t max_response_bytes = 1U << 20U) {
  boost::asio::io_context context;
  TcpRpc rpc(context, kAnyPort);
  RpcResult result;
  const auto begin = std::chrono::steady_clock::now();
  const TcpRpc::Bytes message(4, std::byte{'a'});
  rpc.request(membership::Endpoint::v4({127, 0, 0, 1}, port), message, timeout, max_response_bytes,
              [&](const auto& response) {
                result.took = std::chrono::steady_clock::now() - begin;
                if (response) {
                  for (const std::byte byte : *response) result.response += static_cast<char>(byte);
                } else {
                  result.failure = response.error();
                }
              });
  context.run();
  return result;
}

/// Sends the pipelined requests "a", "b", ... to a local port, and returns their responses in the
/// order of the callbacks. A timeout yields "timeout", and any other failure "failed".
std::vector<std::string> send_pipelined(std::uint16_t port, std::size_t count,
                                        std::chrono::nanoseconds timeout) {
  boost::asio::io_context context;
  TcpRpc rpc(context, kAnyPort);
  std::vector<std::string> results;
  const auto on_response = [&](const auto& response) {
    if (response) {
      results.emplace_back(reinterpret_cast<const char*>(response->data()), response->size());
    } else {
      results.emplace_back(response.error() == TcpFailure::kTimeout ? "timeout" : "failed");
    }
  };
  for (std::size_t i = 0; i < count; ++i) {
    rpc.request_pipelined(membership::Endpoint::v4({127, 0, 0, 1}, port),
                          {static_cast<std::byte>('a' + i)}, timeout, 100, on_response);
  }
  while (results.size() < count) context.run_one();
  return results;
}

/// Returns the size of all live allocations, or 0 under a sanitizer.
std::size_t allocated_bytes() {
  const auto heap = ::mallinfo2();
  return heap.uordblks + heap.hblkhd;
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

BOOST_AUTO_TEST_CASE(request_to_a_silent_server_fails_at_the_first_byte_timeout, *real_time()) {
  resume_clock();
  RawServer server({[](RawSocket& socket) {
    socket.read(8);
    socket.read_rest();
  }});
  const RpcResult result = send_request(server.port(), 60s);
  BOOST_CHECK(result.failure == TcpFailure::kTimeout);
  BOOST_TEST((result.took > 8s && result.took < 18s));
}

BOOST_AUTO_TEST_CASE(response_with_an_oversized_length_fails_at_once) {
  bool has_client_closed = false;
  {
    RawServer server({[&](RawSocket& socket) {
      socket.read(8);
      socket.send(std::string("\x01\x00\x10\x00", 4));  // 1 MiB and a byte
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
  TcpRpc rpc{context, kAnyPort};
  std::jthread thread;

  Echo() {
    rpc.start([](const auto&, std::span<const std::byte> request) {
      return TcpRpc::Bytes(request.begin(), request.end());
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
  TcpRpc rpc(context, kAnyPort);
  bool has_request = false;
  rpc.start([&](const auto&, std::span<const std::byte>) {
    has_request = true;
    return TcpRpc::Bytes();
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

using Strings = std::vector<std::string>;

BOOST_AUTO_TEST_CASE(pipelined_requests_share_a_connection_and_fail_together_if_it_closes) {
  RawServer server({[](RawSocket& socket) {
    // All requests arrive before the first response is sent.
    if (socket.read(15) == framed("a", true) + framed("b", true) + framed("c", true)) {
      socket.send(framed("first"));
    }
  }});
  BOOST_CHECK(send_pipelined(server.port(), 3, 10s) == Strings({"first", "failed", "failed"}));
}

// The server is a slow link. Its four responses take longer than the timeout, but each is in time.
BOOST_AUTO_TEST_CASE(the_timeout_of_a_pipelined_request_starts_after_the_previous_response,
                     *real_time()) {
  resume_clock();
  RawServer server({[](RawSocket& socket) {
    for (int i = 0; i < 4; ++i) {
      std::this_thread::sleep_for(300ms);
      socket.send(framed("ok"));
    }
    socket.read_rest();
  }});
  BOOST_CHECK(send_pipelined(server.port(), 5, 1s) == Strings({"ok", "ok", "ok", "ok", "timeout"}));
}

BOOST_AUTO_TEST_CASE(a_hundred_pipelines_stay_open_and_do_not_keep_out_other_requests) {
  Echo echo;
  std::vector<RawSocket> clients;
  for (int i = 0; i < 100; ++i) {
    clients.push_back(RawSocket::connect(echo.rpc.port()));
    clients.back().send(framed("one", true));
    BOOST_TEST(clients.back().read(7) == framed("one"));
  }
  BOOST_TEST(send_request(echo.rpc.port(), 2s).response == "aaaa");
  for (RawSocket& client : clients) {
    client.send(framed("two", true));
    BOOST_TEST(client.read(7) == framed("two"));
  }
}

BOOST_AUTO_TEST_CASE(the_least_recently_used_pipeline_is_closed_at_the_limit) {
  Echo echo;
  std::vector<RawSocket> clients;
  for (int i = 0; i < 256; ++i) {
    clients.push_back(RawSocket::connect(echo.rpc.port()));
    clients.back().send(framed("x", true));
    clients.back().read(5);
  }
  clients[0].send(framed("x", true));
  clients[0].read(5);
  BOOST_CHECK(send_pipelined(echo.rpc.port(), 2, 2s) == Strings({"a", "b"}));
  BOOST_TEST(clients[1].read_rest() == "");  // closed
  clients[0].send(framed("y", true));
  BOOST_TEST(clients[0].read(5) == framed("y"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
