// Turns the sums of a pass over the rows into the mean loss and its derivatives.
//
// The Hessian is H = mean(ℓ″·x·xᵀ), where ℓ″ is the second derivative of a row's loss by its score,
// and the row x starts with a 1 for the intercept b. With many features, H is too large to store.
// So only the head, the intercepts and the weights of the most frequent features, gets a dense
// matrix. Each other weight j is in the tail, and gets two entries: its diagonal H_jj =
// mean(ℓ″·x_j²), and its coupling with the intercept, H_jb = mean(ℓ″·x_j). Centring the column j
// removes that coupling, so that the solver can treat the tail as a diagonal matrix.
//
// For example, let ℓ″ be 1, and let x_j be 1 in a fifth of the rows and 0 in the others. Then H_bb
// is 1, and both H_jj and H_jb are 0.2. The centre of the column is H_jb/H_bb = 0.2, and its
// diagonal after centring is 0.2 − 0.2² = 0.16. These are the column's mean and variance.

#include "sgd/refinement/methods/mean_loss.hpp"

#include <numeric>
#include <utility>

#include "sgd/refinement/methods/laplace_prior.hpp"
#include "sgd/refinement/methods/temperature.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/refinement/passes/tall_problem.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the factor that turns weighted sums into means, or 0 if the sums have no rows.
double to_mean_factor(double total_sample_weight) {
  return total_sample_weight == 0.0 ? 0.0 : 1.0 / total_sample_weight;
}

/// The positions of the fields of a WeightSums among the sums of a sweep over tiles.
struct WeightSumsLayout {
  enum : std::uint8_t { kSquaredNorm, kL1Norm, kSlope, kExcess, kCount };

  static WeightSums read(std::span<const double> sums) {
    return {.squared_norm = sums[kSquaredNorm],
            .l1_norm = sums[kL1Norm],
            .slope = sums[kSlope],
            .excess = sums[kExcess]};
  }
};

/// Adds `count` weights `w` and their gradient `g` to `sums`, which has the WeightSumsLayout.
/// Computes in doubles, because a line search compares nearly equal objectives.
/// The L1 term applies to the weights of the model, which are w[i]·scale(i).
template <class T>
void add_weight_sums(const T* w, const T* g, std::size_t count, double l1, const auto& scale,
                     double* sums) {
  using At = WeightSumsLayout;
  sums[At::kSquaredNorm] +=
      vector_math::sum(count, [&](std::size_t i) { return double{w[i]} * w[i]; });
  sums[At::kSlope] += vector_math::sum(count, [&](std::size_t i) { return double{w[i]} * g[i]; });
  sums[At::kExcess] += vector_math::sum(count, [&](std::size_t i) {
    const double excess = std::max(0.0, std::abs(double{g[i]}) - l1 * scale(i));
    return excess * excess;
  });
  if (l1 > 0.0) {
    sums[At::kL1Norm] +=
        vector_math::sum(count, [&](std::size_t i) { return std::abs(double{w[i]}) * scale(i); });
  }
}

/// Returns `factor` times `totals`.
Array<float> scale_to_floats(const PassVector& totals, double factor, const ParameterTiles& tiles) {
  Array<float> means = tiles.take_vector<float>();
  const PassVector floats = totals.convert(/*to_floats=*/true);
  tiles.for_each([&](ParameterTile tile) {
    tile.of(means.data()) = static_cast<float>(factor) * tile.of(floats.view<float>().data());
  });
  return means;
}

/// Returns operation(element, factor) for each element of `vector`, in its precision.
PassVector apply_factors(const PassVector& vector, const Eigen::VectorXd& factors,
                         const auto& operation, const ParameterTiles& tiles) {
  return vector.visit([&]<class T>(std::span<const T> values) {
    Array<T> result = tiles.take_vector<T>();
    tiles.for_each([&](ParameterTile tile) {
      for (std::size_t i = tile.first; i < tile.first + tile.size; ++i) {
        result[i] = static_cast<T>(operation(values[i], factors.data()[i]));
      }
    });
    return PassVector(std::move(result));
  });
}

