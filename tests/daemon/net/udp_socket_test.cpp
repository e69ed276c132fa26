#include "daemon/net/udp_socket.hpp"

#include <string>
#include <vector>

#include "tests/support/unit_test.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(udp_socket)

BOOST_AUTO_TEST_CASE(an_ipv4_socket_sends_nothing_to_an_ipv6_address) {
  namespace ip = boost::asio::ip;
  boost::asio::io_context context;
  const ip::udp::endpoint loopback(ip::address_v4::loopback(), 0);
  UdpSocket sender(context, loopback, 65'536, false);
  UdpSocket receiver(context, loopback, 65'536, false);
  std::string received;
  receiver.start(
      {},
      [&](const membership::Endpoint&, std::span<const std::byte> datagram) {
        received += std::to_integer<char>(datagram.front());
        if (received.ends_with('4')) context.stop();
      },
      [](const membership::Endpoint&) {});

  const membership::Endpoint v4 = membership::Endpoint::v4({127, 0, 0, 1}, receiver.port());
  membership::Endpoint v6 = v4;  // 2001:db8::7f00:1
  v6.address = {0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 127, 0, 0, 1};
  sender.send(v6, std::vector(3, std::byte{'6'}), 1);
  sender.send(v4, std::vector(1, std::byte{'4'}), 1);
  context.run();
  BOOST_TEST(received == "4");
  BOOST_TEST(sender.counters().send_failures_total == 3U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
