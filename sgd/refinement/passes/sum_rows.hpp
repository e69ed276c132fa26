#pragma once

#include <span>

#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/refinement/passes/pass_request.hpp"
#include "sgd/rows/io/progress.hpp"

namespace hogwild::sgd {

/// Threads, memory and callbacks used to compute a sum over rows.
struct PassResources {
  unsigned threads = 1;
  InstructionSet instruction_set = best_instruction_set();
  /// A callback that returns true to cancel the sum, leaving the results incomplete. Once it has
  /// returned true, it must keep returning true. May be empty. Any thread may call it.
  CancelCheck is_cancelled{};
  ArrayPool pool{};  ///< The pool from which vectors are allocated.
  /// If true, sums are bit-identical for any number of threads. If false, float sums may vary with
  /// the number of threads, because the rows are then divided into one range per thread.
  bool is_reproducible = false;
  ProgressMeter* progress = nullptr;  ///< If not null, it is updated as rows are processed.
};

/// Returns the sums of `request` over the `spans` of `rows`. Throws UnreadableRows.
/// REQUIRES: the rows of each span are in random order, so that any prefix of a span is a random
/// sample.
[[nodiscard]] PassSums sum_rows(const PassRequest& request, const Problem& problem,
                                const TrainingRows& rows, std::span<const RowSpan> spans,
                                const PassResources& resources = {});

}  // namespace hogwild::sgd