/// Converts the tail of `hessian` to centred columns. `intercept_entries` has the entry H_jb for
/// each weight j and its intercept b. The result is
///
///     centre_j = H_jb/H_bb,   diagonal_j = H_jj − H_jb²/H_bb
///
/// The many rare features together move the mean score, as the intercept does. A diagonal would
/// miss that largest direction of the Hessian, unless the columns are centred.
void centre_tail(Array<float> intercept_entries, std::size_t outputs, const ParameterTiles& tiles,
                 LossHessian& hessian) {
  std::vector<float> by_output(outputs);
  for (std::size_t c = 0; c < outputs; ++c) {
    by_output[c] = std::isnormal(hessian.diagonal[c]) ? 1.0F / hessian.diagonal[c] : 0.0F;
  }
  std::vector<float> inverses;  // 1/H_bb, for each weight of a tile.
  tiles.spread(by_output, inverses);

  hessian.centres = std::move(intercept_entries);  // Each H_jb becomes centre_j in place.
  std::fill_n(hessian.centres.data(), hessian.tail, 0.0F);
  tiles.for_each([&](ParameterTile tile) {
    const auto inverse = tiles.align(tile).of(inverses.data());
    auto centres = tile.of(hessian.centres.data());
    auto diagonal = tile.of(hessian.diagonal.data());
    diagonal = (diagonal - centres * inverse * centres).max(0.0F);
    centres *= inverse;
  });
}

/// Returns the dense Hessian of the leading `columns`, times `row_factor`, from the `totals` of a
/// PassKind::kCurvature. The column a has the parameters from a·outputs on.
Eigen::MatrixXd unpack_hessian_head(const PassSums& totals, std::size_t columns,
                                    std::size_t outputs, double row_factor) {
  using At = CurvatureLayout;
  const double factor = row_factor * to_mean_factor(totals.scalars[At::kHeadWeight]);
  const std::size_t size = columns * outputs;
  Eigen::MatrixXd head(size, size);

  // Fill the matrix in the order of its memory, which is the fastest.
  double* next = head.data();
  for (std::size_t a = 0; a < columns; ++a) {
    for (std::size_t c = 0; c < outputs; ++c, next += size) {
      for (std::size_t d = 0; d < outputs; ++d) {
        const double* const sums = &totals.scalars[At::kHead + packed_index(c, d)];
        for (std::size_t b = 0; b < columns; ++b) {
          next[b * outputs + d] = factor * sums[packed_index(a, b) * triangle_size(outputs)];
        }
      }
    }
  }
  return head;
}

/// Returns true if only a large number of copies could change the choice of λ. Sample weights may
/// be counts, which a sample of the rows cannot establish.
bool may_sample_census(const Problem& problem) {
  return is_tall(problem.size) && problem.mean_weight == 1.0 && !problem.sampling.is_downsampled;
}

/// Returns true if the census of a `sample` shows at most about four copies of each row. If a row
/// has k copies, a sixteenth of the rows has about 1 + (k − 1)/32 copies of each of its rows.
/// Test: test_a_tall_file_of_copies_gets_the_penalty_of_its_distinct_rows.
bool has_few_copies(const Census& sample, const ProblemSize& size) {
  constexpr double kMaxSampledCopies = 1.1;
  const auto sampled_rows = static_cast<double>(count_census_sample_rows(size));
  return !sample.has_frequencies &&
         kMaxSampledCopies * sample.effective_sample_size >= sampled_rows;
}

}  // namespace

void LossHessian::rescale(const Eigen::VectorXd& factors) {
  const Eigen::VectorXd leading = factors.head(head.rows());
  head = leading.asDiagonal() * head * leading.asDiagonal();
  for (std::size_t i = 0; i < diagonal.size(); ++i) {
    const auto factor = static_cast<float>(factors.data()[i]);
    diagonal[i] *= factor * factor;
    centres[i] *= factor;
  }
}

Eigen::VectorXd to_eigen(const PassVector& vector) {
  Eigen::VectorXd result(vector.size());
  vector.visit([&](auto values) { std::ranges::copy(values, result.data()); });
  return result;
}

PassVector MeanLoss::from_model(PassVector parameters) const {
  if (scales_.size() == 0) return parameters;
  return apply_factors(parameters, scales_, std::divides(), tiles_);
}

