#pragma once

// The inner loop of Hogwild!: stochastic gradient descent on a range of rows, without locks.
// Each row, with feature values x and target y, is processed in three steps:
//
//     score      z = Σ x_j·w_j + b
//     gradient   g = ℓ′(y, z) · class weight · sample weight · decay
//     update     u_j −= s·g·im_j·x_j,  only for the features j present in the row
//
//   ℓ′      the derivative of the loss with respect to the score
//   w, u    the weights, which are stored as u_j = d·w_j. The common denominator d = δ + λ·t grows
//           with the number of rows trained so far, t. This shrinks all weights, as the L2 penalty
//           requires, without writing to any of them. With an L1 penalty, u_j is soft-thresholded
//           when the score is computed.
//   b       the intercept, which is also updated in the direction of −g
//   decay   a factor that is 1 for most of a run, and decreases near the end to average out the
//           noise from individual rows
//   im_j    the step size of feature j, from 0 to 1. It is smaller for frequent features.
//   s       the look-ahead, roughly the number of workers in the cluster. A worker cannot see the
//           concurrent updates of other workers, so it approximates them by counting each of its
//           own rows s times.
//
// The loop writes only to one worker's private copy of the model. After a *window* of up to a few
// thousand rows, the Worker shares its accumulated gradients (sgd/learn/workers/worker.hpp).
// Sources: Hogwild! (Niu, Recht, Ré and Wright 2011), in the form of dual averaging (Duchi, Jordan
// and McMahan 2013).
//
// Include this header only through kernel_table.hpp, which explains how it is compiled.

#include <algorithm>
#include <cstdint>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/learn/kernels/row_terms.hpp"

namespace hogwild::sgd {
namespace {

/// Trains a single-output model, that is, a regression model or a binary classifier. `Groups` is
/// SparseGroups or DenseGroups, and implements the dot products and weight updates for that row
/// layout.
template <class Groups, class LossType>
class SgdLoop {
 public:
  /// Creates a loop that updates the model through `groups`, and accumulates statistics in `stats`.
  SgdLoop(const TrainingRows& rows, const Groups& groups, const WindowParams& params,
          WindowStats& stats)
      : rows_(rows), groups_(groups), params_(params), stats_(stats) {}

  /// Trains on the rows of `range`, in order.
  void train(RowRange range) {
    for (std::uint32_t done = 0; done < range.count; done += kGroupRows) {
      const RowRange group{range.first + done, std::min(kGroupRows, range.count - done)};
      const Schedule schedule = compute_schedule();

      // Score the whole group before any update, so that the cache misses of its rows overlap.
      const Scores scores = compute_scores(group, schedule);

      Terms terms = compute_gradients(group, scores, schedule);
      apply_sample_weights(group, schedule, terms);
      exclude_validation_rows(group, terms);

      update_model(group, schedule, terms);
    }
  }

 private:
  static constexpr const LossTraits& kTraits = LossType::kTraits;

  /// The number of rows that are scored together. Smooth losses use smaller groups: nearly every
  /// row updates the model, so the group must stay in the L1 cache until the update. Larger groups
  /// also overshoot more if their rows are similar. Both sizes were chosen by hand;
  /// bench/speed/epoch_bench.cpp measures the speed of this loop.
  static constexpr std::uint32_t kGroupRows = kTraits.is_smooth ? 4 : 16;

  /// The per-group factors that depend on training progress.
  struct Schedule {
    double decay;
    float first_denominator;   ///< The denominator d for the first row of the group.
    float denominator_growth;  ///< The increase in d per row: λ·s·decay.

    [[nodiscard]] float denominator(std::uint32_t row) const {
      return first_denominator + denominator_growth * static_cast<float>(row);
    }
  };

  /// The score z of each row of a group.
  struct Scores {
    float values[kGroupRows];
  };

  /// The ScoreTerms of each row of a group, with one array per field for vectorization.
  struct Terms {
    float gradient[kGroupRows];
    float loss[kGroupRows];
    float error[kGroupRows];
    float implicit_weight[kGroupRows];
  };

  [[nodiscard]] Schedule compute_schedule() const {
    const double decay = params_.decay_after(stats_.updates);
    const double denominator = params_.denominator + growth_per_update_ * stats_.decayed_updates;
    return {.decay = decay,
            .first_denominator = static_cast<float>(denominator),
            .denominator_growth = static_cast<float>(growth_per_update_ * decay)};
  }

  /// Returns z = Σ x_j·u_j / d + b for each row.
  ///
  /// This function and compute_gradients() fill all kGroupRows slots, even if the last group is
  /// shorter, because a fixed-length loop compiles to a few vector instructions. The pragmas stop
  /// the compiler from unrolling these loops before it vectorizes them.
  [[nodiscard]] Scores compute_scores(RowRange group, const Schedule& schedule) const {
    float dots[kGroupRows] = {};
    (groups_.*compute_dots_)(group, compute_l1_threshold(params_, stats_), dots);
    const float intercept = params_.bias[0] + bias_increment(stats_.negative_gradient_sums[0],
                                                             params_.bias_step[0], lookahead_);

    Scores scores;
#pragma GCC unroll 1
    for (std::uint32_t r = 0; r < kGroupRows; ++r) {
      scores.values[r] = dots[r] / schedule.denominator(r) + intercept;
    }
    return scores;
  }

