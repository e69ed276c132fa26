#include "daemon/host/output_file.hpp"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <boost/test/unit_test.hpp>
#include <filesystem>
#include <string>

#include "tests/daemon/files.hpp"

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

/// The error of write_file(), or "".
std::string write_error(const fs::path& path, const std::string& content = "new") {
  const auto written = write_file(path, content);
  return written ? "" : written.error();
}

/// The content of `read` after "new" was written to `path`.
std::string after_writing(const fs::path& path, const fs::path& read) {
  BOOST_TEST(write_error(path) == "");
  return content_of(read);
}

/// The result of `test` in a process that has mounts of its own.
bool holds_with_mounts(auto test) {
  const pid_t child = fork();
  if (child == 0) {
    const bool is_alone =
        unshare(CLONE_NEWNS) == 0 && mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
    _exit(is_alone && test() ? 0 : 1);
  }
  int status = 0;
  return waitpid(child, &status, 0) == child && status == 0;
}

/// Skips a test unless it can mount. That needs root, and most containers forbid it.
auto needs_mounts() {
  return boost::unit_test::precondition(
      [](auto) { return holds_with_mounts([] { return true; }); });
}

bool bind(const char* from, const char* to, unsigned long flags = 0) {
  return mount(from, to, nullptr, MS_BIND, nullptr) == 0 &&
         (flags == 0 || mount("none", to, nullptr, MS_REMOUNT | MS_BIND | flags, nullptr) == 0);
}

BOOST_FIXTURE_TEST_SUITE(output_file, InDirectory)

BOOST_AUTO_TEST_CASE(a_file_changes_at_the_commit_and_nothing_else_is_ever_left) {
  write("f", "a longer old content");
  for (const char* name : {"f", "g"}) BOOST_CHECK(OutputFile::open(name).value()->write("half"));
  const auto file = OutputFile::open("f").value();
  BOOST_CHECK(file->write(std::string("a\0b", 3)));
  BOOST_TEST((content_of("f") == "a longer old content" && entries_of(".") == 1));
  BOOST_CHECK(file->commit("\n"));
  BOOST_TEST((content_of("f") == std::string("a\0b\n", 4) && entries_of(".") == 1));
}

BOOST_AUTO_TEST_CASE(devices_pipes_and_open_files_are_written_to_and_never_replaced) {
  fs::create_symlink("/dev/null", "null");
  fs::create_symlink("/dev/full", "full");
  BOOST_TEST(write_error("null") == "");
  BOOST_TEST(write_error("full") == "full: cannot be written: No space left on device");
  BOOST_TEST_REQUIRE(mkfifo("pipe", 0600) == 0);
  const int reader = open("pipe", O_RDONLY | O_NONBLOCK);
  BOOST_TEST(write_error("pipe") == "");
  char got[16] = {};
  BOOST_TEST((read(reader, got, sizeof got) == 3 && std::string(got) == "new"));
  close(reader);
  BOOST_TEST((fs::is_symlink("null") && fs::is_symlink("full") && fs::is_fifo("pipe")));
  const int descriptor = open(write("f", "old ").c_str(), O_WRONLY | O_APPEND);
  BOOST_TEST(after_writing("/dev/fd/" + std::to_string(descriptor), "f") == "old new");
  close(descriptor);
  BOOST_TEST(entries_of(".") == 4U);
}

BOOST_AUTO_TEST_CASE(what_cannot_be_written_is_refused_before_the_work) {
  BOOST_TEST(OutputFile::open("no/f").error() ==
             "no/f: cannot be written: No such file or directory");
  BOOST_TEST(OutputFile::open(".").error() == ".: cannot be written: Is a directory");
  BOOST_TEST(entries_of(".") == 0U);
}

BOOST_AUTO_TEST_CASE(a_new_file_has_the_rights_that_the_umask_leaves_and_an_old_one_its_own) {
  const auto old_mask = umask(027);
  BOOST_TEST((write_error("f") == "" && mode_of("f") == 0640));
  umask(old_mask);
  for (const mode_t mode : {0600U, 0644U, 0666U, 0444U}) {
    BOOST_TEST((chmod("f", mode) == 0 && write_error("f") == "" && mode_of("f") == mode), mode);
  }
}