PassVector MeanLoss::to_model(PassVector parameters) const {
  if (scales_.size() == 0) return parameters;
  return apply_factors(parameters, scales_, std::multiplies(), tiles_);
}

LossPoint MeanLoss::rescale(LossPoint point, const Eigen::VectorXd& factors) const {
  point.parameters = apply_factors(point.parameters, factors, std::divides(), tiles_);
  point.gradient = apply_factors(point.gradient, factors, std::multiplies(), tiles_);

  const auto sums = point.parameters.visit([&]<class T>(std::span<const T> parameters) {
    return tiles_.sum(WeightSumsLayout::kCount, [&](ParameterTile tile, double* tile_sums) {
      if (!tile.has_weights()) return;
      const auto tile_scale = [&](std::size_t i) { return scale(tile.first + i); };
      add_weight_sums(&parameters[tile.first], &point.gradient.view<T>()[tile.first], tile.size,
                      problem_.l1, tile_scale, tile_sums);
    });
  });
  point.weights = WeightSumsLayout::read(sums);
  return point;
}

PassSums MeanLoss::run_pass(PassKind kind) {
  request_.kind = kind;
  PassSums totals = sum_(request_);
  ++passes_;
  return totals;
}

PassSums MeanLoss::run_pass(PassKind kind, const PassVector& parameters) {
  request_.parameters = to_model(parameters);
  return run_pass(kind);
}

void MeanLoss::include_prior() {
  std::shared_ptr<const LaplacePrior> prior = problem_.prior;
  if (prior && !prior->is_measured) {
    // The earlier model has no stored curvature, so measure the new rows at its weights instead.
    LaplacePrior estimate = *prior;
    const PassVector origin =
        to_pass_vector(estimate.origin).convert(request_.parameters.has_floats());
    const LossPoint point = evaluate(origin);
    estimate.assume_similar_to(point, compute_hessian(origin));
    prior = std::make_shared<const LaplacePrior>(std::move(estimate));
  }
  prior_ = std::move(prior);
}

// Sets the gradient of `point` to factor·totals. In a run with --init, `prior_` stands in for the
// rows that the initial model was trained on, and their gradient and loss are averaged in. The same
// sweep computes point.weights, the sums such as ‖w‖² that the penalty needs.
template <class T>
void MeanLoss::set_gradient(std::span<const T> totals, double factor, LossPoint& point) const {
  const std::span<const T> parameters = point.parameters.view<T>();
  Array<T> gradient = tiles_.take_vector<T>();
  if (prior_) {
    prior_->compute_gradient(parameters, gradient.span(), problem_, point);
    factor *= problem_.new_share;
  }

  const auto sums =
      tiles_.sum(WeightSumsLayout::kCount, [&](ParameterTile tile, double* tile_sums) {
        const auto new_part = static_cast<T>(factor) * tile.of(totals.data());
        if (prior_) {
          tile.of(gradient.data()) += new_part;
        } else {
          tile.of(gradient.data()) = new_part;
        }
        if (tile.has_weights()) {
          add_weight_sums(
              &parameters[tile.first], &gradient[tile.first], tile.size, problem_.l1,
              [](std::size_t) { return 1.0; }, tile_sums);
        }
      });

  point.weights = WeightSumsLayout::read(sums);
  point.gradient = PassVector(std::move(gradient));
}

