#include "sgd/base/array_pool.hpp"

#include <algorithm>
#include <mutex>
#include <vector>

namespace hogwild::sgd {

/// The memory blocks that no Array uses at present.
struct ArrayPool::Spares {
  struct Block {
    std::size_t bytes;
    std::shared_ptr<void> memory;
  };

  std::mutex mutex;  ///< Guards the other fields.
  /// Its capacity covers all allocated blocks, so that returning a block cannot throw.
  std::vector<Block> blocks;
  std::size_t allocations = 0;

  /// Removes and returns a spare block of exactly `bytes` bytes, or else allocates a new block.
  Block take(std::size_t bytes) {
    const std::lock_guard lock(mutex);
    const auto found = std::ranges::find(blocks, bytes, &Block::bytes);
    if (found == blocks.end()) {
      ++allocations;
      blocks.reserve(allocations);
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

  // This deleter owns the block. If the pool is gone, the block is freed with the deleter.
  auto return_to_pool = [block = std::move(block), pool = std::weak_ptr(spares_)](void*) mutable {
    const std::shared_ptr<Spares> spares = pool.lock();
    if (!spares) return;
    const std::lock_guard lock(spares->mutex);
    spares->blocks.push_back(std::move(block));
  };
  return {memory, std::move(return_to_pool)};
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
