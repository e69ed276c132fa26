#include "sgd/job/update/hessian_pooling.hpp"

#include <Eigen/Core>
#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "sgd/job/earlier_rows.hpp"
#include "sgd/job/update/broken_relations.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/term_layout.hpp"
#include "sgd/refinement/passes/column_powers.hpp"
#include "sgd/refinement/passes/pass_layout.hpp"
#include "sgd/rows/training/value_sketch.hpp"

namespace hogwild::sgd {
namespace {

/// A sum over rows is stored only if it has three of them. The margin allows for unequal rows.
constexpr double kMinPooledRows = 2.5;

/// The pool that a feature joins if it is hidden: its kind, term and lane. Hashed features share a
/// pool, and so do all features of a model without a recipe.
using PoolKey = std::tuple<FeatureOrigin::Kind, std::uint32_t, std::uint8_t>;

/// A feature in the head. Its *deviation* is its difference from `centre`, in the units of the
/// input. A *mass* is a contribution to the Hessian's diagonal entry for that deviation.
struct HeadFeature {
  Eigen::Index column = 0;  ///< Column 0 is the intercept.
  PoolKey pool{};
  double scale = 1.0;     ///< See RunConstants::total_scale().
  double centre = 0.0;    ///< The median, in the units of the run. It is 0 without an intercept.
  double rows = 0.0;      ///< An estimate of the number of rows with a deviation.
  double mass = 0.0;      ///< The mass of all rows.
  double row_mass = 0.0;  ///< The mass of a typical row, where large rows count more.
  double max_row_mass = 0.0;  ///< An upper bound for the mass of any new row.
  bool is_dominated = false;  ///< True if a single row has nearly all of the mass.
  /// True if the feature marks a set of rows, as a category or a word does, and is no measurement.
  bool is_discrete = false;
  bool is_slope = false;  ///< True for a cell of a cross with a number, whose value is that number.
};

/// A linear combination of the columns of the head, as pairs of a column and its coefficient.
using Combination = std::vector<std::pair<Eigen::Index, double>>;

/// Adds the deviation of `feature` to `combination`.
void add_deviation(const HeadFeature& feature, Combination& combination) {
  combination.emplace_back(feature.column, 1.0 / feature.scale);
  combination.emplace_back(0, -feature.centre / feature.scale);
}

Combination to_deviation(const HeadFeature& feature) {
  Combination combination;
  add_deviation(feature, combination);
  return combination;
}

/// Returns aᵀ·gram·b.
double multiply(const Combination& a, const Eigen::MatrixXd& gram, const Combination& b) {
  double sum = 0.0;
  for (const auto& [i, left] : a) {
    for (const auto& [j, right] : b) sum += left * gram(i, j) * right;
  }
  return sum;
}

// ── Describing the features ──

/// Sets the centre, the rows and `is_discrete` of `feature` from the `sketch` of its values.
void describe_values(const RunSpec& spec, ValueSketch sketch, HeadFeature& feature) {
  if (sketch.empty()) sketch.push_back({0.0, 1.0});  // The sample has missed a rare feature.
  const double mean = spec.constants.subtracted_mean(static_cast<std::size_t>(feature.column - 1));
  const double median = find_weighted_median(sketch);
  const double centre = spec.settings.bias ? median : mean;
  feature.centre = (centre - mean) * feature.scale;

  std::size_t value_count = 0;
  for (std::size_t i = 0; i < sketch.size(); ++i) {
    if (sketch[i].value != centre) feature.rows += sketch[i].weight * spec.constants.profile.rows;
    if (i == 0 || sketch[i].value != sketch[i - 1].value) ++value_count;
  }
  feature.is_discrete = value_count <= 2;
}

/// Sets the pool and the flags that depend on the meaning of `feature` in a table.
void describe_origin(const TermLayout& layout, std::uint32_t id, HeadFeature& feature) {
  using Kind = FeatureOrigin::Kind;
  const FeatureOrigin origin = layout.locate(id);
  feature.pool = {origin.kind, origin.term, origin.lane};
  if (origin.kind != Kind::kNumber) feature.is_discrete = origin.kind != Kind::kPart;

  const auto is_its_slope = [&](const CrossTable& table) {
    return table.features.term == origin.term &&
           std::ranges::any_of(table.sides, &TableSide::is_slope);
  };
  feature.is_slope =
      origin.kind == Kind::kCell && std::ranges::any_of(layout.tables(), is_its_slope);
}

/// Sets the row mass and `is_dominated` of `feature`. `factor` converts the sums of the run's own
/// rows to the units of the head, which may also cover the rows of an --init model.
void describe_masses(const ColumnPowers& powers, double factor, HeadFeature& feature) {
  // Of two rows, the larger then has over 8/9 of the mass.
  constexpr double kMinEffectiveRows = 1.25;
  // The earlier rows hide a new row only if they have this many times its mass.
  constexpr double kMinEarlierRows = 1.5;

  const double unit = factor / (feature.scale * feature.scale);
  const double sum = powers.sum_masses(feature.centre);
  const double squares = powers.sum_squared_masses(feature.centre);
  const double new_mass = unit * sum;
  feature.row_mass = feature.mass / std::max(1.0, feature.rows);
  feature.max_row_mass = unit * std::sqrt(std::max(0.0, squares));

  // Without new rows, a centred feature has only rounding errors as its sums.
  if (squares > 0.0 && new_mass > 1e-6 * feature.mass) {
    const double effective_rows = std::max(1.0, sum * sum / squares);  // Kish's formula
    feature.row_mass = std::max(feature.row_mass, new_mass / effective_rows);
    feature.is_dominated =
        effective_rows < kMinEffectiveRows && feature.mass - new_mass < kMinEarlierRows * new_mass;
  }

  // Only the profile can show that the rows of an --init model have the feature once.
  if (feature.mass - new_mass > 1e-6 * feature.mass && feature.rows < 1.5) {
    feature.is_dominated = true;
  }
}

/// Returns the share of the run's own rows in the head, which may also cover those of --init.
double find_new_share(const RunSpec& spec) { return spec.initial ? compute_new_share(spec) : 1.0; }

/// Returns the factor that converts `curvature_sums` to the units of the head.
double find_head_factor(const RunSpec& spec, std::span<const double> curvature_sums) {
  const double sampled_weight = curvature_sums[CurvatureLayout::kHeadWeight];
  return sampled_weight > 0.0 ? find_new_share(spec) / sampled_weight : 0.0;
}

/// Returns the features of the head `gram` that have any mass.
std::vector<HeadFeature> list_head_features(const RunSpec& spec, const Eigen::MatrixXd& gram,
                                            std::span<const double> curvature_sums) {
  const DataProfile& profile = spec.constants.profile;
  const auto columns = static_cast<std::size_t>(gram.rows());
  const auto powers = curvature_sums.last(columns * ColumnPowers::kCount);
  const double factor = find_head_factor(spec, curvature_sums);
  std::optional<TermLayout> layout;
  if (spec.recipe) layout.emplace(*spec.recipe);

  std::vector<HeadFeature> features;
  std::size_t next_value = 0;  // The sketches lie one after the other in the profile.
  for (std::size_t j = 0; j + 1 < columns; ++j) {
    ValueSketch sketch(j < profile.sizes.size() ? profile.sizes[j] : 0);
    for (WeightedValue& entry : sketch) {
      entry = {profile.values[next_value], profile.shares[next_value]};
      ++next_value;
    }

    HeadFeature feature{.column = static_cast<Eigen::Index>(j + 1),
                        .scale = spec.constants.total_scale(j)};
    describe_values(spec, std::move(sketch), feature);
    if (layout) describe_origin(*layout, spec.constants.feature_ids[j], feature);
    const Combination deviation = to_deviation(feature);
    feature.mass = multiply(deviation, gram, deviation);

    // A constant column has only rounding errors as its mass.
    const double squared_value = gram(feature.column, feature.column);
    if (feature.mass * feature.scale * feature.scale <= 1e-12 * squared_value) continue;
    describe_masses(ColumnPowers(powers, j + 1), factor, feature);
    features.push_back(feature);
  }
  return features;
}

// ── Choosing what to hide ──

/// The combinations of columns whose entries are stored unchanged, as an incremental Cholesky
/// factorization of their Gram matrix. The *residual* of another combination is what remains of it
/// after a regression on these.
class KeptSpan {
 public:
  /// A combination and its regression on the span. It is valid until the span grows.
  struct Projection {
    Combination combination{};
    Eigen::VectorXd coordinates{};  ///< In an orthonormal basis of the span.
    double residual = 0.0;          ///< The mass of the residual.
  };

