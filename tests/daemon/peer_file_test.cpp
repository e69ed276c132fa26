#include "daemon/net/peer_file.hpp"

#include <boost/test/unit_test.hpp>

#include "tests/temporary_directory.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(peer_file)

BOOST_AUTO_TEST_CASE(peers_are_read_as_they_were_written_and_a_wrong_line_is_named) {
  const TemporaryDirectory directory;
  BOOST_TEST(read_peers(directory.path()).value().empty());
  const RememberedPeer peers[] = {{{"10.0.0.1", 7420}, "a"}, {{"fd00::1", 1}, "b.c-d"}};
  const std::string text = peers_text(peers);
  BOOST_TEST(text.ends_with("\n10.0.0.1:7420 a\n[fd00::1]:1 b.c-d\n"));
  directory.write("peers", text);
  BOOST_TEST(peers_text(read_peers(directory.path()).value()) == text);
  directory.write("peers", text + "nobody\n");
  const std::string error = read_peers(directory.path()).error();
  BOOST_TEST((error.starts_with("--state ") && error.contains("peers, line 4: ")), error);
}

BOOST_AUTO_TEST_CASE(more_peers_than_a_node_writes_are_refused) {
  const TemporaryDirectory directory;
  const std::string text = peers_text(std::vector<RememberedPeer>(2000, {{"a", 1}, "a"}));
  directory.write("peers", text + "# end\n");
  BOOST_TEST(read_peers(directory.path()).value().size() == 1024U);
  directory.write("peers", text + "b:1 b\n");
  BOOST_TEST(read_peers(directory.path()).error().ends_with("1026: expected 1024 peers at most"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
