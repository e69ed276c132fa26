#include "daemon/log/logging.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "tests/support/labels.hpp"
#include "tests/support/stopped_clock.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the event names in a log's text, each followed by a space.
std::string event_names(const std::string& text) {
  std::string events;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const auto begin = line.find("event=") + 6;
    events += line.substr(begin, line.find(' ', begin) - begin) + ' ';
  }
  return events;
}

/// A fixture with a log whose --log-file is in a temporary directory.
struct OpenLog : TemporaryDirectory, StoppedClock {
  void open(int level, LogFormat format = LogFormat::kText) {
    log = Logging::open({.level = level, .format = format, .file = path() / "log"}).value();
  }
  void log_one_of_each() {
    log->event(LogLevel::kMinimal, "result");
    log->event(LogLevel::kEvaluations, "evaluation");
    log->event(LogLevel::kMembership, "joined");
    log->event(LogLevel::kTraffic, "sent");
    log->warning("slow");
  }
  std::string events(const char* file = "log") {
    BOOST_TEST_REQUIRE((!log || log->drain()));
    return event_names(read_file_to_string(path() / file));
  }

  std::unique_ptr<Logging> log;
};

BOOST_FIXTURE_TEST_SUITE(logging, OpenLog)

BOOST_AUTO_TEST_CASE(each_level_includes_lower_levels_and_can_be_changed) {
  open(0);
  std::string expected;
  for (const auto& [level, more] : {std::pair(0, ""),
                                    {1, "evaluation "},
                                    {2, "evaluation joined "},
                                    {3, "evaluation joined sent "}}) {
    if (level > 0) log->set_level(static_cast<LogLevel>(level));
    BOOST_TEST(log->is_enabled(LogLevel::kTraffic) == (level == 3));
    log_one_of_each();
    expected += "result " + std::string(more) + "slow ";
    BOOST_TEST(events() == expected);
  }
}

BOOST_AUTO_TEST_CASE(all_logs_file_and_memory_keep_lines_that_the_level_filters_out) {
  open(1);
  log->event(LogLevel::kTraffic, "early");
  BOOST_TEST_REQUIRE(log->open_files(path()).has_value());
  log_one_of_each();
  BOOST_TEST_REQUIRE(log->finish_files().has_value());
  BOOST_TEST(events("filtered_logs.txt") == "result evaluation slow ");
  BOOST_TEST(events("all_logs.txt") == "early result evaluation joined sent slow ");
  const http::LogLine last = log->lines({.level = 3}).at(5);
  BOOST_TEST((last.sequence == 6 && last.level == "warn" && last.verbosity == 0));
  BOOST_TEST(last.text == http::format_iso_8601(last.time) + " level=warn event=slow");
}