// Makes one pass over all rows, and returns the mean loss and its gradient at `parameters`. ℓ′ and
// ℓ″ are the derivatives of a row's loss by its score.
LossPoint MeanLoss::evaluate(PassVector parameters) {
  using At = GradientLayout;
  const PassSums totals = run_pass(PassKind::kGradient, parameters);

  // Turn the sums into means; `mean_factor` is 0 if there are no training rows. The solver's
  // `parameters` are weight/scale, but the pass works on the model's weights, which run_pass() has
  // stored in request_.parameters.
  const std::vector<double>& sums = totals.scalars;
  const double mean_factor = row_factor_ * to_mean_factor(sums[At::kWeight]);
  LossPoint point{
      .parameters = request_.parameters,
      .loss = mean_factor * sums[At::kLoss],
      .mean_squared_gradient = mean_factor * sums[At::kSquaredGradient],
      .mean_curvatures =
          mean_factor *
          Eigen::VectorXd::Map(&sums[At::kCurvatures], static_cast<Eigen::Index>(size_.outputs)),
      .validation_loss = to_mean_factor(sums[At::kValidationWeight]) * sums[At::kValidationLoss],
      .is_overconfident = sums[At::kOverconfidence] > 0.0,
      .validation_rows = mean_factor > 0.0 ? sums[At::kValidationRows] : 0.0};

  if (function().tries_score_factors && point.validation_rows > 0.0) {
    const ScaledLoss best = choose_score_factor(sums, problem_);
    point.score_factor = best.score_factor;
    point.validation_loss = best.loss;
  }

  // For a loss of counts, the choice of λ estimates the noise as mean(ℓ′²)/mean(ℓ″). That is too
  // low if the model has fitted the largest counts. The deviance, 2·loss, is another estimate, but
  // is too low for rare events. So raise mean(ℓ′²) until the ratio is at least the deviance.
  if (traits(problem_.loss).has_log_link()) {
    point.mean_squared_gradient =
        std::max(point.mean_squared_gradient, 2.0 * point.loss * point.mean_curvatures[0]);
  }

  totals.vectors.front().visit([&](auto gradient) { set_gradient(gradient, mean_factor, point); });

  // Convert the point from the model's weights back to the solver's parameters.
  return scales_.size() == 0 ? point : rescale(std::move(point), scales_);
}

// Estimates the Hessian of the mean loss in one pass, from samples of the rows.
LossHessian MeanLoss::compute_hessian(const PassVector& parameters) {
  PassSums totals = run_pass(PassKind::kCurvature, parameters);
  PassVector& intercept_sums = totals.vectors[0];       // Σ ℓ″·x
  const PassVector& diagonal_sums = totals.vectors[1];  // Σ ℓ″·x²
  const double diagonal_factor =
      row_factor_ * to_mean_factor(totals.scalars[CurvatureLayout::kDiagonalWeight]);

  // The leading parameters, or head, get a dense matrix.
  const std::size_t outputs = size_.outputs;
  const std::size_t head_size = request_.hessian.head_columns * outputs;
  LossHessian hessian{
      .head = unpack_hessian_head(totals, request_.hessian.head_columns, outputs, row_factor_),
      .tail = std::max(outputs, head_size)};

  // The head comes from a smaller sample than the diagonal, and may have missed a rare feature.
  // Correct only such gross errors: mixing the two samples everywhere would add noise that hides
  // the small difference between two similar columns.
  for (Eigen::Index i = 0; i < hessian.head.rows(); ++i) {
    const double diagonal = diagonal_factor * diagonal_sums[static_cast<std::size_t>(i)];
    if (diagonal > 2.0 * hessian.head(i, i)) hessian.head(i, i) = diagonal;
  }

  // The other parameters, or tail, get their diagonal and their coupling with the intercepts.
  const bool has_tail = head_size < size_.parameters();
  Array<float> intercept_entries{};
  if (has_tail) {
    intercept_entries = scale_to_floats(intercept_sums, diagonal_factor, tiles_);
    intercept_sums = {};  // Frees its memory for the next vector.
    hessian.diagonal = scale_to_floats(diagonal_sums, diagonal_factor, tiles_);
  }

  // Add the earlier rows of a run with --init. Then centre the columns of the tail, which removes
  // their coupling with the intercepts, and convert to the parameters weight/scale.
  if (prior_) prior_->mix_into(hessian, intercept_entries.span(), problem_);
  if (has_tail) centre_tail(std::move(intercept_entries), outputs, tiles_, hessian);
  if (scales_.size() > 0) hessian.rescale(scales_);
  return hessian;
}

