#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>

namespace hogwild::sgd {

/// The figures and signals about speed that the network thread and the workers share.
///
/// Threads: the comment of each member names its writer. All are relaxed, because an old value only
/// means slightly older settings.
struct WorkerControl {
  /// s_cluster: how much work the whole cluster does while this node does one unit of it. 1 alone.
  /// Written by the network thread.
  std::atomic<float> lookahead{1.0F};
  /// How much a row counts here, beside 1 in the run's mean: rows of private parts come up more or
  /// less often than those of others. Written by the network thread.
  std::atomic<float> row_weight{1.0F};
  /// Set by a worker that computed a value that is not finite, or whose node's sums left their
  /// range; all workers stop then. Read by the network thread.
  std::atomic<bool> has_overflowed{false};
  /// Ranges popped from the queue at which more rows are asked for; the largest number: not at all.
  /// Written by the network thread when it fills the queue, taken back by the worker that asks.
  std::atomic<std::uint64_t> refill_at{kNever};
  /// Rows are wanted. Written by workers, taken back by the network thread.
  std::atomic<bool> wants_rows{false};
  /// Wakes the network thread, after wants_rows was set. Called by workers; must be callable from
  /// any thread. Empty in `train`, which has no network thread.
  std::function<void()> wake;

  static constexpr std::uint64_t kNever = ~std::uint64_t{0};

  /// Called after ranges were taken: `popped` so far.
  void on_popped(std::uint64_t popped) {
    if (popped < refill_at.load(std::memory_order_relaxed)) return;
    if (refill_at.exchange(kNever, std::memory_order_relaxed) != kNever) request_rows();
  }
  void request_rows() {
    wants_rows.store(true, std::memory_order_relaxed);
    if (wake) wake();
  }
};

/// The look-ahead s where what the others publish is on the way for some time: their work of that
/// time is as unseen as what they have not published yet. It is doubled from three flush intervals
/// on.
///
/// Simple rather than exact, which would need a second array of what this node sent lately.
[[nodiscard]] inline double lookahead_with_latency(double lookahead, double latency_s,
                                                   double interval_s) {
  if (!(latency_s > 0) || !(interval_s > 0)) return lookahead;
  return 1 + (lookahead - 1) * (1 + std::min(3.0, latency_s / (3 * interval_s)));
}

}  // namespace hogwild::sgd
