#pragma once

#include <boost/json/value.hpp>
#include <chrono>
#include <cstddef>
#include <expected>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "http/url.hpp"

namespace hogwild::http {

/// One request to a node, for the thin commands.
struct ClientRequest {
  HostPort server;
  std::string target = "/";
  std::string accept = "text/plain";
  std::optional<std::string> body{};  ///< JSON. With a body, the request is a POST.
  std::optional<std::string> token{};
  bool is_tls = false;
  std::filesystem::path ca_file{};  ///< With TLS: the trusted authorities, see client_tls().
  bool verify_hostname = true;              ///< False: any trusted certificate will do.
};

struct ClientLimits {
  std::chrono::milliseconds connect_timeout{5'000};  ///< For each address.
  std::chrono::milliseconds request_timeout{30'000};
  std::size_t max_response_bytes = 64 * 1024 * 1024;
};

struct ClientResponse {
  unsigned status = 0;
  std::string body;
};

/// Why there is no answer.
struct FetchError {
  std::string message;      ///< A sentence with host and port.
  bool is_node_down = false;  ///< The port is closed, or the connection was reset: no node is there.
};

/// Takes a part of a body; false ends the exchange.
using ChunkHandler = std::function<bool(std::string_view)>;

/// Sends one request and waits for its answer; blocks the caller. An answer with any status is an
/// answer, not a failure. With `on_part` the body of an answer with status 200 goes there as it
/// comes, and `limits.exchange` is the longest silence.
[[nodiscard]] std::expected<ClientResponse, FetchError> fetch(const ClientRequest& request,
                                                                const ClientLimits& limits = {},
                                                                const ChunkHandler& on_chunk = {});

/// Asks for JSON. Returns null unless the answer is JSON with status 200.
[[nodiscard]] boost::json::value fetch_json(ClientRequest request, const ClientLimits& limits = {});

/// The text of an error answer for people: the `detail` of its problem+json, or its status.
[[nodiscard]] std::string describe_error_response(const ClientResponse& response);

}  // namespace hogwild::http
