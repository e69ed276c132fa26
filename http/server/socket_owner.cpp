#include "http/server/socket_owner.hpp"

#include <fcntl.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/nsfs.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <optional>

namespace hogwild::http {
namespace {

namespace ip = boost::asio::ip;

/// Returns `address`, or the IPv4 address that it stands for, as a server on [::] sees IPv4 peers.
ip::address unmap_address(const ip::address& address) {
  const bool is_mapped = address.is_v6() && address.to_v6().is_v4_mapped();
  return is_mapped ? ip::make_address_v4(ip::v4_mapped, address.to_v6()) : address;
}

/// Writes the 4 or 16 bytes of `address` to `field`.
void copy_address(const ip::address& address, void* field) {
  if (address.is_v4()) {
    std::memcpy(field, address.to_v4().to_bytes().data(), sizeof(in_addr));
  } else {
    std::memcpy(field, address.to_v6().to_bytes().data(), sizeof(in6_addr));
  }
}

/// Builds the request for the TCP socket that is bound to `client` and connected to `server`.
inet_diag_req_v2 make_socket_query(const ip::tcp::endpoint& client,
                                   const ip::tcp::endpoint& server) {
  const ip::address source = unmap_address(client.address());
  inet_diag_req_v2 query{};
  query.sdiag_family = source.is_v4() ? AF_INET : AF_INET6;
  query.sdiag_protocol = IPPROTO_TCP;

  copy_address(source, query.id.idiag_src);
  copy_address(unmap_address(server.address()), query.id.idiag_dst);
  query.id.idiag_sport = htons(client.port());
  query.id.idiag_dport = htons(server.port());
  if (source.is_v6()) query.id.idiag_if = static_cast<std::uint32_t>(source.to_v6().scope_id());
  query.id.idiag_cookie[0] = query.id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;
  return query;
}

/// Returns the kernel's answer to `query`, or nullopt if it has no such socket or does not say.
std::optional<inet_diag_msg> query_socket(const inet_diag_req_v2& query) {
  const int netlink = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (netlink < 0) return std::nullopt;

  struct {
    nlmsghdr header;
    inet_diag_req_v2 query;
  } request{{}, query};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;

  // The kernel queues its reply during send(). recv() cuts off the attributes after the message.
  struct {
    nlmsghdr header;
    inet_diag_msg message;
  } reply{};
  const bool has_reply = ::send(netlink, &request, sizeof request, 0) == sizeof request &&
                         ::recv(netlink, &reply, sizeof reply, MSG_DONTWAIT) == sizeof reply;
  ::close(netlink);

  if (!has_reply || reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) return std::nullopt;
  return reply.message;
}

/// How the users of this process's user namespace relate to those of the machine.
enum class UserMapping : std::uint8_t {
  kComplete,  ///< Every user has its own id.
  kPartial,   ///< Some users have their own ids, as with systemd's PrivateUsers, and the rest none.
  kRootless,  ///< An unprivileged user may have set up the network, or the mapping is unknown.
};

/// Returns true if the network namespace of this process belongs to a user namespace above its own.
bool has_outer_network() {
  const int network = ::open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
  if (network < 0) return false;

  const int owner = ::ioctl(network, NS_GET_USERNS);
  const bool is_outside = owner < 0 && errno == EPERM;
  if (owner >= 0) ::close(owner);
  ::close(network);
  return is_outside;
}

/// Classifies the user namespace of this process; see user_namespaces(7).
UserMapping find_user_mapping() {
  std::ifstream map("/proc/self/uid_map");
  if (!map) {
    const bool lacks_user_namespaces = errno == ENOENT && ::access("/proc/self/stat", F_OK) == 0;
    return lacks_user_namespaces ? UserMapping::kComplete : UserMapping::kRootless;
  }

  // A line of the map has the first id inside, the first id outside, and the number of ids.
  std::uint64_t inside = 0;
  std::uint64_t outside = 0;
  std::uint64_t count = 0;
  while (map >> inside >> outside >> count) {
    if (count == UINT32_MAX) return UserMapping::kComplete;
    if (inside != outside) return UserMapping::kRootless;
  }
  return has_outer_network() ? UserMapping::kPartial : UserMapping::kRootless;
}

}  // namespace

ClientIdentity identify_client(const ip::tcp::socket& socket) {
  using enum ClientIdentity;
  static const UserMapping kMapping = find_user_mapping();
  if (kMapping == UserMapping::kRootless) return kHiddenByContainer;

  boost::system::error_code error;
  const ip::tcp::endpoint client = socket.remote_endpoint(error);
  if (error) return kStranger;
  const ip::tcp::endpoint server = socket.local_endpoint(error);
  if (error) return kStranger;

  const bool is_loopback = unmap_address(client.address()).is_loopback();
  const auto found = query_socket(make_socket_query(client, server));
  if (!found) return is_loopback ? kHiddenByKernel : kStranger;

  // If the connection is not on this machine, the kernel may answer with a socket that listens on
  // the client's port. A closed socket has no inode, and may be reported as root's.
  const bool is_clients_socket = found->id.idiag_dport == htons(server.port());
  if (!is_clients_socket || found->idiag_inode == 0) return kStranger;

  // The kernel reports all users without a mapping under the id of `nobody`.
  constexpr uid_t kOverflowUser = 65534;
  const uid_t user = found->idiag_uid;
  if (user == kOverflowUser && kMapping == UserMapping::kPartial) return kStranger;
  return user == ::geteuid() || (user == 0 && is_loopback) ? kOwner : kStranger;
}

}  // namespace hogwild::http
