#pragma once

#include <Eigen/Core>

#include "sgd/learn/kernels/kernels.hpp"

namespace hogwild::sgd {

/// Returns the x that minimizes g·(x − x₀) + ½·(x − x₀)ᵀH(x − x₀) + Σ l1_j·|x_j|, where x₀ is
/// `start` and g is `gradient`. REQUIRES: `hessian` is positive definite.
[[nodiscard]] Eigen::VectorXd solve_lasso(Eigen::MatrixXd hessian, Eigen::VectorXd start,
                                          Eigen::VectorXd gradient, Eigen::VectorXd l1,
                                          InstructionSet instruction_set);

}  // namespace hogwild::sgd
