#pragma once

// http: the HTTP interface of a node, and the HTTP clients of the commands.
//
// This folder includes nothing from the rest of hogwild. The daemon implements the Backend
// interface, and the API turns the values that it returns into responses.
//
//   util/    strings, tables, number formats and JSON; no networking
//   api/     the routes, their response types, authorization, OpenAPI, metrics and events
//   server/  accepts connections, parses requests, enforces limits and writes responses
//   client/  a blocking client for the commands, and the uploader for a run's output files
//   page/    the web page of a node, which is embedded in the program
//
// The files at this level are shared by the server and the clients: Connection (this file) is a
// TCP connection with optional TLS and timeouts, tls_session.hpp encrypts, tls_context.hpp loads
// certificates, body.hpp defines message bodies, url.hpp parses addresses and URLs, and
// resolver.hpp resolves host names. I/O uses Asio coroutines, and Beast parses the messages.

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/beast/core/file_posix.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <chrono>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "http/body.hpp"
#include "http/tls_context.hpp"
#include "http/tls_session.hpp"
#include "http/util/format.hpp"

namespace hogwild::http {

/// The clock of Asio's timers.
using Clock = std::chrono::steady_clock;

/// A TCP connection with optional TLS, used by the server, the client and the uploader.
///
/// Call set_timeout() before each phase of a request. When the timeout expires, the socket is
/// closed and the pending operation fails with beast::error::timeout.
///
/// Thread safety: use it only on the thread that runs the socket's executor, and for one operation
/// at a time.
class Connection {
 public:
  using Error = boost::system::error_code;
  /// An asynchronous operation. Awaiting it yields an error code, which is empty on success.
  using Operation = boost::asio::awaitable<Error>;

  explicit Connection(boost::asio::ip::tcp::socket socket) : stream_(std::move(socket)) {}

  /// Makes the following operations fail once `timeout` has passed from now, or at the overall
  /// deadline (`time_left`) if that is earlier.
  void set_timeout(Duration timeout) { stream_.expires_after(std::min(timeout, time_left())); }
  /// Lets the following operations take any time.
  void clear_timeout() { stream_.expires_never(); }
  /// Closes any earlier connection, then tries `addresses` in order until a connection succeeds.
  /// Yields the last error if none does.
  Operation connect(std::span<const boost::asio::ip::tcp::endpoint> addresses,
                    std::chrono::milliseconds timeout_per_address);
  /// Performs the TLS handshake, as client or server depending on `context`. A client verifies that
  /// the certificate was issued for `host`, unless `host` is empty.
  Operation handshake(boost::asio::ssl::context& context, std::string host = {});
  /// Writes all of `first` followed by all of `second`, without concatenating them.
  Operation write(std::string_view first, std::string_view second = {});
  /// Reads between one and `max_bytes` bytes, and appends them to the member `buffer`.
  Operation read_some(std::size_t max_bytes = 8 * 1024);
  /// Reads from the connection, and feeds `parser` either the complete message header or the next
  /// chunk of the body. REQUIRES: `parser` is not eager until it has the header.
  template <bool kIsRequest>
  Operation read_some(boost::beast::http::basic_parser<kIsRequest>& parser);
  /// Shuts down TLS and the sending side of the socket. Later reads return undecrypted bytes.
  Operation shutdown_write();
  void close() { stream_.close(); }

  [[nodiscard]] boost::asio::ip::tcp::socket& socket() { return stream_.socket(); }
  /// Returns the reason why the server's certificate failed verification, or an empty string if it
  /// did not fail. REQUIRES: handshake() has been called.
  [[nodiscard]] std::string_view certificate_error();

  /// The bytes that have been received but not yet parsed.
  boost::beast::flat_buffer buffer;
  /// Returns the time until an overall deadline, which caps each timeout. Unlimited by default.
  std::function<Duration()> time_left = Duration::max;

 private:
  Operation run_tls(std::function<Error()> step, std::size_t wanted_bytes);
  Operation write_tls(std::string_view first, std::string_view second);

  boost::beast::tcp_stream stream_;
  std::optional<TlsSession> tls_;
};

/// Returns a human-readable message for a connection error.
[[nodiscard]] std::string describe_error(const Connection::Error& error);

/// Reads a message body from memory or from a file in chunks of 64 KiB. File reads block.
class BodyReader {
 public:
  /// Opens `body` for reading. Returns an error message if it is a path but not a readable file.
  [[nodiscard]] static std::expected<BodyReader, std::string> open(Body body);

  /// Returns the body's size in bytes when it was opened. Bytes appended later are not read.
  [[nodiscard]] std::uint64_t size() const { return size_; }
  /// Returns the number of bytes read so far.
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  /// Returns the next chunk, which is valid until the next call, or an empty chunk at the end.
  /// Returns std::nullopt if the file was truncated or cannot be read.
  [[nodiscard]] std::optional<std::string_view> next();

 private:
  SharedBytes bytes_;  // Null if the body is a file.
  boost::beast::file_posix file_;
  std::string chunk_;  // The last chunk read from the file.
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace hogwild::http
