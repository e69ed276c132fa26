#include "daemon/log/log_line.hpp"

#include <algorithm>
#include <array>
#include <boost/json.hpp>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <limits>
#include <random>
#include <string>

#include "daemon/log/progress_display.hpp"

namespace hogwild::daemon {
namespace {

BOOST_AUTO_TEST_SUITE(log_line)

using namespace std::chrono_literals;

constexpr http::WallTime kTime =
    std::chrono::sys_days(std::chrono::year(2026) / 11 / 23) + 4h + 13min + 123ms;

std::string as_text(LogValue value) {
  const std::string line = format_text_line({kTime, {}, "e", std::array{LogField{"k", value}}});
  return line.substr(line.find("k=") + 2);
}
boost::json::value as_json(LogValue value) {
  return boost::json::parse(format_json_line({kTime, {}, "e", std::array{LogField{"k", value}}}))
      .at("k");
}

BOOST_AUTO_TEST_CASE(floats_have_six_significant_digits_and_integers_are_exact) {
  BOOST_TEST(as_text(6413631.4) == "6413630");
  BOOST_TEST(as_text(std::uint64_t{6413631}) == "6413631");
}

BOOST_AUTO_TEST_CASE(a_text_line_is_time_severity_event_and_fields) {
  const std::array fields{LogField{"name", "b"}, LogField{"incarnation", 3}};
  const LogRecord record{.time = kTime,
                         .priority = {LogLevel::kMembership, Severity::kWarn},
                         .event = "member_suspect",
                         .fields = fields};
  BOOST_TEST(format_text_line(record) ==
             "2026-11-23T04:13:00.123Z level=warn event=member_suspect name=b incarnation=3");
  BOOST_TEST(
      format_json_line(record) ==
      R"({"time":"2026-11-23T04:13:00.123Z","level":"warn","verbosity":2,"event":"member_suspect","name":"b","incarnation":3})");
}

BOOST_AUTO_TEST_CASE(any_fields_make_a_printable_sentence) {
  const std::array fields{LogField{"node", "a b"}, LogField{"reason", "it hangs"},
                          LogField{"lost_rows", 3}, LogField{"hint", "restart it"}};
  BOOST_TEST(format_sentence({kTime, kLogWarning, "slow_node", fields}) ==
             "warning: slow node (node: a b, lost rows: 3): it hangs; restart it");
  BOOST_TEST(format_sentence({kTime, kLogError, "disk_full", {}}) == "error: disk full");

  const std::array escape{LogField{"node", "\x1b[2J"}};
  BOOST_TEST(!format_sentence({kTime, kLogWarning, "e", escape}).contains('\x1b'));
}

BOOST_AUTO_TEST_CASE(a_json_reason_lists_its_references_but_not_those_in_quoted_data) {
  const std::array fields{LogField{
      "reason", R"(/a:2:1: "x --l1" of feature 4 in line 2; use --columns 'it's=text' or --l1)"}};
  BOOST_TEST(boost::json::parse(format_json_line({kTime, {}, "e", fields})).at("reason_parts") ==
             boost::json::parse(R"([
      {"text": "/a:2:1", "file": "/a"}, {"text": ": \"x --l1\" of "},
      {"text": "feature 4", "feature": 4}, {"text": " in "}, {"text": "line 2", "line": 2},
      {"text": "; use "}, {"text": "--columns 'it's=text'", "option": "columns", "value": "it's=text"},
      {"text": " or "}, {"text": "--l1", "option": "l1"}])"));
}

BOOST_AUTO_TEST_CASE(a_file_reference_excludes_the_punctuation_after_it) {
  const auto find_file = [](std::string_view reason) {
    const std::array fields{LogField{"reason", reason}};
    const auto line = boost::json::parse(format_json_line({kTime, {}, "e", fields}));
    return line.at("reason_parts").at(1).at("file");
  };
  BOOST_TEST(find_file("bad values (the first in /a.csv). Remove them") == "/a.csv");
  BOOST_TEST(find_file("bad values (the first in /a(1)). Remove them") == "/a(1)");
  BOOST_TEST(find_file("cannot read /a(1): it is empty") == "/a(1)");
}

BOOST_AUTO_TEST_CASE(values_keep_their_type) {
  BOOST_TEST(as_text(-3) == "-3");
  BOOST_TEST(as_text(18446744073709551615U) == "18446744073709551615");
  BOOST_TEST(as_text(true) == "true");
  BOOST_TEST(as_text(0.9451) == "0.9451");
  BOOST_TEST(as_text(11943.640427573347) == "11943.6");
  BOOST_TEST(as_json(11943.640427573347) == 11943.640427573347);
  BOOST_TEST(as_json(-3).is_int64());
  BOOST_TEST(as_json(true).is_bool());
  BOOST_TEST(as_json(0.5).is_double());
  BOOST_TEST(as_json(std::string("7")).is_string());
  BOOST_TEST(as_json(std::numeric_limits<double>::quiet_NaN()).is_null());
  BOOST_TEST(as_json(-std::numeric_limits<double>::infinity()).is_null());
}

BOOST_AUTO_TEST_CASE(ambiguous_values_are_quoted) {
  BOOST_TEST(as_text("node-1.example:7420") == "node-1.example:7420");
  BOOST_TEST(as_text("") == R"("")");
  BOOST_TEST(as_text("a b") == R"("a b")");
  BOOST_TEST(as_text("a=b") == R"("a=b")");
  BOOST_TEST(as_text(R"(a"b)") == R"("a\"b")");
  BOOST_TEST(as_text(R"(a\b)") == R"("a\\b")");
}

BOOST_AUTO_TEST_CASE(no_value_can_forge_a_line_or_move_a_cursor) {
  BOOST_TEST(as_text("a\nevent=forged") == R"("a\nevent=forged")");
  BOOST_TEST(as_text("\x1b[2J") == R"("\u001b[2J")");
  BOOST_TEST(as_text("\xc2\x9b") == R"("\u009b")");
  BOOST_TEST(as_text("\x7f") == R"("\u007f")");
  BOOST_TEST(as_text(std::string_view("\0", 1)) == R"("\u0000")");
}

BOOST_AUTO_TEST_CASE(invalid_utf8_is_replaced_and_valid_utf8_is_kept) {
  BOOST_TEST(as_text("zürich") == "zürich");
  BOOST_TEST(as_text("a\xff") == "\"a\xef\xbf\xbd\"");
  BOOST_TEST(as_json("zürich").as_string() == "zürich");
  BOOST_TEST(as_json("a\xff").as_string() == "a\xef\xbf\xbd");
}

BOOST_AUTO_TEST_CASE(any_bytes_give_one_text_line_and_valid_json) {
  std::mt19937_64 random(5);
  for (int i = 0; i < 50'000; ++i) {
    std::string bytes(random() % 9, ' ');
    for (auto& byte : bytes) byte = static_cast<char>(random());
    const auto is_control = [](unsigned char byte) { return byte < 0x20 || byte == 0x7F; };
    BOOST_TEST_REQUIRE(std::ranges::none_of(as_text(bytes), is_control));
    BOOST_TEST_REQUIRE(as_json(bytes).is_string());
  }
}

BOOST_AUTO_TEST_CASE(a_line_of_progress_omits_unknown_values) {
  using enum sgd::JobStage;
  const auto format_after = [](int seconds, const sgd::StageProgress& reading) {
    ProgressTracker tracker;
    std::ignore = tracker.update({.stage = reading.stage}, sgd::Instant());
    return format_progress(
        tracker.update(reading, sgd::Instant(std::chrono::seconds(seconds))).value());
  };

  BOOST_TEST(
      format_after(
          7,
          {.stage = kLoading, .done = 1'240'000'000, .total = 3'500'000'000, .rows = 4'100'000}) ==
      "loading [#######-------------] 35 %  1.24 GB of 3.50 GB, 13 s left, 4.10 M rows");
  BOOST_TEST(format_after(15, {.stage = kPredicting, .done = 2000, .total = 2000}) ==
             "predicting [###################-] 99 %  2.00 kB of 2.00 kB, 15 s so far");
  for (const std::uint64_t total : {0U, 1000U}) {  // A pipe, alone or after a file.
    BOOST_TEST(
        format_after(2, {.stage = kLoading, .done = 50'000'000, .total = total, .rows = 200'000}) ==
        "loading  50.0 MB, 25.0 MB/s, 200 k rows");
  }
  BOOST_TEST(format_after(12, {.stage = kExamining}) == "examining  12 s so far");
  BOOST_TEST(format_after(10, {.stage = kExactPass, .pass = 3, .done = 1, .total = 4}) ==
             "exact pass 3 [#####---------------] 25 %  30 s left");
}

BOOST_AUTO_TEST_CASE(the_share_of_a_stage_does_not_fall_when_its_work_grows) {
  sgd::ProgressMeter meter;
  ProgressTracker tracker;
  const auto read_share = [&] {
    return tracker.update(meter.read(), {}).value().done_ratio.value();
  };

  meter.begin(sgd::JobStage::kLoading, 100);
  meter.add_work(50);
  meter.advance(50);
  BOOST_TEST(read_share() == 0.5);
  meter.add_work(150);
  BOOST_TEST(read_share() == 0.5);
  meter.advance(100);
  BOOST_TEST(read_share() == 0.75);
  meter.begin(sgd::JobStage::kLoading, 100);
  BOOST_TEST(read_share() == 0.0);
}

BOOST_AUTO_TEST_CASE(lines_of_progress_begin_after_ten_seconds_of_work_and_become_rarer) {
  ProgressSchedule schedule;
  std::vector<int> lines;
  for (int second = 0; second < 250; ++second) {
    std::optional<http::ProgressInfo> progress;
    if (second >= 100) progress = {.stage = second < 200 ? "loading" : "training"};
    if (schedule.is_due(progress, sgd::Instant(std::chrono::seconds(second)))) {
      lines.push_back(second);
    }
  }
  BOOST_TEST(lines == (std::vector{110, 120, 140, 180, 202, 212, 232}),
             boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(each_note_of_a_stage_is_shown_once) {
  sgd::ProgressMeter meter;
  meter.set_previews({"columns"});
  meter.post_note("spill");
  BOOST_TEST((meter.take_notes(/*with_previews=*/false) == std::vector<std::string>{"spill"}));
  meter.post_note("spill");
  BOOST_TEST((meter.take_notes(/*with_previews=*/true) == std::vector<std::string>{"columns"}));
  BOOST_TEST(!meter.claim_note("columns"));
  BOOST_TEST(meter.claim_note("corrected columns"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace hogwild::daemon
