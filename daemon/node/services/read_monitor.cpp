#include "daemon/node/services/read_monitor.hpp"

#include <cstdint>
#include <utility>

#include "daemon/load/data_failure.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/task.hpp"

namespace hogwild::daemon {

// Other threads may call the handlers after this object is destroyed, so the handlers use it only
// in functions that they post to the event loop, which has ended by then.
ReadHandlers ReadMonitor::make_handlers() {
  boost::asio::io_context& io = context_.io;
  ReadHandlers handlers;
  handlers.on_wait_started = [this, &io](const sgd::DataError& error) {
    post_task(io, [this, error] { on_wait_started(error); });
  };
  handlers.on_wait_ended = [this, &io] { post_task(io, [this] { on_wait_ended(); }); };
  handlers.on_failure = [this, &io](const sgd::DataError& error) {
    post_task(io, [this, error] { on_failure(error); });
    throw sgd::UnreadableRows();
  };
  handlers.has_given_up = [flag = has_given_up_] { return flag->load(); };
  // The reserve is for copies of the model, and for parsing the next segments.
  const std::uint64_t reserve = available_memory_bytes() / 3;
  handlers.on_disk_full = [this, &io, reserve](const std::string& reason, std::uint64_t bytes) {
    const bool is_kept = available_memory_bytes() > reserve + bytes;
    post_task(io, [this, reason, is_kept] { on_disk_full(reason, is_kept); });
    return is_kept;
  };
  return handlers;
}

void ReadMonitor::poll() {
  constexpr std::chrono::seconds kMinReportedStall{10};
  context_.schedule(std::chrono::seconds(1), [this] { poll(); });
  // Nobody waits for a node that has always been alone, so it may wait for a slow pipe.
  is_member_ |= !context_.is_alone() || context_.run().joined() != nullptr;
  if (!is_member_) return;
  const auto stall = stalls_.poll();
  if (context_.is_leaving && (stall || unreadable_file_)) *has_given_up_ = true;
  // A node that has the result needs no rows any more.
  if (!stall || stall->duration < kMinReportedStall ||
      context_.run().phase() == sgd::Phase::kDone) {
    return stalled_file_.reset();
  }
  const sgd::DataError error = stall->to_error();
  if (!std::exchange(stalled_file_, error.message())) {
    context_.log.warning("file_unreadable",
                         {{"reason", *stalled_file_}, {"hint", "this node waits for a minute"}});
  }
  if (stall->duration >= kStorageTimeout) on_failure(error);
}

void ReadMonitor::on_wait_started(const sgd::DataError& error) {
  if (waiting_threads_++ > 0) return;
  unreadable_file_ = redact_data_error(error);
  context_.log.warning("file_unreadable",
                       {{"reason", *unreadable_file_}, {"hint", "this node retries for a minute"}});
}

void ReadMonitor::on_wait_ended() {
  if (--waiting_threads_ == 0) unreadable_file_.reset();
}

void ReadMonitor::on_disk_full(const std::string& reason, bool is_kept) {
  if (std::exchange(is_kept ? has_warned_of_disk_ : has_warned_of_memory_, true)) return;
  context_.log.warning(
      "tmpdir_full",
      {{"directory", temporary_directory().native()},
       {"reason", reason},
       {"hint", is_kept
                    ? "further rows stay in memory while they fit; free some space, or set TMPDIR"
                    : "the memory is full too, so further rows are read again whenever they are "
                      "needed, which is slow; free some space, or set TMPDIR"}});
}

void ReadMonitor::on_failure(const sgd::DataError& error) {
  if (context_.is_leaving) return;
  context_.log.log_sensitive(LogLevel::kMinimal, "data_unusable", "reason", error.message());
  context_.leave(to_exit_code(error), redact_data_error(error));
}

}  // namespace hogwild::daemon