  /// Starts with the intercept. `gram` must outlive this object. `secrets` are the combinations
  /// that a single row dominates.
  KeptSpan(const Eigen::MatrixXd& gram, const std::vector<Combination>& secrets) : gram_(gram) {
    for (const Combination& secret : secrets) secrets_.push_back(project(secret));
    if (gram(0, 0) > 0.0) add(project({{0, 1.0}}));
  }

  [[nodiscard]] Eigen::Index rank() const { return std::ssize(kept_); }

  /// Regresses `combination` on the span, by forward substitution.
  [[nodiscard]] Projection project(Combination combination) const {
    Projection result{.combination = std::move(combination),
                      .coordinates = Eigen::VectorXd(rank())};
    for (Eigen::Index k = 0; k < rank(); ++k) {
      result.coordinates[k] = find_coordinate(result, kept_[static_cast<std::size_t>(k)]);
    }
    result.residual =
        multiply(result.combination, gram_, result.combination) - result.coordinates.squaredNorm();
    return result;
  }

  /// Returns true if keeping `candidate` would explain nearly all that is still unknown of some
  /// secret. REQUIRES: its residual has a positive mass.
  [[nodiscard]] bool would_reveal_secret(const Projection& candidate) const {
    constexpr double kMaxExplainedShare = 0.9;
    return std::ranges::any_of(secrets_, [&](const Projection& secret) {
      const double explained = std::pow(find_coordinate(secret, candidate), 2);
      return secret.residual > 0.0 && explained > kMaxExplainedShare * secret.residual;
    });
  }

