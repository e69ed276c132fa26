#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// The parser of hosts, ports, URLs and request targets. Its errors name what was expected.
namespace hogwild::http {

/// An address or a name, and a port. An IPv6 address is kept without its brackets.
struct HostPort {
  std::string host;
  std::uint16_t port = 0;

  /// `host:port`, with brackets around an IPv6 address.
  [[nodiscard]] std::string text() const;
  /// False if `host` is a name.
  [[nodiscard]] bool is_address() const;
  /// True for 127.0.0.0/8, ::1 and `localhost`. Other names are not resolved.
  [[nodiscard]] bool is_loopback() const;
  /// True for 0.0.0.0 and ::, which stand for every interface.
  [[nodiscard]] bool is_any_address() const;
  bool operator==(const HostPort&) const = default;
};

/// Reads `host:port`, `1.2.3.4:port` or `[::1]:port`. With a default port, the port is optional.
[[nodiscard]] std::expected<HostPort, std::string> parse_host_port(
    std::string_view text, std::optional<std::uint16_t> default_port = std::nullopt);
/// The same for an address to connect to, which cannot have port 0.
[[nodiscard]] std::expected<HostPort, std::string> parse_destination(
    std::string_view text, std::optional<std::uint16_t> default_port = std::nullopt);

/// `scheme://authority/rest`, split but not checked. `rest` begins with '/' or '?', or is empty.
struct UrlParts {
  explicit UrlParts(std::string_view text);
  [[nodiscard]] bool is_tls() const;
  /// True for http and https.
  [[nodiscard]] bool is_http() const;

  std::string_view scheme;  ///< Empty if the text has no "://".
  std::string_view authority;
  std::string_view rest;
};

/// The base of an upload.
struct Url {
  bool is_tls = false;
  HostPort server;
  std::string path;  ///< Without a slash at its end, so "" for the root.

  /// As HostPort::text(), but without the default port of the scheme.
  [[nodiscard]] std::string authority() const;
  /// The target of the file `name` under this base, percent-encoded.
  [[nodiscard]] std::string target(std::string_view name) const;
  /// The whole URL of that file.
  [[nodiscard]] std::string link(std::string_view name) const;
};

/// Reads an http:// or https:// URL without user, query or fragment.
[[nodiscard]] std::expected<Url, std::string> parse_url(std::string_view text);

/// The target of a request, decoded. It contains no control character.
struct RequestTarget {
  std::string path;  ///< Begins with '/'.
  std::vector<std::pair<std::string, std::string>> query;
  std::optional<std::string> authority;  ///< Of the absolute form, http://authority/path.

  /// The value of the query parameter `name`.
  [[nodiscard]] std::optional<std::string_view> find(std::string_view name) const;
};

/// Reads the origin form or the absolute form (RFC 9112, 3.2).
[[nodiscard]] std::optional<RequestTarget> parse_target(std::string_view text);

/// An HTTP proxy between this process and a server.
struct Proxy {
  HostPort server;
  std::string authorization{};  ///< The value of Proxy-Authorization, if there is one.
};

/// Finds the proxy for `url` in the environment, as curl does.
///
/// It is in http_proxy, or in https_proxy or HTTPS_PROXY, else in all_proxy or ALL_PROXY.
/// HTTP_PROXY does not count, because a CGI server puts a header of its client there. no_proxy and
/// NO_PROXY list exceptions: names with their subdomains, addresses, blocks (10.0.0.0/8), or *.
/// An error names the variable, but not its value, which may contain a password.
[[nodiscard]] std::expected<std::optional<Proxy>, std::string> find_proxy(const Url& url);

}  // namespace hogwild::http