BOOST_AUTO_TEST_CASE(links_stay_and_lead_to_the_new_content) {
  put_file("elsewhere/real", "old");
  fs::create_symlink("elsewhere/real", "first");
  fs::create_symlink(path() / "first", "second");
  fs::create_symlink("elsewhere/none", "dangling");
  BOOST_TEST(after_writing("second", "elsewhere/real") == "new");
  BOOST_TEST(after_writing("dangling", "elsewhere/none") == "new");
  for (const char* link : {"first", "second", "dangling"}) BOOST_TEST(fs::is_symlink(link));
}

// The link could lead to a file that the other user cannot write, and the pipe may have no reader.
BOOST_AUTO_TEST_CASE(links_and_pipes_of_another_user_are_replaced, *needs_root()) {
  fs::create_symlink(write("mine", "old"), "link");
  BOOST_TEST_REQUIRE(mkfifo("pipe", 0666) == 0);
  const int reader = open("pipe", O_RDONLY | O_NONBLOCK);  // Otherwise a failure would wait.
  for (const char* name : {"link", "pipe"}) {
    BOOST_TEST_REQUIRE((lchown(name, 65534, 65534) == 0 && write_error(name) == ""));
    BOOST_TEST((fs::is_regular_file(name) && content_of(name) == "new"), name);
  }
  close(reader);
  BOOST_TEST(content_of("mine") == "old");
}

BOOST_AUTO_TEST_CASE(a_file_that_is_mounted_by_itself_gets_the_content, *needs_mounts()) {
  put_file("container/m", "");
  for (const unsigned long flags : {0UL, 0UL | MS_RDONLY}) {  // of the directory
    write("outside", "a longer old content");
    BOOST_TEST(holds_with_mounts([&] {
      return bind("container", "container", flags) && bind("outside", "container/m") &&
             write_error("container/m") == "" &&
             OutputFile::open("container/m").value()->write("not committed");
    }));
    BOOST_TEST(content_of("outside") == "new");
  }
}

// As in a container without /proc.
BOOST_AUTO_TEST_CASE(a_nameless_file_that_cannot_get_a_name_is_copied, *needs_mounts()) {
  BOOST_TEST_REQUIRE(chmod(write("f", "a longer old content").c_str(), 0640) == 0);
  BOOST_TEST(holds_with_mounts(
      [] { return mount("none", "/proc", "tmpfs", 0, nullptr) == 0 && write_error("f") == ""; }));
  BOOST_TEST((content_of("f") == "new" && mode_of("f") == 0640 && entries_of(".") == 1));
}

BOOST_AUTO_TEST_CASE(what_is_mounted_to_be_read_is_refused_before_the_work, *needs_mounts()) {
  put_file("d/old", "old");
  for (const auto& [mounted, name] :
       {std::pair("d/old", "d/old"), {"d", "d/old"}, {"d", "d/new"}}) {
    BOOST_TEST(holds_with_mounts([&] {
      return bind(mounted, mounted, MS_RDONLY) && !OutputFile::open(name) &&
             OutputFile::open(name).error().ends_with(": cannot be written: Read-only file system");
    }));
  }
}

BOOST_AUTO_TEST_CASE(a_full_disk_leaves_the_old_file_and_no_other) {
  write("f", "old");
  std::string error;
  on_full_disk([&] { error = write_error("f", std::string(100'000, 'x')); });
  BOOST_TEST((error.starts_with("f: ") && content_of("f") == "old" && entries_of(".") == 1));
}

BOOST_AUTO_TEST_CASE(a_directory_that_was_moved_away_or_removed_is_made_again) {
  for (const bool is_moved : {true, false}) {
    fs::create_directory("out");
    const auto file = OutputFile::open("out/f").value();
    is_moved ? fs::rename("out", "moved") : void(fs::remove_all("out"));
    BOOST_TEST((file->commit("result") && content_of("out/f") == "result"));
  }
  BOOST_TEST(entries_of("moved") == 0U);
}

BOOST_AUTO_TEST_CASE(a_name_that_ends_in_gz_is_packed_if_that_is_asked_for) {
  BOOST_CHECK(OutputFile::open("f.gz", OutputFile::Form::kByName).value()->commit("content"));
  BOOST_TEST(content_of("f.gz").starts_with("\x1f\x8b"));
  BOOST_TEST(after_writing("f.gz", "f.gz") == "new");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
