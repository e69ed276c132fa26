#pragma once

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core/file_posix.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <chrono>
#include <cstdint>
#include <expected>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "http/body.hpp"
#include "http/numbers.hpp"

namespace hogwild::http {

/// For TLS 1.2 and later. Errors are sentences that name the file.
using TlsContext = std::shared_ptr<boost::asio::ssl::context>;

/// For a client that trusts the authorities in the PEM file `authorities`, or if that is empty,
/// those of the system (or of SSL_CERT_FILE, SSL_CERT_DIR).
[[nodiscard]] std::expected<TlsContext, std::string> make_client_tls(
    const std::filesystem::path& ca_file);
/// For a server with this certificate, its chain behind it, and its key, both PEM.
[[nodiscard]] std::expected<TlsContext, std::string> make_server_tls(
    const std::filesystem::path& certificate, const std::filesystem::path& key);

/// A TCP connection, with or without TLS, for the server, the client and the uploader.
///
/// Call limit() before each phase. If the limit passes, the socket closes, and the operation fails
/// with beast::error::timeout. Threads: one.
class Connection {
 public:
  using Error = boost::system::error_code;
  using Operation = boost::asio::awaitable<Error>;

  explicit Connection(boost::asio::ip::tcp::socket socket) : stream_(std::move(socket)) {}

  void set_timeout(Duration timeout) { stream_.expires_after(std::min(timeout, time_left())); }
  /// Tries each address for at most `each`, until one accepts. Ends an earlier connection.
  Operation connect(std::span<const boost::asio::ip::tcp::endpoint> addresses,
               std::chrono::milliseconds timeout_per_address);
  /// Opens TLS, as the side that `context` is for. A client expects a certificate for `host`, or
  /// for any name if that is empty.
  Operation handshake(boost::asio::ssl::context& context, std::string host = {});
  Operation write(std::string_view first, std::string_view second = {});
  /// Reads at least one byte into `buffer`.
  Operation read_some();
  /// Reads a whole header, or a part of a body.
  template <bool kIsRequest>
  Operation read_some(boost::beast::http::basic_parser<kIsRequest>& parser);
  /// Ends TLS and the sending side. Later reads return bytes as they are on the wire.
  Operation shutdown_write();
  void close() { stream_.close(); }

  [[nodiscard]] boost::asio::ip::tcp::socket& socket() { return stream_.socket(); }
  /// Why the handshake refused the server's certificate. Empty if that was not the reason.
  [[nodiscard]] std::string_view certificate_error();

  /// Bytes that are read but not parsed yet.
  boost::beast::flat_buffer buffer;
  /// No phase lasts longer than this.
  std::function<Duration()> time_left = Duration::max;

 private:
  boost::beast::tcp_stream stream_;
  std::optional<boost::asio::ssl::stream<boost::beast::tcp_stream&>> tls_;
};

/// The message of `error` for people.
[[nodiscard]] std::string describe_error(const Connection::Error& error);

/// Reads a Body in pieces of 64 KiB. A call may wait for the disk.
class BodyReader {
 public:
  /// Fails for a path that is not a readable, regular file. The error names it and the cause.
  [[nodiscard]] static std::expected<BodyReader, std::string> open(Body body);

  /// The size at the time of open(). A file that grows is read up to here.
  [[nodiscard]] std::uint64_t size() const { return size_; }
  [[nodiscard]] std::uint64_t offset() const { return offset_; }
  /// Returns the next piece, which is valid until the next call. It is empty at the end.
  /// Returns nothing if the file became shorter or cannot be read.
  [[nodiscard]] std::optional<std::string_view> next();

 private:
  SharedBytes bytes_;  // Null for a file
  boost::beast::file_posix file_;
  std::string chunk_;  // Of the file
  std::uint64_t size_ = 0;
  std::uint64_t offset_ = 0;
};

}  // namespace hogwild::http
