#include "daemon/host/output_file.hpp"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <boost/test/unit_test.hpp>
#include <filesystem>
#include <functional>
#include <string>

#include "tests/daemon/limited_file_size.hpp"
#include "tests/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

namespace fs = std::filesystem;

struct WithDirectory {
  const TemporaryDirectory directory;
};

BOOST_FIXTURE_TEST_SUITE(output_file, WithDirectory)

mode_t mode_of(const fs::path& path) {
  struct stat facts {};
  BOOST_TEST_REQUIRE(stat(path.c_str(), &facts) == 0);
  return facts.st_mode & 07777U;
}

BOOST_AUTO_TEST_CASE(a_new_file_holds_exactly_the_content) {
  const std::string content("a\0b\n", 4);
  BOOST_TEST_REQUIRE(write_file(directory.path() / "f", content).has_value());
  BOOST_TEST(content_of(directory.path() / "f") == content);
}

BOOST_AUTO_TEST_CASE(an_old_file_is_replaced_at_the_commit_and_nothing_else_is_left) {
  put_file(directory.path() / "f", "a longer old content");
  const auto file = OutputFile::open(directory.path() / "f");
  BOOST_TEST_REQUIRE(file.has_value());
  BOOST_TEST_REQUIRE((*file)->write("new").has_value());
  BOOST_TEST(content_of(directory.path() / "f") == "a longer old content");
  BOOST_TEST(entries_of(directory.path()) == 1U);
  BOOST_TEST_REQUIRE((*file)->commit().has_value());
  BOOST_TEST(content_of(directory.path() / "f") == "new");
  BOOST_TEST(entries_of(directory.path()) == 1U);
}

BOOST_AUTO_TEST_CASE(without_a_commit_nothing_has_changed) {
  put_file(directory.path() / "old", "old");
  for (const char* const name : {"old", "new"}) {
    const auto file = OutputFile::open(directory.path() / name);
    BOOST_TEST_REQUIRE((*file)->write("half of it").has_value());
  }
  BOOST_TEST(content_of(directory.path() / "old") == "old");
  BOOST_TEST(entries_of(directory.path()) == 1U);
}

BOOST_AUTO_TEST_CASE(a_device_is_written_to_and_never_replaced) {
  const auto link = directory.path() / "null";
  fs::create_symlink("/dev/null", link);
  BOOST_TEST(write_file(link, "content").has_value());
  BOOST_TEST(fs::is_symlink(link));
  const auto full = directory.path() / "full";
  fs::create_symlink("/dev/full", full);
  const auto written = write_file(full, "content");
  BOOST_TEST_REQUIRE(!written.has_value());
  BOOST_TEST(written.error() == full.string() + ": cannot be written: No space left on device");
  BOOST_TEST(fs::is_symlink(full));
  BOOST_TEST(entries_of(directory.path()) == 2U);
}

BOOST_AUTO_TEST_CASE(a_pipe_gets_the_content) {
  const auto pipe = directory.path() / "pipe";
  BOOST_TEST_REQUIRE(mkfifo(pipe.c_str(), 0600) == 0);
  const int reader = open(pipe.c_str(), O_RDONLY | O_NONBLOCK);
  BOOST_TEST(write_file(pipe, "content").has_value());
  char got[16] = {};
  BOOST_TEST(read(reader, got, sizeof got) == 7);
  close(reader);
  BOOST_TEST(std::string(got) == "content");
  BOOST_TEST(fs::is_fifo(pipe));
}

BOOST_AUTO_TEST_CASE(an_open_file_of_the_process_is_written_to_from_its_end) {
  put_file(directory.path() / "f", "old ");
  const int descriptor = open((directory.path() / "f").c_str(), O_WRONLY | O_APPEND);
  BOOST_TEST(write_file("/dev/fd/" + std::to_string(descriptor), "new").has_value());
  close(descriptor);
  BOOST_TEST(content_of(directory.path() / "f") == "old new");
}

BOOST_AUTO_TEST_CASE(what_cannot_be_written_is_refused_before_the_work) {
  const auto missing = directory.path() / "missing" / "f";
  BOOST_TEST(OutputFile::open(missing).error() ==
             missing.string() + ": cannot be written: No such file or directory");
  BOOST_TEST(OutputFile::open(directory.path()).error() ==
             directory.path().string() + ": cannot be written: Is a directory");
  BOOST_TEST(entries_of(directory.path()) == 0U);
}

