#include "http/tls.hpp"

namespace hogwild::http {
namespace {

namespace ssl = boost::asio::ssl;

TlsContext make_context(ssl::context::method method) {
  auto context = std::make_shared<ssl::context>(method);
  context->set_options(ssl::context::default_workarounds | ssl::context::no_tlsv1 |
                       ssl::context::no_tlsv1_1 | SSL_OP_NO_RENEGOTIATION);
  return context;
}

}  // namespace

std::expected<TlsContext, std::string> client_tls(const std::filesystem::path& authorities) {
  auto context = make_context(ssl::context::tls_client);
  context->set_verify_mode(ssl::verify_peer);
  boost::system::error_code error;
  if (authorities.empty()) {
    context->set_default_verify_paths(error);
  } else {
    context->load_verify_file(authorities.string(), error);
  }
  if (!error) return context;
  return std::unexpected("cannot load the certificates to trust" +
                         (authorities.empty() ? "" : " from " + authorities.string()) + ": " +
                         error.message());
}

std::expected<TlsContext, std::string> server_tls(const std::filesystem::path& certificate,
                                                  const std::filesystem::path& key) {
  auto context = make_context(ssl::context::tls_server);
  // Otherwise OpenSSL would ask the terminal for the password of a key that has one, and wait.
  context->set_password_callback([](std::size_t, auto) { return std::string(); });
  boost::system::error_code error;
  context->use_certificate_chain_file(certificate.string(), error);
  if (error) {
    return std::unexpected("cannot use the certificate " + certificate.string() + ": " +
                           error.message());
  }
  // Also fails if the key is not that of the certificate.
  context->use_private_key_file(key.string(), ssl::context::pem, error);
  if (error) return std::unexpected("cannot use the key " + key.string() + ": " + error.message());
  return context;
}

}  // namespace hogwild::http
