#include "daemon/log/log_file.hpp"

#include <unistd.h>

#include <boost/test/unit_test.hpp>
#include <string>

#include "tests/daemon/files.hpp"
#include "tests/support/labels.hpp"

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

/// A fixture with a log file in the directory `out`, and an unrelated file that must stay intact.
struct Files : TemporaryDirectory {
  Files() { create_directory(out); }
  void log(std::string_view line) {
    file.append(LogLevel::kMinimal, line);
    file.flush();
  }

  const fs::path out = path() / "out";
  const fs::path precious = write("precious", "mine");
  LogFile file{1U << 30U};
};

BOOST_FIXTURE_TEST_SUITE(log_file, Files)

BOOST_AUTO_TEST_CASE(file_replaces_the_old_file_at_once_and_has_all_lines) {
  write_string_to_file(out / "log", "of the last run");
  log("early");
  BOOST_TEST(!file.finish().has_value());
  BOOST_TEST_REQUIRE(file.open(out / "log").has_value());
  log("new");
  BOOST_TEST(read_file_to_string(out / "log") == "early\nnew\n");
  BOOST_TEST(file.finish().has_value());
  log("late");
  BOOST_TEST(read_file_to_string(out / "log") == "early\nnew\nlate\n");
  BOOST_TEST(file.finish().has_value());
  BOOST_TEST(count_directory_entries(out) == 1U);
}

// The owner of the directory could have planted the symlink.
BOOST_AUTO_TEST_CASE(symlink_at_the_path_is_not_followed) {
  create_symlink(precious, out / "log");
  log("ours");
  BOOST_TEST((file.open(out / "log") && file.finish()));
  BOOST_TEST(read_file_to_string(out / "log") == "ours\n");
  BOOST_TEST(read_file_to_string(precious) == "mine");
}

BOOST_AUTO_TEST_CASE(traffic_lines_stop_at_the_limit_and_other_lines_at_twice_the_limit) {
  LogFile small(10);
  BOOST_TEST_REQUIRE(small.open(out / "log").has_value());
  for (int i = 0; i < 5; ++i) small.append(LogLevel::kTraffic, "traff");
  for (int i = 0; i < 5; ++i) small.append(LogLevel::kMembership, "member");
  BOOST_TEST(small.finish().has_value());
  BOOST_TEST(read_file_to_string(out / "log") == "traff\nmember\nmember\n");
  BOOST_TEST(small.dropped_lines() == 7U);
}

BOOST_AUTO_TEST_CASE(buffer_before_open_is_bounded_and_its_drops_count_after_open) {
  for (std::size_t i = 0; i < 1030; ++i) log(std::string(1023, 'x'));
  BOOST_TEST(file.dropped_lines() == 0U);
  BOOST_TEST((file.open(out / "log") && file.finish()));
  BOOST_TEST(file.dropped_lines() == 6U);
  BOOST_TEST(file_size(out / "log") == LogFile::kMaxPendingBytes);
}

BOOST_AUTO_TEST_CASE(full_disk_is_an_error_and_leaves_no_partial_line) {
  BOOST_TEST_REQUIRE(file.open(out / "log").has_value());
  on_full_disk([&] {
    for (int i = 0; i < 10; ++i) log(std::string(999, 'x'));
  });
  BOOST_TEST(!file.finish().has_value());
  BOOST_TEST(file_size(out / "log") == 4000U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
