#pragma once

// sgd/learn/kernels/ contains the two inner training loops, compiled once for each instruction set.
//
//   train_window    trains on a range of rows, and writes only to one worker's local model.
//   exchange_tile   rounds the worker's new gradients to integers, adds them to the node's pending
//                   delta, and rebuilds one tile of the local model from the shared sums.
//
// A worker alternates between these two loops. The rows between two exchanges are called a window.
// WindowParams is the input of a window, WindowStats its output, and LocalModelView the model being
// updated. The kernels take no locks. They allocate memory only the first time they process dense
// rows, and for very large products.
//
// The first loop and its formula are in sgd_loop.hpp, and the second loop is in tile_exchange.hpp.
// Both are templates, which portable.cpp and avx2.cpp instantiate through kernel_table.hpp.
// get_kernels() returns the function table for the CPU at run time.
//
// This is the only part of the learner that depends on how rows are stored. row_groups.hpp
// implements the dot products and updates for sparse and dense rows. Evaluation and the exact
// passes work on blocks of rows: row_block.hpp computes the products and block_loss.hpp the losses,
// using the loops in block_body.hpp. For dense rows, all of them call Eigen through
// dense_products.hpp.
//
// Symbols, in addition to those in sgd/learn/rule/update_rule.hpp:
//
//   s           the look-ahead, by which a worker multiplies its own gradients to stand in for the
//               concurrent work of all other workers; s_cluster is that factor for a whole node
//               (sgd/learn/workers/worker.hpp explains both)
//   P, W        gradients that the worker has not merged, and that the node has not published
//   ρ, im       ρ = √(A + 1)/(δ + λ·t), and the inverse scale im_j = 1/(1 + ρ·sv_j)
//   u           the local model, (q·(S + s_cluster·W) + s·P)·im; the weights are u/(δ + λ·t)

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string_view>
#include <vector>

#include "sgd/base/row_range.hpp"
#include "sgd/learn/kernels/dense_products.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/rule/class_weight.hpp"
#include "sgd/learn/rule/sums_layout.hpp"
#include "sgd/learn/rule/validation_rows.hpp"
#include "sgd/learn/rule/weight_pattern.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

/// An instruction set for which the training kernels are compiled. The program contains all
/// variants for its architecture, and selects one at startup.
///
/// The variants add floats in different orders, so a run is bit-for-bit reproducible only with the
/// same instruction set. Nodes exchange integers, so nodes with different instruction sets still
/// agree.
enum class InstructionSet : std::uint8_t {
  kPortable,  ///< Runs on any CPU. ThreadSanitizer builds use only this variant.
  kAvx2,      ///< AVX2 and FMA (x86-64-v3).
};

/// Returns `portable` or `avx2`.
[[nodiscard]] std::string_view to_string(InstructionSet instruction_set);
/// Parses `portable` or `avx2`. Returns nullopt for any other name.
[[nodiscard]] std::optional<InstructionSet> parse_instruction_set(std::string_view name);

/// Returns true if this build can run the kernels for `instruction_set` on this CPU.
[[nodiscard]] bool is_available(InstructionSet instruction_set);
/// Returns the fastest instruction set that this CPU supports.
[[nodiscard]] InstructionSet best_instruction_set();

/// The parameters that stay constant while a worker trains on one window, the rows between two
/// exchanges with the shared state (docs/internals/algorithm.md, "The worker").
struct WindowParams {
  double lookahead = 1.0;  ///< The worker's look-ahead s, a multiplier applied to its gradients.
  /// The common divisor of all weights at the start of the window. It equals δ + λ·t, where δ is
  /// the initial divisor and t is the number of updates so far.
  double denominator = 1.0;
  double lambda = 0.0;      ///< The L2 strength λ.
  std::vector<float> bias;  ///< Each output's intercept at the start of the window.
  /// Each output's intercept step size, or 0 if the model has no intercept.
  std::vector<float> bias_step;
  std::vector<ClassWeight> class_weight;  ///< The class weights of each output.
  float inverse_mean_weight = 1.0F;       ///< The reciprocal of the mean sample weight.
  /// The L1 threshold, which is `l1` times the number of updates so far.
  double threshold = 0.0;
  double l1 = 0.0;  ///< The L1 strength λ₁; 0 disables thresholding.
  /// The decay factor for the window's first row, before it is clamped by decay_after().
  double decay = 1.0;
  double decay_decrement = 0.0;  ///< The decrease in `decay` per row.
  /// The clipping threshold for the weighted derivative of the loss. Used only if
  /// LossTraits::has_linear_gradient is true.
  float max_gradient = std::numeric_limits<float>::max();
  /// For regression, training uses the target (y − centre)·inverse_unit.
  float centre = 0.0F;
  float inverse_unit = 1.0F;
  double inverse_loss_scale = 1.0;             ///< 1 / UpdateRule::loss_scale, for the log link.
  const ValidationRows* validation = nullptr;  ///< See UpdateRule::validation.

