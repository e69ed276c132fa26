#include "sgd/finish/passes/block_summers.hpp"

#include <algorithm>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/finish/passes/census.hpp"
#include "sgd/finish/passes/pass_layout.hpp"
#include "sgd/learn/kernels/block_loss.hpp"
#include "sgd/learn/kernels/row_block.hpp"

namespace hogwild::sgd {
namespace {

/// The arguments of make_summer().
struct PassContext {
  const PassRequest& request;
  const Problem& problem;
  const PassResources& resources;

  template <class T>
  [[nodiscard]] BlockLoss<T> make_loss(bool has_hessians = false) const {
    return BlockLoss<T>({request.function.loss, request.function.width, problem.size.features,
                         problem.class_weight, problem.target, has_hessians,
                         resources.instruction_set});
  }
  template <class T>
  [[nodiscard]] ColumnAccumulator<T> make_accumulator(std::size_t outputs) const {
    return {resources.pool.take<T>((1 + problem.size.features) * outputs), outputs};
  }
  template <class T>
  [[nodiscard]] PassVector finish(ColumnAccumulator<T>& accumulator) const {
    return PassVector(std::move(accumulator).finish(problem.has_bias));
  }
};

/// Sets `weights` to the sample weights of `block`, divided by their mean over all rows.
template <class T>
void load_weights(const LoadedBlock& block, const Problem& problem, std::vector<T>& weights) {
  const double factor = 1.0 / problem.mean_weight;
  weights.assign(block.count, static_cast<T>(factor));
  if (block.rows.weights().empty()) return;
  const float* const __restrict from = block.rows.weights().data() + block.first;
  T* const __restrict to = weights.data();
  for (std::size_t i = 0; i < block.count; ++i) to[i] = static_cast<T>(factor * from[i]);
}

/// Returns weight·value, or 0 for the weight 0 even if `value` has overflowed.
template <class T>
T weigh(T weight, T value) {
  return weight == 0 ? 0 : weight * value;
}

/// Multiplies each row of `matrix` (weights.size(), columns) by its weight.
template <class T>
void scale_rows(const std::vector<T>& weights, std::size_t columns, T* __restrict matrix) {
  const T* const __restrict by_row = weights.data();
  if (columns == 1) {
    for (std::size_t i = 0; i < weights.size(); ++i) matrix[i] = weigh(by_row[i], matrix[i]);
    return;
  }
  for (std::size_t i = 0; i < weights.size(); ++i) {
    if (by_row[i] == 1) continue;
    T* const row = matrix + i * columns;
    for (std::size_t c = 0; c < columns; ++c) row[c] = weigh(by_row[i], row[c]);
  }
}

template <class T>
double add_elements(const std::vector<T>& values) {
  return vector_math::sum(values.size(), [&](std::size_t i) { return values[i]; });
}

/// A block of rows with their scores and weights.
template <class T>
class ScoredBlock {
 public:
  explicit ScoredBlock(const PassContext& context)
      : problem_(context.problem),
        function_(context.request.function),
        parameters_(context.request.parameters.view<T>()),
        rows_(context.resources.instruction_set) {}

  void assign(const LoadedBlock& block) {
    const std::size_t outputs = problem_.size.outputs;
    scores_.resize(block.count * outputs);
    rows_.assign(block.rows.matrix(), block.first, block.count);
    rows_.score(parameters_.data() + outputs, parameters_.first(outputs), scores_.data());
    load_weights(block, problem_, weights_);
    if (function_.validation == Validation::kByContent) {
      const ValidationRows& selected = *problem_.validation;
      set_aside([&](std::size_t i) {
        return selected.contains(block.rows, block.first + i, function_.fold);
      });
    } else if (function_.validation == Validation::kByPosition) {
      const auto width = static_cast<std::uint64_t>(problem_.validation->share() * 0x1p64);
      set_aside([&](std::size_t i) {
        return mix64(1 + block.position + i) - function_.fold * width < width;
      });
    }
  }

  /// A row of the block that only measures the model.
  struct ValidationRow {
    std::size_t index;
    T weight;
  };

  [[nodiscard]] RowBlock<T>& rows() { return rows_; }
  /// Returns the scores (rows, outputs).
  [[nodiscard]] const std::vector<T>& scores() const { return scores_; }
  /// Returns the weight of each row, which is 0 for a validation row.
  [[nodiscard]] const std::vector<T>& weights() const { return weights_; }
  /// Returns the validation rows that have any weight.
  [[nodiscard]] std::span<const ValidationRow> validation_rows() const {
    return std::span(validation_rows_).first(validation_count_);
  }

