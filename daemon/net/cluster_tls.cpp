#include "daemon/net/cluster_tls.hpp"

#include <cstdio>
#include <cstring>

namespace hogwild::daemon {
namespace {

/// Returns the slot of an SSL_CTX that points to its ClusterTls. Asio occupies the default slot.
int cluster_tls_slot() {
  static const int slot = SSL_CTX_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return slot;
}

/// Gives OpenSSL the pre-shared key, HMAC(cluster key, label). Returns its size, or 0 on failure.
unsigned provide_psk(SSL* session, const char* /*identity*/, unsigned char* psk,
                     unsigned max_bytes) {
  constexpr std::string_view kLabel = "hogwild tls psk";
  if (max_bytes < ClusterKey::kBytes) return 0;

  const void* tls = SSL_CTX_get_ex_data(SSL_get_SSL_CTX(session), cluster_tls_slot());
  auto secret =
      hmac_sha256(static_cast<const ClusterTls*>(tls)->key.root, std::as_bytes(std::span(kLabel)));
  std::memcpy(psk, secret.data(), secret.size());
  wipe(secret);
  return ClusterKey::kBytes;
}

unsigned provide_client_psk(SSL* session, const char* /*hint*/, char* identity,
                            unsigned max_identity_bytes, unsigned char* psk, unsigned max_bytes) {
  std::snprintf(identity, max_identity_bytes, "hogwild");
  return provide_psk(session, identity, psk, max_bytes);
}

}  // namespace

ClusterTls::ClusterTls(const ClusterKey& cluster_key) : key(cluster_key) {
  for (SSL_CTX* context : {client.native_handle(), server.native_handle()}) {
    SSL_CTX_set_ex_data(context, cluster_tls_slot(), this);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");  // The callbacks imply SHA-256.
    // A seed shakes hands with every member on its network thread. P-384, which some systems
    // prefer, takes milliseconds each time.
    SSL_CTX_set1_groups_list(context, "X25519:P-256");
    SSL_CTX_set_num_tickets(context, 0);
  }

  SSL_CTX_set_psk_client_callback(client.native_handle(), provide_client_psk);
  SSL_CTX_set_psk_server_callback(server.native_handle(), provide_psk);
  // A server may ignore the key and send a certificate. The client trusts no issuer, so that fails.
  client.set_verify_mode(boost::asio::ssl::verify_peer);
}

}  // namespace hogwild::daemon
