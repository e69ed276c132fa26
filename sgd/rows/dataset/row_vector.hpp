#pragma once

#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

namespace hogwild::sgd {

/// The allocator for RowVector. It allocates from the heap, unless it was given a preallocated
/// buffer of exactly the requested size. A copy of the vector always uses the heap.
template <class T>
class RowAllocator {
 public:
  using value_type = T;
  using propagate_on_container_move_assignment = std::true_type;
  using propagate_on_container_swap = std::true_type;

  RowAllocator() = default;
  /// Creates an allocator for a single vector. `room` is a preallocated buffer of `size` elements.
  RowAllocator(std::shared_ptr<T> room, std::size_t size) : room_(std::move(room)), size_(size) {}

  [[nodiscard]] T* allocate(std::size_t size) {
    return room_ && size == size_ ? room_.get() : std::allocator<T>().allocate(size);
  }
  void deallocate(T* elements, std::size_t size) {
    if (elements != room_.get()) std::allocator<T>().deallocate(elements, size);
  }
  [[nodiscard]] RowAllocator select_on_container_copy_construction() const { return {}; }

  friend bool operator==(const RowAllocator&, const RowAllocator&) = default;

 private:
  std::shared_ptr<T> room_;
  std::size_t size_ = 0;
};

/// A vector of per-row data in a batch. A parser fills it on the heap, and RowStore::keep() then
/// moves it to the same storage as the rows.
template <class T>
using RowVector = std::vector<T, RowAllocator<T>>;

}  // namespace hogwild::sgd
