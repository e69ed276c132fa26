#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "sgd/base/array.hpp"

namespace hogwild::sgd {

/// A pool that recycles the memory of large Arrays. A loop that repeatedly creates and destroys
/// arrays of the same sizes allocates memory only in its first iterations, and afterwards avoids
/// waiting for the kernel to zero new pages. The main benefit is lower peak memory use with several
/// threads. Without the pool, training on text data with 85 to 288 classes needed about 40 % more
/// memory on two threads.
///
/// Copies refer to the same pool, and the unused memory is freed when the last copy is destroyed.
/// An Array may outlive the pool.
/// Thread safety: any thread may take arrays from the pool and destroy them.
class ArrayPool {
 public:
  ArrayPool();

  /// Returns an Array of `size` uninitialized elements. Its memory is returned to the pool when the
  /// Array is destroyed. Throws std::bad_alloc.
  template <class T>
  [[nodiscard]] Array<T> take(std::size_t size) const {
    const std::shared_ptr<void> memory = take_bytes(size * sizeof(T));
    return Array<T>::view({static_cast<T*>(memory.get()), size}, memory);
  }
  /// Frees the memory that is not in use.
  void release() const;
  /// Returns how many calls to take() have had to allocate new memory.
  [[nodiscard]] std::size_t allocation_count() const;

 private:
  struct Spares;

  [[nodiscard]] std::shared_ptr<void> take_bytes(std::size_t bytes) const;

  std::shared_ptr<Spares> spares_;
};

}  // namespace hogwild::sgd