 private:
  void set_aside(const auto& is_validation_row) {
    validation_rows_.resize(weights_.size());
    std::size_t count = 0;
    for (std::size_t i = 0; i < weights_.size(); ++i) {  // A branch would be unpredictable.
      validation_rows_[count] = {i, weights_[i]};
      count += static_cast<std::size_t>(is_validation_row(i)) & (weights_[i] > 0 ? 1U : 0U);
    }
    validation_count_ = count;
    for (const ValidationRow& row : validation_rows()) weights_[row.index] = 0;
  }

  // Fixed after construction.
  const Problem& problem_;
  LossFunction function_;
  std::span<const T> parameters_;
  // The present block.
  RowBlock<T> rows_;
  std::vector<T> scores_;
  std::vector<T> weights_;
  std::vector<ValidationRow> validation_rows_;
  std::size_t validation_count_ = 0;
};

template <class T>
class GradientSummer final : public BlockSummer {
 public:
  explicit GradientSummer(const PassContext& context) : context_(context) {}

  void add(const LoadedBlock& block) override {
    using At = GradientLayout;
    block_.assign(block);
    loss_.evaluate(block.rows.labels(), block.first, block.count, block_.scores().data());
    add_validation_rows();
    const T* const weights = block_.weights().data();
    const T* const values = loss_.values();
    T* const gradients = loss_.gradients();
    sums_[At::kWeight] += add_elements(block_.weights());
    sums_[At::kLoss] +=
        vector_math::sum(block.count, [&](std::size_t i) { return weigh(weights[i], values[i]); });
    add_squared_gradients(block.count);
    scale_rows(block_.weights(), outputs_, gradients);
    scale_rows(block_.weights(), outputs_, loss_.curvatures());
    add_column_totals(loss_.curvatures(), block.count, std::span(sums_).subspan(At::kCurvatures));
    gradient_.add(block_.rows(), gradients);
  }

  PassSums finish() override { return {{context_.finish(gradient_)}, std::move(sums_)}; }

 private:
  void add_validation_rows() {
    using At = GradientLayout;
    for (const auto [row, weight] : block_.validation_rows()) {
      const T* const gradients = loss_.gradients() + row * outputs_;
      const T* const scores = block_.scores().data() + row * outputs_;
      sums_[At::kValidationWeight] += weight;
      sums_[At::kValidationRows] += 1.0;
      sums_[At::kValidationLoss] += weight * loss_.values()[row];
      sums_[At::kOverconfidence] += weight * vector_math::sum(outputs_, [&](std::size_t c) {
                                      return gradients[c] * scores[c];
                                    });
    }
  }

  // The noise of counts is measured in counts. Among rates, one event in a tiny exposure would
  // outweigh all other rows.
  void add_squared_gradients(std::size_t count) {
    const bool has_exposures = traits(context_.problem.loss).has_exposures;
    const T* const weights = block_.weights().data();
    const T* const gradients = loss_.gradients();
    sums_[GradientLayout::kSquaredGradient] += vector_math::sum(count, [&](std::size_t i) {
      const T weight = weights[i];
      const T gradient = gradients[i * outputs_];
      return (has_exposures ? weight : 1) * weigh(weight, gradient * gradient);
    });
  }

  PassContext context_;
  std::size_t outputs_ = context_.problem.size.outputs;
  ScoredBlock<T> block_{context_};
  BlockLoss<T> loss_ = context_.make_loss<T>();
  ColumnAccumulator<T> gradient_ = context_.make_accumulator<T>(outputs_);
  std::vector<double> sums_ = std::vector<double>(GradientLayout::kCurvatures + outputs_);
};

template <class T>
class DiagonalSummer final : public BlockSummer {
 public:
  explicit DiagonalSummer(const PassContext& context) : context_(context) {}

  void add(const LoadedBlock& block) override {
    block_.assign(block);
    loss_.evaluate(block.rows.labels(), block.first, block.count, block_.scores().data());
    weight_ += add_elements(block_.weights());
    scale_rows(block_.weights(), outputs_, loss_.curvatures());
    values_.add(block_.rows(), loss_.curvatures());
    block_.rows().square();
    squares_.add(block_.rows(), loss_.curvatures());
  }

  PassSums finish() override {
    return {{context_.finish(values_), context_.finish(squares_)}, {weight_}};
  }

 private:
  PassContext context_;
  std::size_t outputs_ = context_.problem.size.outputs;
  ScoredBlock<T> block_{context_};
  BlockLoss<T> loss_ = context_.make_loss<T>();
  ColumnAccumulator<T> values_ = context_.make_accumulator<T>(outputs_);
  ColumnAccumulator<T> squares_ = context_.make_accumulator<T>(outputs_);
  double weight_ = 0.0;
};

/// Computes the head of the Hessian. Only the scores have the precision T, because a head that was
/// rounded to floats might not be positive definite.
template <class T>
class HeadSummer final : public BlockSummer {
 public:
  explicit HeadSummer(const PassContext& context) : context_(context) {}

