#include "sgd/job/update/broken_relations.hpp"

#include <cmath>

namespace hogwild::sgd {
namespace {

/// Returns the mass of `combination`, which has coefficients for the first few columns of `gram`.
double compute_mass(const Eigen::MatrixXd& gram, const Eigen::VectorXd& combination) {
  double mass = 0.0;
  for (Eigen::Index j = 0; j < combination.size(); ++j) {
    if (combination[j] == 0.0) continue;
    mass += combination[j] * gram.col(j).head(combination.size()).dot(combination);
  }
  return mass;
}

/// Bounds the share of a column's mass that is only a rounding error. Features are floats, whose
/// squared relative errors are below 10⁻¹⁴.
constexpr double kMaxErrorShare = 1e-13;

/// Returns true if the rounding errors of the columns can explain the `mass` of `combination`. Each
/// error grows with its coefficient, and those of nearly dependent columns, as in a curve, are
/// huge.
bool is_rounding_error(double mass, const Eigen::MatrixXd& gram,
                       const Eigen::VectorXd& combination) {
  const double term_masses = combination.cwiseAbs2().dot(gram.diagonal().head(combination.size()));
  return mass <= kMaxErrorShare * term_masses;
}

/// Regresses each column of a Gram matrix on some earlier columns, by Gram–Schmidt
/// orthogonalization.
class ColumnRegression {
 public:
  /// The part of a column that the regression does not explain.
  struct Residual {
    Eigen::VectorXd combination;  ///< Ends with the coefficient 1 of that column.
    double mass;
  };

  /// `gram` must outlive this object.
  explicit ColumnRegression(const Eigen::MatrixXd& gram) : gram_(gram) {}

  /// Regresses `column` on the added columns. REQUIRES: these all come before it.
  [[nodiscard]] Residual regress(Eigen::Index column) const {
    Residual residual{.combination = Eigen::VectorXd::Unit(column + 1, column),
                      .mass = gram_(column, column)};
    for (const Eigen::VectorXd& axis : axes_) {
      const double coordinate = gram_.col(column).head(axis.size()).dot(axis);
      residual.combination.head(axis.size()) -= coordinate * axis;
      residual.mass -= coordinate * coordinate;
    }
    return residual;
  }

  /// Lets later regressions use the column of `residual`. REQUIRES: its mass is positive.
  void add(const Residual& residual) {
    axes_.emplace_back(residual.combination / std::sqrt(residual.mass));
  }

 private:
  const Eigen::MatrixXd& gram_;
  std::vector<Eigen::VectorXd> axes_;  ///< Orthogonal combinations with the mass 1.
};

/// Returns the mass of the difference between `combination` and its mean.
double compute_centred_mass(const Eigen::MatrixXd& gram, const Eigen::VectorXd& combination) {
  const double sum = gram.col(0).head(combination.size()).dot(combination);
  const double mean_mass = gram(0, 0) > 0.0 ? sum * sum / gram(0, 0) : 0.0;
  return compute_mass(gram, combination) - mean_mass;
}

}  // namespace

bool has_nearly_exact_relation(const Eigen::MatrixXd& gram,
                               std::span<const double> max_row_masses) {
  ColumnRegression regression(gram);
  for (Eigen::Index j = 0; j < gram.cols(); ++j) {
    const ColumnRegression::Residual residual = regression.regress(j);
    if (is_rounding_error(residual.mass, gram, residual.combination)) continue;
    if (residual.mass < max_row_masses[static_cast<std::size_t>(j)]) return true;
    regression.add(residual);
  }
  return false;
}

std::vector<Eigen::VectorXd> find_broken_relations(const Eigen::MatrixXd& gram,
                                                   const Eigen::MatrixXd& suspects,
                                                   const Eigen::MatrixXd& witnesses) {
  // If one row has 9/10 of a mass, the half of the rows without that row has 1/20.
  constexpr double kMaxShare = 0.05;
  // By chance, four witnesses have so small a part of their expected mass once in 10,000 times.
  constexpr double kMaxWitnessedShare = 1e-3;

  const Eigen::MatrixXd others = gram - suspects;
  ColumnRegression regression(others);
  std::vector<Eigen::VectorXd> relations;
  for (Eigen::Index j = 0; j < gram.cols(); ++j) {
    const ColumnRegression::Residual residual = regression.regress(j);

    // A column with a few large values may be nearly constant without them, but that is no
    // relation.
    const double column_mass = compute_centred_mass(others, Eigen::VectorXd::Unit(j + 1, j));
    const bool is_relation =
        column_mass > kMaxErrorShare * gram(j, j) && residual.mass < kMaxShare * column_mass;

    // A residual that the witnesses lack is the noise that stands for an earlier hidden row.
    const double witnessed_mass = compute_centred_mass(witnesses, residual.combination);
    const bool is_earlier_noise =
        witnessed_mass * others(0, 0) < kMaxWitnessedShare * residual.mass * witnesses(0, 0);
    const double real_mass = is_earlier_noise ? witnessed_mass : residual.mass;

    const double suspect_mass = compute_mass(suspects, residual.combination);
    const bool is_broken = !is_rounding_error(suspect_mass, gram, residual.combination) &&
                           real_mass < kMaxShare * (real_mass + suspect_mass);
    if (is_relation && is_broken) {
      relations.push_back(residual.combination);
    } else if (!is_rounding_error(residual.mass, gram, residual.combination)) {
      regression.add(residual);
    }
  }
  return relations;
}

}  // namespace hogwild::sgd
