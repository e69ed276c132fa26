#include "http/connection.hpp"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <boost/asio/write.hpp>
#include <boost/beast/core/read_size.hpp>
#include <boost/beast/http/error.hpp>
#include <cerrno>
#include <system_error>
#include <utility>

#include "http/resolver.hpp"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;

/// The most bytes that are encrypted before they are sent. They stay in the processor's cache.
constexpr std::size_t kMaxEncryptedBytes = 256U << 10U;
/// The size of the largest TLS record, including its header and its authentication tag.
constexpr std::size_t kMaxTlsRecordBytes = 17U << 10U;

/// Returns true if `received`, which is not empty, may be a part of the last chunk of a body.
///
/// Beast 1.81 fails an assertion if it sees an incomplete last chunk twice. Every chunked body ends
/// with at least five bytes, so waiting for them never blocks a valid message.
bool may_be_incomplete_last_chunk(const beast::flat_buffer& received) {
  constexpr std::size_t kLastChunkBytes = 5;
  return received.size() < kLastChunkBytes &&
         *static_cast<const char*>(received.data().data()) == '0';
}

}  // namespace

Connection::Operation Connection::connect(std::span<const asio::ip::tcp::endpoint> addresses,
                                          std::chrono::milliseconds timeout_per_address) {
  tls_.reset();
  buffer.clear();

  // A refusal says more than the error of an address that has no route, as when IPv6 is disabled.
  Error failure;
  for (const auto& address : addresses) {
    close();
    set_timeout(timeout_per_address);
    const auto [error] = co_await stream_.async_connect(address, kAwait);
    if (!error || error == asio::error::operation_aborted) co_return error;
    if (!failure || error == asio::error::connection_refused) failure = error;
  }
  co_return failure;
}

Connection::Operation Connection::handshake(asio::ssl::context& context, std::string host) {
  tls_.emplace(context, host, stream_.get_executor());
  co_return co_await run_tls([this] { return tls_->handshake(); }, /*wanted_bytes=*/0);
}

std::string_view Connection::certificate_error() { return tls_->certificate_error(); }

/// Repeats `step`, an operation of the TLS session, until it needs no further input. Sends what the
/// step has produced, which after a failure is an alert. Each read from the socket has room for
/// `wanted_bytes` of plaintext.
Connection::Operation Connection::run_tls(std::function<Error()> step, std::size_t wanted_bytes) {
  while (true) {
    const Error result = step();
    const bool needs_input = result == asio::error::would_block;

    if (beast::flat_buffer& output = tls_->output(); output.size() > 0) {
      const auto [error, count] = co_await asio::async_write(stream_, output.data(), kAwait);
      output.clear();
      if (error && (!result || needs_input)) co_return error;
    }
    if (!needs_input) co_return result;

    beast::flat_buffer& input = tls_->input();
    const std::size_t room = std::max(wanted_bytes + kMaxTlsRecordBytes, input.capacity());
    const auto [error, count] = co_await stream_.async_read_some(input.prepare(room), kAwait);
    input.commit(count);
    if (error == asio::error::eof) {
      tls_->end_input();  // The session decides whether the peer has ended it properly.
    } else if (error) {
      co_return error;
    }
  }
}

Connection::Operation Connection::write_tls(std::string_view first, std::string_view second) {
  const auto encrypt_some = [&] {
    Error error;
    for (std::string_view* rest : {&first, &second}) {
      const std::string_view piece = rest->substr(0, kMaxEncryptedBytes);
      rest->remove_prefix(piece.size());
      error = tls_->encrypt(piece);
      if (error || !rest->empty()) break;
    }
    // Only a renegotiation would need input here. The piece cannot be encrypted again.
    return error == asio::error::would_block ? asio::error::operation_not_supported : error;
  };

  Error error;
  while (!error && first.size() + second.size() > 0) {
    error = co_await run_tls(encrypt_some, /*wanted_bytes=*/0);
  }
  co_return error;
}

Connection::Operation Connection::write(std::string_view first, std::string_view second) {
  if (tls_) co_return co_await write_tls(first, second);

  const std::array<asio::const_buffer, 2> buffers{asio::buffer(first), asio::buffer(second)};
  const auto [error, count] = co_await asio::async_write(stream_, buffers, kAwait);
  co_return error;
}

