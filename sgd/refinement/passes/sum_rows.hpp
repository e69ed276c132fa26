#pragma once

#include <span>

#include "sgd/data/io/progress.hpp"
#include "sgd/learn/kernels/kernels.hpp"
#include "sgd/refinement/passes/pass_request.hpp"

namespace hogwild::sgd {

/// The resources of a sum over rows.
struct PassResources {
  unsigned threads = 1;
  InstructionSet instruction_set = best_instruction_set();
  /// Ends the sum early, with incomplete results, if it returns true. It must then keep returning
  /// true. May be empty. Any thread may call it.
  CancelCheck is_cancelled{};
  ArrayPool pool{};  ///< Provides the vectors.
  /// If true, the number of threads does not change the bits of a sum. Otherwise it may, if the
  /// parameters are floats, because the rows are then divided into one range for each thread.
  bool is_reproducible = false;
  ProgressMeter* progress = nullptr;  ///< If set, counts the rows.
};

/// Returns the sums of `request` over the `spans` of `rows`. Throws UnreadableRows.
/// REQUIRES: the rows of each span are in random order, so that its first ones are a sample.
[[nodiscard]] PassSums sum_rows(const PassRequest& request, const Problem& problem,
                                const TrainingRows& rows, std::span<const RowSpan> spans,
                                const PassResources& resources = {});

}  // namespace hogwild::sgd
