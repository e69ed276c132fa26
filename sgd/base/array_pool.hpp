#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

/// Reuses the memory of large Arrays. A loop that takes and drops arrays of the same sizes
/// allocates them only in its first rounds, and so does not wait for the kernel
/// to clear fresh pages.
///
/// Copies refer to the same pool, and the last copy frees the spare memory. An Array may outlive
/// the pool. Thread safety: any thread may take and drop arrays.
class ArrayPool {
 public:
  ArrayPool();

  /// Returns `size` uninitialized elements, whose memory returns to the pool with the Array.
  /// Throws std::bad_alloc.
  template <class T>
  [[nodiscard]] Array<T> take(std::size_t size) const {
    const std::shared_ptr<void> memory = take_bytes(size * sizeof(T));
    return Array<T>::view({static_cast<T*>(memory.get()), size}, memory);
  }
  /// Frees the memory that is not in use.
  void release() const;
  /// Returns how many arrays have needed new memory so far.
  [[nodiscard]] std::size_t allocation_count() const;

 private:
  struct Spares;

  [[nodiscard]] std::shared_ptr<void> take_bytes(std::size_t bytes) const;

  std::shared_ptr<Spares> spares_;
};

}  // namespace hogwild::sgd