BOOST_AUTO_TEST_CASE(a_new_file_has_the_rights_that_the_umask_leaves_and_an_old_one_its_own) {
  const auto path = directory.path() / "f";
  const auto old_mask = umask(027);
  const auto written = write_file(path, "x");
  umask(old_mask);
  BOOST_TEST_REQUIRE(written.has_value());
  BOOST_TEST(mode_of(path) == 0640U);
  for (const mode_t mode : {0600U, 0644U, 0666U, 0444U}) {
    BOOST_TEST_REQUIRE(chmod(path.c_str(), mode) == 0);
    BOOST_TEST_REQUIRE(write_file(path, "y").has_value());
    BOOST_TEST(mode_of(path) == mode);
  }
}

BOOST_AUTO_TEST_CASE(links_stay_and_lead_to_the_new_content) {
  const auto real = directory.path() / "elsewhere" / "real";
  put_file(real, "old");
  fs::create_symlink("elsewhere/real", directory.path() / "first");
  fs::create_symlink(directory.path() / "first", directory.path() / "second");
  fs::create_symlink("elsewhere/none", directory.path() / "dangling");
  BOOST_TEST(write_file(directory.path() / "second", "new").has_value());
  BOOST_TEST(write_file(directory.path() / "dangling", "made").has_value());
  BOOST_TEST(content_of(real) == "new");
  BOOST_TEST(content_of(directory.path() / "elsewhere" / "none") == "made");
  for (const char* const link : {"first", "second", "dangling"}) {
    BOOST_TEST(fs::is_symlink(directory.path() / link));
  }
}

bool is_root(boost::unit_test::test_unit_id) { return geteuid() == 0; }
auto needs_root() { return boost::unit_test::precondition(is_root); }

// It could lead anywhere: to a file of this user's that the other one cannot write.
BOOST_AUTO_TEST_CASE(a_link_that_another_user_made_is_replaced, *needs_root()) {
  put_file(directory.path() / "mine", "old");
  fs::create_symlink("mine", directory.path() / "link");
  BOOST_TEST_REQUIRE(lchown((directory.path() / "link").c_str(), 65534, 65534) == 0);
  BOOST_TEST(write_file(directory.path() / "link", "new").has_value());
  BOOST_TEST(content_of(directory.path() / "mine") == "old");
  BOOST_TEST(content_of(directory.path() / "link") == "new");
}

BOOST_AUTO_TEST_CASE(a_pipe_that_another_user_made_is_replaced, *needs_root()) {
  const auto pipe = directory.path() / "pipe";
  BOOST_TEST_REQUIRE(mkfifo(pipe.c_str(), 0666) == 0);
  BOOST_TEST_REQUIRE(chown(pipe.c_str(), 65534, 65534) == 0);
  const int reader = open(pipe.c_str(), O_RDONLY | O_NONBLOCK);  // else a failure would wait
  BOOST_TEST(write_file(pipe, "new").has_value());
  close(reader);
  BOOST_TEST_REQUIRE(fs::is_regular_file(pipe));
  BOOST_TEST(content_of(pipe) == "new");
}

