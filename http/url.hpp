#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// Parsers for HOST:PORT addresses, URLs and request targets. Boost.URL parses paths and queries,
// and does the percent-encoding.
namespace hogwild::http {

/// A host name or an IP address, and a port. An IPv6 address is stored without brackets.
struct HostPort {
  std::string host;
  std::uint16_t port = 0;

  /// Returns "host:port", with brackets around an IPv6 address.
  [[nodiscard]] std::string text() const;
  /// Returns true if `host` is an IP address rather than a name.
  [[nodiscard]] bool is_address() const;
  /// Returns true for 127.0.0.0/8, ::1 and `localhost`. It does not resolve other names.
  [[nodiscard]] bool is_loopback() const;
  /// Returns true for the wildcard addresses 0.0.0.0 and ::, which mean all interfaces.
  [[nodiscard]] bool is_any_address() const;
  bool operator==(const HostPort&) const = default;
};

/// Parses `name:port`, `1.2.3.4:port` or `[::1]:port`. The port is optional if `default_port` is
/// set. On failure, returns a message that says what was expected.
[[nodiscard]] std::expected<HostPort, std::string> parse_host_port(
    std::string_view text, std::optional<std::uint16_t> default_port = std::nullopt);
/// Parses a HOST:PORT address to connect to, and rejects port 0. The port is optional if
/// `default_port` is set. On failure, returns a message that says what was expected.
[[nodiscard]] std::expected<HostPort, std::string> parse_destination(
    std::string_view text, std::optional<std::uint16_t> default_port = std::nullopt);

/// A URL split into scheme, authority and rest, without validation. The members view the input.
struct UrlParts {
  /// Splits the URL `text`, which must outlive this object. Never fails.
  explicit UrlParts(std::string_view text);
  /// Returns true if the scheme is https, in any case.
  [[nodiscard]] bool is_tls() const;
  /// Returns true if the scheme is http or https, in any case.
  [[nodiscard]] bool is_http() const;

  std::string_view scheme;     ///< Empty if the text has no "://".
  std::string_view authority;  ///< The host, with any user information and port.
  std::string_view rest;       ///< The path and query. It is empty, or begins with '/' or '?'.
};

/// Returns the user name and password in `text`, which may be a malformed URL: everything between
/// the scheme and the last '@'. The result views `text`, and is empty if there is no '@'.
[[nodiscard]] std::string_view find_credentials(std::string_view text);

/// A validated http:// or https:// base URL, below which files are uploaded.
struct Url {
  bool is_tls = false;
  HostPort server;
  std::string path;  ///< The path without a trailing slash, so "" for the root.
  /// The value of the Authorization header, or empty. The functions below never include it.
  std::string authorization{};

  /// Returns the URL without its user name and password, for messages.
  [[nodiscard]] std::string text() const;
  /// Returns "host:port" for the Host header, without the port if it is the scheme's default.
  [[nodiscard]] std::string authority() const;
  /// Returns the request target "PATH/NAME" for the file `name`, which is percent-encoded.
  [[nodiscard]] std::string target(std::string_view name) const;
  /// Returns the absolute URL of the file `name` below this base URL.
  [[nodiscard]] std::string link(std::string_view name) const;
};

/// Parses an http:// or https:// URL, which may have USER:PASSWORD@ before its host. Returns an
/// error message if it is malformed, or has a query or a fragment. The message never quotes `text`.
[[nodiscard]] std::expected<Url, std::string> parse_url(std::string_view text);

/// The percent-decoded path and query of an HTTP request. They contain no control characters.
struct RequestTarget {
  std::string path;                                        ///< Always begins with '/'.
  std::vector<std::pair<std::string, std::string>> query;  ///< The (name, value) pairs, in order.
  std::optional<std::string> authority;  ///< Set only for a target like http://authority/path.

  /// Returns the value of the first query parameter called `name`, if there is any.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view name) const;
};

/// Parses a request target of the form "/path?query" or "http://host/path?query" (RFC 9112, 3.2).
/// Returns std::nullopt if it is malformed or decodes to a control character.
[[nodiscard]] std::optional<RequestTarget> parse_target(std::string_view text);

/// An HTTP proxy between this process and a server.
struct Proxy {
  HostPort server;
  std::string authorization{};  ///< The value of the Proxy-Authorization header, or empty.
};

/// Returns the proxy that the environment specifies for `url`, or std::nullopt for a direct
/// connection. It follows the rules of curl.
///
/// The variable is http_proxy for http://, and https_proxy or HTTPS_PROXY for https://. The
/// fallback is all_proxy or ALL_PROXY. HTTP_PROXY is ignored, because a CGI server sets it from a
/// request header. no_proxy or NO_PROXY lists exceptions: domains with their subdomains, IP
/// addresses, CIDR blocks, or "*". An error names the variable but not its value, which may contain
/// a password.
[[nodiscard]] std::expected<std::optional<Proxy>, std::string> find_proxy(const Url& url);

}  // namespace hogwild::http
