#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <future>
#include <thread>

#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::sgd {

/// Runs an operation on another thread, and suspends it at a chosen point.
///
/// The points are before, in the middle of, and after each tile that the operation copies with
/// kAccess. Only one thread runs at a time,
/// so the outcome is deterministic.
class ThreadSuspender {
  static void copy_tile(const std::int32_t* from, std::int32_t* to) {
    constexpr std::uint32_t kHalf = kTileSize / 2;
    pass_point();
    std::copy_n(from, kHalf, to);
    pass_point();
    std::copy_n(from + kHalf, kHalf, to + kHalf);
    pass_point();
  }

 public:
  static constexpr int kPointsPerCopy = 3;
  static constexpr TileAccess kAccess{.load = copy_tile, .store = copy_tile};

  /// Suspends each operation after it has passed `point` points.
  explicit ThreadSuspender(int point) : point_(point) {}
  ~ThreadSuspender() { finish(); }

  /// Starts `operation`, and returns once it is suspended or has ended.
  void start(const std::function<void()>& operation) {
    points_left_ = point_;
    was_suspended_ = false;
    stopped_ = {};
    resumed_ = {};
    const std::future<void> has_stopped = stopped_.get_future();
    thread_ = std::thread([this, operation] {
      current_ = this;
      operation();
      if (!was_suspended_) stopped_.set_value();
    });
    has_stopped.wait();
  }
  /// Returns false if the operation has ended before it reached the point.
  [[nodiscard]] bool was_suspended() const { return was_suspended_; }
  /// Lets the operation run to its end.
  void finish() {
    if (!thread_.joinable()) return;
    resumed_.set_value();
    thread_.join();
  }

 private:
  static void pass_point() {
    if (current_ == nullptr || current_->points_left_-- != 0) return;
    current_->was_suspended_ = true;
    current_->stopped_.set_value();
    current_->resumed_.get_future().wait();
  }

  static inline thread_local ThreadSuspender* current_ = nullptr;
  int point_;
  int points_left_ = 0;
  bool was_suspended_ = false;
  std::promise<void> stopped_;
  std::promise<void> resumed_;
  std::thread thread_;
};

}  // namespace hogwild::sgd
