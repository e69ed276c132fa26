#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "sgd/base/array_pool.hpp"
#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

/// A model-sized vector of floats or doubles, such as the parameters or a gradient. Copies share
/// the elements, so the solver, a request on the network and a checkpoint can all hold one vector.
/// Shared elements never change.
/// Thread safety: any thread may read it.
class PassVector {
 public:
  /// Creates an empty vector of doubles.
  PassVector() = default;
  /// Adopts `values`, which is an Array or a std::vector of floats or doubles.
  template <class Values>
    requires std::is_floating_point_v<
        std::remove_pointer_t<decltype(std::declval<Values&>().data())>>
  explicit PassVector(Values values) {
    const auto owner = std::make_shared<Values>(std::move(values));
    values_ = std::span(owner->data(), owner->size());
    owner_ = owner;
  }

  /// Returns visit(elements), where `elements` is a std::span of const float or const double.
  decltype(auto) visit(const auto& visit) const {
    return has_floats() ? visit(view<float>()) : visit(view<double>());
  }
  [[nodiscard]] bool has_floats() const { return values_.index() == 1; }
  [[nodiscard]] std::size_t size() const {
    return has_floats() ? view<float>().size() : view<double>().size();
  }
  [[nodiscard]] double operator[](std::size_t index) const {
    return has_floats() ? view<float>()[index] : view<double>()[index];
  }
  /// Returns the elements. REQUIRES: the element type is T.
  template <class T>
  [[nodiscard]] std::span<const T> view() const {
    return std::get<std::span<T>>(values_);
  }
  /// Returns the vector converted to floats or doubles. If it already has that precision, the
  /// result shares its elements.
  [[nodiscard]] PassVector convert(bool to_floats, const ArrayPool& pool = {}) const;
  /// Returns true if no element is infinite or NaN.
  [[nodiscard]] bool is_finite() const;

  /// Adds `term` to this vector. The addition is done in place unless the elements are shared with
  /// a copy.
  /// REQUIRES: `term` has the same size and precision, and no other thread has a copy of this
  /// vector.
  void add(const PassVector& term);

 private:
  friend void code(Codec& codec, PassVector& vector, std::size_t max_size, const ArrayPool& pool);

  std::shared_ptr<const void> owner_;
  std::variant<std::span<double>, std::span<float>> values_;
};

/// Encodes or decodes `vector`, including its precision. `max_size` must be a trusted limit derived
/// from the run, because a short message can describe a very long vector. Float vectors, which only
/// large models use, are encoded sparsely (sgd/refinement/passes/sparse_floats.hpp). A decoded
/// vector is allocated from `pool`.
void code(Codec& codec, PassVector& vector, std::size_t max_size, const ArrayPool& pool);

/// Returns the element-wise sum of `terms`, as floats or as doubles. The additions are done in
/// double precision, in the order of `terms`, on up to `threads` threads.
/// REQUIRES: `terms` is not empty, and all terms have the same size.
[[nodiscard]] PassVector add_vectors(std::span<const PassVector> terms, bool to_floats,
                                     const ArrayPool& pool = {}, unsigned threads = 1);

}  // namespace hogwild::sgd
