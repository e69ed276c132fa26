#include "sgd/refinement/methods/factorizations.hpp"

#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <cmath>
#include <numeric>
#include <random>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(factorizations)

namespace {

using Vector = std::vector<double>;

/// A random symmetric matrix, whose diagonal is large enough to make it positive definite.
struct RandomMatrix {
  explicit RandomMatrix(std::size_t size) : entries(size * size, NAN), diagonal(size), x(size) {
    std::mt19937_64 random(size);
    std::uniform_real_distribution<double> uniform(-1.0, 1.0);
    for (std::size_t i = 0; i < size; ++i) {
      for (std::size_t j = 0; j < i; ++j) {
        entries[(i * size) + j] = entries[(j * size) + i] = uniform(random);
      }
      diagonal[i] = (2.0 * std::sqrt(size)) + 1.0 + uniform(random);
      x[i] = uniform(random);
    }
  }

  [[nodiscard]] SymmetricView view() const { return {entries.data(), diagonal}; }

  /// Returns the matrix times `x`.
  [[nodiscard]] Vector multiply() const {
    Vector product(x.size());
    for (std::size_t i = 0; i < x.size(); ++i) {
      for (std::size_t j = 0; j < x.size(); ++j) {
        product[i] += (i == j ? diagonal[i] : entries[(i * x.size()) + j]) * x[j];
      }
    }
    return product;
  }

  Vector entries;
  Vector diagonal;
  Vector x;  ///< A random vector.
};

/// Calls `check` for each instruction set, with matrices that end in various places of a panel.
void for_each_matrix(const auto& check) {
  for (const InstructionSet instruction_set : {InstructionSet::kPortable, best_instruction_set()}) {
    for (const std::size_t size : {1U, 2U, 7U, 8U, 9U, 16U, 45U}) {
      BOOST_TEST_CONTEXT(to_string(instruction_set) << ", size " << size) {
        check(RandomMatrix(size), instruction_set);
      }
    }
  }
}

bool is_close(double actual, double expected) { return std::abs(actual - expected) < 1e-11; }

}  // namespace

BOOST_AUTO_TEST_CASE(solving_undoes_a_multiplication) {
  for_each_matrix([](const RandomMatrix& matrix, InstructionSet instruction_set) {
    Vector solution = matrix.multiply();
    CholeskyFactor(matrix.view(), instruction_set).solve(solution);
    BOOST_TEST(std::ranges::equal(solution, matrix.x, is_close));
  });
}

BOOST_AUTO_TEST_CASE(the_diagonal_of_the_inverse_agrees_with_the_solutions_for_unit_vectors) {
  for_each_matrix([](const RandomMatrix& matrix, InstructionSet instruction_set) {
    const CholeskyFactor factor(matrix.view(), instruction_set);
    Vector expected;
    for (std::size_t j = 0; j < matrix.x.size(); ++j) {
      Vector column(matrix.x.size());
      column[j] = 1.0;
      factor.solve(column);
      expected.push_back(column[j]);
    }
    BOOST_TEST(std::ranges::equal(factor.compute_diagonal_of_inverse(), expected, is_close));
  });
}

BOOST_AUTO_TEST_CASE(the_pivots_are_what_elimination_leaves_of_the_diagonal) {
  const Vector entries{0.0, 2.0, 2.0, 0.0};
  const CholeskyFactor factor({entries.data(), Vector{4.0, 3.0}}, best_instruction_set());
  BOOST_TEST(is_close(factor.pivot(0), 4.0));
  BOOST_TEST(is_close(factor.pivot(1), 2.0));
}

BOOST_AUTO_TEST_CASE(a_singular_matrix_gives_a_finite_solution) {
  const Vector ones(9, 1.0);
  Vector solution(3, 1.0);
  CholeskyFactor({ones.data(), Vector(3, 1.0)}, best_instruction_set()).solve(solution);
  BOOST_TEST(solution == (Vector{1.0, 0.0, 0.0}));
}

// Qᵀ·A·x = T·Qᵀ·x
BOOST_AUTO_TEST_CASE(the_tridiagonal_form_acts_on_rotated_vectors_as_the_matrix_does) {
  for_each_matrix([](const RandomMatrix& matrix, InstructionSet instruction_set) {
    const TridiagonalForm form(matrix.view(), instruction_set);
    Vector x = matrix.x;
    Vector expected = matrix.multiply();
    form.rotate(x);
    form.rotate(expected);

    Vector product(x.size());
    for (std::size_t j = 0; j < x.size(); ++j) {
      product[j] = form.diagonal()[j] * x[j];
      if (j > 0) product[j] += form.subdiagonal()[j - 1] * x[j - 1];
      if (j + 1 < x.size()) product[j] += form.subdiagonal()[j] * x[j + 1];
    }
    BOOST_TEST(std::ranges::equal(product, expected, is_close));

    const auto square = [](const Vector& v) {
      return std::inner_product(v.begin(), v.end(), v.begin(), 0.0);
    };
    BOOST_TEST(is_close(square(x), square(matrix.x)));
    BOOST_TEST(x[0] == matrix.x[0]);
  });
}

BOOST_AUTO_TEST_CASE(a_diagonal_matrix_is_its_own_tridiagonal_form) {
  const Vector zeros(9);
  const Vector diagonal{3.0, 1.0, 2.0};
  const TridiagonalForm form({zeros.data(), diagonal}, best_instruction_set());
  BOOST_TEST(std::ranges::equal(form.diagonal(), diagonal));
  BOOST_TEST(std::ranges::equal(form.subdiagonal(), Vector(3)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
