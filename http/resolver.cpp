#include "http/resolver.hpp"

#include <netdb.h>
#include <nss.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <cstring>
#include <functional>
#include <future>
#include <memory>
#include <system_error>
#include <thread>

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;

constexpr std::chrono::milliseconds kMinPollInterval{1};
constexpr std::chrono::milliseconds kMaxPollInterval{100};

#ifdef HOGWILD_STATIC
constexpr bool kIsStaticProgram = true;
#else
constexpr bool kIsStaticProgram = false;
#endif

/// Restricts name resolution to /etc/hosts and DNS, which are built into glibc.
///
/// For any other source in /etc/nsswitch.conf, such as mdns4_minimal or myhostname, glibc loads a
/// module of the host. That crashes a static program unless the host has the same glibc.
void use_builtin_resolver() {
  [[maybe_unused]] static const int kResult = ::__nss_configure_lookup("hosts", "files dns");
}

ResolveResult resolve_error(const HostPort& server, const std::string& reason) {
  return std::unexpected("cannot resolve " + server.host + ": " + reason);
}

/// Resolves a host name with getaddrinfo. Blocks for as long as the system's resolver takes.
ResolveResult call_getaddrinfo(const HostPort& server) {
  if (kIsStaticProgram) use_builtin_resolver();

  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* first = nullptr;
  const std::string port = std::to_string(server.port);
  const int error = ::getaddrinfo(server.host.c_str(), port.c_str(), &hints, &first);

  if (error != 0) {
    // Some systems resolve "localhost" only through the myhostname module, which a static program
    // does not load. The name always means the loopback address (RFC 6761).
    if (server.host == "localhost") {
      return std::vector{tcp::endpoint(asio::ip::address_v4::loopback(), server.port)};
    }
    std::string reason = ::gai_strerror(error);
    if (kIsStaticProgram && server.host.ends_with(".local")) {
      reason += "; a static program cannot use mDNS, so give the address or add it to /etc/hosts";
    }
    return resolve_error(server, reason);
  }

  std::vector<tcp::endpoint> endpoints;
  for (const addrinfo* entry = first; entry != nullptr; entry = entry->ai_next) {
    tcp::endpoint& endpoint = endpoints.emplace_back();
    endpoint.resize(entry->ai_addrlen);
    std::memcpy(endpoint.data(), entry->ai_addr, entry->ai_addrlen);
  }
  ::freeaddrinfo(first);

  // A node listens on 127.0.0.1. Any user can listen on the same port of ::1, and would get the
  // client's token if that address were tried first.
  const auto is_v6_loopback = [](const tcp::endpoint& endpoint) {
    return endpoint.address() == asio::ip::address_v6::loopback();
  };
  std::ranges::stable_partition(endpoints, std::not_fn(is_v6_loopback));
  return endpoints;
}

}  // namespace

// The resolver thread cannot wake this coroutine, whose executor may have been destroyed by then.
// So the coroutine polls for the result, with exponential backoff.
asio::awaitable<ResolveResult> resolve(HostPort server, std::chrono::milliseconds timeout) {
  // An IP address needs no lookup.
  boost::system::error_code parse_error;
  const auto address = asio::ip::make_address(server.host, parse_error);
  if (!parse_error) co_return std::vector{tcp::endpoint(address, server.port)};

  std::packaged_task<ResolveResult()> lookup([server] { return call_getaddrinfo(server); });
  std::future<ResolveResult> result = lookup.get_future();
  try {
    std::thread(std::move(lookup)).detach();
  } catch (const std::system_error&) {
    co_return resolve_error(server, "cannot start a thread; raise ulimit -u or pids.max");
  }

  asio::steady_timer timer(co_await asio::this_coro::executor);
  auto interval = kMinPollInterval;
  while (result.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
    if (interval > timeout) co_return resolve_error(server, "timed out");
    timer.expires_after(interval);
    co_await timer.async_wait(kAwait);
    timeout -= interval;
    interval = std::min(interval * 2, kMaxPollInterval);
  }
  co_return result.get();
}

ResolveResult resolve_blocking(const HostPort& server) {
  asio::io_context context;
  ResolveResult found;
  asio::co_spawn(
      context, resolve(server, std::chrono::seconds(2)),
      [&](const std::exception_ptr&, ResolveResult result) { found = std::move(result); });
  context.run();
  return found;
}

}  // namespace hogwild::http