  void add(const LoadedBlock& block) override {
    block_.assign(block);
    scores_.assign(block_.scores().begin(), block_.scores().end());
    loss_.evaluate(block.rows.labels(), block.first, block.count, scores_.data());
    sums_[0] += add_elements(block_.weights());
    for (std::size_t i = 0; i < block.count; ++i) {
      if (block_.weights()[i] == 0) continue;
      loss_.hessian(i, block_.weights()[i], by_scores_.data());
      if (std::ranges::all_of(by_scores_, [](double entry) { return entry == 0.0; })) continue;
      const RowMatrix& rows = block.rows.matrix();
      is_dense_ ? add_to_product(rows, block.first + i) : add_pairs(rows, block.first + i);
    }
  }

  PassSums finish() override {
    if (is_dense_) multiply();
    const std::size_t block = by_scores_.size();
    for (std::size_t k = 0; k < block && is_dense_; ++k) {
      for (std::size_t a = 0; a < columns_; ++a) {
        const double* const line = products_.data() + (k * columns_ + a) * columns_;
        for (std::size_t b = 0; b <= a; ++b) head()[packed_index(a, b) * block + k] = line[b];
      }
    }
    return {{}, std::move(sums_)};
  }

 private:
  static constexpr std::size_t kRowsPerProduct = 64;

  /// A column of the head, and a row's value in it. Column 0 is the intercept.
  struct Entry {
    std::size_t column;
    std::size_t line;  ///< triangle_size(column)
    double value;
  };

  [[nodiscard]] double* head() { return sums_.data() + 1; }
  [[nodiscard]] double constant() const { return context_.problem.has_bias ? 1.0 : 0.0; }

  /// Visits the pairs of the row's own entries, which is fastest if it lacks most of the head.
  void add_pairs(const RowMatrix& rows, std::size_t row) {
    entries_.assign(1, {0, 0, constant()});
    rows.for_each_nonzero(row, [&](std::size_t index, float value) {
      if (index + 1 < columns_) entries_.push_back({index + 1, triangle_size(index + 1), value});
    });
    const std::size_t block = by_scores_.size();
    const double* const __restrict by_scores = by_scores_.data();
    double* const __restrict sums = head();
    for (std::size_t count = 1; const Entry a : entries_) {
      const std::span<const Entry> partners = std::span(entries_).first(count++);
      // The larger of these two is packed_index(), so the entries need not be sorted.
      const auto find_pair = [&](const Entry& b) {
        return std::max(a.line + b.column, b.line + a.column);
      };
      if (block == 1) {
        const double factor = a.value * by_scores[0];
        for (const Entry& b : partners) sums[find_pair(b)] += factor * b.value;
        continue;
      }
      for (const Entry& b : partners) {
        double* const pair = sums + find_pair(b) * block;
        for (std::size_t k = 0; k < block; ++k) pair[k] += a.value * b.value * by_scores[k];
      }
    }
  }

  /// Collects the row for a product of the head's columns with copies that its Hessian scales.
  void add_to_product(const RowMatrix& rows, std::size_t row) {
    double* const __restrict x = values_.data() + collected_ * columns_;
    std::fill_n(x, columns_, 0.0);
    x[0] = constant();
    if (rows.is_dense()) {
      std::copy_n(rows.values(row).data(), std::min(columns_ - 1, rows.dense_columns()), x + 1);
    } else {
      rows.for_each_nonzero(row, [&](std::size_t index, float value) {
        if (index + 1 < columns_) x[index + 1] = value;
      });
    }
    double* __restrict out = scaled_.data() + collected_ * by_scores_.size() * columns_;
    for (const double entry : by_scores_) {
      for (std::size_t a = 0; a < columns_; ++a) out[a] = entry * x[a];
      out += columns_;
    }
    if (++collected_ == kRowsPerProduct) multiply();
  }

  void multiply() {
    get_kernels(context_.resources.instruction_set)
        .dense.doubles.add_transposed({values_.data(), std::exchange(collected_, 0), columns_},
                                      scaled_.data(), by_scores_.size() * columns_,
                                      products_.data());
  }

  // Fixed after construction.
  PassContext context_;
  std::size_t columns_ = context_.request.hessian.head_columns;
  bool is_dense_ = context_.problem.size.is_dense();
  // The present block and row.
  ScoredBlock<T> block_{context_};
  std::vector<double> scores_;
  BlockLoss<double> loss_ = context_.make_loss<double>(/*has_hessians=*/true);
  std::vector<double> by_scores_ =
      std::vector<double>(triangle_size(context_.problem.size.outputs));
  std::vector<Entry> entries_;
  // For dense rows, the collected rows (rows, columns), their scaled copies (rows, block, columns),
  // and the sum of the products (block, columns, columns).
  std::size_t collected_ = 0;
  std::vector<double> values_ = std::vector<double>(is_dense_ ? kRowsPerProduct * columns_ : 0);
  std::vector<double> scaled_ = std::vector<double>(values_.size() * by_scores_.size());
  std::vector<double> products_ = std::vector<double>(scaled_.size() / kRowsPerProduct * columns_);
  /// The weight, and then the head.
  std::vector<double> sums_ =
      std::vector<double>(1 + count_head_sums(columns_, context_.problem.size.outputs));
};

template <class T>
class CovarianceSummer final : public BlockSummer {
 public:
  explicit CovarianceSummer(const PassContext& context) : context_(context) {}

