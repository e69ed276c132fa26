#pragma once

#include <expected>
#include <filesystem>
#include <memory>
#include <string>

namespace boost::asio::ssl {
class context;
}

namespace hogwild::http {

/// A shared TLS configuration that allows TLS 1.2 and later.
using TlsContext = std::shared_ptr<boost::asio::ssl::context>;

/// Creates a TLS context for a client that trusts the CA certificates in the PEM file `ca_file`.
/// If `ca_file` is empty, it trusts the system's CAs (or SSL_CERT_FILE and SSL_CERT_DIR). Returns
/// an error message if the certificates cannot be loaded.
[[nodiscard]] std::expected<TlsContext, std::string> make_client_tls(
    const std::filesystem::path& ca_file);
/// Creates a TLS context for a server from two PEM files: the certificate followed by its chain,
/// and the private key. Returns an error message if a file is unusable or the two do not match.
[[nodiscard]] std::expected<TlsContext, std::string> make_server_tls(
    const std::filesystem::path& certificate, const std::filesystem::path& key);

}  // namespace hogwild::http
