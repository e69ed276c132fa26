#pragma once

#include <algorithm>
#include <cassert>
#include <cstddef>
#include <cstring>
#include <memory>
#include <span>
#include <type_traits>
#include <utility>

namespace hogwild::sgd {

/// The number of zero bytes after an Array's elements, so SIMD loads may run past the end.
inline constexpr std::size_t kArrayPadding = 64;

/// Allocates `bytes` uninitialized bytes followed by kArrayPadding zero bytes. Allocations of 4 MiB
/// or more request huge pages. Throws std::bad_alloc.
[[nodiscard]] std::shared_ptr<void> allocate_array(std::size_t bytes);

/// Calls madvise() with `advice` on the pages that contain `bytes`. Errors are ignored.
void advise_pages(std::span<const std::byte> bytes, int advice);

/// Requests huge pages for the memory range `bytes` if it is 4 MiB or larger. The kernel maps and
/// frees huge pages several times faster than the same amount of memory in small pages.
void request_huge_pages(std::span<const std::byte> bytes);

/// Reserves space for `count` elements in `values` (a vector or string), and requests huge pages if
/// the allocation is large.
void reserve_large(auto& values, std::size_t count) {
  if (count <= values.capacity()) return;
  values.reserve(count);
  request_huge_pages(std::as_bytes(std::span(values.data(), count)));
}

/// A fixed-size, move-only array of trivial values whose elements start uninitialized.
///
/// Skipping initialization avoids writing hundreds of megabytes twice, and lets the thread that
/// fills a page be the first to touch it. An Array either owns its memory or is a view() that keeps
/// another owner alive. A moved-from Array is empty. Allocation throws std::bad_alloc.
/// Invariant: if it owns memory, kArrayPadding zero bytes follow the last element.
template <class T>
class Array {
  static_assert(std::is_trivially_copyable_v<T>);

 public:
  Array() = default;
  /// Allocates `size` uninitialized elements. Throws std::bad_alloc.
  explicit Array(std::size_t size) : size_(size) {
    if (size > 0) data_ = std::static_pointer_cast<T>(allocate_array(size * sizeof(T)));
  }
  /// Returns an Array that refers to `values` without copying them, and keeps `owner` (such as a
  /// file mapping) alive.
  [[nodiscard]] static Array view(std::span<T> values, std::shared_ptr<const void> owner) {
    assert(owner != nullptr);
    Array array;
    array.data_ = {std::move(owner), values.data()};
    array.size_ = values.size();
    return array;
  }
  /// Returns an Array that owns a copy of `values`.
  [[nodiscard]] static Array copy_of(std::span<const T> values) {
    Array array(values.size());
    std::ranges::copy(values, array.data());
    return array;
  }
  Array(Array&& other) noexcept
      : data_(std::move(other.data_)), size_(std::exchange(other.size_, 0)) {}
  Array& operator=(Array&& other) noexcept {
    data_ = std::move(other.data_);
    size_ = std::exchange(other.size_, 0);
    return *this;
  }

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] T* data() { return data_.get(); }
  [[nodiscard]] const T* data() const { return data_.get(); }
  T& operator[](std::size_t index) { return data_.get()[index]; }
  const T& operator[](std::size_t index) const { return data_.get()[index]; }
  [[nodiscard]] std::span<T> span() { return {data_.get(), size_}; }
  [[nodiscard]] std::span<const T> span() const { return {data_.get(), size_}; }

  /// Shrinks the array to `size` elements without freeing memory. REQUIRES: size <= size().
  void truncate(std::size_t size) {
    assert(size <= size_);
    if (size_ != 0) std::memset(static_cast<void*>(data() + size), 0, kArrayPadding);
    size_ = size;
  }

 private:
  std::shared_ptr<T> data_;
  std::size_t size_ = 0;
};

}  // namespace hogwild::sgd