  /// Returns g = ℓ′(y, z) · class weight · decay for each row, together with its loss.
  [[nodiscard]] Terms compute_gradients(RowRange group, const Scores& scores,
                                        const Schedule& schedule) const {
    float targets[kGroupRows] = {};
    for (std::uint32_t r = 0; r < group.count; ++r) targets[r] = targets_[group.first + r];

    Terms terms;
#pragma GCC unroll 1
    for (std::uint32_t r = 0; r < kGroupRows; ++r) {
      const float score = scores.values[r];
      const ScoreTerms row =
          kTraits.is_regression()
              ? evaluate_target<LossType>(targets[r], score, params_)
              : evaluate_label<LossType>(targets[r], score, class_weight_, params_.max_gradient);
      terms.gradient[r] = static_cast<float>(schedule.decay) * row.gradient;
      terms.loss[r] = row.loss;
      terms.error[r] = row.error;
      terms.implicit_weight[r] = row.implicit_weight;
    }
    return terms;
  }

  /// Multiplies the terms of each row by its sample weight. For the gradient, the sample weight is
  /// capped so that the step does not overshoot.
  void apply_sample_weights(RowRange group, const Schedule& schedule, Terms& terms) const {
    if (sample_weights_ == nullptr && !kTraits.has_log_link()) return;

    for (std::uint32_t r = 0; r < group.count; ++r) {
      const std::uint64_t row = group.first + r;
      float sample_weight =
          sample_weights_ != nullptr ? sample_weights_[row] * params_.inverse_mean_weight : 1.0F;
      if constexpr (kTraits.has_log_link()) sample_weight *= terms.implicit_weight[r];

      if (terms.gradient[r] != 0.0F) {
        terms.gradient[r] *= limit_sample_weight<LossType>(sample_weight, groups_, row, params_,
                                                           /*output=*/0, schedule.denominator(r));
      }
      terms.loss[r] *= sample_weight;
      terms.error[r] *= sample_weight;
    }
  }

  /// Zeroes the gradients of validation rows. These rows are used to choose λ, so the model must
  /// not be trained on them.
  void exclude_validation_rows(RowRange group, Terms& terms) const {
    if (params_.validation == nullptr) return;

    for (std::uint32_t r = 0; r < group.count; ++r) {
      if (params_.validation->contains(rows_, group.first + r)) terms.gradient[r] = 0.0F;
    }
  }

  /// Takes the SGD step for each row x of `group`, and adds the rows to the statistics of the
  /// window (the rows since the last merge). Weight j moves by −lookahead·gradient·x_j times its
  /// own step size. The look-ahead counts each row several times, to approximate the concurrent
  /// updates of other workers.
  void update_model(RowRange group, const Schedule& schedule, const Terms& terms) {
    float steps[kGroupRows];
    float loss = 0.0F;
    float squared_gradients = 0.0F;
    float gradients = 0.0F;
    float errors = 0.0F;
    for (std::uint32_t r = 0; r < group.count; ++r) {
      loss += terms.loss[r];
      squared_gradients += terms.gradient[r] * terms.gradient[r];
      gradients += terms.gradient[r];
      errors += terms.error[r];
      steps[r] = -lookahead_ * terms.gradient[r];
    }

    stats_.updates += group.count;
    stats_.decayed_updates += schedule.decay * group.count;
    stats_.nonzeros += groups_.count_entries(group);
    stats_.errors[0] += static_cast<double>(errors);
    stats_.loss[0] += static_cast<double>(loss);
    stats_.squared_gradients[0] += static_cast<double>(squared_gradients);

    // The intercept is not stored. compute_scores() derives it from the window's sum of −g.
    stats_.negative_gradient_sums[0] -= static_cast<double>(gradients);
    groups_.template update_single_output<kGroupRows>(group, steps);
  }

  const TrainingRows& rows_;
  const Groups& groups_;
  const WindowParams& params_;
  WindowStats& stats_;

  // These values are constant during a window. They are copied so that they can stay in registers.
  const float* const targets_ = rows_.targets().data();
  const float* const sample_weights_ = rows_.weights().empty() ? nullptr : rows_.weights().data();
  const ClassWeight class_weight_ = params_.class_weight[0];
  const float lookahead_ = static_cast<float>(params_.lookahead);
  const double growth_per_update_ = params_.lambda * params_.lookahead;
  // NOLINTBEGIN(misc-redundant-expression): the check ignores the template arguments.
  /// The dot product function, with or without soft-thresholding. Calling it through a pointer
  /// prevents inlining.
  void (Groups::* const compute_dots_)(RowRange, float, float*) const =
      params_.l1 > 0.0 ? &Groups::template dot_single_output<true>
                       : &Groups::template dot_single_output<false>;
  // NOLINTEND(misc-redundant-expression)
};

/// Implements Kernels::train_window for a model with one output.
template <class Groups, class LossType>
[[gnu::flatten]] void train_single_output(const TrainingRows& rows, RowRange range,
                                          const WindowParams& params, LocalModelView model,
                                          WindowStats& stats) {
  const Groups groups(rows.matrix(), model, stats);
  SgdLoop<Groups, LossType>(rows, groups, params, stats).train(range);
}

}  // namespace
}  // namespace hogwild::sgd
