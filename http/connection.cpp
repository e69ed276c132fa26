#include "http/connection.hpp"

#include <fcntl.h>
#include <sys/stat.h>

#include <array>
#include <boost/asio/write.hpp>
#include <boost/beast/http/read.hpp>
#include <cerrno>
#include <system_error>
#include <utility>

#include "http/resolver.hpp"

namespace hogwild::http {
namespace {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace ssl = asio::ssl;

TlsContext make_context(ssl::context::method method) {
  auto context = std::make_shared<ssl::context>(method);
  context->set_options(ssl::context::default_workarounds | ssl::context::no_tlsv1 |
                       ssl::context::no_tlsv1_1 | SSL_OP_NO_RENEGOTIATION);
  return context;
}

}  // namespace

std::expected<TlsContext, std::string> make_client_tls(const std::filesystem::path& ca_file) {
  auto context = make_context(ssl::context::tls_client);
  context->set_verify_mode(ssl::verify_peer);
  // Like curl, trust every certificate in the file, even if it is not a root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context->native_handle()),
                              X509_V_FLAG_PARTIAL_CHAIN);
  boost::system::error_code error;
  if (ca_file.empty()) {
    context->set_default_verify_paths(error);
  } else {
    context->load_verify_file(ca_file.string(), error);
  }
  if (!error) return context;
  return std::unexpected("cannot load the certificates to trust" +
                         (ca_file.empty() ? "" : " from " + ca_file.string()) + ": " +
                         error.message());
}

std::expected<TlsContext, std::string> make_server_tls(const std::filesystem::path& certificate,
                                                       const std::filesystem::path& key) {
  auto context = make_context(ssl::context::tls_server);
  // TLS 1.2 gets what TLS 1.3 always has: forward secrecy and authenticated encryption (RFC 9325).
  if (SSL_CTX_set_cipher_list(context->native_handle(), "ECDHE+AESGCM:ECDHE+CHACHA20") != 1) {
    return std::unexpected("OpenSSL has no cipher with ECDHE and AES-GCM or ChaCha20");
  }
  // Without this callback, OpenSSL would block on a password prompt for an encrypted key.
  context->set_password_callback([](std::size_t, auto) { return std::string(); });
  boost::system::error_code error;
  context->use_certificate_chain_file(certificate.string(), error);
  if (error) {
    return std::unexpected("cannot use the certificate " + certificate.string() + ": " +
                           error.message());
  }
  context->use_private_key_file(key.string(), ssl::context::pem, error);
  if (error) return std::unexpected("cannot use the key " + key.string() + ": " + error.message());
  // Loading checks that key and certificate match only if they have the same type, such as RSA.
  if (SSL_CTX_check_private_key(context->native_handle()) != 1) {
    return std::unexpected("the key " + key.string() + " does not match the certificate " +
                           certificate.string());
  }
  return context;
}

Connection::Operation Connection::connect(std::span<const asio::ip::tcp::endpoint> addresses,
                                          std::chrono::milliseconds timeout_per_address) {
  tls_.reset();
  buffer.clear();
  Error error;
  for (const auto& address : addresses) {
    close();
    set_timeout(timeout_per_address);
    std::tie(error) = co_await stream_.async_connect(address, kAwait);
    if (!error || error == asio::error::operation_aborted) break;
  }
  co_return error;
}

Connection::Operation Connection::handshake(asio::ssl::context& context, std::string host) {
  SSL* const session = tls_.emplace(stream_, context).native_handle();
  X509_VERIFY_PARAM* const verify_params = SSL_get0_param(session);
  // If `host` is not an IP address, verify it as a DNS name and send it with SNI.
  if (!host.empty() && X509_VERIFY_PARAM_set1_ip_asc(verify_params, host.c_str()) != 1) {
    X509_VERIFY_PARAM_set1_host(verify_params, host.c_str(), 0);
    SSL_set_tlsext_host_name(session, host.c_str());
  }
  const auto side =
      SSL_is_server(session) == 1 ? ssl::stream_base::server : ssl::stream_base::client;
  const auto [error] = co_await tls_->async_handshake(side, kAwait);
  co_return error;
}

