#include "daemon/os/output_file.hpp"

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
#include "tests/support/labels.hpp"

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

/// Calls write_file() and returns its error, or "" on success.
std::string write_error(const fs::path& path, const std::string& content = "new") {
  const auto written = write_file(path, content);
  return written ? "" : written.error();
}

/// Writes "new" to `path`, then returns the content of `read`.
std::string write_and_read_back(const fs::path& path, const fs::path& read) {
  BOOST_TEST(write_error(path) == "");
  return read_file_to_string(read);
}

/// Runs `test` in a child process with a private mount namespace, and returns its result.
bool run_in_mount_namespace(auto test) {
  const pid_t child = fork();
  if (child == 0) {
    const bool is_isolated =
        unshare(CLONE_NEWNS) == 0 && mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
    _exit(is_isolated && test() ? 0 : 1);
  }
  int status = 0;
  return waitpid(child, &status, 0) == child && status == 0;
}

/// Skips a test unless it can mount. That needs root, and most containers forbid it.
auto needs_mounts() {
  return boost::unit_test::precondition(
      [](auto) { return run_in_mount_namespace([] { return true; }); });
}

bool bind(const char* from, const char* to, unsigned long flags = 0) {
  return mount(from, to, nullptr, MS_BIND, nullptr) == 0 &&
         (flags == 0 || mount("none", to, nullptr, MS_REMOUNT | MS_BIND | flags, nullptr) == 0);
}

BOOST_FIXTURE_TEST_SUITE(output_file, InTemporaryDirectory)

BOOST_AUTO_TEST_CASE(file_changes_only_on_commit_and_no_temporary_file_remains) {
  write("f", "a longer old content");
  for (const char* name : {"f", "g"}) BOOST_CHECK(OutputFile::open(name).value()->write("half"));
  const auto file = OutputFile::open("f").value();
  BOOST_CHECK(file->write(std::string("a\0b", 3)));
  BOOST_TEST(
      (read_file_to_string("f") == "a longer old content" && count_directory_entries(".") == 1));
  BOOST_CHECK(file->commit("\n"));
  BOOST_TEST(
      (read_file_to_string("f") == std::string("a\0b\n", 4) && count_directory_entries(".") == 1));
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
  BOOST_TEST(write_and_read_back("/dev/fd/" + std::to_string(descriptor), "f") == "old new");
  close(descriptor);
  BOOST_TEST(count_directory_entries(".") == 4U);
}

BOOST_AUTO_TEST_CASE(open_fails_for_unwritable_paths) {
  BOOST_TEST(OutputFile::open("no/f").error() ==
             "no/f: cannot be written: No such file or directory");
  BOOST_TEST(OutputFile::open(".").error() == ".: cannot be written: Is a directory");
  BOOST_TEST(count_directory_entries(".") == 0U);
}

BOOST_AUTO_TEST_CASE(new_file_respects_the_umask_and_replaced_file_keeps_its_mode) {
  const auto old_mask = umask(027);
  BOOST_TEST((write_error("f") == "" && permission_bits("f") == 0640));
  umask(old_mask);
  for (const mode_t mode : {0600U, 0644U, 0666U, 0444U}) {
    BOOST_TEST((chmod("f", mode) == 0 && write_error("f") == "" && permission_bits("f") == mode),
               mode);
  }
}

BOOST_AUTO_TEST_CASE(symlinks_are_kept_and_their_targets_replaced) {
  write_string_to_file("elsewhere/real", "old");
  fs::create_symlink("elsewhere/real", "first");
  fs::create_symlink(path() / "first", "second");
  fs::create_symlink("elsewhere/none", "dangling");
  BOOST_TEST(write_and_read_back("second", "elsewhere/real") == "new");
  BOOST_TEST(write_and_read_back("dangling", "elsewhere/none") == "new");
  for (const char* link : {"first", "second", "dangling"}) BOOST_TEST(fs::is_symlink(link));
}

