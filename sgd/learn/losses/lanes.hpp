#pragma once

#include <cstddef>

namespace hogwild::sgd {
namespace {

/// Accesses `kLanes` consecutive array elements as a vector. No alignment is required.
template <class T, std::size_t kLanes>
struct Lanes {
  using Vector [[gnu::vector_size(kLanes * sizeof(T)), gnu::aligned(sizeof(T)), gnu::may_alias]] =
      T;

  [[nodiscard]] static Vector& at(T* first) { return *reinterpret_cast<Vector*>(first); }
  [[nodiscard]] static const Vector& at(const T* first) {
    return *reinterpret_cast<const Vector*>(first);
  }
};

}  // namespace
}  // namespace hogwild::sgd