  /// Creates default parameters for a model with `outputs` scores per row.
  explicit WindowParams(std::uint32_t outputs)
      : bias(outputs), bias_step(outputs), class_weight(outputs) {}

  /// The minimum decay factor, which applies to the last rows of a run. With a smaller factor, the
  /// gradients of those rows would be rounded to zero, and a one-epoch run would not learn from
  /// every row. The value was chosen by hand. With a minimum of 0, one epoch ignored about 30 of
  /// 20,000 rows.
  static constexpr double kMinDecay = 1.0 / 32;

  /// Returns the decay factor for the next row's gradient, after `updates` rows of the window have
  /// been processed. The factor is 1 for most of a run, and decreases to kMinDecay at the end to
  /// average out noise.
  [[nodiscard]] double decay_after(std::uint64_t updates) const {
    return std::clamp(decay - decay_decrement * static_cast<double>(updates), kMinDecay, 1.0);
  }
};

/// Returns the change in the intercept during a window (the rows between two merges). The change is
/// lookahead·step·sum, clamped to [−1, 1]. `sum` is the intercept's negative gradient, summed over
/// the window, and `step` is its step size. `lookahead` scales the worker's gradients to
/// approximate the updates of the other workers.
///
/// The clamp matters for imbalanced classes. Early in a run, nearly every row on every worker
/// pushes the intercept in the same direction, and later steps are too small to undo an overshoot.
[[nodiscard]] constexpr float bias_increment(double sum, float step, float lookahead) {
  return std::clamp(lookahead * step * static_cast<float>(sum), -1.0F, 1.0F);
}

/// The statistics that a worker accumulates while it trains on one window (the rows between two
/// merges with the shared state). The vectors have one entry per output (score) of the model.
/// Losses and errors are measured before each row's own update.
struct WindowStats {
  std::uint64_t updates = 0;              ///< The number of rows processed.
  std::uint64_t nonzeros = 0;             ///< The number of stored feature values in these rows.
  double decayed_updates = 0.0;           ///< The sum of the rows' end-of-run decay factors.
  std::vector<double> errors;             ///< The weighted count of misclassified rows.
  std::vector<double> squared_gradients;  ///< The sum of the squared derivatives of the loss.
  std::vector<double> loss;               ///< The sum of the losses.
  std::vector<double> negative_gradient_sums;  ///< Σ −gradient, used to update the intercept.
  std::vector<float> scratch;         ///< Kernel scratch: kScratchPerOutput floats per output.
  std::vector<std::uint32_t> active;  ///< Kernel scratch: the outputs that a row updates.
  std::vector<float> dense_buffer{};  ///< Kernel scratch; see get_dense_buffer().

  /// The maximum number of rows that are scored together before the model is updated.
  static constexpr std::uint32_t kMaxGroupRows = 32;
  /// The number of floats of temporary storage that the training kernel needs per output. This
  /// storage holds the targets or curvatures of one row, and the scores and steps of a group.
  static constexpr std::size_t kScratchPerOutput = 1 + 2 * kMaxGroupRows;

  /// Creates zeroed statistics for a model with `outputs` scores per row.
  explicit WindowStats(std::uint32_t outputs)
      : errors(outputs),
        squared_gradients(outputs),
        loss(outputs),
        negative_gradient_sums(outputs),
        scratch(kScratchPerOutput * outputs),
        active(outputs) {}

  /// Returns temporary storage for `size` floats. Allocates only if the buffer has to grow.
  [[nodiscard]] float* get_dense_buffer(std::size_t size);
};

/// Non-owning pointers to the arrays of a LocalModel that the training kernel uses. The float
/// arrays have one element for each weight of `pattern`.
struct LocalModelView {
  float* u;                    ///< The weights, multiplied by WindowParams::denominator.
  const float* inverse_scale;  ///< The factor in (0, 1] by which each weight's steps are scaled.
  /// One dirty flag per tile (kTileSize weights), set when `u` changes. May be null.
  std::uint8_t* is_dirty;
  const WeightPattern* pattern = &kFullPattern;  ///< Must be full if the rows are dense.
};

