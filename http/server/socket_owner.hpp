#pragma once

// Finds out whether a client is the server's own user, without any credentials.
//
// If both ends of a TCP connection are on this machine, the kernel knows which user has created the
// client's socket (sock_diag(7)). For `ssh -L` and `kubectl port-forward`, that socket belongs to
// the forwarding process, which runs as the user who has logged in, or as root.

#include <boost/asio/ip/tcp.hpp>

namespace hogwild::http {

/// Returns true if the other end of the connected `socket` is on this machine, and belongs to this
/// process's user. On the loopback interface, root counts too. Returns false if the user cannot be
/// determined, for example because the client has closed its socket. Does not block.
[[nodiscard]] bool is_connected_to_owner(const boost::asio::ip::tcp::socket& socket);

}  // namespace hogwild::http