  void add(const LoadedBlock& block) override {
    load_weights(block, context_.problem, weights_);
    weight_ += add_elements(weights_);
    projections_.resize(block.count * rank_);
    rows_.assign(block.rows.matrix(), block.first, block.count);
    rows_.score(context_.request.directions.view<T>().data(), no_offsets_, projections_.data());
    scale_rows(weights_, rank_, projections_.data());
    products_.add(rows_, projections_.data());
    values_.add(rows_, weights_.data());
    rows_.square();
    squares_.add(rows_, weights_.data());
  }

  PassSums finish() override {
    return {{context_.finish(products_), context_.finish(values_), context_.finish(squares_)},
            {weight_}};
  }

 private:
  // Fixed after construction.
  PassContext context_;
  std::size_t rank_ = context_.request.directions.size() / context_.problem.size.features;
  std::vector<T> no_offsets_ = std::vector<T>(rank_);
  // The present block.
  RowBlock<T> rows_{context_.resources.instruction_set};
  std::vector<T> weights_;
  std::vector<T> projections_;
  // The sums.
  ColumnAccumulator<T> products_ = context_.make_accumulator<T>(rank_);
  ColumnAccumulator<T> values_ = context_.make_accumulator<T>(1);
  ColumnAccumulator<T> squares_ = context_.make_accumulator<T>(1);
  double weight_ = 0.0;
};

template <class T>
class ResidualSummer final : public BlockSummer {
 public:
  explicit ResidualSummer(const PassContext& context) : context_(context) {}

  void add(const LoadedBlock& block) override {
    block_.assign(block);
    loss_.evaluate(block.rows.labels(), block.first, block.count, block_.scores().data());
    if (context_.request.function.validation == Validation::kNone) {
      for (std::size_t row = 0; row < block.count; ++row) add_row(row, block_.weights()[row]);
    }
    for (const auto [row, weight] : block_.validation_rows()) add_row(row, weight);
  }

  PassSums finish() override { return {{}, std::move(bins_)}; }

 private:
  void add_row(std::size_t row, double weight) {
    const double position = ResidualLayout::to_bin(block_.scores()[row] - loss_.targets()[row]);
    const auto bin = static_cast<std::size_t>(position);
    const double upper_share = position - static_cast<double>(bin);
    bins_[bin] += weight * (1.0 - upper_share);
    bins_[bin + 1] += weight * upper_share;
  }

  PassContext context_;
  ScoredBlock<T> block_{context_};
  BlockLoss<T> loss_ = context_.make_loss<T>();
  std::vector<double> bins_ = std::vector<double>(ResidualLayout::kCount);
};

class CensusSummer final : public BlockSummer {
 public:
  explicit CensusSummer(const ProblemSize& size) : size_(size) {}

  void add(const LoadedBlock& block) override {
    add_to_census(block.rows, {block.first, block.first + block.count}, size_, sums_.data());
  }

  PassSums finish() override { return {{}, std::move(sums_)}; }

 private:
  ProblemSize size_;
  std::vector<double> sums_ = std::vector<double>(count_census_sums(size_));
};

template <class T>
std::unique_ptr<BlockSummer> make_summer_in(Sweep sweep, const PassContext& context) {
  switch (sweep) {
    case Sweep::kGradient:
      return std::make_unique<GradientSummer<T>>(context);
    case Sweep::kDiagonal:
      return std::make_unique<DiagonalSummer<T>>(context);
    case Sweep::kHead:
      return std::make_unique<HeadSummer<T>>(context);
    case Sweep::kCovariance:
      return std::make_unique<CovarianceSummer<T>>(context);
    case Sweep::kResiduals:
      return std::make_unique<ResidualSummer<T>>(context);
    case Sweep::kCensus:
      return std::make_unique<CensusSummer>(context.problem.size);
  }
  std::unreachable();
}

}  // namespace

std::unique_ptr<BlockSummer> make_summer(Sweep sweep, const PassRequest& request,
                                         const Problem& problem, const PassResources& resources) {
  const PassContext context{request, problem, resources};
  return request.computes_in_floats ? make_summer_in<float>(sweep, context)
                                    : make_summer_in<double>(sweep, context);
}

}  // namespace hogwild::sgd