  /// Keeps `candidate`. REQUIRES: its residual has a positive mass.
  void add(Projection candidate) {
    if (rank() == gram_.rows()) return;  // Only rounding errors can leave a residual now.
    for (Projection& secret : secrets_) {
      const double coordinate = find_coordinate(secret, candidate);
      secret.coordinates.conservativeResize(rank() + 1);
      secret.coordinates[rank()] = coordinate;
      secret.residual -= coordinate * coordinate;
    }
    kept_.push_back(std::move(candidate));
  }

 private:
  /// Returns the product of `x` with the residual of `axis`, scaled to the mass 1.
  /// REQUIRES: `x` has at least the coordinates that `axis` has.
  [[nodiscard]] double find_coordinate(const Projection& x, const Projection& axis) const {
    const double explained = axis.coordinates.dot(x.coordinates.head(axis.coordinates.size()));
    return (multiply(axis.combination, gram_, x.combination) - explained) /
           std::sqrt(axis.residual);
  }

  const Eigen::MatrixXd& gram_;
  std::vector<Projection> kept_;  ///< Each is projected on the earlier ones.
  std::vector<Projection> secrets_;
};

/// Returns true if a `residual` is only a rounding error beside the mass of a row.
bool is_redundant(double residual, double row_mass) { return residual < 1e-6 * row_mass; }

/// The features with one PoolKey.
struct Pool {
  std::vector<HeadFeature> hidden{};
  std::vector<HeadFeature> kept{};
  std::size_t dominated_count = 0;
};

/// Returns true if the `residual` of `feature` is so small that it may belong to one row, or to the
/// two rows of a `pool` that is too small. `free_share` is the share of a row's mass that a
/// regression on the kept features leaves on average.
bool differs_in_few_rows(const HeadFeature& feature, double residual, double free_share,
                         const Pool& pool) {
  // A feature of two or three rows has a small residual too, but that is most of its mass.
  constexpr double kMaxResidualShare = 0.4;
  constexpr double kMaxSingleRowMass = 1.5;  // in masses of a typical row

  const double min_rows = pool.dominated_count == 2 ? kMinPooledRows : kMaxSingleRowMass;
  return residual < min_rows * free_share * feature.row_mass &&
         residual < kMaxResidualShare * free_share * feature.mass;
}

/// Divides `features` into kept and hidden ones, and adds the kept ones to `span`.
std::map<PoolKey, Pool> choose_hidden_features(std::vector<HeadFeature> features, double rows,
                                               KeptSpan& span) {
  std::map<PoolKey, Pool> pools;
  for (const HeadFeature& feature : features) {
    if (feature.is_dominated) ++pools[feature.pool].dominated_count;
  }

  // The last feature that completes a revealing combination is hidden, so the rarest come last.
  // Measurements come first, because their small differences are real and belong to all rows.
  std::ranges::stable_sort(features, {}, [](const HeadFeature& feature) {
    return std::pair(feature.is_discrete, -feature.rows);
  });
  for (const HeadFeature& feature : features) {
    Pool& pool = pools[feature.pool];
    KeptSpan::Projection deviation = span.project(to_deviation(feature));
    const double residual = deviation.residual;
    const double free_share = 1.0 - (static_cast<double>(span.rank()) / rows);
    const bool is_new = !is_redundant(residual, feature.row_mass);
    const bool is_revealing =
        feature.is_dominated || (feature.is_discrete && is_new &&
                                 (differs_in_few_rows(feature, residual, free_share, pool) ||
                                  span.would_reveal_secret(deviation)));

    (is_revealing ? pool.hidden : pool.kept).push_back(feature);
    if (!is_revealing && is_new) span.add(std::move(deviation));
  }
  return pools;
}

// ── Replacing the hidden features ──

/// The substitute for the hidden features of a pool: deviation j = shares[j]·base + noise.
struct Substitute {
  std::vector<HeadFeature> features{};
  Combination base{};
  Eigen::VectorXd shares{};
  Eigen::MatrixXd noise{};  ///< The masses and mixed products of the noise.
};

/// Returns the mass that each hidden feature of `pool` gets. The true mass of a slope would reveal
/// the number in its row, so slopes get the average mass per row.
Eigen::VectorXd choose_masses(const Pool& pool) {
  const auto count_rows = [](const HeadFeature& feature) { return std::max(1.0, feature.rows); };
  double total_mass = 0.0;
  double total_rows = 0.0;
  for (const auto* features : {&pool.hidden, &pool.kept}) {
    for (const HeadFeature& feature : *features) {
      total_mass += feature.mass;
      total_rows += count_rows(feature);
    }
  }

  Eigen::VectorXd masses(std::ssize(pool.hidden));
  for (Eigen::Index j = 0; const HeadFeature& feature : pool.hidden) {
    masses[j++] = feature.is_slope ? count_rows(feature) * total_mass / total_rows : feature.mass;
  }
  return masses;
}

/// Returns the sum of the hidden features of `pool`, and adds it to `span`. Returns nullopt if that
/// sum has too few rows to be stored.
std::optional<Combination> try_keep_sum(const Pool& pool, const Eigen::MatrixXd& gram,
                                        KeptSpan& span) {
  Combination sum;
  double separate_masses = 0.0;
  double row_mass = 0.0;
  for (const HeadFeature& feature : pool.hidden) {
    add_deviation(feature, sum);
    separate_masses += feature.mass;
    row_mass = std::max(row_mass, feature.row_mass);
  }

  // A row with k features of the pool, such as rare words, has k² times the mass of one.
  const double features_per_row = std::max(1.0, multiply(sum, gram, sum) / separate_masses);
  row_mass *= features_per_row * features_per_row;

  KeptSpan::Projection projection = span.project(sum);
  if (is_redundant(projection.residual, row_mass)) return sum;
  const bool has_few_rows = projection.residual < kMinPooledRows * row_mass;
  if (has_few_rows || span.would_reveal_secret(projection)) return std::nullopt;
  span.add(std::move(projection));
  return sum;
}

/// Returns a combination of kept features that includes the rows of the hidden features of `pool`.
/// That is the intercept, less the kept categories if the pool has categories.
Combination find_enclosing_rows(const PoolKey& key, const Pool& pool,
                                const RunConstants& constants) {
  Combination rows{{0, 1.0}};
  if (std::get<FeatureOrigin::Kind>(key) != FeatureOrigin::Kind::kIndicator) return rows;

  for (const HeadFeature& feature : pool.kept) {
    rows.emplace_back(feature.column, -1.0 / feature.scale);
    rows.emplace_back(0, -constants.subtracted_mean(static_cast<std::size_t>(feature.column - 1)));
  }
  return rows;
}

/// Gives each hidden feature a share of their `sum`. The noise of all features adds up to 0.
Substitute share_sum(const Pool& pool, Combination sum) {
  const Eigen::VectorXd masses = choose_masses(pool);
  const Eigen::VectorXd shares = masses / masses.sum();
  Eigen::MatrixXd noise = -shares * masses.transpose();
  noise.diagonal() += masses;
  return {.features = pool.hidden, .base = std::move(sum), .shares = shares, .noise = noise};
}

/// Keeps only the mean of each hidden feature over the `enclosing` rows, and its mass.
Substitute keep_means(const Pool& pool, Combination enclosing, const Eigen::MatrixXd& gram) {
  Eigen::VectorXd noise = choose_masses(pool);
  Eigen::VectorXd means = Eigen::VectorXd::Zero(noise.size());
  const double base_mass = multiply(enclosing, gram, enclosing);
  for (Eigen::Index j = 0; j < noise.size(); ++j) {
    const HeadFeature& feature = pool.hidden[static_cast<std::size_t>(j)];
    // The mean of a slope would reveal the number in its row.
    if (feature.is_slope || base_mass <= 1e-6 * feature.mass) continue;
    means[j] = multiply(to_deviation(feature), gram, enclosing) / base_mass;
    noise[j] = std::max(0.0, noise[j] - (means[j] * means[j] * base_mass));
  }
  return {.features = pool.hidden,
          .base = std::move(enclosing),
          .shares = means,
          .noise = noise.asDiagonal()};
}

/// The head of a Hessian, as a full matrix. Column a has the parameters from a·outputs on.
class Head {
 public:
  Head(const LossExpansion& expansion, Eigen::Index outputs)
      : outputs_(outputs), matrix_(expansion.head_size, expansion.head_size) {
    for (Eigen::Index a = 0, next = 0; a < matrix_.rows(); ++a) {
      for (Eigen::Index b = 0; b <= a; ++b, ++next) {
        matrix_(a, b) = expansion.head[static_cast<std::size_t>(next)];
        matrix_(b, a) = matrix_(a, b);
      }
    }
  }

