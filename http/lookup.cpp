#include "http/lookup.hpp"

#include <netdb.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <cstring>
#include <memory>
#include <thread>

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

constexpr std::chrono::milliseconds kFirstLook{1};
constexpr std::chrono::milliseconds kLastLook{100};

/// The resolver's thread leaves its answer here.
struct Lookup {
  std::atomic<bool> is_there = false;
  FoundEndpoints found;
};

FoundEndpoints ask_system(const std::string& host, const std::string& port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), port.c_str(), &hints, &first); error != 0) {
    return std::unexpected(std::string(::gai_strerror(error)));
  }
  std::vector<tcp::endpoint> endpoints;
  for (const addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    tcp::endpoint& endpoint = endpoints.emplace_back();
    endpoint.resize(entry->ai_addrlen);
    std::memcpy(endpoint.data(), entry->ai_addr, entry->ai_addrlen);
  }
  ::freeaddrinfo(first);
  return endpoints;
}

}  // namespace

// The thread cannot wake this coroutine, which may be gone by then. So the coroutine looks for the
// answer, less and less often.
asio::awaitable<FoundEndpoints> look_up(HostPort at, std::chrono::milliseconds limit) {
  boost::system::error_code is_name;
  const auto address = asio::ip::make_address(at.host, is_name);
  if (!is_name) co_return std::vector{tcp::endpoint(address, at.port)};
  const auto lookup = std::make_shared<Lookup>();
  std::thread([lookup, at] {
    lookup->found = ask_system(at.host, std::to_string(at.port));
    lookup->is_there.store(true, std::memory_order_release);
  }).detach();
  asio::steady_timer timer(co_await asio::this_coro::executor);
  auto pause = kFirstLook;
  for (auto waited = pause; !lookup->is_there.load(std::memory_order_acquire); waited += pause) {
    if (waited > limit)
      co_return std::unexpected("cannot resolve " + at.host + ": no answer in time");
    timer.expires_after(pause);
    co_await timer.async_wait(kAwait);
    pause = std::min(pause * 2, kLastLook);
  }
  if (lookup->found) co_return std::move(lookup->found);
  co_return std::unexpected("cannot resolve " + at.host + ": " + lookup->found.error());
}

FoundEndpoints look_up_now(const HostPort& at) {
  asio::io_context context;
  FoundEndpoints found;
  asio::co_spawn(
      context, look_up(at, std::chrono::seconds(2)),
      [&](const std::exception_ptr&, FoundEndpoints result) { found = std::move(result); });
  context.run();
  return found;
}

}  // namespace hogwild::http