Connection::Operation Connection::read_some(std::size_t max_bytes) {
  if (tls_) co_return co_await run_tls([&] { return tls_->decrypt(buffer, max_bytes); }, max_bytes);

  const auto [error, count] = co_await stream_.async_read_some(buffer.prepare(max_bytes), kAwait);
  buffer.commit(count);
  co_return error;
}

// Reads until `parser` has taken the header, or the next piece of the body. This replaces Beast's
// async_read_some(), which passes through the event loop even if the buffer has enough bytes, and
// instantiates all of TLS and the timeouts again for each kind of parser.
template <bool kIsRequest>
Connection::Operation Connection::read_some(beast::http::basic_parser<kIsRequest>& parser) {
  constexpr std::size_t kMaxReadBytes = 64 * 1024;
  const bool is_chunked = parser.is_header_done() && parser.chunked();

  // Offer the buffered bytes to the parser, and read more for as long as the parser needs more.
  Error error;
  while (!error) {
    // Hold back an incomplete last chunk, on which Beast 1.81 can fail an assertion.
    const bool can_parse =
        buffer.size() > 0 && !(is_chunked && may_be_incomplete_last_chunk(buffer));
    if (can_parse) {
      const std::size_t parsed_bytes = parser.put(buffer.data(), error);
      buffer.consume(parsed_bytes);
      if (error != beast::http::error::need_more) co_return error;
    }

    const std::size_t free_bytes = beast::read_size(buffer, kMaxReadBytes);
    if (free_bytes == 0) co_return Error(beast::http::error::buffer_overflow);
    error = co_await read_some(free_bytes);
  }
  if (error != asio::error::eof) co_return error;

  // The peer has closed the connection, either between two messages or within a message.
  if (!parser.got_some()) co_return Error(beast::http::error::end_of_stream);
  error.clear();
  parser.put_eof(error);  // Completes a body that has no stated length.
  co_return error;
}
template Connection::Operation Connection::read_some(beast::http::basic_parser<true>&);
template Connection::Operation Connection::read_some(beast::http::basic_parser<false>&);

Connection::Operation Connection::shutdown_write() {
  if (tls_) co_await run_tls([this] { return tls_->shutdown(); }, /*wanted_bytes=*/0);
  tls_.reset();
  Error error;
  socket().shutdown(asio::ip::tcp::socket::shutdown_send, error);
  co_return error;
}

std::string describe_error(const Connection::Error& error) {
  return error == beast::error::timeout ? "timed out" : error.message();
}

std::expected<BodyReader, std::string> BodyReader::open(Body body) {
  BodyReader reader;
  if (const auto* path = std::get_if<std::filesystem::path>(&body)) {
    // Without O_NONBLOCK, opening would block the thread if the path is a named pipe.
    // Without O_NOFOLLOW, another user could replace the file by a symlink to a secret.
    constexpr int kFlags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW;
    reader.file_.native_handle(::open(path->c_str(), kFlags));
    struct stat status{};
    if (!reader.file_.is_open() || ::fstat(reader.file_.native_handle(), &status) != 0) {
      return std::unexpected(path->string() + ": " + std::generic_category().message(errno));
    }
    if (!S_ISREG(status.st_mode)) return std::unexpected(path->string() + ": not a regular file");

    reader.size_ = static_cast<std::uint64_t>(status.st_size);
    return reader;
  }

  // The body is in memory, as an owned string or as a shared buffer.
  auto* const text = std::get_if<std::string>(&body);
  reader.bytes_ = text != nullptr ? std::make_shared<const std::string>(std::move(*text))
                                  : std::get<SharedBytes>(body);
  reader.size_ = reader.bytes_->size();
  return reader;
}

std::optional<std::string_view> BodyReader::next() {
  constexpr std::uint64_t kBodyChunkBytes = 64 * 1024;
  const std::uint64_t offset = offset_;
  const std::uint64_t count = std::min(kBodyChunkBytes, size_ - offset);
  offset_ += count;
  if (bytes_) return std::string_view(*bytes_).substr(offset, count);

  chunk_.resize(count);
  Connection::Error error;
  if (file_.read(chunk_.data(), count, error) != count) return std::nullopt;
  return chunk_;
}

}  // namespace hogwild::http
