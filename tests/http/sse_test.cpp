#include "http/api/sse.hpp"

#include <boost/test/unit_test.hpp>

namespace hogwild::http {
namespace {

BOOST_AUTO_TEST_SUITE(sse)

// An id from an earlier process, or a malformed id, must not skip or repeat any event.
BOOST_AUTO_TEST_CASE(unknown_event_id_resumes_at_the_next_event) {
  EventLog log("abc");
  for (const char* data : {"1", "2", "3"}) log.publish("member", data);
  for (const char* id : {"", "abd-1", "abc", "abc-", "abc-4", "abc--1", "abc-1 ", "-1", "-",
                         "abc-99999999999999999999", "abc-0x1", "\xff\xfe"}) {
    BOOST_TEST(log.find_resume_position(id) == 4U, id);
  }
  BOOST_TEST(log.find_resume_position("abc-0") == 1U);
}

BOOST_AUTO_TEST_CASE(log_is_bounded_and_a_slow_reader_continues_with_the_oldest) {
  EventLog log("abc");
  std::uint64_t slow = log.find_resume_position("");
  for (std::size_t i = 0; i < EventLog::kMaxEvents + 7; ++i) log.publish("member", "x");
  for (std::size_t i = 0; i < EventLog::kMaxEvents; ++i) {
    BOOST_TEST_REQUIRE(log.read_next(slow).starts_with("id: abc-" + std::to_string(8 + i) + '\n'));
  }
  BOOST_TEST(log.read_next(slow) == "");
}

BOOST_AUTO_TEST_CASE(events_are_parsed_from_chunks_of_any_size) {
  const std::string text = "retry: 2000\n\n" + format_event("status", R"({"a":1})") +
                           "id: abc-1\n" + format_event("member", R"({"b":2})") +
                           "event: evaluation\n";
  for (std::size_t size = 1; size <= text.size(); ++size) {
    EventReader reader;
    std::string read;
    for (std::size_t at = 0; at < text.size(); at += size) {
      BOOST_TEST(reader.read(
          text.substr(at, size),
          [&](std::string_view type, std::string_view data) { read.append(type).append(data); }));
    }
    BOOST_TEST(read == R"(status{"a":1}member{"b":2})");
  }
  EventReader endless;
  const std::string megabyte(1U << 20U, 'x');
  bool is_node = true;
  for (int i = 0; i < 20 && is_node; ++i) is_node = endless.read(megabyte, [](auto, auto) {});
  BOOST_TEST(!is_node);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::http
