#pragma once

#include <cstdint>
#include <string>

#include "sgd/job/run_spec.hpp"
#include "sgd/learn/solver/solver.hpp"

// Applies the exact solver to a run: to finish it, or to check how far SGD alone has come.
namespace hogwild::sgd {

/// Returns the number of passes that a finish may make: as many as take about a second, but at
/// least six for a small model, which is about the cost of loading its rows.
[[nodiscard]] std::uint64_t max_finish_passes(const ProblemSize& size);

/// The passes that one fold typically needs to cross-validate λ for a model that is not small.
inline constexpr std::uint64_t kPassesPerFold = 100;

/// Returns true if the rows are dense, and both they and the model are too large for the exact
/// minimum and for cross-validation. The finish then stops as soon as further passes would not
/// improve predictions; see SolverOptions::is_approximate.
[[nodiscard]] bool is_large_and_dense(const ProblemSize& size);

/// The resources of finish_exactly().
struct FinishOptions {
  unsigned threads = 1;
  InstructionSet instruction_set = best_instruction_set();
  CancelCheck is_cancelled{};  ///< Called before each pass. May be empty.
};

/// Takes `start`, the result of SGD, to the minimum of the objective of `spec` on the training
/// `rows` without those in `excluded`. The result does not depend on the threads.
/// REQUIRES: spec.settings.finish is not Finish::kNone.
[[nodiscard]] Solution finish_exactly(const RunSpec& spec, const TrainingRows& rows,
                                      RowSpan excluded, const Weights& start,
                                      const FinishOptions& resources);

/// Returns one line for the user that says how the finish of `spec` ended, and with which λ.
[[nodiscard]] std::string describe_finish(const RunSpec& spec, const Solution& solution);

/// Returns the fraction of the objective of `weights` that a few exact passes over a sample of the
/// training `rows` would remove, measured on other rows. Takes a few milliseconds. Returns NaN if
/// the model is too large for that, or if the run also learns from other rows (--init, --shard).
[[nodiscard]] double estimate_excess(const RunSpec& spec, const TrainingRows& rows,
                                     const Weights& weights);

}  // namespace hogwild::sgd
