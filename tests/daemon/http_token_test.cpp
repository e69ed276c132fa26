#include "daemon/host/http_token.hpp"

#include <sys/stat.h>

#include <boost/test/unit_test.hpp>
#include <cstdlib>

#include "tests/daemon/files.hpp"

namespace hogwild::daemon {
namespace {

BOOST_FIXTURE_TEST_SUITE(http_token, InDirectory)

BOOST_AUTO_TEST_CASE(token_in_the_state_is_new_each_time_private_and_never_written_through_a_link) {
  std::filesystem::create_symlink(write("precious", "mine"), "http-token");
  const auto file = make_token_file(path(), 7421).value();
  BOOST_TEST((file == path() / "http-token" && mode_of(file) == 0600));
  const std::string token = own_token(file, 7421).value();
  BOOST_TEST(token.size() > 40U);
  BOOST_TEST(own_token(make_token_file(path(), 7421).value(), 7421).value() != token);
  BOOST_TEST((content_of("precious") == "mine" && entries_of(".") == 2));
}

BOOST_AUTO_TEST_CASE(without_a_state_it_is_in_a_private_directory_where_only_used_tokens_stay) {
  const std::string temporary = std::filesystem::temp_directory_path();
  ::setenv("XDG_RUNTIME_DIR", path().c_str(), 1);
  ::setenv("TMPDIR", path().c_str(), 1);
  const auto first = make_token_file({}, 7421).value();
  BOOST_TEST(first.parent_path() == path() / "hogwild");
  const auto of_killed_node = write("hogwild/http-token-left", "hogwild-7423-00\n");
  BOOST_TEST(make_token_file({}, 7421).value() != first);  // of a node in another network
  BOOST_TEST((exists(first) && !exists(of_killed_node)));

  ::chmod(".", 0755);  // No runtime directory is like that.
  const auto third = make_token_file({}, 7421).value();
  BOOST_TEST(third.parent_path() == path() / ("hogwild-" + std::to_string(::geteuid())));
  BOOST_TEST(mode_of(third) == 0600U);
  ::chmod(third.parent_path().c_str(), 0777);  // Another user was there first.
  BOOST_TEST(!make_token_file({}, 7421));
  ::setenv("TMPDIR", temporary.c_str(), 1);
}

// Any program may answer at a port, and name any file.
BOOST_AUTO_TEST_CASE(client_shows_no_other_secret_than_the_token_of_that_port) {
  const auto file = make_token_file(path(), 7421).value();
  BOOST_TEST((!own_token(file, 7422) && !own_token(file, 742)));
  write("password", "s3cret\n");
  BOOST_TEST_REQUIRE(::mkfifo("pipe", 0600) == 0);
  for (const char* other : {"password", "none", ".", "pipe"}) BOOST_TEST(!own_token(other, 7421));
}

BOOST_AUTO_TEST_CASE(token_is_the_first_line_without_blanks) {
  for (const char* text : {"t", "t\n", " t \r\nmore", "\tt\r\n"}) {
    BOOST_TEST(read_token(write("token", text)).value() == "t");
  }
  for (const char* text : {"", "\n", " \r\nt"}) BOOST_TEST(!read_token(write("token", text)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
