#include "http/tls_session.hpp"

#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>

namespace hogwild::http {
namespace {

/// Stands in for the socket below Asio's TLS stream, with the interface of a synchronous stream.
struct CiphertextBuffers {
  // NOLINTBEGIN(readability-identifier-naming): Asio prescribes these names.
  using executor_type = boost::asio::any_io_executor;
  using lowest_layer_type = CiphertextBuffers;
  // NOLINTEND(readability-identifier-naming)

  executor_type executor;
  boost::beast::flat_buffer input{};
  boost::beast::flat_buffer output{};
  /// The result of reading from an empty `input`.
  TlsSession::Error lack_of_input = boost::asio::error::would_block;

  [[nodiscard]] executor_type get_executor() const { return executor; }
  [[nodiscard]] CiphertextBuffers& lowest_layer() { return *this; }

  std::size_t read_some(const auto& to, TlsSession::Error& error) {
    error = input.size() > 0 ? TlsSession::Error() : lack_of_input;
    const std::size_t count = boost::asio::buffer_copy(to, input.data());
    input.consume(count);
    return count;
  }

  std::size_t write_some(const auto& from, TlsSession::Error& error) {
    error.clear();
    const std::size_t count = boost::asio::buffer_size(from);
    output.commit(boost::asio::buffer_copy(output.prepare(count), from));
    return count;
  }
};

/// Makes `session` accept only a certificate for `host`, which is an IP address or a DNS name.
void expect_certificate_for(SSL* session, const std::string& host) {
  X509_VERIFY_PARAM* const verify_params = SSL_get0_param(session);
  const bool is_ip_address = X509_VERIFY_PARAM_set1_ip_asc(verify_params, host.c_str()) == 1;
  if (is_ip_address) return;

  X509_VERIFY_PARAM_set1_host(verify_params, host.c_str(), 0);
  SSL_set_tlsext_host_name(session, host.c_str());  // Server Name Indication allows only names.
}

}  // namespace

struct TlsSession::Stream {
  Stream(boost::asio::ssl::context& context, const boost::asio::any_io_executor& executor)
      : tls(CiphertextBuffers{.executor = executor}, context) {}

  boost::asio::ssl::stream<CiphertextBuffers> tls;
  bool is_server = SSL_is_server(tls.native_handle()) == 1;
};

TlsSession::TlsSession(boost::asio::ssl::context& context, const std::string& host,
                       const boost::asio::any_io_executor& executor)
    : stream_(std::make_unique<Stream>(context, executor)) {
  if (!host.empty()) expect_certificate_for(stream_->tls.native_handle(), host);
}

TlsSession::~TlsSession() = default;

TlsSession::Error TlsSession::handshake() {
  using Side = boost::asio::ssl::stream_base;
  Error error;
  stream_->tls.handshake(stream_->is_server ? Side::server : Side::client, error);
  return error;
}

TlsSession::Error TlsSession::shutdown() {
  Error error;
  stream_->tls.shutdown(error);
  return error;
}

TlsSession::Error TlsSession::encrypt(std::string_view plaintext) {
  Error error;
  boost::asio::write(stream_->tls, boost::asio::buffer(plaintext), error);
  return error;
}

TlsSession::Error TlsSession::decrypt(boost::beast::flat_buffer& plaintext, std::size_t max_bytes) {
  // Each call of the stream decrypts at most one record.
  Error error = read_error_;
  boost::asio::mutable_buffer room = plaintext.prepare(max_bytes);
  while (!error && room.size() > 0) room += stream_->tls.read_some(room, error);

  const std::size_t count = max_bytes - room.size();
  plaintext.commit(count);
  if (error != boost::asio::error::would_block) read_error_ = error;
  return count > 0 ? Error() : error;
}

boost::beast::flat_buffer& TlsSession::input() { return stream_->tls.next_layer().input; }

void TlsSession::end_input() { stream_->tls.next_layer().lack_of_input = boost::asio::error::eof; }

boost::beast::flat_buffer& TlsSession::output() { return stream_->tls.next_layer().output; }

std::string_view TlsSession::certificate_error() {
  const long verify_result = SSL_get_verify_result(stream_->tls.native_handle());
  return verify_result == X509_V_OK ? "" : X509_verify_cert_error_string(verify_result);
}

}  // namespace hogwild::http
