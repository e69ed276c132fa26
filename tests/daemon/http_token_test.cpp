#include "daemon/host/http_token.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <boost/test/unit_test.hpp>
#include <cstdlib>

#include "tests/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(http_token)

mode_t mode_of(const std::filesystem::path& path) {
  struct stat status {};
  BOOST_TEST_REQUIRE(::lstat(path.c_str(), &status) == 0);
  BOOST_TEST(S_ISREG(status.st_mode));
  return status.st_mode & 07777U;
}

/// Sets a variable of the environment for as long as it lives.
class Variable {
 public:
  Variable(const char* name, const std::string& value) : name_(name) {
    if (const char* const old = std::getenv(name)) old_ = old;
    ::setenv(name, value.c_str(), 1);
  }
  ~Variable() { old_ ? ::setenv(name_, old_->c_str(), 1) : ::unsetenv(name_); }
  Variable(const Variable&) = delete;
  Variable& operator=(const Variable&) = delete;

 private:
  const char* name_;
  std::optional<std::string> old_;
};

BOOST_AUTO_TEST_CASE(token_in_the_state_is_new_each_time_and_for_its_owner_alone) {
  const TemporaryDirectory state;
  const auto file = make_token_file(state.path(), 7421);
  BOOST_TEST_REQUIRE(file.has_value());
  BOOST_TEST(file->parent_path() == state.path());
  BOOST_TEST(mode_of(*file) == 0600U);
  const auto token = own_token(*file, 7421);
  BOOST_TEST_REQUIRE(token.has_value());
  BOOST_TEST(token->size() > 40U);
  BOOST_TEST(make_token_file(state.path(), 7421).value() == *file);
  BOOST_TEST(own_token(*file, 7421).value() != *token);
  BOOST_TEST(entries_of(state.path()) == 1U);
}

BOOST_AUTO_TEST_CASE(link_that_waits_in_the_state_is_replaced_and_not_followed) {
  const TemporaryDirectory state;
  put_file(state.path() / "precious", "mine");
  std::filesystem::create_symlink(state.path() / "precious", state.path() / "http-token");
  BOOST_TEST(mode_of(make_token_file(state.path(), 1).value()) == 0600U);
  BOOST_TEST(content_of(state.path() / "precious") == "mine");
}

BOOST_AUTO_TEST_CASE(without_a_state_it_is_in_a_directory_that_only_this_user_can_open) {
  const TemporaryDirectory runtime;
  const TemporaryDirectory temporary;
  const Variable directory("XDG_RUNTIME_DIR", runtime.path());
  const Variable fallback("TMPDIR", temporary.path());
  const auto first = make_token_file({}, 7421);
  const auto second = make_token_file({}, 7421);  // of a node in another network
  BOOST_TEST_REQUIRE((first && second));
  BOOST_TEST(first->parent_path() == runtime.path() / "hogwild");
  BOOST_TEST(*first != *second);

  ::chmod(runtime.path().c_str(), 0755);  // no runtime directory is like that
  const auto third = make_token_file({}, 7421);
  BOOST_TEST_REQUIRE(third.has_value());
  BOOST_TEST(third->parent_path().parent_path() == temporary.path());
  BOOST_TEST(mode_of(*third) == 0600U);

  ::chmod(third->parent_path().c_str(), 0777);  // somebody else was there first
  BOOST_TEST(!make_token_file({}, 7421).has_value());
}

BOOST_AUTO_TEST_CASE(what_a_killed_node_left_is_removed_and_what_others_use_stays) {
  const TemporaryDirectory runtime;
  const Variable directory("XDG_RUNTIME_DIR", runtime.path());
  const auto used = make_token_file({}, 7421);
  const auto left = runtime.path() / "hogwild" / "http-token-left";
  put_file(left, "hogwild-7423-00\n");
  BOOST_TEST(make_token_file({}, 7425).has_value());
  BOOST_TEST(!std::filesystem::exists(left));
  BOOST_TEST(std::filesystem::exists(used.value()));
}

// What answers at a port may be anybody, and name any file.
BOOST_AUTO_TEST_CASE(client_shows_no_other_secret_than_the_token_of_that_port) {
  const TemporaryDirectory state;
  const auto file = make_token_file(state.path(), 7421).value();
  BOOST_TEST(!own_token(file, 7422).has_value());
  BOOST_TEST(!own_token(file, 742).has_value());
  put_file(state.path() / "password", "s3cret\n");
  BOOST_TEST(!own_token(state.path() / "password", 7421).has_value());
  BOOST_TEST(!own_token(state.path() / "none", 7421).has_value());
  BOOST_TEST(!own_token(state.path(), 7421).has_value());
  const auto pipe = state.path() / "pipe";
  BOOST_TEST_REQUIRE(::mkfifo(pipe.c_str(), 0600) == 0);
  BOOST_TEST(!own_token(pipe, 7421).has_value());  // at once
}

BOOST_AUTO_TEST_CASE(token_is_the_first_line_without_blanks) {
  const TemporaryDirectory directory;
  const auto file = directory.path() / "token";
  for (const std::string text : {"t", "t\n", " t \r\nmore", "\tt\r\n"}) {
    put_file(file, text);
    BOOST_TEST(read_token(file).value() == "t");
  }
  for (const std::string text : {"", "\n", " \r\nt"}) {
    put_file(file, text);
    BOOST_TEST(!read_token(file).has_value());
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