  /// Returns the trace of the block of each pair of columns, Σ q·x_a·x_b; see ColumnPowers.
  [[nodiscard]] Eigen::MatrixXd compute_gram() const {
    const Eigen::Index columns = matrix_.rows() / outputs_;
    return Eigen::MatrixXd::NullaryExpr(columns, columns, [this](Eigen::Index a, Eigen::Index b) {
      return matrix_.block(a * outputs_, b * outputs_, outputs_, outputs_).trace();
    });
  }

  /// Turns the head H into T·H·Tᵀ + noise, where T replaces the hidden features.
  void replace_features(const std::vector<Substitute>& substitutes) {
    const Eigen::MatrixXd curvature = compute_mean_block();
    for (const Substitute& substitute : substitutes) replace_columns(substitute);
    matrix_.transposeInPlace();
    for (const Substitute& substitute : substitutes) replace_columns(substitute);
    for (const Substitute& substitute : substitutes) add_noise(substitute, curvature);
  }

  /// Replaces the part `error` of `column` by its mean, plus independent noise of the same mass.
  /// The sum of `column` must not change, because a model also stores the true means.
  void replace_by_noise(Combination error, Eigen::Index column) {
    const double constant_mass = select(0).topRows(outputs_).trace();
    if (constant_mass > 0.0) {
      const double sum = combine_columns(error).topRows(outputs_).trace();
      error.emplace_back(0, -sum / constant_mass);
    }
    const Eigen::MatrixXd noise =
        std::max(0.0, multiply(error, compute_gram(), error)) * compute_mean_block();

    select(column) -= combine_columns(error);
    matrix_.transposeInPlace();
    select(column) -= combine_columns(error);
    select(column).middleRows(column * outputs_, outputs_) += noise;
  }

