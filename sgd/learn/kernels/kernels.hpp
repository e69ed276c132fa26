#pragma once

// sgd/learn/kernels/ holds the two inner loops of training, compiled once for each instruction set.
//
//   train_window    trains on a range of rows, and writes only to one worker's local model.
//   exchange_tile   rounds the worker's new gradients to integers, adds them to the node's pending
//                   delta, and rebuilds one tile of the local model from the shared sums.
//
// A worker alternates between the two. The rows between two exchanges are called a window.
// WindowParams is the input of a window, WindowStats its output, and LocalModelView the model that
// it updates. The kernels take no locks and do not allocate.
//
// kernel_body.hpp has the loops as templates. portable.cpp and avx2.cpp instantiate them, and
// get_kernels() returns the function table for the CPU at run time.
//
// Symbols, in addition to those in sgd/learn/rule/update_rule.hpp:
//
//   s           the look-ahead, by which a worker multiplies its own gradients to stand in for the
//               concurrent work of all other workers; s_cluster is that factor for a whole node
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
#include "sgd/data/training/training_rows.hpp"
#include "sgd/learn/rule/class_weight.hpp"
#include "sgd/learn/rule/loss.hpp"
#include "sgd/learn/rule/sums_layout.hpp"

namespace hogwild::sgd {

/// An instruction set for which the training kernels are compiled. The program contains all
/// variants for its architecture, and selects one at startup.
///
/// The variants add floats in different orders, so a run repeats bit for bit only with the same
/// instruction set. Nodes exchange integers, so nodes with different instruction sets still agree.
enum class InstructionSet : std::uint8_t {
  kPortable,  ///< Any CPU. Builds with the thread sanitizer use only this variant.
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
/// exchanges with the shared state (docs/algorithm.md, "The worker").
struct WindowParams {
  double lookahead = 1.0;                 ///< s, the multiplier of this worker's gradients.
  double denominator = 1.0;               ///< δ + λ·t at the start of the window.
  double lambda = 0.0;                    ///< The L2 strength λ.
  std::vector<float> bias;                ///< Each output's intercept at the start of the window.
  std::vector<float> bias_step;           ///< Each output's intercept step size; 0 without one.
  std::vector<ClassWeight> class_weight;  ///< The class weights of each output.
  float inverse_mean_weight = 1.0F;       ///< 1 / the mean sample weight.
  double threshold = 0.0;                 ///< The L1 threshold λ₁·t at the start of the window.
  double l1 = 0.0;                        ///< The L1 strength λ₁; 0 turns thresholding off.
  /// The weight θ of the first update. It decays at the end of a run; values above 1 count as 1.
  double weight = 1.0;
  double weight_decrement = 0.0;  ///< The decrease of θ per update.
  /// The limit at which the weighted −ℓ′ is clipped. Only the two squared losses need a limit.
  float max_slope = std::numeric_limits<float>::max();
  /// For regression, training uses the target (y − centre)·inverse_unit.
  float centre = 0.0F;
  float inverse_unit = 1.0F;

  explicit WindowParams(std::uint32_t outputs)
      : bias(outputs), bias_step(outputs), class_weight(outputs) {}

  /// Returns the decay weight θ in [0, 1] of the next update, after `updates` rows of the window.
  [[nodiscard]] double weight_after(std::uint64_t updates) const {
    return std::clamp(weight - weight_decrement * static_cast<double>(updates), 0.0, 1.0);
  }
};

/// Returns the change of the intercept during a window: lookahead·step·slopes, clamped to [−1, 1],
/// where `slopes` is Σ −ℓ′·y over the window's rows.
///
/// The clamp matters for unbalanced classes. Early in a run, nearly all rows of all workers push
/// the intercept the same way, and later steps are too short to undo an overshoot.
[[nodiscard]] constexpr float bias_increment(double slopes, float step, float lookahead) {
  return std::clamp(lookahead * step * static_cast<float>(slopes), -1.0F, 1.0F);
}

/// The statistics that a worker accumulates while it trains on one window of rows. The vectors have
/// one entry per output. Losses and errors are measured before each row's own update.
struct WindowStats {
  std::uint64_t updates = 0;              ///< The number of rows processed.
  std::uint64_t nonzeros = 0;             ///< The number of nonzero feature values in these rows.
  double weight = 0.0;                    ///< Σ θ, the total decay weight of the updates.
  std::vector<std::uint64_t> errors;      ///< The number of misclassified rows.
  std::vector<double> squared_gradients;  ///< Σ ℓ′².
  std::vector<double> loss;               ///< Σ ℓ.
  std::vector<double> bias;           ///< Σ −ℓ′·y, the negative gradient of the intercept.
  std::vector<float> scratch;         ///< Kernel scratch: kScratchPerOutput floats per output.
  std::vector<std::uint32_t> active;  ///< Kernel scratch: the outputs that a row updates.

