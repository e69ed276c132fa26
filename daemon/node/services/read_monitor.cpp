#include "daemon/node/services/read_monitor.hpp"

#include <cstdint>
#include <utility>

#include "daemon/load/data_failure.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/task.hpp"

namespace hogwild::daemon {

// Returns the callbacks by which reading threads report trouble. They may outlive this object, so
// they use `this` only in tasks for the event loop, which stops before this object is destroyed.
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

  // If the disk is full, rows stay in memory as long as a third of the memory that is available now
  // remains free. That reserve is for copies of the model, and for parsing the next segments.
  const std::uint64_t reserve = available_memory_bytes() / 3;
  handlers.on_disk_full = [this, &io, reserve](const std::string& reason, std::uint64_t bytes) {
    const bool is_kept = available_memory_bytes() > reserve + bytes;
    post_task(io, [this, reason, is_kept] { on_disk_full(reason, is_kept); });
    return is_kept;
  };
  return handlers;
}

// Checks once per second whether a read of a data file hangs (a stall), as on a dead network mount.
void ReadMonitor::poll() {
  constexpr std::chrono::seconds kMinReportedStall{10};
  context_.schedule(std::chrono::seconds(1), [this] { poll(); });

  // A node that has always been alone keeps no other node waiting, so its reads have no time limit.
  is_member_ |= !context_.is_alone() || context_.has_joined_run();
  if (!is_member_) return;

  // A leaving node does not wait for a file. The reading threads poll `has_given_up_`.
  const auto stall = stalls_.poll();
  if (context_.is_leaving && (stall || unreadable_file_)) *has_given_up_ = true;

  // Ignore a short stall, and any stall after the run, when the rows are no longer needed.
  const bool is_stalled = stall && stall->duration >= kMinReportedStall;
  if (!is_stalled || context_.run().phase() == sgd::Phase::kDone) {
    stalled_file_.reset();
    return;
  }

  // Warn once, and fail if the stall lasts.
  const sgd::DataError error = stall->to_error();
  const bool is_new_stall = !stalled_file_;
  stalled_file_ = error.message();
  if (is_new_stall) {
    context_.log.warning("file_unreadable", {{"reason", *stalled_file_},
                                             {"hint", "this node will wait for up to a minute"}});
  }
  if (stall->duration >= kStorageTimeout) on_failure(error);
}

void ReadMonitor::on_wait_started(const sgd::DataError& error) {
  ++waiting_threads_;
  if (waiting_threads_ > 1) return;  // The wait has been reported.
  unreadable_file_ = redact_data_error(error);
  context_.log.warning("file_unreadable", {{"reason", *unreadable_file_},
                                           {"hint", "this node will retry for up to a minute"}});
}

void ReadMonitor::on_wait_ended() {
  --waiting_threads_;
  if (waiting_threads_ == 0) unreadable_file_.reset();
}

// Warns once that the disk is full, and once more if the rows cannot be kept in memory either.
void ReadMonitor::on_disk_full(const std::string& reason, bool is_kept) {
  bool& has_warned = is_kept ? has_warned_of_disk_ : has_warned_of_memory_;
  if (has_warned) return;
  has_warned = true;

  context_.log.warning(
      "tmpdir_full",
      {{"directory", temporary_directory().native()},
       {"reason", reason},
       {"hint", is_kept ? "the remaining rows stay in memory as long as they fit; free some space, "
                          "or set TMPDIR"
                        : "memory is also full, so the remaining rows are read again whenever they "
                          "are needed. This is slow; free some space, or set TMPDIR"}});
}

void ReadMonitor::on_failure(const sgd::DataError& error) {
  if (context_.is_leaving) return;
  context_.log.log_sensitive(kLogError, "data_load_failed", "reason", error.message());
  context_.leave(to_exit_code(error), redact_data_error(error));
}

}  // namespace hogwild::daemon
