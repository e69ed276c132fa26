#include "http/server/socket_owner.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/test/unit_test.hpp>

namespace hogwild::http {
namespace {

using boost::asio::ip::tcp;

bool is_connected_to_owner(const tcp::socket& socket) {
  return identify_client(socket) == ClientIdentity::kOwner;
}

/// Both ends of a TCP connection within this process.
struct ConnectedSockets {
  ConnectedSockets() {
    tcp::acceptor acceptor(context, {boost::asio::ip::address_v4::loopback(), 0});
    client.connect(acceptor.local_endpoint());
    acceptor.accept(server);
  }

  boost::asio::io_context context;
  tcp::socket client{context};
  tcp::socket server{context};
};

BOOST_FIXTURE_TEST_SUITE(socket_owner, ConnectedSockets)

BOOST_AUTO_TEST_CASE(a_client_of_the_same_user_is_the_owner_even_after_it_has_finished_sending) {
  BOOST_TEST(is_connected_to_owner(server));
  client.shutdown(tcp::socket::shutdown_send);
  BOOST_TEST(is_connected_to_owner(server));
}

BOOST_AUTO_TEST_CASE(a_closed_client_is_not_the_owner) {
  client.close();
  BOOST_TEST(!is_connected_to_owner(server));
}

BOOST_AUTO_TEST_CASE(a_socket_without_a_connection_has_no_owner) {
  BOOST_TEST(!is_connected_to_owner(tcp::socket(context, tcp::v4())));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
