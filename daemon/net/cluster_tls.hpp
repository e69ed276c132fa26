#pragma once

#include <boost/asio/ssl/context.hpp>

#include "daemon/core/cluster_key.hpp"

namespace hogwild::daemon {

/// Configures TLS 1.3 with a pre-shared key that is derived from one cluster key. Both sides prove
/// that they have the key, and an ephemeral key exchange adds forward secrecy. The object must
/// outlive its handshakes.
/// Source: RFC 8446, section 4.2.9 (psk_dhe_ke), which is OpenSSL's default mode.
struct ClusterTls {
  explicit ClusterTls(const ClusterKey& cluster_key);
  ClusterTls(ClusterTls&&) = delete;

  const ClusterKey key;
  boost::asio::ssl::context client{boost::asio::ssl::context::tlsv13_client};
  boost::asio::ssl::context server{boost::asio::ssl::context::tlsv13_server};
};

}  // namespace hogwild::daemon
