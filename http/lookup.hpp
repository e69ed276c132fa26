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

// At -O1, GCC 12 inlines one half of how Asio allocates coroutine frames, and sees a mismatch.
#pragma GCC diagnostic ignored "-Wmismatched-new-delete"

namespace hogwild::http {

/// For co_await: the error is the first element of a tuple, not an exception.
inline constexpr auto kAwait = boost::asio::as_tuple(boost::asio::use_awaitable);

/// At least one address with its port, in the system's order of preference. The error names the
/// host.
using ResolveResult = std::expected<std::vector<boost::asio::ip::tcp::endpoint>, std::string>;

/// Looks up a name for at most `limit`.
///
/// The system's resolver cannot be interrupted, so it runs in a thread of its own. Neither the
/// caller nor the end of the process waits for that thread.
boost::asio::awaitable<ResolveResult> resolve(HostPort server, std::chrono::milliseconds timeout);

/// The same, but blocks the caller, for at most 2 seconds. Both limits are tested in
/// test_a_silent_name_server_holds_neither_start_nor_end.
[[nodiscard]] ResolveResult resolve_blocking(const HostPort& server);

}  // namespace hogwild::http