  [[nodiscard]] std::vector<double> pack() const {
    std::vector<double> triangle;
    for (Eigen::Index a = 0; a < matrix_.rows(); ++a) {
      for (Eigen::Index b = 0; b <= a; ++b) triangle.push_back(matrix_(a, b));
    }
    return triangle;
  }

 private:
  [[nodiscard]] Eigen::MatrixXd::ColsBlockXpr select(Eigen::Index column) {
    return matrix_.middleCols(column * outputs_, outputs_);
  }

  /// Returns the average curvature between the outputs, with the trace 1.
  [[nodiscard]] Eigen::MatrixXd compute_mean_block() const {
    Eigen::MatrixXd sum = Eigen::MatrixXd::Zero(outputs_, outputs_);
    for (Eigen::Index first = 0; first < matrix_.rows(); first += outputs_) {
      sum += matrix_.block(first, first, outputs_, outputs_);
    }
    return sum / sum.trace();
  }

  [[nodiscard]] Eigen::MatrixXd combine_columns(const Combination& combination) {
    Eigen::MatrixXd sum = Eigen::MatrixXd::Zero(matrix_.rows(), outputs_);
    for (const auto& [column, coefficient] : combination) sum += coefficient * select(column);
    return sum;
  }

  void replace_columns(const Substitute& substitute) {
    const Eigen::MatrixXd base = combine_columns(substitute.base);
    for (Eigen::Index j = 0; const HeadFeature& feature : substitute.features) {
      select(feature.column) =
          feature.centre * select(0) + feature.scale * substitute.shares[j++] * base;
    }
  }