BOOST_AUTO_TEST_CASE(each_level_keeps_its_newest_lines_in_memory_and_a_query_merges_them) {
  open(0);
  for (const auto& [level, name] : {std::pair(0, "a"), {3, "b"}, {3, "c"}, {1, "d"}, {3, "e"}}) {
    log->event(static_cast<LogLevel>(level), name);
  }
  const auto lines = [&](const http::LogQuery& query) {
    BOOST_TEST_REQUIRE(log->drain());
    std::string text;
    for (const auto& line : log->lines(query)) text += line.text.back();
    return text;
  };
  BOOST_TEST(lines({.level = 0}) == "a");
  BOOST_TEST(lines({.level = 2}) == "ad");
  BOOST_TEST(lines({.level = 3, .limit = 3}) == "cde");
  BOOST_TEST(lines({.level = 3, .since = 3}) == "de");
  BOOST_TEST(lines({}) == "a");
  log->set_level(LogLevel::kEvaluations);
  BOOST_TEST(lines({}) == "ad");
  const std::string more(Logging::kRingLinesPerLevel - 2, 'f');
  for (std::size_t i = 0; i < more.size(); ++i) log->event(LogLevel::kTraffic, "f");
  BOOST_TEST(lines({.level = 3, .limit = 10'000}) == "acde" + more);
}

static_assert(!std::is_convertible_v<SensitiveText, LogValue>, "event() would take it");

BOOST_AUTO_TEST_CASE(sensitive_text_goes_only_to_the_console) {
  open(1);
  const SensitiveText secret(std::string("ann@example.com"));
  log->log_sensitive(LogLevel::kMinimal, "early", "reason", secret);
  BOOST_TEST_REQUIRE(log->open_files(path()).has_value());
  log->log_sensitive(LogLevel::kEvaluations, "data_note", "note", secret);
  log->log_sensitive(LogLevel::kMembership, "too_much", "note", secret);
  BOOST_TEST_REQUIRE(log->finish_files().has_value());
  BOOST_TEST(events() == "early data_note ");
  BOOST_TEST(read_file_to_string(path() / "log").contains("note=ann@example.com"));
  BOOST_TEST(events("filtered_logs.txt") + events("all_logs.txt") == "");
  BOOST_TEST(log->lines({}).empty());
}

BOOST_AUTO_TEST_CASE(queued_lines_are_written_on_destruction) {
  open(3, LogFormat::kJson);
  for (int i = 0; i < 1000; ++i) log->event(LogLevel::kMembership, "e", {{"i", i}});
  log.reset();
  const std::string text = read_file_to_string(path() / "log");
  BOOST_TEST(std::ranges::count(text, '\n') == 1000);
  BOOST_TEST(text.ends_with("\"event\":\"e\",\"i\":999}\n"));
}

BOOST_AUTO_TEST_CASE(concurrent_lines_are_written_intact_or_counted_as_dropped) {
  constexpr std::size_t kThreads = 4;
  constexpr std::size_t kLines = 20'000;
  open(3);
  {
    std::vector<std::jthread> threads;
    for (std::size_t t = 0; t < kThreads; ++t) {
      threads.emplace_back([&] {
        for (std::size_t i = 0; i < kLines; ++i) {
          log->event(LogLevel::kTraffic, "sent", {{"bytes", i}});
        }
      });
    }
  }
  const std::string written = events();
  std::string expected;
  for (auto i = log->dropped_lines(); i < kThreads * kLines; ++i) expected += "sent ";
  BOOST_TEST((written == expected));
}

BOOST_AUTO_TEST_CASE(reopen_creates_a_new_log_file_after_rotation) {
  open(1);
  log->event(LogLevel::kMinimal, "old");
  BOOST_TEST(events() == "old ");
  rename(path() / "log", path() / "log.1");
  BOOST_TEST_REQUIRE(log->reopen().has_value());
  log->event(LogLevel::kMinimal, "new");
  BOOST_TEST(events() == "new ");
  BOOST_TEST(events("log.1") == "old ");
}

BOOST_AUTO_TEST_CASE(stalled_reader_loses_console_lines_but_run_files_stay_complete, *real_time()) {
  resume_clock();
  BOOST_TEST_REQUIRE(mkfifo((path() / "log").c_str(), 0600) == 0);
  const int reader = ::open((path() / "log").c_str(), O_RDONLY | O_NONBLOCK);
  open(1);
  BOOST_TEST_REQUIRE(log->open_files(path()).has_value());
  const std::string text(1000, 'x');
  const auto start = std::chrono::steady_clock::now();
  for (int i = 0; i < 200; ++i) log->event(LogLevel::kMinimal, "line", {{"text", text}});
  BOOST_TEST(log->finish_files().has_value());
  BOOST_TEST((std::chrono::steady_clock::now() - start < std::chrono::seconds(2)));
  BOOST_TEST(std::ranges::count(events("filtered_logs.txt"), ' ') == 200);
  // Logging resumes once the reader drains the pipe.
  std::string got(1U << 17U, '\0');
  BOOST_TEST(read(reader, got.data(), got.size()) > 0);
  log->event(LogLevel::kMinimal, "again");
  BOOST_TEST_REQUIRE(log->drain());
  got.resize(static_cast<std::size_t>(std::max<ssize_t>(0, read(reader, got.data(), got.size()))));
  BOOST_TEST(event_names(got) == "again ");
  close(reader);
}

BOOST_AUTO_TEST_CASE(open_errors_name_the_file) {
  BOOST_TEST(Logging::open({.file = path() / "missing/log"})
                 .error()
                 .contains("missing/log: cannot open: "));
  open(1);
  BOOST_TEST(log->open_files(path() / "missing")
                 .error()
                 .ends_with("missing/filtered_logs.txt: cannot open: No such file or directory"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
