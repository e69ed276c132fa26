#pragma once

// Finds out whether a client is the server's own user, without any credentials.
//
// If both ends of a TCP connection are on this machine, the kernel knows which user has created the
// client's socket (sock_diag(7)). For `ssh -L` and `kubectl port-forward`, that socket belongs to
// the forwarding process, which runs as the user who has logged in, or as root.
//
// The port forwarder of a rootless container also creates its sockets as that container's root or
// as the server's user, but anyone can connect to it. So no socket proves anything there.

#include <boost/asio/ip/tcp.hpp>

#include "http/api/client_identity.hpp"

namespace hogwild::http {

/// Returns kOwner if the other end of the connected `socket` is on this machine, and belongs to
/// this process's user. On the loopback interface, root counts too. Never returns kOwner if the
/// user is uncertain, for example because the client has closed its socket. Does not block.
[[nodiscard]] ClientIdentity identify_client(const boost::asio::ip::tcp::socket& socket);

}  // namespace hogwild::http