  void add_noise(const Substitute& substitute, const Eigen::MatrixXd& curvature) {
    for (Eigen::Index i = 0; const HeadFeature& a : substitute.features) {
      for (Eigen::Index j = 0; const HeadFeature& b : substitute.features) {
        select(b.column).middleRows(a.column * outputs_, outputs_) +=
            a.scale * b.scale * substitute.noise(i, j++) * curvature;
      }
      ++i;
    }
  }

  Eigen::Index outputs_;
  Eigen::MatrixXd matrix_;
};

/// Pools the features of `head` that would reveal a row. `gram` and `features` describe `head`.
void pool_features(const RunSpec& spec, const Eigen::MatrixXd& gram,
                   const std::vector<HeadFeature>& features, Head& head) {
  std::vector<Combination> secrets;
  for (const HeadFeature& feature : features) {
    if (feature.is_dominated) secrets.push_back(to_deviation(feature));
  }

  KeptSpan span(gram, secrets);
  const auto pools = choose_hidden_features(features, spec.constants.profile.rows, span);
  std::vector<Substitute> substitutes;
  for (const auto& [key, pool] : pools) {
    if (pool.hidden.empty()) continue;
    if (auto sum = try_keep_sum(pool, gram, span)) {
      substitutes.push_back(share_sum(pool, std::move(*sum)));
    } else {
      substitutes.push_back(keep_means(pool, find_enclosing_rows(key, pool, spec.constants), gram));
    }
  }
  if (!substitutes.empty()) head.replace_features(substitutes);
}

// ── Relations between measurements ──

/// The intercept and the measurements of a head, among which a single row may break a relation.
class Measurements {
 public:
  /// Selects the measurements among the `features` of the head `gram`.
  Measurements(const Eigen::MatrixXd& gram, const std::vector<HeadFeature>& features) {
    // The error in a relation is at most the sum of its terms, here of up to three equal ones.
    constexpr double kMaxErrorMass = 9.0;  // in masses of a row
    for (const HeadFeature& feature : features) {
      if (feature.is_discrete || feature.is_dominated) continue;
      columns_.push_back(feature.column);
      max_error_masses_.push_back(kMaxErrorMass * feature.max_row_mass * feature.scale *
                                  feature.scale);
    }
    gram_ = gram(columns_, columns_);
  }

  /// Returns true if a single one of `effective_rows` rows may break a relation. With fewer than
  /// a few rows per column, each half of the rows would obey some relations by chance.
  [[nodiscard]] bool may_have_broken_relation(double effective_rows) const {
    constexpr double kMinRowsPerColumn = 4.0;
    constexpr double kMinSpareRows = 10.0;
    const auto column_count = static_cast<double>(columns_.size());
    return effective_rows >= (kMinRowsPerColumn * column_count) + kMinSpareRows &&
           has_nearly_exact_relation(gram_, max_error_masses_);
  }

  /// Hides the error of each relation that only the `suspects` break; see find_broken_relations().
  void hide_errors(const Eigen::MatrixXd& suspects, const Eigen::MatrixXd& witnesses,
                   Head& head) const {
    for (const Eigen::VectorXd& relation : find_broken_relations(gram_, suspects, witnesses)) {
      Combination error;
      for (Eigen::Index j = 0; j < relation.size(); ++j) {
        error.emplace_back(columns_[static_cast<std::size_t>(j)], relation[j]);
      }
      const Eigen::Index dependent_column = error.back().first;
      head.replace_by_noise(std::move(error), dependent_column);
    }
  }