// The symlink could point to a file that its owner cannot write, and the FIFO may have no reader.
BOOST_AUTO_TEST_CASE(links_and_pipes_of_another_user_are_replaced, *privileged() * needs_root()) {
  fs::create_symlink(write("mine", "old"), "link");
  BOOST_TEST_REQUIRE(mkfifo("pipe", 0666) == 0);
  const int reader = open("pipe", O_RDONLY | O_NONBLOCK);  // Otherwise a failure would hang.
  for (const char* name : {"link", "pipe"}) {
    BOOST_TEST_REQUIRE((lchown(name, 65534, 65534) == 0 && write_error(name) == ""));
    BOOST_TEST((fs::is_regular_file(name) && read_file_to_string(name) == "new"), name);
  }
  close(reader);
  BOOST_TEST(read_file_to_string("mine") == "old");
}

BOOST_AUTO_TEST_CASE(bind_mounted_file_is_overwritten_in_place, *privileged() * needs_mounts()) {
  write_string_to_file("container/m", "");
  for (const unsigned long flags : {0UL, 0UL | MS_RDONLY}) {  // The directory's mount flags.
    write("outside", "a longer old content");
    BOOST_TEST(run_in_mount_namespace([&] {
      return bind("container", "container", flags) && bind("outside", "container/m") &&
             write_error("container/m") == "" &&
             OutputFile::open("container/m").value()->write("not committed");
    }));
    BOOST_TEST(read_file_to_string("outside") == "new");
  }
}

// As in a container without /proc.
BOOST_AUTO_TEST_CASE(anonymous_file_that_cannot_be_linked_is_copied,
                     *privileged() * needs_mounts()) {
  BOOST_TEST_REQUIRE(chmod(write("f", "a longer old content").c_str(), 0640) == 0);
  BOOST_TEST(run_in_mount_namespace(
      [] { return mount("none", "/proc", "tmpfs", 0, nullptr) == 0 && write_error("f") == ""; }));
  BOOST_TEST((read_file_to_string("f") == "new" && permission_bits("f") == 0640 &&
              count_directory_entries(".") == 1));
}

BOOST_AUTO_TEST_CASE(open_fails_on_read_only_mounts, *privileged() * needs_mounts()) {
  write_string_to_file("d/old", "old");
  for (const auto& [mounted, name] :
       {std::pair("d/old", "d/old"), {"d", "d/old"}, {"d", "d/new"}}) {
    BOOST_TEST(run_in_mount_namespace([&] {
      return bind(mounted, mounted, MS_RDONLY) && !OutputFile::open(name) &&
             OutputFile::open(name).error().ends_with(": cannot be written: Read-only file system");
    }));
  }
}

BOOST_AUTO_TEST_CASE(a_full_disk_leaves_the_old_file_and_no_other) {
  write("f", "old");
  std::string error;
  on_full_disk([&] { error = write_error("f", std::string(100'000, 'x')); });
  BOOST_TEST((error.starts_with("f: ") && read_file_to_string("f") == "old" &&
              count_directory_entries(".") == 1));
}

BOOST_AUTO_TEST_CASE(moved_or_removed_directory_is_recreated) {
  for (const bool is_moved : {true, false}) {
    fs::create_directory("out");
    const auto file = OutputFile::open("out/f").value();
    if (is_moved) {
      fs::rename("out", "moved");
    } else {
      fs::remove_all("out");
    }
    BOOST_TEST((file->commit("result") && read_file_to_string("out/f") == "result"));
  }
  BOOST_TEST(count_directory_entries("moved") == 0U);
}

BOOST_AUTO_TEST_CASE(gz_file_is_compressed_only_on_request) {
  BOOST_CHECK(OutputFile::open("f.gz", OutputFile::CompressionMode::kByExtension)
                  .value()
                  ->commit("content"));
  BOOST_TEST(read_file_to_string("f.gz").starts_with("\x1f\x8b"));
  BOOST_TEST(write_and_read_back("f.gz", "f.gz") == "new");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
