#include "http/tls_context.hpp"

#include <algorithm>
#include <array>
#include <boost/asio/ssl/context.hpp>

#include "http/util/strings.hpp"

namespace hogwild::http {
namespace {

namespace ssl = boost::asio::ssl;

/// Creates a context that requires TLS 1.2 or later, and refuses renegotiation.
TlsContext make_context(ssl::context::method method) {
  auto context = std::make_shared<ssl::context>(method);
  context->set_options(ssl::context::default_workarounds | ssl::context::no_tlsv1 |
                       ssl::context::no_tlsv1_1 | SSL_OP_NO_RENEGOTIATION);
  return context;
}

/// Trusts the first usable bundle of root certificates. Returns false if the system has none.
bool load_root_bundle(ssl::context& context) {
  // A static OpenSSL has the default path of the system that built it, so try the others too.
  const std::array bundles = {
      X509_get_default_cert_file(),
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Arch, the container image
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // Red Hat
      "/etc/pki/tls/certs/ca-bundle.crt",                   // older Red Hat
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/cert.pem",                                  // Alpine
  };
  for (const char* bundle : bundles) {
    boost::system::error_code error;
    context.load_verify_file(bundle, error);
    if (!error) return true;
  }
  return false;
}

/// Returns true if `directory` has a certificate under the name by which OpenSSL finds it: HASH.0.
bool has_hashed_certificates(const char* directory) {
  std::error_code ignored;
  const std::filesystem::directory_iterator files(directory, ignored);
  return std::any_of(begin(files), end(files),
                     [](const auto& file) { return file.path().extension() == ".0"; });
}

/// Trusts the root certificates of the system. Returns false if it has none.
bool load_system_roots(ssl::context& context) {
  bool has_roots = load_root_bundle(context);
  for (const char* directory : {X509_get_default_cert_dir(), "/etc/ssl/certs"}) {
    if (!has_hashed_certificates(directory)) continue;
    boost::system::error_code error;
    context.add_verify_path(directory, error);
    if (!error) has_roots = true;
  }
  return has_roots;
}

}  // namespace

std::expected<TlsContext, std::string> make_client_tls(const std::filesystem::path& ca_file) {
  auto context = make_context(ssl::context::tls_client);
  context->set_verify_mode(ssl::verify_peer);
  // Like curl, trust every certificate in the file, even if it is not a root.
  X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context->native_handle()),
                              X509_V_FLAG_PARTIAL_CHAIN);

  boost::system::error_code error;
  if (!ca_file.empty()) {
    context->load_verify_file(ca_file.string(), error);
  } else if (!get_env("SSL_CERT_FILE").empty() || !get_env("SSL_CERT_DIR").empty()) {
    context->set_default_verify_paths(error);  // OpenSSL reads these variables.
  } else if (!load_system_roots(*context)) {
    return std::unexpected(
        "this system has no root certificates for HTTPS; install the package ca-certificates, or "
        "name a file of certificates with --ca-file");
  }
  if (!error) return context;

  return std::unexpected("cannot load the certificates to trust" +
                         (ca_file.empty() ? "" : " from " + ca_file.string()) + ": " +
                         error.message());
}

std::expected<TlsContext, std::string> make_server_tls(const std::filesystem::path& certificate,
                                                       const std::filesystem::path& key) {
  auto context = make_context(ssl::context::tls_server);
  // Restrict TLS 1.2 to ciphers with forward secrecy and authenticated encryption (RFC 9325).
  // TLS 1.3 always has both.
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

  // While loading, OpenSSL compares the key with the certificate only if both have the same type,
  // such as RSA. This check also catches a key of another type.
  if (SSL_CTX_check_private_key(context->native_handle()) != 1) {
    return std::unexpected("the key " + key.string() + " does not match the certificate " +
                           certificate.string());
  }
  return context;
}

}  // namespace hogwild::http
