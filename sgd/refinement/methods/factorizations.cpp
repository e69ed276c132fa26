#include "sgd/refinement/methods/factorizations.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <numeric>
#include <type_traits>
#include <utility>

#include "sgd/learn/losses/lanes.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kRows = LowerPanels::kRows;

/// The number of doubles in a vector register.
template <std::size_t kLanes>
using LaneCount = std::integral_constant<std::size_t, kLanes>;

#if defined(__x86_64__)
/// Calls `work`, which is inlined with all that it calls, and is thus compiled for AVX2.
[[gnu::target("avx2,fma"), gnu::flatten]] void run_with_avx2(const auto& work) {
  work(LaneCount<4>());
}
#endif

/// Calls `work` with the LaneCount of `instruction_set`, compiled for that instruction set.
void run_with([[maybe_unused]] InstructionSet instruction_set, const auto& work) {
#if defined(__x86_64__)
  if (instruction_set == InstructionSet::kAvx2) {
    run_with_avx2(work);
    return;
  }
#endif
  work(LaneCount<2>());
}

double dot(std::span<const double> a, std::span<const double> b) {
  return std::transform_reduce(a.begin(), a.end(), b.begin(), 0.0);
}

/// Subtracts Σ_k L(j, k)·(column k) from each of the kLanes columns j of `panel` from `last` on.
/// The sum covers first ≤ k < last. `rows` is the row `last` of L.
template <std::size_t kLanes>
void subtract_earlier_columns(const double* rows, std::size_t first, std::size_t last,
                              double* panel) {
  using Values = Lanes<double, kLanes>;
  constexpr std::size_t kVectors = kRows / kLanes;

  // The sums stay in eight registers, which is enough to hide the latency of the additions.
  typename Values::Vector sums[kLanes][kVectors] = {};
  for (std::size_t k = first; k < last; ++k) {
    for (std::size_t j = 0; j < kLanes; ++j) {
      for (std::size_t i = 0; i < kVectors; ++i) {
        sums[j][i] += rows[(k * kRows) + j] * Values::at(panel + (k * kRows) + (i * kLanes));
      }
    }
  }

  for (std::size_t j = 0; j < kLanes; ++j) {
    for (std::size_t i = 0; i < kVectors; ++i) {
      Values::at(panel + ((last + j) * kRows) + (i * kLanes)) -= sums[j][i];
    }
  }
}

/// Replaces each row b of `panel` by the solution x of L·x = b, by forward substitution:
///
///     x_j = (b_j − Σ_{k<j} L(j, k)·x_k)/L(j, j),   for first ≤ j < last
///
/// The columns before `first` count as 0. invert_diagonal(j) returns 1/L(j, j), and is called when
/// the column j holds the numerators.
template <std::size_t kLanes>
void substitute_forward(const LowerPanels& factor, std::size_t first, std::size_t last,
                        double* panel, const auto& invert_diagonal) {
  using Values = Lanes<double, kLanes>;
  for (std::size_t block = first; block < last; block += kLanes) {
    subtract_earlier_columns<kLanes>(factor.row(block), first, block, panel);

    for (std::size_t j = block; j < block + kLanes; ++j) {
      double* const column = panel + (j * kRows);
      for (std::size_t k = block; k < j; ++k) {
        const double entry = factor.row(j)[k * kRows];
        for (std::size_t i = 0; i < kRows; i += kLanes) {
          Values::at(column + i) -= entry * Values::at(panel + (k * kRows) + i);
        }
      }

      const double inverse = invert_diagonal(j);
      for (std::size_t i = 0; i < kRows; i += kLanes) Values::at(column + i) *= inverse;
    }
  }
}

/// The change −v·wᵀ − w·vᵀ that a reflection makes to a symmetric matrix.
struct RankTwoUpdate {
  std::vector<double> v;
  std::vector<double> w;
};

