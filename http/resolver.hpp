#pragma once

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <expected>
#include <string>
#include <vector>

#include "http/url.hpp"

namespace hogwild::http {

/// An Asio completion token that makes co_await yield a tuple (error, ...) instead of throwing.
inline constexpr auto kAwait = boost::asio::as_tuple(boost::asio::use_awaitable);

/// The result of resolving a host name: at least one endpoint, in the system's order of preference,
/// or an error message that names the host.
using ResolveResult = std::expected<std::vector<boost::asio::ip::tcp::endpoint>, std::string>;

/// Resolves `server` to IP endpoints asynchronously. Yields an error after `timeout`.
///
/// getaddrinfo() cannot be interrupted, so it runs on a detached thread. A DNS server that does not
/// respond therefore delays neither the caller nor the exit of the process.
boost::asio::awaitable<ResolveResult> resolve(HostPort server, std::chrono::milliseconds timeout);

/// Resolves `server` to IP endpoints, blocking the calling thread for at most 2 seconds.
[[nodiscard]] ResolveResult resolve_blocking(const HostPort& server);

}  // namespace hogwild::http
