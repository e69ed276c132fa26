#include "daemon/os/process.hpp"

#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/local/datagram_protocol.hpp>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <string>

#include "daemon/os/interrupt_tracker.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {
BOOST_AUTO_TEST_SUITE(process)

BOOST_AUTO_TEST_CASE(systemd_is_notified_at_a_path_or_an_abstract_name) {
  const TemporaryDirectory directory;
  const std::string path = directory.path() / "notify";
  for (const auto& [name, address] : {std::pair(path, path), {'@' + path, '\0' + path}}) {
    boost::asio::io_context context;
    boost::asio::local::datagram_protocol::socket systemd(context, address);
    // The first four addresses are invalid or have no listener.
    for (const std::string& each : {{}, path + "x", path.substr(1), path + path + path, name}) {
      ::setenv("NOTIFY_SOCKET", each.c_str(), 1);
      notify_systemd("STATUS=" + each);
    }
    std::string got(systemd.available(), '\0');
    BOOST_TEST_REQUIRE(!got.empty());
    systemd.receive(boost::asio::buffer(got));
    BOOST_TEST(got == "STATUS=" + name);
  }
  ::unsetenv("NOTIFY_SOCKET");
}

BOOST_AUTO_TEST_CASE(watchdog_interval_is_half_the_timeout_if_it_applies_to_this_process) {
  const auto interval = [](const char* limit, const std::string& watched) {
    ::setenv("WATCHDOG_USEC", limit, 1);
    ::setenv("WATCHDOG_PID", watched.c_str(), 1);
    return watchdog_interval().value_or(std::chrono::microseconds(-1)).count();
  };
  for (const std::string& id : {{}, std::to_string(::getpid())}) {
    BOOST_TEST(interval("30", id) == 15);
  }
  for (const char* id : {"0", "x", "99999999999999999999"}) BOOST_TEST(interval("30", id) == -1);
  for (const char* limit : {"", "0", "-5", "1s"}) BOOST_TEST(interval(limit, "") == -1);
}

BOOST_AUTO_TEST_CASE(a_duplicate_sigint_is_not_a_second_ctrl_c) {
  InterruptTracker tracker;
  const auto record_at = [&](int time_ms) {
    return tracker.record(InterruptTracker::Clock::time_point(std::chrono::milliseconds(time_ms)));
  };
  BOOST_CHECK(record_at(0) == InterruptKind::kFirst);
  BOOST_CHECK(record_at(1) == InterruptKind::kDuplicate);
  BOOST_CHECK(record_at(150) == InterruptKind::kDuplicate);
  BOOST_CHECK(record_at(300) == InterruptKind::kSecond);  // Duplicates do not extend the window.
}

BOOST_AUTO_TEST_SUITE_END()
}  // namespace hogwild::daemon