/// Applies `update` to the rows and columns of `matrix` from `first` on, and returns the product of
/// the result with `u`. One sweep does both, so that each entry is loaded only once.
/// REQUIRES: `first` is a multiple of kRows, and `u` is 0 before `first`.
template <std::size_t kLanes>
std::vector<double> update_and_multiply(LowerPanels& matrix, std::size_t first,
                                        const RankTwoUpdate& update, const double* u) {
  using Values = Lanes<double, kLanes>;
  using Vector = Values::Vector;
  constexpr std::size_t kVectors = kRows / kLanes;
  const double* const v = update.v.data();
  const double* const w = update.w.data();

  // An entry below the diagonal blocks also stands for its mirror image. These terms of the product
  // are summed in kLanes parts for each row.
  std::vector<double> product(matrix.size());
  AlignedDoubles mirrored_parts(matrix.size() * kLanes);
  double* const mirrored = mirrored_parts.data();
  for (std::size_t top = first; top < matrix.size(); top += kRows) {
    // Keep the elements for the rows of this panel in registers.
    struct {
      Vector v, w, u, product;
    } rows[kVectors];
    for (std::size_t i = 0; i < kVectors; ++i) {
      const std::size_t row = top + (i * kLanes);
      rows[i] = {Values::at(v + row), Values::at(w + row), Values::at(u + row), Vector{}};
    }

    double* const panel = matrix.row(top);
    for (std::size_t k = first; k < top + kRows; ++k) {
      const double v_k = v[k];
      const double w_k = w[k];
      const double u_k = u[k];
      Vector mirrored_sum = Values::at(mirrored + (k * kLanes));
      for (std::size_t i = 0; i < kVectors; ++i) {
        double* const entries = panel + (k * kRows) + (i * kLanes);
        const Vector updated = Values::at(entries) - (rows[i].v * w_k) - (rows[i].w * v_k);
        Values::at(entries) = updated;
        rows[i].product += updated * u_k;
        mirrored_sum += updated * rows[i].u;
      }
      if (k < top) Values::at(mirrored + (k * kLanes)) = mirrored_sum;
    }

    for (std::size_t i = 0; i < kVectors; ++i) {
      Values::at(&product[top + (i * kLanes)]) = rows[i].product;
    }
  }

  for (std::size_t k = first; k < matrix.size(); ++k) {
    product[k] += std::reduce(mirrored + (k * kLanes), mirrored + ((k + 1) * kLanes));
  }
  return product;
}

/// Replaces `x` by the vector u for which (I − u·uᵀ)·x = (β, 0, …, 0), and returns β.
double make_reflector(std::span<double> x) {
  const double squared_norm = dot(x, x);
  if (!std::isnormal(squared_norm)) {
    std::ranges::fill(x, 0.0);
    return 0.0;
  }

  // This sign of β avoids a cancellation in x − (β, 0, …, 0), which is then scaled to the norm √2.
  const double beta = -std::copysign(std::sqrt(squared_norm), x[0]);
  x[0] -= beta;
  const double scale = 1.0 / std::sqrt(-beta * x[0]);
  for (double& element : x) element *= scale;
  return beta;
}

}  // namespace

LowerPanels::LowerPanels(SymmetricView matrix)
    : size_((matrix.diagonal.size() + kRows - 1) / kRows * kRows), entries_(locate_row(size_)) {
  const std::size_t size = matrix.diagonal.size();
  for (std::size_t i = 0; i < size_; ++i) {
    double* const to = row(i);
    const std::size_t columns = i < size ? std::min(size, (i / kRows + 1) * kRows) : 0;
    for (std::size_t k = 0; k < columns; ++k) to[k * kRows] = matrix.entries[(i * size) + k];
    to[i * kRows] = i < size ? matrix.diagonal[i] : 1.0;
  }
}

// Row i of L solves L·x = (row i of A), as far as the diagonal. So each panel needs only the panels
// above it, and its own earlier columns.
CholeskyFactor::CholeskyFactor(SymmetricView matrix, InstructionSet instruction_set)
    : instruction_set_(instruction_set),
      size_(matrix.diagonal.size()),
      factor_(matrix),
      inverse_diagonal_(factor_.size()) {
  run_with(instruction_set, [&](auto lanes) {
    for (std::size_t top = 0; top < factor_.size(); top += kRows) {
      const auto invert_diagonal = [&](std::size_t j) {
        if (j >= top) {
          const double remainder = factor_.row(j)[j * kRows];
          const bool is_lost = j < size_ && remainder <= 0.0;
          inverse_diagonal_[j] = 1.0 / std::sqrt(is_lost ? matrix.diagonal[j] : remainder);
        }
        return inverse_diagonal_[j];
      };
      substitute_forward<lanes>(factor_, 0, top + kRows, factor_.row(top), invert_diagonal);
    }
  });
}

