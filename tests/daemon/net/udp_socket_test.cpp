#include "daemon/net/udp_socket.hpp"

#include <boost/test/unit_test.hpp>
#include <string>
#include <vector>

#include "daemon/net/addresses.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(udp_socket)

BOOST_AUTO_TEST_CASE(an_ipv4_socket_sends_nothing_to_an_ipv6_address) {
  namespace ip = boost::asio::ip;
  boost::asio::io_context context;
  const ip::udp::endpoint loopback(ip::address_v4::loopback(), 0);
  UdpSocket sender(context, {ip::make_address("127.0.0.2"), 0}, 65'536);
  UdpSocket receiver(context, loopback, 65'536);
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

// QEMU 7.2 rejects SO_ATTACH_REUSEPORT_CBPF.
BOOST_AUTO_TEST_CASE(a_flood_of_diverted_datagrams_neither_delays_nor_drops_the_others,
                     *real_kernel()) {
  namespace ip = boost::asio::ip;
  boost::asio::io_context context;
  // Sockets that ask for any port may get the same one, so no other test uses this address.
  const ip::address host = ip::make_address("127.0.0.3");
  UdpSocket probes(context, {host, 0}, 65'536);
  UdpSocket bulk(context, {host, probes.port()}, 65'536);
  BOOST_REQUIRE(probes.divert_to_second_socket());
  std::string received;
  probes.start(
      {},
      [&](const membership::Endpoint&, std::span<const std::byte> datagram) {
        received += std::to_integer<char>(datagram.front());
        if (received.size() == 2) context.stop();
      },
      [](const membership::Endpoint&) {});

  const auto to = membership::Endpoint::v4({127, 0, 0, 3}, probes.port());
  for (const std::byte kind : {std::byte{0x02}, std::byte{0x82}}) {  // plain and encrypted deltas
    bulk.send(to, std::vector(1'000'000, kind), 1'000);
  }
  probes.send(to, std::vector(4, std::byte{'p'}), 4);
  probes.send(to, std::vector(1, std::byte{'p'}), 1);  // too short for the filter
  context.run();
  BOOST_TEST(received == "pp");
}

BOOST_AUTO_TEST_CASE(endpoint_is_formatted_canonically) {
  const auto format = [](const char* address) {
    return to_host_port(to_endpoint(boost::asio::ip::make_address(address), 80)).text();
  };
  BOOST_TEST(format("10.0.0.7") == "10.0.0.7:80");
  BOOST_TEST(format("::ffff:a00:7") == "10.0.0.7:80");
  BOOST_TEST(format("2001:DB8:0:0:0:0:0:1") == "[2001:db8::1]:80");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
