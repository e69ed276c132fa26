#pragma once

#include <cstddef>

namespace hogwild::sgd {

/// A block of consecutive dense rows. `values` has the shape (rows, columns), in row-major order.
template <class Scalar>
struct DenseBlock {
  const Scalar* values;
  std::size_t rows;
  std::size_t columns;
};

/// The two matrix products that a linear model needs for a block X of dense rows. All arrays are in
/// row-major order. The results depend only on the arguments and the instruction set.
template <class Scalar>
struct DenseProducts {
  /// Sets `scores` (rows, outputs) to X·`weights` (columns, outputs).
  void (*multiply)(DenseBlock<Scalar> x, const Scalar* weights, std::size_t outputs,
                   Scalar* scores);
  /// Adds `gradients`ᵀ·X to `sums`. `gradients` has the shape (rows, outputs), and `sums` has the
  /// shape (outputs, columns). The sums are stored transposed relative to the weights, because this
  /// makes the product twice as fast when there are few outputs.
  void (*add_transposed)(DenseBlock<Scalar> x, const Scalar* gradients, std::size_t outputs,
                         Scalar* sums);
};

/// The single- and double-precision dense matrix products, compiled for one instruction set.
struct DenseKernels {
  DenseProducts<float> floats;
  DenseProducts<double> doubles;
  /// Converts `count` floats to doubles.
  void (*widen)(const float* values, std::size_t count, double* out);
};

/// The tables of dense products. Use Kernels::dense to select one.
extern const DenseKernels kPortableDenseKernels;
#if defined(__x86_64__)
/// The dense products for AVX2 and FMA.
extern const DenseKernels kAvx2DenseKernels;
#endif

}  // namespace hogwild::sgd
