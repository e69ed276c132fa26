#include "sgd/refinement/passes/sum_rows.hpp"

#include <algorithm>
#include <bit>
#include <cmath>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/learn/kernels/row_block.hpp"
#include "sgd/refinement/passes/block_accumulators.hpp"
#include "sgd/refinement/passes/census.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/refinement/passes/tall_problem.hpp"

namespace hogwild::sgd {
namespace {

/// The rows and the costs of one Sweep.
struct SweepSize {
  std::uint64_t sample_rows;  ///< The size of the sample among all rows of the problem.
  double cost_per_row;        ///< In multiplications.
  std::size_t sum_count;
  std::size_t outputs;  ///< The number of scores of each row.
};

/// One call of sum_rows(). Divides the rows into ranges, each of which has its own sums.
class ParallelPass {
 public:
  ParallelPass(const PassRequest& request, const Problem& problem, const TrainingRows& rows,
               std::span<const RowSpan> spans, const PassResources& resources)
      : request_(request), problem_(problem), rows_(rows), spans_(spans), resources_(resources) {
    request_.parameters = request.parameters.convert(request.computes_in_floats, resources.pool);
    request_.directions = request.directions.convert(request.computes_in_floats, resources.pool);
  }

  /// Returns the sums of `sweep` over the sample that `size` asks for. The sample is divided into
  /// equal ranges, which are summed in parallel.
  [[nodiscard]] PassSums run(Sweep sweep, const SweepSize& size) const {
    const std::vector<RowSpan> sample = select_sample(size.sample_rows);
    std::uint64_t count = 0;
    for (const RowSpan span : sample) count += span.count();
    if (resources_.progress != nullptr) resources_.progress->add_work(count);

    std::vector<PassSums> parts(count_ranges(size, count));
    parallel_for(parts.size(), resources_.threads, [&](std::size_t i) {
      const std::unique_ptr<BlockAccumulator> accumulator =
          make_block_accumulator(sweep, request_, problem_, resources_);
      const RowSpan range{count * i / parts.size(), count * (i + 1) / parts.size()};
      add_range(sample, range, size.outputs, *accumulator);
      parts[i] = accumulator->finish();
    });
    return add_parts(std::move(parts));
  }

 private:
  /// Returns this call's part of a sample of `sample_rows` among all rows of the problem. It takes
  /// the same share of each span, because the spans may have different distributions.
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

  /// Returns into how many ranges to divide `rows` rows, for threads to sum in parallel. Each range
  /// has an overhead: its own copy of the sums must be cleared, and later added to the total. Work
  /// is estimated roughly, in multiplications, and the constants are heuristics.
  [[nodiscard]] std::size_t count_ranges(const SweepSize& size, std::uint64_t rows) const {
    constexpr double kMinThreadWork = 3e5;  // Less is not worth starting a thread.
    constexpr double kDenseSpeedup = 16;    // Dense rows use vector instructions.
    const double total_work = size.cost_per_row * static_cast<double>(rows) /
                              (problem_.size.is_dense() ? kDenseSpeedup : 1.0);

    // Returns the most ranges that each do `min_work_per_sum` of useful work per sum that they
    // copy.
    const auto count_affordable = [&](double min_work_per_sum, unsigned max_ranges) {
      const double min_range_work =
          std::max(kMinThreadWork, min_work_per_sum * static_cast<double>(size.sum_count));
      return static_cast<std::size_t>(
          std::clamp<double>(total_work / min_range_work, 1.0, max_ranges));
    };

    // A model that is summed in floats is large, and so are the copies. Use at most one per thread,
    // and accept a high overhead to keep the threads busy.
    if (has_floats_ && !resources_.is_reproducible) {
      return count_affordable(/*min_work_per_sum=*/2, resources_.threads);
    }

    // Small models and reproducible runs must round alike on any number of threads, so their ranges
    // ignore that number. Even a single thread then pays for all copies, so demand ten times the
    // work, and allow few copies of a large model. A power of two divides evenly among the usual
    // numbers of threads.
    const unsigned max_fixed_ranges = has_floats_ ? 8 : 128;
    return std::bit_floor(count_affordable(/*min_work_per_sum=*/20, max_fixed_ranges));
  }

  /// Passes the rows at the positions `range` of the concatenated `sample` to `accumulator`.
  void add_range(std::span<const RowSpan> sample, RowSpan range, std::size_t outputs,
                 BlockAccumulator& accumulator) const {
    for (const RowSpan span : sample) {
      const RowSpan within{std::min(range.first, span.count()), std::min(range.last, span.count())};
      const bool is_complete =
          add_rows({span.first + within.first, span.first + within.last}, outputs, accumulator);
      if (!is_complete) return;

      // Make the rest of the range relative to the start of the next span.
      range = {range.first - within.first, range.last - within.last};
    }
  }