void CholeskyFactor::solve(std::span<double> vector) const {
  std::vector<double> x(factor_.size());
  std::ranges::copy(vector, x.begin());

  // Replace x by L⁻¹·x, from the first panel to the last.
  for (std::size_t top = 0; top < x.size(); top += kRows) {
    const double* const panel = factor_.row(top);
    std::array<double, kRows> sums{};
    for (std::size_t k = 0; k < top; ++k) {
      for (std::size_t i = 0; i < kRows; ++i) sums[i] += panel[(k * kRows) + i] * x[k];
    }

    for (std::size_t j = top; j < top + kRows; ++j) {
      double remainder = x[j] - sums[j - top];
      for (std::size_t k = top; k < j; ++k) remainder -= factor_.row(j)[k * kRows] * x[k];
      x[j] = remainder * inverse_diagonal_[j];
    }
  }

  // Replace x by L⁻ᵀ·x, from the last panel to the first.
  for (std::size_t top = x.size(); top > 0;) {
    top -= kRows;
    std::array<double, kRows> solved{};
    for (std::size_t j = top + kRows; j-- > top;) {
      x[j] *= inverse_diagonal_[j];
      solved[j - top] = x[j];
      for (std::size_t k = top; k < j; ++k) x[k] -= factor_.row(j)[k * kRows] * x[j];
    }

    const double* const panel = factor_.row(top);
    for (std::size_t k = 0; k < top; ++k) x[k] -= dot(solved, {panel + (k * kRows), kRows});
  }
  std::copy_n(x.begin(), size_, vector.begin());
}

// A⁻¹ = L⁻ᵀ·L⁻¹, so its entry (j, j) is the squared norm of the solution of L·x = (unit vector j).
std::vector<double> CholeskyFactor::compute_diagonal_of_inverse() const {
  const std::size_t size = factor_.size();
  std::vector<double> squared_norms(size);
  AlignedDoubles panel(size * kRows);
  run_with(instruction_set_, [&](auto lanes) {
    for (std::size_t top = 0; top < size; top += kRows) {
      std::ranges::fill(panel, 0.0);
      for (std::size_t i = 0; i < kRows; ++i) panel[((top + i) * kRows) + i] = 1.0;
      substitute_forward<lanes>(factor_, top, size, panel.data(),
                                [&](std::size_t j) { return inverse_diagonal_[j]; });

      for (std::size_t k = top * kRows; k < panel.size(); k += kRows) {
        for (std::size_t i = 0; i < kRows; ++i) {
          squared_norms[top + i] += panel[k + i] * panel[k + i];
        }
      }
    }
  });
  squared_norms.resize(size_);
  return squared_norms;
}

// Step j reflects the coordinates after j, so that the column j ends at its subdiagonal. The matrix
// lags one `update` behind, which the next step applies while it multiplies.
TridiagonalForm::TridiagonalForm(SymmetricView matrix, InstructionSet instruction_set)
    : diagonal_(matrix.diagonal.size()), subdiagonal_(diagonal_.size()) {
  const std::size_t size = diagonal_.size();
  LowerPanels rest(matrix);
  RankTwoUpdate update{.v = std::vector<double>(rest.size()), .w = update.v};
  const auto read_entry = [&](std::size_t i, std::size_t j) {
    return rest.row(i)[j * kRows] - (update.v[i] * update.w[j]) - (update.w[i] * update.v[j]);
  };

  for (std::size_t j = 0; j < size; ++j) {
    diagonal_[j] = read_entry(j, j);
    std::vector<double> u(rest.size());
    for (std::size_t i = j + 1; i < size; ++i) u[i] = read_entry(i, j);
    const std::span<double> reflector = std::span(u).first(size).subspan(j + 1);
    subdiagonal_[j] = make_reflector(reflector);
    reflectors_.emplace_back(reflector.begin(), reflector.end());

    // (I − u·uᵀ)·A·(I − u·uᵀ) = A − u·wᵀ − w·uᵀ, where w = A·u − ½·(uᵀ·A·u)·u.
    std::vector<double> w;
    run_with(instruction_set, [&](auto lanes) {
      w = update_and_multiply<lanes>(rest, (j + 1) / kRows * kRows, update, u.data());
    });
    const double half_curvature = dot(u, w) / 2.0;
    for (std::size_t i = j + 1; i < size; ++i) w[i] -= half_curvature * u[i];
    update = {.v = std::move(u), .w = std::move(w)};
  }
}

void TridiagonalForm::rotate(std::span<double> vector) const {
  for (const std::vector<double>& reflector : reflectors_) {
    const std::span<double> part = vector.last(reflector.size());
    const double projection = dot(reflector, part);
    for (std::size_t i = 0; i < part.size(); ++i) part[i] -= projection * reflector[i];
  }
}

}  // namespace hogwild::sgd