/// What `test` returns in a process that has mounts of its own.
bool holds_with_mounts(const std::function<bool()>& test) {
  const pid_t child = fork();
  if (child == 0) {
    const bool is_alone =
        unshare(CLONE_NEWNS) == 0 && mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0;
    _exit(is_alone && test() ? 0 : 1);
  }
  int status = 0;
  waitpid(child, &status, 0);
  return WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

bool bind(const fs::path& from, const fs::path& to, unsigned long more = 0) {
  return mount(from.c_str(), to.c_str(), nullptr, MS_BIND, nullptr) == 0 &&
         (more == 0 ||
          mount("none", to.c_str(), nullptr, MS_REMOUNT | MS_BIND | more, nullptr) == 0);
}

BOOST_AUTO_TEST_CASE(a_file_that_is_mounted_by_itself_gets_the_content, *needs_root()) {
  const auto outside = directory.path() / "outside";
  const auto target = directory.path() / "container" / "m";
  put_file(outside, "a longer old content");
  put_file(target, "");
  const auto write = [&] { return write_file(target, "new").has_value(); };
  BOOST_TEST(holds_with_mounts([&] { return bind(outside, target) && write(); }));
  BOOST_TEST(content_of(outside) == "new");
  // The same where no file can be made beside it.
  put_file(outside, "old");
  BOOST_TEST(holds_with_mounts([&] {
    return bind(target.parent_path(), target.parent_path(), MS_RDONLY) && bind(outside, target) &&
           write();
  }));
  BOOST_TEST(content_of(outside) == "new");
  // Not committed, it stays as it was.
  BOOST_TEST(holds_with_mounts([&] {
    return bind(outside, target) && (*OutputFile::open(target))->write("half").has_value();
  }));
  BOOST_TEST(content_of(outside) == "new");
}

// As in a container whose only file system is an old one.
BOOST_AUTO_TEST_CASE(where_a_nameless_file_cannot_get_a_name_it_is_copied, *needs_root()) {
  const auto path = directory.path() / "f";
  put_file(path, "a longer old content");
  BOOST_TEST_REQUIRE(chmod(path.c_str(), 0640) == 0);
  BOOST_TEST(holds_with_mounts([&] {
    return mount("none", "/proc", "tmpfs", 0, nullptr) == 0 && write_file(path, "new").has_value();
  }));
  BOOST_TEST(content_of(path) == "new");
  BOOST_TEST(mode_of(path) == 0640U);
  BOOST_TEST(entries_of(directory.path()) == 1U);
}

BOOST_AUTO_TEST_CASE(what_is_mounted_to_be_read_is_refused_before_the_work, *needs_root()) {
  const auto target = directory.path() / "m";
  put_file(target, "old");
  const auto is_refused = [](const fs::path& path) {
    const auto file = OutputFile::open(path);
    return !file && file.error().ends_with("m: cannot be written: Read-only file system");
  };
  BOOST_TEST(
      holds_with_mounts([&] { return bind(target, target, MS_RDONLY) && is_refused(target); }));
  BOOST_TEST(holds_with_mounts(
      [&] { return bind(directory.path(), directory.path(), MS_RDONLY) && is_refused(target); }));
  fs::remove(target);
  BOOST_TEST(holds_with_mounts(
      [&] { return bind(directory.path(), directory.path(), MS_RDONLY) && is_refused(target); }));
}

BOOST_AUTO_TEST_CASE(a_full_disk_leaves_the_old_file_and_no_other) {
  put_file(directory.path() / "f", "old");
  std::expected<void, std::string> written;
  {
    const LimitedFileSize full(4096);
    written = write_file(directory.path() / "f", std::string(100'000, 'x'));
  }
  BOOST_TEST_REQUIRE(!written.has_value());
  BOOST_TEST(written.error().find((directory.path() / "f").string()) == 0U);
  BOOST_TEST(content_of(directory.path() / "f") == "old");
  BOOST_TEST(entries_of(directory.path()) == 1U);
}

BOOST_AUTO_TEST_CASE(a_directory_that_was_moved_away_or_removed_is_made_again) {
  for (const bool is_moved : {true, false}) {
    const auto out = directory.path() / "out";
    fs::create_directories(out);
    const auto file = OutputFile::open(out / "f");
    BOOST_TEST_REQUIRE((*file)->write("result").has_value());
    if (is_moved) {
      fs::rename(out, directory.path() / "moved");
    } else {
      fs::remove_all(out);
    }
    BOOST_TEST_REQUIRE((*file)->commit().has_value());
    BOOST_TEST(content_of(out / "f") == "result");
  }
  BOOST_TEST(entries_of(directory.path() / "moved") == 0U);
}

BOOST_AUTO_TEST_CASE(a_name_that_ends_in_gz_is_packed_where_that_is_asked_for) {
  const auto file = OutputFile::open(directory.path() / "f.gz", OutputFile::Form::kByName);
  BOOST_TEST_REQUIRE((*file)->write("content").has_value());
  BOOST_TEST_REQUIRE((*file)->commit().has_value());
  BOOST_TEST(content_of(directory.path() / "f.gz").starts_with("\x1f\x8b"));
  BOOST_TEST(write_file(directory.path() / "f.gz", "content").has_value());
  BOOST_TEST(content_of(directory.path() / "f.gz") == "content");
}

BOOST_AUTO_TEST_CASE(a_name_without_a_directory_is_one_of_the_working_directory) {
  const auto before = fs::current_path();
  fs::current_path(directory.path());
  const auto written = write_file("f", "x");
  fs::current_path(before);
  BOOST_TEST_REQUIRE(written.has_value());
  BOOST_TEST(content_of(directory.path() / "f") == "x");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