// Returns a smoothed median: the mean position, in a histogram of the residuals, of the rows
// between the quantiles 0.45 and 0.55. The plain median would jump across empty bins. The Huber
// width would then have several fixed points, and the result would depend on the starting model.
std::optional<double> MeanLoss::find_median_residual(const PassVector& parameters) {
  const std::vector<double> bins = run_pass(PassKind::kResiduals, parameters).scalars;
  const double total = std::accumulate(bins.begin(), bins.end(), 0.0);
  if (!(total > 0.0)) return std::nullopt;

  // The band around the median is a heuristic: a wider band is steadier, but more biased.
  const double low = 0.45 * total;
  const double high = 0.55 * total;
  double below = 0.0;
  double position_sum = 0.0;
  for (std::size_t i = 0; i < bins.size(); ++i) {
    const double rows_in_range =
        std::clamp(below + bins[i], low, high) - std::clamp(below, low, high);
    position_sum += rows_in_range * static_cast<double>(i);
    below += bins[i];
  }
  return ResidualLayout::to_residual(position_sum / (high - low));
}

// Returns the means of x, x² and directions·x·xᵀ over one of two samples of the rows.
//
// The solver's parameters are weight/scale, so its x is a row times the features' scales. A pass
// sees only unscaled rows, so this function scales the pass's input and its results.
ColumnMoments MeanLoss::measure_columns(const Eigen::MatrixXd& directions, bool is_second_sample) {
  const auto outputs = static_cast<Eigen::Index>(size_.outputs);
  const auto scale = [&](Eigen::Index feature) {
    // Take the scale of the feature's first weight. The intercepts precede all weights.
    return scales_.size() > 0 ? scales_[(feature + 1) * outputs] : 1.0;
  };

  Eigen::MatrixXd scaled = directions;
  for (Eigen::Index j = 0; j < scaled.cols(); ++j) scaled.col(j) *= scale(j);
  request_.directions = to_pass_vector(scaled.reshaped()).convert(request_.parameters.has_floats());
  request_.is_second_sample = is_second_sample;
  const PassSums totals = run_pass(PassKind::kCovariance);
  request_.directions = {};

  // Divide by the total sample weight, and skip the leading sums, which belong to the intercept.
  const auto to_means = [&](const PassVector& sums, Eigen::Index count) -> Eigen::VectorXd {
    return to_mean_factor(totals.scalars.front()) * to_eigen(sums).tail(count);
  };
  ColumnMoments moments{.values = to_means(totals.vectors[1], directions.cols()),
                        .squares = to_means(totals.vectors[2], directions.cols()),
                        .products = to_means(totals.vectors[0], directions.size())
                                        .reshaped(directions.rows(), directions.cols())};

  for (Eigen::Index j = 0; j < directions.cols(); ++j) {
    moments.values[j] *= scale(j);
    moments.squares[j] *= scale(j) * scale(j);
    moments.products.col(j) *= scale(j);
  }
  return moments;
}

Census MeanLoss::take_census() {
  const auto count_rows = [&](bool is_sampled) {
    request_.is_second_sample = is_sampled;
    const PassSums totals = run_pass(PassKind::kCensus);
    request_.is_second_sample = false;  // It would also move the sample of later Hessians.
    return read_census(totals.scalars, size_);
  };

  // A sample that settles the number of observations also shows whether they have repeats.
  // Test: test_a_tall_problem_with_one_category_reaches_its_minimum.
  const auto rows = static_cast<double>(size_.rows);
  const bool is_sampled = may_sample_census(problem_);
  Census census = count_rows(is_sampled);
  if (is_sampled && has_few_copies(census, size_)) {
    census.effective_sample_size = rows;
  } else if (is_sampled) {
    census = count_rows(/*is_sampled=*/false);
  }

  // The census may take whole sample weights for frequencies. But an exposure may have any unit,
  // and so does not count observations.
  if (traits(problem_.loss).has_exposures) {
    census.effective_sample_size = std::min(census.effective_sample_size, rows);
  }

  // The dispersion assumes that sample weights which depend on the class add no evidence. True
  // counts do, so their factor is cancelled. Otherwise the weights are not frequencies after all.
  const ClassSampling& sampling = problem_.sampling;
  if (census.has_frequencies && sampling.dispersion_factor != 1.0) {
    census.effective_sample_size =
        sampling.may_have_counts ? census.effective_sample_size * sampling.dispersion_factor : rows;
  }

  if (prior_) census.effective_sample_size *= 1.0 + prior_->rows / rows;
  return census;
}

}  // namespace hogwild::sgd
