#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "sgd/learn/workers/row_queue.hpp"

namespace hogwild::sgd {

/// Removes and returns up to `max_rows` rows from the first range in `ranges`.
/// REQUIRES: `ranges` is not empty.
[[nodiscard]] RowRange take_front(std::deque<RowRange>& ranges, std::uint64_t max_rows);

/// Divides the rows of a synchronous round among a node's workers, and detects when all are done.
///
/// When the network thread opens a round, its rows are divided into equal, contiguous parts, one
/// per worker. A worker trains until it runs out of rows or the round is closed. It then merges its
/// gradients and waits for the next round. Each row is either trained on once or returned by
/// untrained_rows().
///
/// Thread safety: only the network thread may call open(), close(), stop() and untrained_rows().
/// Each worker calls wait_for_round() and next() with its own index, and then finish().
class RoundBarrier {
 public:
  /// The maximum number of rows that a worker processes before it checks whether the round has
  /// ended. The value was chosen by hand: larger batches need fewer checks, but delay the end of a
  /// round.
  static constexpr std::uint32_t kMaxBatchRows = 256;

  /// `workers` is the number of worker threads. In each round, the last worker to finish calls
  /// `on_finished`.
  RoundBarrier(std::uint32_t workers, std::function<void()> on_finished);

  // ── Network thread ──
  /// Starts a round on `rows` and wakes the workers. REQUIRES: !is_running().
  void open(std::span<const RowRange> rows);
  /// Ends the round early. Each worker stops after its current batch of rows.
  void close() { is_closed_.store(true, std::memory_order_relaxed); }
  /// Closes the current round. Each worker exits after it has merged its gradients.
  void stop();
  /// Returns true if a round has been opened and not all workers have called finish() yet.
  [[nodiscard]] bool is_running() const {
    // Acquire ordering makes all of the workers' writes visible to the caller.
    return running_.load(std::memory_order_acquire) > 0;
  }
  /// Returns the rows that were left untrained in the last round, in order.
  /// REQUIRES: !is_running().
  [[nodiscard]] std::vector<RowRange> untrained_rows() const;

  // ── Worker threads ──
  /// Blocks until a new round starts. Returns false after stop(), when the worker should exit.
  [[nodiscard]] bool wait_for_round(std::uint32_t worker);
  /// Returns the next batch of at most kMaxBatchRows rows for `worker`. Returns nullopt if the
  /// worker has no rows left or the round is closed.
  [[nodiscard]] std::optional<RowRange> next(std::uint32_t worker);
  /// Reports that the calling worker has merged all its gradients of this round.
  void finish();

 private:
  /// One worker's share of the current round.
  struct alignas(64) Assignment {
    std::deque<RowRange> rows;     ///< The rows not yet taken; set by open().
    std::uint64_t last_round = 0;  ///< The value of round_ that this worker last saw.
  };

  std::vector<Assignment> assignments_;
  std::function<void()> on_finished_;
  std::atomic<std::uint64_t> round_{0};  ///< Workers wait for this counter to change.
  std::atomic<std::uint32_t> running_{0};
  std::atomic<bool> is_closed_{false};
  std::atomic<bool> is_stopped_{false};
};

}  // namespace hogwild::sgd
