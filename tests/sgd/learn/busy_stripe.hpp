#pragma once

#include <latch>
#include <thread>

#include "sgd/learn/workers/pending_delta.hpp"

namespace hogwild::sgd {

/// Holds the lock of one PendingDelta stripe on another thread for the lifetime of this object.
class BusyStripe {
 public:
  BusyStripe(PendingDelta& pending, std::uint32_t stripe)
      : holder_([this, &pending, stripe] {
          const PendingDelta::StripeLock lock = pending.lock_stripe(stripe);
          locked_.count_down();
          released_.wait();
        }) {
    locked_.wait();
  }
  ~BusyStripe() { released_.count_down(); }

 private:
  std::latch locked_{1};
  std::latch released_{1};
  std::jthread holder_;  // declared last, so that it is joined before the latches are destroyed
};

}  // namespace hogwild::sgd
