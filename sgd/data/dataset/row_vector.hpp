#pragma once

#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

namespace hogwild::sgd {

/// The allocator of a RowVector. It uses the heap, unless it was given room of exactly the
/// requested size. A copy of the vector is always on the heap.
template <class T>
class RowAllocator {
 public:
  using value_type = T;
  using propagate_on_container_move_assignment = std::true_type;
  using propagate_on_container_swap = std::true_type;

  RowAllocator() = default;
  /// Creates the allocator of one vector, for whose `size` elements there is `room`.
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

/// A vector whose size grows with the rows of a batch. A parser fills it on the heap, and
/// RowStore::keep() moves it to wherever the rows go.
template <class T>
using RowVector = std::vector<T, RowAllocator<T>>;

}  // namespace hogwild::sgd
