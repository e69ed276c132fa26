#pragma once

// Instantiates the training loops for one instruction set.
//
// The few operations that depend on the instruction set come from the template parameter Isa, which
// the including file defines in an unnamed namespace:
//
//     struct Isa {
//       static constexpr const DenseKernels& kDense;
//       static constexpr const BlockKernelTable& kBlocks;
//       static constexpr TileAccess kTileAccess;
//       /// Returns Σ value[i]·u[feature[i]]. May read up to kMaxOverread entries past the end.
//       static float sparse_dot(const std::uint32_t* feature, const float* value, std::size_t size,
//                               const float* u);
//       /// Like sparse_dot(), with soft_threshold(u[j], threshold·im[j]) in place of u[j].
//       static float soft_dot(const std::uint32_t* feature, const float* value, std::size_t size,
//                             const float* u, const float* im, float threshold);
//     };
//
// avx2.cpp first includes all other headers that the loops need, then changes the compilation
// target, and then includes this file. Only the loops in this folder are therefore compiled for
// AVX2. If an inline function from another header were also compiled for AVX2, the linker could
// choose that copy for the whole program, which would then crash on older CPUs. The loss formulas
// are inline functions of this kind, so the loops are flattened: the formulas are inlined into each
// loop, and vectorized for that loop's target.

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/kernels/row_groups.hpp"
#include "sgd/learn/kernels/sgd_loop.hpp"
#include "sgd/learn/kernels/sgd_loop_multi_output.hpp"
#include "sgd/learn/kernels/tile_exchange.hpp"

namespace hogwild::sgd {
namespace {

/// Calls the loop that is specialized for `loss` and for the number of outputs.
template <class Groups>
void dispatch_by_loss(const TrainingRows& rows, RowRange range, Loss loss,
                      const WindowParams& params, LocalModelView model, WindowStats& stats) {
  visit_loss(loss, [&]<class LossType>(LossType) {
    if constexpr (!LossType::kTraits.is_regression()) {  // A regression has one output.
      if (params.bias.size() > 1) {
        train_multi_output<Groups, LossType>(rows, range, params, model, stats);
        return;
      }
    }
    train_single_output<Groups, LossType>(rows, range, params, model, stats);
  });
}

/// Implements Kernels::train_window.
template <class Isa>
void train_window(const TrainingRows& rows, RowRange range, Loss loss, const WindowParams& params,
                  LocalModelView model, WindowStats& stats) {
  if (rows.matrix().is_dense()) {
    dispatch_by_loss<DenseGroups<Isa>>(rows, range, loss, params, model, stats);
  } else {
    dispatch_by_loss<SparseGroups<Isa>>(rows, range, loss, params, model, stats);
  }
}

template <class Isa>
constexpr Kernels make_kernels(InstructionSet instruction_set) noexcept {
  return {instruction_set,   Isa::kDense,   Isa::kBlocks,    Isa::sparse_dot,
          train_window<Isa>, exchange_tile, Isa::kTileAccess};
}

}  // namespace
}  // namespace hogwild::sgd
