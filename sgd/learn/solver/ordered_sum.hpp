#pragma once

#include <Eigen/Core>
#include <algorithm>
#include <cstdint>
#include <functional>

#include "sgd/base/error.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/learn/metrics/evaluate.hpp"

namespace hogwild::sgd {

/// Divides `rows` into `ranges` equal ranges, calls add_rows(range, sums) for each on up to
/// `threads` threads, and returns the total of the sums, which have `size` elements and start at 0.
/// The ranges are added in order, so the result does not depend on `threads`.
[[nodiscard]] inline Eigen::VectorXd sum_in_order(
    RowSpan rows, std::size_t ranges, unsigned threads, Eigen::Index size,
    const std::function<void(RowSpan, double*)>& add_rows) {
  Eigen::VectorXd total;
  const auto add_range = [&](std::size_t i, std::size_t /*last*/, OrderedTicket& ticket) {
    Eigen::VectorXd sums = Eigen::VectorXd::Zero(size);
    add_rows(RowSpan{rows.first + rows.count() * i / ranges,
                     rows.first + rows.count() * (i + 1) / ranges},
             sums.data());
    if (i == 0) {
      total.swap(sums);
    } else if (ticket.wait()) {
      total += sums;
    }
    return Result<void>();
  };
  const auto used_threads = static_cast<unsigned>(std::min<std::size_t>(threads, ranges));
  parallel_for_ranges_ordered(ranges, 1, used_threads, add_range).value();
  return total;
}

}  // namespace hogwild::sgd