  /// Returns the Gram matrix of these columns from the scalars of a PassKind::kCurvature.
  [[nodiscard]] Eigen::MatrixXd read_gram(std::span<const double> curvature_sums,
                                          std::size_t outputs) const {
    const auto sums = curvature_sums.subspan(CurvatureLayout::kHead);
    return Eigen::MatrixXd::NullaryExpr(
        gram_.rows(), gram_.cols(), [&](Eigen::Index a, Eigen::Index b) {
          const std::size_t block =
              packed_index(static_cast<std::size_t>(columns_[static_cast<std::size_t>(a)]),
                           static_cast<std::size_t>(columns_[static_cast<std::size_t>(b)]));
          double trace = 0.0;
          for (std::size_t c = 0; c < outputs; ++c) {
            trace += sums[(block * triangle_size(outputs)) + packed_index(c, c)];
          }
          return trace;
        });
  }

 private:
  std::vector<Eigen::Index> columns_{0};
  std::vector<double> max_error_masses_{0.0};
  Eigen::MatrixXd gram_;
};

/// Returns how many equally weighted rows would determine a head of `columns` as well as its own.
double count_effective_rows(const RunSpec& spec, std::span<const double> curvature_sums,
                            std::size_t columns) {
  const ColumnPowers constant(curvature_sums.last(columns * ColumnPowers::kCount), 0);
  const double squares = constant.sum_squared_masses(0.0);
  if (squares <= 0.0) return 0.0;
  return std::pow(constant.sum_masses(0.0), 2) / squares / find_new_share(spec);  // Kish's formula
}

/// Returns the request for the first half of the rows of the head that `pass` has measured.
SolverPass halve_pass(SolverPass pass, std::uint64_t rows) {
  HessianSample& sample = pass.request.hessian;
  sample.head_rows = (std::min(sample.head_rows, rows) + 1) / 2;
  sample.diagonal_rows = 0;
  return pass;
}

}  // namespace

void HessianPooler::observe(const SolverPass& pass, const PassSums& sums) {
  if (pass.request.kind == PassKind::kCurvature) {
    pass_.request = pass.request;
    curvature_sums_ = sums.scalars;
  }

  // A small model with a quadratic loss takes further steps, but its Hessian is the same at every
  // point. Any other model measures it again at the end, so a large one keeps no vector until then.
  const bool keeps_point = pass.request.kind == PassKind::kCurvature ||
                           pass.request.parameters.size() <= kMaxSmallModelParameters;
  pass_.request.parameters = keeps_point ? pass.request.parameters : PassVector();
  pass_.state = pass.state;
  pass_.best = pass.best;
}

bool HessianPooler::pool(const RunSpec& spec, const PassFunction& sum,
                         LossExpansion& expansion) const {
  if (expansion.head_size == 0) return true;
  const std::size_t outputs = spec.constants.labels.output_count();
  Head head(expansion, static_cast<Eigen::Index>(outputs));
  Eigen::MatrixXd gram = head.compute_gram();
  std::vector<HeadFeature> features = list_head_features(spec, gram, curvature_sums_);

  // Relations come first, because a row that breaks one may also have a rare category.
  const Measurements measurements(gram, features);
  const double rows = count_effective_rows(spec, curvature_sums_, expansion.head_size / outputs);
  if (measurements.may_have_broken_relation(rows)) {
    const std::optional<PassSums> half_sums = sum(halve_pass(pass_, spec.constants.rows));
    if (!half_sums) return false;

    const double factor = find_head_factor(spec, curvature_sums_);
    const Eigen::MatrixXd all = factor * measurements.read_gram(curvature_sums_, outputs);
    const Eigen::MatrixXd first_half = factor * measurements.read_gram(half_sums->scalars, outputs);
    const Eigen::MatrixXd second_half = all - first_half;

    // Fewer than four rows per half cannot confirm a relation.
    constexpr double kMinWitnessingRows = 8.0;
    const double witness_weight = rows * find_new_share(spec) >= kMinWitnessingRows ? 1.0 : 0.0;
    measurements.hide_errors(first_half, witness_weight * second_half, head);
    measurements.hide_errors(second_half, witness_weight * first_half, head);
    gram = head.compute_gram();
    features = list_head_features(spec, gram, curvature_sums_);
  }

  pool_features(spec, gram, features, head);
  expansion.head = head.pack();
  return true;
}

}  // namespace hogwild::sgd
