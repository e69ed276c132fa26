// Tests the parts with which a node survives a failure, or explains it to the other nodes.
#include <boost/test/unit_test.hpp>
#include <cerrno>
#include <chrono>
#include <string>
#include <system_error>
#include <vector>

#include "daemon/load/read_retry.hpp"
#include "daemon/node/context/failure_report.hpp"
#include "daemon/os/clocks.hpp"
#include "sgd/rows/io/storage_call.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(failures)

namespace {

using namespace std::chrono_literals;

std::optional<FailureReport> send_and_receive(const FailureReport& failure) {
  membership::Member member;
  member.leave_reason = encode_failure_report(failure);
  BOOST_TEST(member.leave_reason.size() <= membership::kMaxLeaveReasonBytes);
  return find_failure_report(member);
}

/// Reads a file that gives `errors` in order, and rows after that.
struct FlakyFile {
  std::vector<sgd::DataError::Cause> errors;
  std::size_t reads = 0;
  std::string waits{};  ///< "(" for each start of a wait, and ")" for each end.

  sgd::Result<sgd::Batches> read(std::chrono::milliseconds timeout,
                                 const sgd::CancelCheck& is_cancelled = {}) {
    const auto attempt = [this]() -> sgd::Result<sgd::Batches> {
      if (reads++ >= errors.size()) return sgd::Batches();
      return std::unexpected(sgd::DataError{.cause = errors[reads - 1]});
    };
    const ReadHandlers handlers{.on_wait_started = [this](const sgd::DataError&) { waits += '('; },
                                .on_wait_ended = [this] { waits += ')'; }};
    return ReadRetry(handlers, is_cancelled, timeout).run(attempt);
  }
};

}  // namespace

BOOST_AUTO_TEST_CASE(failure_report_arrives_with_a_printable_reason_of_limited_length) {
  const FailureReport plain{3, "a.svm:7: invalid data"};
  BOOST_CHECK(send_and_receive(plain) == plain);
  BOOST_TEST(send_and_receive({1, "a\n\x1b[2J"})->reason == "a??[2J");
  const auto shortened = send_and_receive({3, std::string(999, 'x') + ":7: invalid data"});
  BOOST_TEST(shortened->reason.size() == FailureReport::kMaxReasonBytes);
  BOOST_TEST(shortened->reason.ends_with("x:7: invalid data"));
}

BOOST_AUTO_TEST_CASE(missing_or_malformed_failure_report_is_ignored) {
  BOOST_TEST(!find_failure_report({}).has_value());
  membership::Member member;
  member.leave_reason.assign(3, std::byte{9});
  BOOST_TEST(!find_failure_report(member).has_value());
}

BOOST_AUTO_TEST_CASE(unreadable_file_is_retried_until_it_is_back_or_the_wait_ends) {
  using enum sgd::DataError::Cause;
  FlakyFile returning{{kUnreadable, kUnreadable}};
  BOOST_TEST(returning.read(1min).has_value());
  BOOST_TEST(returning.waits == "()");

  FlakyFile missing{std::vector(100, kUnreadable)};
  BOOST_CHECK(missing.read(1ms).error().cause == kUnreadable);
  BOOST_TEST(missing.reads == 2U);

  FlakyFile cancelled{std::vector(100, kUnreadable)};
  BOOST_TEST(!cancelled.read(1min, [&] { return !cancelled.waits.empty(); }).has_value());
  BOOST_TEST(cancelled.reads == 1U);

  for (const auto cause : {kOther, kInaccessible}) {
    FlakyFile invalid{{cause}};
    BOOST_TEST(to_exit_code(invalid.read(1min).error()) == kBadData);
    BOOST_TEST(invalid.waits == "");
  }
}

BOOST_AUTO_TEST_CASE(storage_call_stalls_until_it_computes_or_ends_whatever_other_calls_do) {
  ReadStallDetector detector;
  {
    const sgd::StorageCall stuck("stuck");
    BOOST_TEST(!detector.poll().has_value());
    for (const auto expected : {1s, 2s}) {
      const sgd::StorageCall brief("brief");
      const auto stall = detector.poll().value();
      BOOST_CHECK(stall.file == "stuck" && stall.duration == expected);
    }
    const auto start = read_clock(CLOCK_THREAD_CPUTIME_ID);
    while (read_clock(CLOCK_THREAD_CPUTIME_ID) < start + 10ms) continue;
    BOOST_TEST(!detector.poll().has_value());
    BOOST_TEST(detector.has_seen_progress());
    BOOST_CHECK(detector.poll().value().duration == 1s);
  }
  BOOST_TEST(!detector.poll().has_value());
}

BOOST_AUTO_TEST_CASE(segment_without_room_on_disk_stays_in_memory_or_is_read_again) {
  for (const bool fits_in_memory : {true, false}) {
    const sgd::StorageLimits limits{
        .memory_bytes = 0,
        .create_file = []() -> int { throw std::system_error(ENOSPC, std::generic_category()); },
        .on_disk_full = [&](const std::string&, std::uint64_t) { return fits_in_memory; }};
    int reads = 0;
    const auto load = [&](std::size_t, const sgd::CancelCheck&) {
      ++reads;
      sgd::RowStore store(limits);
      sgd::RowBatch batch{.rows = sgd::RowMatrix(/*rows=*/2, /*nonzeros=*/0)};
      store.keep(batch);
      sgd::TrainingRows segment(std::move(batch.rows), std::vector{1.0F, -1.0F}, 0);
      if (store.is_overfull()) segment.set_transient();
      return segment;
    };
    const sgd::TrainingRows rows({}, std::vector<std::uint64_t>{2}, 0, load, {});
    {
      const auto first = rows.load(0, {});
      const auto second = rows.load(1, {});
      BOOST_TEST(second->rows->target(second->row) == -1.0F);
      BOOST_TEST(reads == 1);
    }
    BOOST_TEST(rows.is_loaded(0) == fits_in_memory);
    BOOST_TEST(rows.load(0, {}).has_value());
    BOOST_TEST(reads == (fits_in_memory ? 1 : 2));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
