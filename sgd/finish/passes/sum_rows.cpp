#include "sgd/finish/passes/sum_rows.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/finish/passes/block_summers.hpp"
#include "sgd/finish/passes/census.hpp"
#include "sgd/finish/passes/pass_layout.hpp"
#include "sgd/learn/kernels/row_block.hpp"

namespace hogwild::sgd {
namespace {

/// The rows and the costs of one Sweep.
struct SweepSize {
  std::uint64_t sample_rows;  ///< The size of the sample among all rows of the problem.
  double cost_per_row;        ///< In multiplications.
  std::size_t sum_count;
  std::size_t outputs;  ///< The number of scores of each row.
};

/// One call of sum_rows(). Divides the rows into ranges, each of which has sums of its own.
class ParallelPass {
 public:
  ParallelPass(const PassRequest& request, const Problem& problem, const TrainingRows& rows,
               std::span<const RowSpan> spans, const PassResources& resources)
      : request_(request), problem_(problem), rows_(rows), spans_(spans), resources_(resources) {
    request_.parameters = request.parameters.convert(request.computes_in_floats, resources.pool);
    request_.directions = request.directions.convert(request.computes_in_floats, resources.pool);
  }

  [[nodiscard]] PassSums run(Sweep sweep, const SweepSize& size) const {
    const std::vector<RowSpan> sample = select_sample(size.sample_rows);
    std::uint64_t count = 0;
    for (const RowSpan span : sample) count += span.count();
    std::vector<PassSums> parts(count_ranges(size, count));
    parallel_for(parts.size(), resources_.threads, [&](std::size_t i) {
      const std::unique_ptr<BlockSummer> summer =
          make_summer(sweep, request_, problem_, resources_);
      add_range(sample, {count * i / parts.size(), count * (i + 1) / parts.size()}, size.outputs,
                *summer);
      parts[i] = summer->finish();
    });
    return add_parts(std::move(parts));
  }

 private:
  /// Returns the same share of each span, since the spans may differ from each other.
  [[nodiscard]] std::vector<RowSpan> select_sample(std::uint64_t sample_rows) const {
    const double share =
        std::min(1.0, static_cast<double>(sample_rows) / static_cast<double>(problem_.size.rows));
    std::vector<RowSpan> sample;
    for (const RowSpan span : spans_) {
      const auto count =
          static_cast<std::uint64_t>(std::ceil(share * static_cast<double>(span.count())));
      const std::uint64_t first = request_.is_second_sample ? span.last - count : span.first;
      sample.push_back({first, first + count});
    }
    return sample;
  }

  /// Returns the number of ranges for `rows` rows. A range must be worth starting a thread, and
  /// clearing and adding its sums.
  [[nodiscard]] std::size_t count_ranges(const SweepSize& size, std::uint64_t rows) const {
    constexpr double kMinRangeCost = 3e5;
    constexpr double kDenseSpeedup = 16;
    const double cost = size.cost_per_row * static_cast<double>(rows) /
                        (problem_.size.is_dense() ? kDenseSpeedup : 1.0);
    const auto count_affordable = [&](double cost_per_sum, unsigned max_ranges) {
      const double range_cost =
          std::max(kMinRangeCost, cost_per_sum * static_cast<double>(size.sum_count));
      return static_cast<std::size_t>(std::clamp<double>(cost / range_cost, 1.0, max_ranges));
    };
    // A range with a thread of its own pays if its rows cost more than clearing and adding its
    // sums.
    if (has_floats_ && !resources_.is_reproducible) return count_affordable(2, resources_.threads);
    // A fixed number of ranges must cost next to nothing on one thread too, also in memory.
    return std::bit_floor(count_affordable(20, has_floats_ ? 8 : 128));
  }

  /// Passes the rows at the positions `range` of the concatenated `sample` to `summer`.
  void add_range(std::span<const RowSpan> sample, RowSpan range, std::size_t outputs,
                 BlockSummer& summer) const {
    for (const RowSpan span : sample) {
      const RowSpan within{std::min(range.first, span.count()), std::min(range.last, span.count())};
      range = {range.first - within.first, range.last - within.last};
      const std::uint64_t end = span.first + within.last;
      for (std::uint64_t row = span.first + within.first; row < end;) {
        auto [segment, first] = rows_.load(row, {}).value();
        const std::uint64_t last = std::min(first + (end - row), segment->row_count());
        const std::size_t block_rows = choose_block_rows(segment->matrix(), outputs);
        while (first < last) {
          if (resources_.is_cancelled && resources_.is_cancelled()) return;
          const std::size_t count = std::min<std::uint64_t>(block_rows, last - first);
          summer.add({*segment, first, count, row});
          first += count;
          row += count;
        }
      }
    }
  }

  /// Adds the `parts` in their order, and rounds the vectors to the precision of the request.
  [[nodiscard]] PassSums add_parts(std::vector<PassSums> parts) const {
    PassSums total{.scalars = std::vector<double>(parts.front().scalars.size())};
    for (const PassSums& part : parts) {
      std::ranges::transform(total.scalars, part.scalars, total.scalars.begin(), std::plus{});
    }
    for (std::size_t i = 0; i < parts.front().vectors.size(); ++i) {
      std::vector<PassVector> terms;
      for (PassSums& part : parts) terms.push_back(std::exchange(part.vectors[i], {}));
      total.vectors.push_back(add_vectors(terms, has_floats_, resources_.pool, resources_.threads));
    }
    return total;
  }

  PassRequest request_;
  bool has_floats_ = request_.parameters.has_floats();  ///< Before they are converted.
  const Problem& problem_;
  const TrainingRows& rows_;
  std::span<const RowSpan> spans_;
  const PassResources& resources_;
};

}  // namespace

PassSums sum_rows(const PassRequest& request, const Problem& problem, const TrainingRows& rows,
                  std::span<const RowSpan> spans, const PassResources& resources) {
  const ParallelPass pass(request, problem, rows, spans, resources);
  const ProblemSize& size = problem.size;
  const std::size_t outputs = size.outputs;
  const double row_cost = size.cost_per_row();
  switch (request.kind) {
    case PassKind::kGradient:
      return pass.run(Sweep::kGradient, {size.rows, row_cost, size.parameters(), outputs});
    case PassKind::kCurvature: {
      const auto [columns, head_rows, diagonal_rows] = request.hessian;
      PassSums sums = pass.run(Sweep::kDiagonal,
                               {diagonal_rows, 1.5 * row_cost, 2 * size.parameters(), outputs});
      const PassSums head = pass.run(
          Sweep::kHead, {columns > 0 ? head_rows : 0, row_cost + size.hessian_cost_per_row(columns),
                         count_head_sums(columns, outputs), outputs});
      sums.scalars.insert(sums.scalars.end(), head.scalars.begin(), head.scalars.end());
      return sums;
    }
    case PassKind::kCovariance: {
      const std::size_t count = request.directions.size();
      return pass.run(Sweep::kCovariance, {kCovarianceRows, 2.0 * static_cast<double>(count), count,
                                           count / size.features});
    }
    case PassKind::kResiduals:
      return pass.run(Sweep::kResiduals, {size.rows, row_cost, ResidualLayout::kCount, outputs});
    case PassKind::kCensus:
      return pass.run(Sweep::kCensus, {size.rows, row_cost, count_census_sums(size), 1});
  }
  std::unreachable();
}

}  // namespace hogwild::sgd
