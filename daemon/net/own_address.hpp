#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/address.hpp>
#include <string_view>

#include "daemon/options/options.hpp"
#include "http/url.hpp"
#include "membership/endpoint.hpp"

namespace hogwild::daemon {

/// The first address that a name has, one of IPv4 if it has any and `prefers_v4`; throws with the
/// flag and the value.
[[nodiscard]] boost::asio::ip::address resolve(const HostPort& at, std::string_view flag,
                                               bool prefers_v4 = false);

/// Under which address the others reach this node.
class OwnAddress {
 public:
  /// `is_v6`: whether the node's sockets are. Throws as resolve().
  OwnAddress(boost::asio::io_context& context, const NodeOptions& options, bool is_v6);

  [[nodiscard]] const membership::Endpoint& get() const { return address_; }
  /// A seed was found: the interface that leads there is the one that leads to the others. True if
  /// the address is another one now.
  [[nodiscard]] bool settle(const membership::Endpoint& seed);

 private:
  boost::asio::io_context& context_;
  bool is_v6_;
  bool is_guessed_ = false;  ///< until a seed is found
  membership::Endpoint address_;
};

}  // namespace hogwild::daemon
