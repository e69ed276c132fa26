#pragma once

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace hogwild::http {

/// One end of a TLS session, which encrypts into a buffer and decrypts from a buffer. Connection
/// moves the bytes between these buffers and the socket.
///
/// A TLS record holds at most 16 KiB. Asio's asynchronous TLS stream makes a system call and passes
/// through the event loop for each record, which costs several times as much as the cipher. With
/// the buffers, many records share these costs.
///
/// No function blocks. A function that needs more input() fails with asio::error::would_block, and
/// can then be called again. Any function may append to output().
///
/// Thread safety: none.
class TlsSession {
 public:
  using Error = boost::system::error_code;

  /// Creates the session of a client or a server, depending on `context`. A client accepts only a
  /// certificate for `host`, an IP address or a DNS name, unless `host` is empty.
  TlsSession(boost::asio::ssl::context& context, const std::string& host,
             const boost::asio::any_io_executor& executor);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  ~TlsSession();

  [[nodiscard]] Error handshake();
  /// Notifies the peer of the end of the session, and expects the same from the peer.
  [[nodiscard]] Error shutdown();
  /// Appends the records of `plaintext` to output(). REQUIRES: the handshake is complete.
  [[nodiscard]] Error encrypt(std::string_view plaintext);
  /// Decrypts between one and `max_bytes` bytes, and appends them to `plaintext`.
  [[nodiscard]] Error decrypt(boost::beast::flat_buffer& plaintext, std::size_t max_bytes);

  /// Returns the buffer for the bytes that have arrived from the peer.
  [[nodiscard]] boost::beast::flat_buffer& input();
  /// Records that the peer has closed the connection, so that input() will not grow any more.
  void end_input();
  /// Returns the bytes that must be sent to the peer.
  [[nodiscard]] boost::beast::flat_buffer& output();

  /// Returns the reason why the peer's certificate failed verification, or an empty string.
  [[nodiscard]] std::string_view certificate_error();

 private:
  struct Stream;

  std::unique_ptr<Stream> stream_;
  Error read_error_;  ///< The error that follows the bytes that decrypt() has returned.
};

}  // namespace hogwild::http
