#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "http/api/backend.hpp"

namespace hogwild::daemon {

/// Limits the memory of the prediction requests that wait for a thread or are being answered.
///
/// The HTTP server has a similar limit, but it forgets a request when the response times out, while
/// the request is still queued here.
/// Thread safety: call reserve() on one thread. Any thread may destroy a Reservation, also after
/// this object.
class WaitingBytes {
 public:
  static constexpr std::size_t kMaxBytes = 32U << 20U;
  /// The memory that each request needs besides its body.
  static constexpr std::size_t kOverheadBytes = 1024;

  /// Counts the bytes of one request until it is destroyed.
  using Reservation = std::shared_ptr<void>;

  /// Reserves room for `query`. Returns a 503 error if the total would exceed kMaxBytes.
  [[nodiscard]] http::ApiResult<Reservation> reserve(const http::PredictionQuery& query) {
    const std::size_t bytes = query.rows.size() + kOverheadBytes;
    // Relaxed: the counter orders no other memory, and a stale value is only too high.
    if (total_->load(std::memory_order_relaxed) + bytes > kMaxBytes) {
      return api_error(http::ApiError::kUnavailable,
                       "too many rows are waiting to be predicted; try again");
    }

    // The reservation points to nothing. Only its deleter matters, which gives the bytes back.
    total_->fetch_add(bytes, std::memory_order_relaxed);
    return Reservation(nullptr, [total = total_, bytes](void*) {
      total->fetch_sub(bytes, std::memory_order_relaxed);
    });
  }

 private:
  std::shared_ptr<std::atomic<std::size_t>> total_ = std::make_shared<std::atomic<std::size_t>>(0);
};

}  // namespace hogwild::daemon
