#pragma once

#include <Eigen/Core>
#include <functional>
#include <numeric>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/solver/problem.hpp"

namespace hogwild::sgd {

/// Consecutive parameters: either all intercepts, or all weights of some features.
struct ParameterRange {
  Eigen::Index first;
  Eigen::Index last;  ///< Exclusive.

  /// Returns a view of this range of an Eigen `vector` that has the order of the parameters.
  [[nodiscard]] auto of(auto& vector) const { return vector.segment(first, last - first); }
  [[nodiscard]] bool has_weights() const { return first > 0; }
};

/// Divides the work on vectors of parameters among threads. The ranges depend only on the size of
/// the problem, so a sum has the same bits for any number of threads.
class ParameterRanges {
 public:
  /// A simple operation on this many numbers takes a few times as long as starting a thread.
  static constexpr std::size_t kRangeSize = 1U << 17U;

  ParameterRanges(const ProblemSize& size, unsigned threads)
      : size_(size), step_((kRangeSize / size.outputs + 1) * size.outputs), threads_(threads) {}

  /// Calls `work` for each range, on any thread.
  void for_each(const std::function<void(ParameterRange)>& work) const {
    const auto outputs = static_cast<Eigen::Index>(size_.outputs);
    work({0, outputs});
    parallel_for_ranges(size_.features * size_.outputs, step_, threads_,
                        [&](std::size_t first, std::size_t last) {
                          work({outputs + static_cast<Eigen::Index>(first),
                                outputs + static_cast<Eigen::Index>(last)});
                        });
  }

  /// Returns the total of work(range) over all ranges. A total that is a vector needs its `zero`.
  template <class Sum = double>
  [[nodiscard]] Sum sum(const auto& work, const Sum& zero = 0.0) const {
    std::vector<Sum> terms(size_.parameters() / step_ + 2, zero);
    for_each([&](ParameterRange range) {
      terms[(static_cast<std::size_t>(range.first) + step_ - 1) / step_] = work(range);
    });
    return std::accumulate(terms.begin(), terms.end(), zero);
  }

  /// Returns the value of an element-wise Eigen `expression` that has the order of the parameters.
  [[nodiscard]] Eigen::VectorXd evaluate(const auto& expression) const {
    Eigen::VectorXd result(expression.size());
    for_each([&](ParameterRange range) { range.of(result) = range.of(expression); });
    return result;
  }

 private:
  ProblemSize size_;
  std::size_t step_;
  unsigned threads_;
};

}  // namespace hogwild::sgd
