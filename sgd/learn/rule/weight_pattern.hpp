#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

namespace hogwild::sgd {

class Codec;

/// Defines which pairs of a feature and an output have a weight, and where each weight is stored.
///
/// Weights are stored feature by feature, and by ascending output within the row of a feature. In
/// a full pattern every pair has a weight, at the position feature·outputs + output. A partial
/// pattern lists the outputs of each row, like a matrix in the CSR format. The other pairs have the
/// weight 0.
///
/// A full pattern stores nothing and fits every shape, so the functions take the shape from their
/// caller. A pattern is immutable, and its copies share their memory.
class WeightPattern {
 public:
  /// The weights of one feature. They have the positions [first, first + size).
  struct Row {
    std::size_t first = 0;
    std::uint32_t size = 0;
    /// The ascending outputs of the weights. Null if the row has a weight for every output.
    const std::uint16_t* outputs = nullptr;

    [[nodiscard]] bool is_full() const { return outputs == nullptr; }
    /// Returns the output of the weight at the position first + `k`.
    [[nodiscard]] std::uint32_t output(std::uint32_t k) const { return is_full() ? k : outputs[k]; }
    /// Returns the position of the weight for `output`, or nullopt if the row has none.
    [[nodiscard]] std::optional<std::size_t> find(std::uint32_t output) const;
    /// Calls visit(position, output) for each weight, in ascending order. It is always inlined, so
    /// that a kernel vectorizes the loop for its own instruction set.
    [[gnu::always_inline]] void for_each(const auto& visit) const {
      const std::size_t begin = first;
      const std::size_t count = size;
      if (is_full()) {
        for (std::size_t k = 0; k < count; ++k) visit(begin + k, static_cast<std::uint32_t>(k));
      } else {
        for (std::size_t k = 0; k < count; ++k) visit(begin + k, std::uint32_t{outputs[k]});
      }
    }
  };

  /// The rows of a partial pattern. Row j has the outputs [starts[j], starts[j + 1]).
  struct Lists {
    std::vector<std::uint32_t> starts{0};
    std::vector<std::uint16_t> outputs{};

    /// Ends a row, which has the outputs that were appended since the previous row.
    void end_row() { starts.push_back(static_cast<std::uint32_t>(outputs.size())); }
    /// Appends a row with the same outputs as `row`.
    void append(const Row& row);

    friend bool operator==(const Lists&, const Lists&) = default;
  };

  /// Creates the full pattern.
  WeightPattern() = default;
  /// Creates a partial pattern. If `lists` come from a file or another node, check fits() before
  /// any other use.
  explicit WeightPattern(Lists lists);

  [[nodiscard]] bool is_full() const { return lists_ == nullptr; }
  /// Returns the rows of a partial pattern. REQUIRES: !is_full().
  [[nodiscard]] const Lists& lists() const { return *lists_; }
  /// Returns true if the pattern is well formed, and has this shape.
  [[nodiscard]] bool fits(std::size_t features, std::size_t outputs) const;

  /// Returns the number of weights of the first `features` features. This is also the position of
  /// the next feature's first weight.
  [[nodiscard]] std::size_t size(std::size_t features, std::size_t outputs) const {
    return is_full() ? features * outputs : lists_->starts[features];
  }
  /// Returns the number of features of a model with the given number of `weights`.
  [[nodiscard]] std::size_t count_features(std::size_t weights, std::size_t outputs) const {
    return is_full() ? weights / outputs : lists_->starts.size() - 1;
  }
  /// Returns the weights of `feature` in a model with the given number of `outputs`.
  [[nodiscard]] Row row(std::size_t feature, std::size_t outputs) const {
    if (is_full()) return {feature * outputs, static_cast<std::uint32_t>(outputs), nullptr};
    const std::uint32_t first = lists_->starts[feature];
    const std::uint32_t size = lists_->starts[feature + 1] - first;
    return {first, size, size == outputs ? nullptr : lists_->outputs.data() + first};
  }
  /// Returns the feature of the weight at `position`. Takes O(log features) time if the pattern is
  /// partial.
  [[nodiscard]] std::size_t find_feature(std::size_t position, std::size_t outputs) const;
  /// Returns the output of the weight at `position`.
  [[nodiscard]] std::size_t output(std::size_t position, std::size_t outputs) const {
    return is_full() ? position % outputs : lists_->outputs[position];
  }

  /// Returns the pattern whose row i is the row features[i] of this one.
  [[nodiscard]] WeightPattern select(std::span<const std::uint32_t> features,
                                     std::size_t outputs) const;

  friend bool operator==(const WeightPattern& a, const WeightPattern& b);

 private:
  std::shared_ptr<const Lists> lists_;  ///< Null if the pattern is full.
};

/// The full pattern, for holders of a pointer.
inline constinit const WeightPattern kFullPattern;

/// Encodes or decodes a partial `pattern` of the given shape.
void code(Codec& codec, WeightPattern& pattern, std::size_t features, std::size_t outputs);

}  // namespace hogwild::sgd
