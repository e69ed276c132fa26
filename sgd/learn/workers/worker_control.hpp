#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <limits>

namespace hogwild::sgd {

/// The settings and signals that a node's network thread shares with its worker threads.
///
/// Thread safety: each field's comment specifies which thread writes it. All accesses are relaxed,
/// because a stale value only delays a change slightly.
struct WorkerControl {
  /// The node's look-ahead s_cluster (see worker.hpp): the training rate of the whole cluster
  /// divided by this node's rate, or 1 for a single node. Written by the network thread.
  std::atomic<float> lookahead{1.0F};
  /// An upper limit on the look-ahead, applied when a worker estimates how close the run is to
  /// completion. Written by the network thread.
  std::atomic<float> max_progress_lookahead{std::numeric_limits<float>::infinity()};
  /// The number of updates in the cluster that duplicated earlier work, for example during a
  /// network partition. These updates do not advance the end-of-run decay. The network thread
  /// updates this count immediately after applying deltas. If the count lagged behind, rows would
  /// be given too little weight.
  std::atomic<std::uint64_t> repeated_updates{0};
  /// True once a worker has computed a value that is not finite or too large for its cell. All
  /// workers then stop. Set by the workers and read by the network thread.
  std::atomic<bool> has_overflowed{false};
  /// The value of RowQueue::popped() at which a worker requests more rows, or kNever. The network
  /// thread sets it when it fills the queue, and the requesting worker resets it to kNever.
  std::atomic<std::uint64_t> refill_at{kNever};
  /// True if the workers have requested more rows. Workers set it; the network thread clears it.
  std::atomic<bool> wants_rows{false};
  /// Wakes the network thread after `wants_rows` was set. Workers call it, so it must be
  /// thread-safe. It is empty in `hogwild train`, which has no network thread.
  std::function<void()> wake;

  /// The value of `refill_at` that disables refill requests.
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};

  /// Requests more rows the first time that `popped` (the value of RowQueue::popped()) reaches
  /// `refill_at`.
  void on_popped(std::uint64_t popped) {
    if (popped < refill_at.load(std::memory_order_relaxed)) return;
    if (refill_at.exchange(kNever, std::memory_order_relaxed) != kNever) request_rows();
  }
  /// Sets `wants_rows` and wakes the network thread.
  void request_rows() {
    wants_rows.store(true, std::memory_order_relaxed);
    if (wake) wake();
  }
};

/// Returns the node's look-ahead, increased to compensate for network latency.
///
/// Like unpublished deltas, deltas in flight are invisible to this node. The other nodes'
/// contribution, lookahead − 1, is therefore multiplied by 1 + latency_s/(3·interval_s). This
/// factor is capped at 4. `interval_s` is the time between two flushes. Returns `lookahead`
/// unchanged unless both times are positive.
///
/// This is an estimate. An exact correction would need a second array of the node's recent deltas.
[[nodiscard]] inline double lookahead_with_latency(double lookahead, double latency_s,
                                                   double interval_s) {
  if (!(latency_s > 0) || !(interval_s > 0)) return lookahead;
  return 1 + (lookahead - 1) * (1 + std::min(3.0, latency_s / (3 * interval_s)));
}

}  // namespace hogwild::sgd