std::string_view Connection::certificate_error() {
  const long verify_result = SSL_get_verify_result(tls_->native_handle());
  return verify_result == X509_V_OK ? "" : X509_verify_cert_error_string(verify_result);
}

Connection::Operation Connection::write(std::string_view first, std::string_view second) {
  const std::array<asio::const_buffer, 2> buffers{asio::buffer(first), asio::buffer(second)};
  auto writing = tls_ ? asio::async_write(*tls_, buffers, kAwait)
                      : asio::async_write(stream_, buffers, kAwait);
  const auto [error, count] = co_await std::move(writing);
  co_return error;
}

Connection::Operation Connection::read_some() {
  const auto free_space = buffer.prepare(8 * 1024);
  auto reading = tls_ ? tls_->async_read_some(free_space, kAwait)
                      : stream_.async_read_some(free_space, kAwait);
  const auto [error, count] = co_await std::move(reading);
  buffer.commit(count);
  co_return error;
}

template <bool kIsRequest>
Connection::Operation Connection::read_some(beast::http::basic_parser<kIsRequest>& parser) {
  // Beast 1.81 fails an assertion if it sees an incomplete last chunk twice. Every chunked body
  // ends with at least this many bytes, so waiting for them never blocks a valid message.
  constexpr std::size_t kLastChunkBytes = 5;
  const bool is_chunked = parser.is_header_done() && parser.chunked();
  const auto may_be_last_chunk = [this] {
    return buffer.size() == 0 || *static_cast<const char*>(buffer.data().data()) == '0';
  };
  while (is_chunked && buffer.size() < kLastChunkBytes && may_be_last_chunk()) {
    const Error read_error = co_await read_some();
    if (read_error == asio::error::eof) co_return Error(beast::http::error::partial_message);
    if (read_error) co_return read_error;
  }
  // Beast would also parse the buffer first, but would then pass through the event loop.
  if (buffer.size() > 0) {
    Error parse_error;
    buffer.consume(parser.put(buffer.data(), parse_error));
    if (parse_error != beast::http::error::need_more) co_return parse_error;
  }
  auto reading = tls_ ? beast::http::async_read_some(*tls_, buffer, parser, kAwait)
                      : beast::http::async_read_some(stream_, buffer, parser, kAwait);
  const auto [error, count] = co_await std::move(reading);
  co_return error;
}
template Connection::Operation Connection::read_some(beast::http::basic_parser<true>&);
template Connection::Operation Connection::read_some(beast::http::basic_parser<false>&);

Connection::Operation Connection::shutdown_write() {
  if (tls_) co_await tls_->async_shutdown(kAwait);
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
    reader.file_.native_handle(::open(path->c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat status {};
    if (!reader.file_.is_open() || ::fstat(reader.file_.native_handle(), &status) != 0) {
      return std::unexpected(path->string() + ": " + std::generic_category().message(errno));
    }
    if (!S_ISREG(status.st_mode)) return std::unexpected(path->string() + ": not a regular file");
    reader.size_ = static_cast<std::uint64_t>(status.st_size);
    return reader;
  }
  auto* const text = std::get_if<std::string>(&body);
  reader.bytes_ = text != nullptr ? std::make_shared<const std::string>(std::move(*text))
                                  : std::get<SharedBytes>(body);
  reader.size_ = reader.bytes_->size();
  return reader;
}

std::optional<std::string_view> BodyReader::next() {
  const auto count = std::min<std::uint64_t>(64 * 1024, size_ - offset_);
  const auto offset = std::exchange(offset_, offset_ + count);
  if (bytes_) return std::string_view(*bytes_).substr(offset, count);
  chunk_.resize(count);
  Connection::Error error;
  if (file_.read(chunk_.data(), count, error) != count) return std::nullopt;
  return chunk_;
}

}  // namespace hogwild::http
