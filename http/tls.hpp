#pragma once

#include <boost/asio/ssl/context.hpp>
#include <expected>
#include <filesystem>
#include <memory>
#include <string>

/// TLS 1.2 and later. Errors are sentences that name the file.
namespace hogwild::http {

using TlsContext = std::shared_ptr<boost::asio::ssl::context>;

/// For a client that trusts the authorities in the PEM file `authorities`, or if that is empty,
/// those of the system (or of SSL_CERT_FILE, SSL_CERT_DIR).
[[nodiscard]] std::expected<TlsContext, std::string> client_tls(
    const std::filesystem::path& authorities);
/// For a server with this certificate, its chain behind it, and its key, both PEM.
[[nodiscard]] std::expected<TlsContext, std::string> server_tls(
    const std::filesystem::path& certificate, const std::filesystem::path& key);

}  // namespace hogwild::http
