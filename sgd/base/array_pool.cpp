#include "sgd/base/array_pool.hpp"

#include <algorithm>
#include <mutex>
#include <vector>

namespace hogwild::sgd {

struct ArrayPool::Spares {
  struct Block {
    std::size_t bytes;
    std::shared_ptr<void> memory;
  };

  std::mutex mutex;  ///< Guards the other fields.
  /// Has room for all blocks that were allocated, so that returning one cannot throw.
  std::vector<Block> blocks;
  std::size_t allocations = 0;

  Block take(std::size_t bytes) {
    const std::lock_guard lock(mutex);
    const auto found = std::ranges::find(blocks, bytes, &Block::bytes);
    if (found == blocks.end()) {
      blocks.reserve(++allocations);
      return {bytes, allocate_array(bytes)};
    }
    Block block = std::move(*found);
    blocks.erase(found);
    return block;
  }
};

ArrayPool::ArrayPool() : spares_(std::make_shared<Spares>()) {}

std::shared_ptr<void> ArrayPool::take_bytes(std::size_t bytes) const {
  Spares::Block block = spares_->take(bytes);
  void* const memory = block.memory.get();
  return {memory, [block = std::move(block), pool = std::weak_ptr(spares_)](void*) mutable {
            const std::shared_ptr<Spares> spares = pool.lock();
            if (!spares) return;
            const std::lock_guard lock(spares->mutex);
            spares->blocks.push_back(std::move(block));
          }};
}

void ArrayPool::release() const {
  const std::lock_guard lock(spares_->mutex);
  spares_->blocks.clear();
}

std::size_t ArrayPool::allocation_count() const {
  const std::lock_guard lock(spares_->mutex);
  return spares_->allocations;
}

}  // namespace hogwild::sgd
