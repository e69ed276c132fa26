#include "daemon/secrets/http_token.hpp"

#include <sys/stat.h>

#include <boost/test/unit_test.hpp>
#include <cstdlib>

#include "tests/daemon/files.hpp"

namespace hogwild::daemon {
namespace {

BOOST_FIXTURE_TEST_SUITE(http_token, InTemporaryDirectory)

BOOST_AUTO_TEST_CASE(
    token_in_state_directory_is_fresh_private_and_never_written_through_a_symlink) {
  std::filesystem::create_symlink(write("precious", "mine"), "http-token");
  const auto file = create_token_file(path(), 7421).value();
  BOOST_TEST((file == path() / "http-token" && permission_bits(file) == 0600));
  const std::string token = read_node_token(file, 7421).value();
  BOOST_TEST(token.size() > 40U);
  BOOST_TEST(read_node_token(create_token_file(path(), 7421).value(), 7421).value() != token);
  BOOST_TEST((read_file_to_string("precious") == "mine" && count_directory_entries(".") == 2));
}

BOOST_AUTO_TEST_CASE(
    without_state_directory_token_is_in_a_private_directory_and_stale_tokens_are_removed) {
  const std::string temporary = std::filesystem::temp_directory_path();
  ::setenv("XDG_RUNTIME_DIR", path().c_str(), 1);
  ::setenv("TMPDIR", path().c_str(), 1);
  const auto first = create_token_file({}, 7421).value();
  BOOST_TEST(first.parent_path() == path() / "hogwild");
  const auto stale_token = write("hogwild/http-token-left", "hogwild-7423-00\n");
  BOOST_TEST(create_token_file({}, 7421).value() != first);  // Same port, other network namespace.
  BOOST_TEST((exists(first) && !exists(stale_token)));

  ::chmod(".", 0755);  // The runtime directory is no longer private.
  const auto third = create_token_file({}, 7421).value();
  BOOST_TEST(third.parent_path() == path() / ("hogwild-" + std::to_string(::geteuid())));
  BOOST_TEST(permission_bits(third) == 0600U);
  ::chmod(third.parent_path().c_str(), 0777);  // As if another user had created it.
  BOOST_TEST(create_token_file({}, 7421).value().parent_path() ==
             third.parent_path().string() + "-2");
  ::setenv("TMPDIR", "/proc", 1);
  BOOST_TEST(!create_token_file({}, 7421));
  ::setenv("TMPDIR", temporary.c_str(), 1);
}

// Any program may listen on the port and advertise any file.
BOOST_AUTO_TEST_CASE(client_reads_only_the_token_for_the_given_port) {
  const auto file = create_token_file(path(), 7421).value();
  BOOST_TEST((!read_node_token(file, 7422) && !read_node_token(file, 742)));
  write("password", "s3cret\n");
  BOOST_TEST_REQUIRE(::mkfifo("pipe", 0600) == 0);
  for (const char* other : {"password", "none", ".", "pipe"}) {
    BOOST_TEST(!read_node_token(other, 7421));
  }
}

BOOST_AUTO_TEST_CASE(token_is_the_trimmed_first_line) {
  for (const char* text : {"t", "t\n", " t \r\nmore", "\tt\r\n"}) {
    BOOST_TEST(read_token(write("token", text)).value() == "t");
  }
  for (const char* text : {"", "\n", " \r\nt"}) BOOST_TEST(!read_token(write("token", text)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