  /// Passes the rows of `span` to `accumulator`, block by block. Returns false if the pass is
  /// cancelled.
  bool add_rows(RowSpan span, std::size_t outputs, BlockAccumulator& accumulator) const {
    constexpr std::uint64_t kRowsPerReport = 8192;
    std::uint64_t row = span.first;
    std::uint64_t reported_row = row;
    while (row < span.last) {
      // Load the segment that holds `row`. `first` and `last` are row numbers within that segment.
      auto [segment, first] = rows_.load(row, {}).value();
      const std::uint64_t last = std::min(first + (span.last - row), segment->row_count());
      const std::size_t block_rows = choose_block_rows(segment->matrix(), outputs);

      while (first < last) {
        if (resources_.is_cancelled && resources_.is_cancelled()) return false;
        const std::size_t count = std::min<std::uint64_t>(block_rows, last - first);
        accumulator.add({.rows = *segment, .first = first, .count = count, .position = row});
        first += count;
        row += count;

        if (row - reported_row >= kRowsPerReport || row == span.last) {
          advance_stage(resources_.progress, row - reported_row);
          reported_row = row;
        }
      }
    }
    return true;
  }

  /// Adds the `parts` in their order, and rounds the vectors to the precision of the request.
  [[nodiscard]] PassSums add_parts(std::vector<PassSums> parts) const {
    PassSums total{.scalars = std::vector<double>(parts.front().scalars.size())};
    for (const PassSums& part : parts) {
      std::ranges::transform(total.scalars, part.scalars, total.scalars.begin(), std::plus{});
    }

    // Take the vectors out of the parts, so that their memory is freed as soon as they are added.
    for (std::size_t i = 0; i < parts.front().vectors.size(); ++i) {
      std::vector<PassVector> terms;
      for (PassSums& part : parts) terms.push_back(std::exchange(part.vectors[i], {}));
      total.vectors.push_back(add_vectors(terms, has_floats_, resources_.pool, resources_.threads));
    }
    return total;
  }

  PassRequest request_;
  bool has_floats_ = request_.parameters.has_floats();  ///< The precision of the results.
  const Problem& problem_;
  const TrainingRows& rows_;
  std::span<const RowSpan> spans_;
  const PassResources& resources_;
};

/// Answers a PassKind::kCurvature. The diagonal and the dense head of the Hessian have different
/// samples, so each needs its own sweep.
PassSums sum_hessian_parts(const ParallelPass& pass, const HessianSample& sample,
                           const ProblemSize& size) {
  // The diagonal takes three products with each row, whereas a gradient takes two.
  const double row_cost = size.cost_per_row();
  PassSums sums = pass.run(Sweep::kDiagonal, {.sample_rows = sample.diagonal_rows,
                                              .cost_per_row = 1.5 * row_cost,
                                              .sum_count = 2 * size.parameters(),
                                              .outputs = size.outputs});

  const std::uint64_t columns = sample.head_columns;
  if (columns == 0) {
    // The sweep would sum no rows, but allocate the Hessian of one row, with outputs²/2 entries.
    sums.scalars.resize(CurvatureLayout::kHead);
    return sums;
  }
  const PassSums head =
      pass.run(Sweep::kHead, {.sample_rows = sample.head_rows,
                              .cost_per_row = row_cost + size.hessian_cost_per_row(columns),
                              .sum_count = count_head_sums(columns, size.outputs),
                              .outputs = size.outputs});

  sums.scalars.insert(sums.scalars.end(), head.scalars.begin(), head.scalars.end());
  return sums;
}

}  // namespace

// Computes the sums that the solver's `request` asks for, over the `spans` of `rows`. The sizes
// given to pass.run() say how many rows to sample, and let it divide the work among threads.
PassSums sum_rows(const PassRequest& request, const Problem& problem, const TrainingRows& rows,
                  std::span<const RowSpan> spans, const PassResources& resources) {
  const ParallelPass pass(request, problem, rows, spans, resources);
  const ProblemSize& size = problem.size;
  const auto sweep_all_rows = [&](Sweep sweep, std::size_t sum_count) {
    return pass.run(sweep, {.sample_rows = size.rows,
                            .cost_per_row = size.cost_per_row(),
                            .sum_count = sum_count,
                            .outputs = size.outputs});
  };

  switch (request.kind) {
    case PassKind::kGradient:
      return sweep_all_rows(Sweep::kGradient, size.parameters());
    case PassKind::kCurvature:
      return sum_hessian_parts(pass, request.hessian, size);
    case PassKind::kCovariance: {
      // The matrix (features, directions) takes the place of the weights (features, outputs).
      const std::size_t entries = request.directions.size();
      return pass.run(Sweep::kCovariance, {.sample_rows = kCovarianceRows,
                                           .cost_per_row = 2.0 * static_cast<double>(entries),
                                           .sum_count = entries,
                                           .outputs = entries / size.features});
    }
    case PassKind::kResiduals:
      return sweep_all_rows(Sweep::kResiduals, ResidualLayout::kCount);
    case PassKind::kCensus:
      return pass.run(
          Sweep::kCensus,
          {.sample_rows = request.is_second_sample ? count_census_sample_rows(size) : size.rows,
           .cost_per_row = size.cost_per_row(),
           .sum_count = count_census_sums(size),
           .outputs = 1});
  }
  std::unreachable();
}

}  // namespace hogwild::sgd