  static constexpr std::size_t kScratchPerOutput = 3;

  explicit WindowStats(std::uint32_t outputs)
      : errors(outputs),
        squared_gradients(outputs),
        loss(outputs),
        bias(outputs),
        scratch(kScratchPerOutput * outputs),
        active(outputs) {}
};

/// Non-owning pointers to the arrays of a LocalModel that the training kernel uses. The float
/// arrays are indexed by feature·outputs + output.
struct LocalModelView {
  float* u;                    ///< The weights, multiplied by δ + λ·t.
  const float* inverse_scale;  ///< im = 1/(1 + ρ·sv), the factor of each step.
  std::uint8_t* is_dirty;      ///< One flag per tile, set when u changes. May be null.
};

/// The arguments of Kernels::exchange_tile, which merges one tile of a worker's local model into
/// the node's pending delta and rebuilds the tile.
///
/// Each pointer refers to kTileSize entries, and the arrays must not overlap. The last tile of a
/// model is padded with unused entries.
struct TileExchange {
  float* u;                     ///< In and out: the local model.
  float* start;                 ///< In and out: u without the unmerged gradients.
  float* inverse_scale;         ///< In and out: im = 1/(1 + ρ·sv).
  const float* preconditioner;  ///< sv.
  const float* rho;             ///< The new ρ = √(A + 1)/(δ + λ·t).
  std::int32_t* unsent;         ///< In and out: the pending delta W. The caller locks it.
  const std::int32_t* shared;   ///< The shared sums S, which may change concurrently.
  float built_lookahead;        ///< The look-ahead s with which u was trained.
  float lookahead;              ///< The look-ahead s of the next window.
  float cluster_lookahead;      ///< s_cluster, the multiplier of W in the next window.
};

/// The result of merging one tile of a local model with Kernels::exchange_tile.
struct TileResult {
  bool has_changed;     ///< True if a nonzero integer was added to the pending delta.
  bool has_more;        ///< True if a gradient was too large to merge in one call.
  bool has_overflowed;  ///< True if a shared plus pending sum is outside ±SharedSums::kMaxSum.
};

/// A table of the inner loops of training, compiled for one instruction set.
struct Kernels {
  InstructionSet instruction_set;
  /// Returns Σ value[i]·u[feature[i]] over `size` entries. This product dominates training time.
  /// REQUIRES: 8 entries after the last one are readable and hold valid feature indices.
  float (*sparse_dot)(const std::uint32_t* feature, const float* value, std::size_t size,
                      const float* u);
  /// Trains on `range` of `rows` in order. Updates `model` and adds to `stats`.
  ///
  /// For each row, with n = Σ θ over the earlier rows of the window:
  ///
  ///     lt     = δ + λ·(t + s·n),  τ = λ₁·(t + s·n)
  ///     margin = y·(Σ x_j·soft(u_j, τ·im_j) / lt + b)
  ///     g      = −ℓ′·θ·class weight·sample weight (limited so that the step cannot overshoot)
  ///     u_j   += s·y·g·im_j·x_j
  ///
  /// Rows are processed in groups: 16 for the hinge loss, 4 for other losses, and 1 with several
  /// outputs. All margins of a group are computed before its updates, with the τ of its first row.
  /// A margin differs from the exact sum by at most nonzeros·2⁻²³·Σ|x_j·u_j|/lt.
  /// Cost: one random read per nonzero, plus one read and one write if g is not 0.
  void (*train_window)(const TrainingRows& rows, RowRange range, Loss loss,
                       const WindowParams& params, LocalModelView model, WindowStats& stats);
  /// Merges the gradients of one tile into the pending delta, and rebuilds the tile.
  ///
  /// The unmerged gradient is p = (u − start)/(im·s). The integer k = round(p/q) is added to
  /// `unsent`, and the remainder p − k·q stays in u. Then u is rebuilt from q·(S + s_cluster·W)
  /// with the new ρ and s. k is clamped to ±2²², and NaN is treated as the lower bound.
  TileResult (*exchange_tile)(const TileExchange& tile);
};

/// Returns the kernels compiled for `instruction_set`. REQUIRES: is_available(instruction_set).
[[nodiscard]] const Kernels& get_kernels(InstructionSet instruction_set);

/// The kernel tables. Use get_kernels() to select one.
extern const Kernels kPortableKernels;
#if defined(__x86_64__)
extern const Kernels kAvx2Kernels;
#endif

}  // namespace hogwild::sgd
