// The build compiles this file once for each instruction set, and defines HOGWILD_DENSE_KERNELS as
// the name of the table.
//
// Eigen selects its instructions by compiler flags, so the whole file is compiled for AVX2. If the
// rest of the program shared an inline function with it, the linker could choose this file's copy,
// which would crash on older CPUs. This file therefore uses only Eigen, and the build places this
// copy of Eigen in its own namespace. tests/e2e/learning/test_dense.py checks the symbols.

#include "sgd/learn/kernels/dense_products.hpp"

#include <Eigen/Core>

namespace hogwild::sgd {
namespace {

template <class Scalar>
using ColumnMajor = Eigen::Matrix<Scalar, Eigen::Dynamic, Eigen::Dynamic>;

/// Returns the transpose of the row-major array `values` (rows, columns), as Eigen's default type.
template <class Scalar>
auto view_transposed(Scalar* values, std::size_t rows, std::size_t columns) {
  return ColumnMajor<std::remove_const_t<Scalar>>::Map(values, static_cast<Eigen::Index>(columns),
                                                       static_cast<Eigen::Index>(rows));
}

template <class Scalar>
void multiply(DenseBlock<Scalar> x, const Scalar* weights, std::size_t outputs, Scalar* scores) {
  view_transposed(scores, x.rows, outputs).noalias() =
      view_transposed(weights, x.columns, outputs) * view_transposed(x.values, x.rows, x.columns);
}

template <class Scalar>
void add_transposed(DenseBlock<Scalar> x, const Scalar* gradients, std::size_t outputs,
                    Scalar* sums) {
  view_transposed(sums, outputs, x.columns).noalias() +=
      view_transposed(x.values, x.rows, x.columns) *
      view_transposed(gradients, x.rows, outputs).transpose();
}

void widen(const float* values, std::size_t count, double* out) {
  const auto size = static_cast<Eigen::Index>(count);
  Eigen::ArrayXd::Map(out, size) = Eigen::ArrayXf::Map(values, size).cast<double>();
}

}  // namespace

constinit const DenseKernels HOGWILD_DENSE_KERNELS{
    .floats = {multiply<float>, add_transposed<float>},
    .doubles = {multiply<double>, add_transposed<double>},
    .widen = widen};

}  // namespace hogwild::sgd