/// The arguments of Kernels::exchange_tile. That function moves a worker's new gradients for one
/// tile (kTileSize consecutive weights) to the node's unpublished sums, and then rebuilds the tile.
/// The look-aheads scale the local gradients to approximate the concurrent updates of other
/// workers.
///
/// Each pointer refers to kTileSize entries, and the arrays must not overlap. The last tile of a
/// model is padded with unused entries.
struct TileExchange {
  float* u;                     ///< In and out: the local model.
  float* start;                 ///< In and out: u without the unmerged gradients.
  float* inverse_scale;         ///< In and out: the step factor 1/(1 + rho·preconditioner).
  const float* preconditioner;  ///< The root mean square of each weight's feature.
  /// The factor ρ = √(squared-gradient sum + 1)/WindowParams::denominator.
  const float* rho;
  const std::int32_t* shared;  ///< A copy of the replicated gradient sums.
  const std::int32_t* unsent;  ///< A copy of the node's unpublished sums.
  std::int32_t* new_unsent;    ///< Out: `unsent` plus the worker's new gradients.
  float built_lookahead;       ///< The worker's look-ahead during the window that just ended.
  float lookahead;             ///< The worker's look-ahead for the next window.
  float cluster_lookahead;     ///< The node's look-ahead for the next window; scales `unsent`.
  /// The overlap of each weight's feature, or null if all overlaps are 1. Both look-aheads of a
  /// weight are multiplied by overlap + (1 − overlap)/node_lookahead. This factor is folded into
  /// `inverse_scale`.
  const float* overlap = nullptr;
  /// Same as `cluster_lookahead`, except that it is not set to 0 in synchronous rounds.
  float node_lookahead = 1.0F;
};

/// The result of merging one tile (kTileSize weights) of a worker's model with
/// Kernels::exchange_tile.
struct TileResult {
  bool has_changed;  ///< True if the node's unpublished sums have changed.
  bool has_more;     ///< True if a gradient was too large to merge in one call.
  /// True if the total of a shared sum and its pending sum exceeds SharedSums::kMaxSum in
  /// magnitude.
  bool has_overflowed;
};

struct BlockKernelTable;

/// A function table of the inner training loops, compiled for one instruction set.
struct Kernels {
  InstructionSet instruction_set;
  const DenseKernels& dense;
  const BlockKernelTable& blocks;
  /// Returns the dot product of a sparse row (`size` pairs of `feature` index and `value`) with the
  /// dense weights `u`. Training uses an inlined copy; this pointer exists for tests and
  /// benchmarks.
  /// REQUIRES: the 8 entries past the end of the row are readable and hold valid feature indices.
  float (*sparse_dot)(const std::uint32_t* feature, const float* value, std::size_t size,
                      const float* u);
  /// Runs SGD on `range` of `rows` in order. Updates one worker's private `model`, and accumulates
  /// statistics in `stats`. `params` is constant during a window (the rows between two merges with
  /// the shared state).
  ///
  /// See sgd_loop.hpp for the formula. Rows are processed in groups of 16 for the hinge loss, and
  /// groups of 4 for other losses. For multi-output models, a group is 1 sparse row, or 4 or 32
  /// dense rows. All scores in a group are computed before any of its updates, using the L1
  /// threshold of its first row. A score differs from the exact sum by at most
  /// nonzeros·2⁻²³·Σ|x_j·u_j|/d.
  /// Cost: for sparse rows, one random read per nonzero, plus one read and one write if g is not 0.
  /// For dense rows, two matrix products per group.
  void (*train_window)(const TrainingRows& rows, RowRange range, Loss loss,
                       const WindowParams& params, LocalModelView model, WindowStats& stats);
  /// Merges a worker's new gradients for one tile (kTileSize consecutive weights), and refreshes
  /// its private copy of these weights with the updates from all other workers.
  ///
  /// Each weight's new gradient is rounded to an integer multiple of kSumUnit, and tile.new_unsent
  /// is set to that plus tile.unsent. The rounding remainder stays in the private copy,
  /// tile.u. That copy is then rebuilt from tile.new_unsent and the replicated sums in tile.shared.
  /// One call adds at most ±2²² units per weight, and treats NaN as the lower bound.
  TileResult (*exchange_tile)(const TileExchange& tile);
  /// Copies the tiles that exchange_tile() reads and writes from and to shared memory.
  TileAccess tile_access;
};

/// Returns the kernels compiled for `instruction_set`. REQUIRES: is_available(instruction_set).
[[nodiscard]] const Kernels& get_kernels(InstructionSet instruction_set);

/// The kernel tables. Use get_kernels() to select one.
extern const Kernels kPortableKernels;
#if defined(__x86_64__)
/// The kernels for AVX2 and FMA. Use get_kernels() to select them.
extern const Kernels kAvx2Kernels;
#endif

}  // namespace hogwild::sgd
