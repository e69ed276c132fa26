#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sgd/job/run_spec.hpp"
#include "sgd/refinement/solver/solver.hpp"

// Applies the exact solver to a run.
namespace hogwild::sgd {

/// Returns the size of the problem that all training rows of `spec` pose.
[[nodiscard]] ProblemSize measure_problem(const RunSpec& spec);

/// Returns Problem::is_few_shot. An update keeps the answer of its first run, because the summary
/// of separated rows has too little curvature to withstand the λ of the evidence.
[[nodiscard]] bool is_few_shot(const RunSpec& spec);

/// Returns the frequency of each class in the earlier and the new rows of `spec`, including sample
/// weights and class weights. The frequencies are smoothed, so all are positive. Returns an empty
/// vector unless the model is multiclass and has intercepts.
[[nodiscard]] std::vector<double> compute_class_priors(const RunSpec& spec);

/// Returns the problem that the refinement of `spec` solves. `rule` is spec.rule().
[[nodiscard]] Problem make_problem(const RunSpec& spec, const UpdateRule& rule);

/// Returns the penalty group of each of the `features` of `recipe`. The weights of a group share
/// one L2 strength. Group 0 has the linear terms, and group 1 the hashed features. Then comes a
/// group for each cross, and one for the curve, the categories or the calendar of each column.
/// Ignored columns are counted too,
/// so the numbers stay the same if an update starts to use such a column.
[[nodiscard]] std::vector<std::uint32_t> find_penalty_groups(
    const Recipe& recipe, std::span<const std::uint32_t> features);
/// Returns the penalty group of each feature index, or nothing if all share one penalty.
[[nodiscard]] std::vector<std::uint32_t> list_penalty_groups(const RunSpec& spec);
/// Returns the Problem::scales that `spec` assumes until its rows show better ones.
[[nodiscard]] std::vector<double> choose_first_scales(const RunSpec& spec);

/// The number of large answers from other members that a coordinator holds at a time.
inline constexpr std::size_t kMaxHeldAnswers = 3;
/// Returns the peak memory of the process that leads the refinement of `spec`, beside its rows, or
/// 0 if there is no refinement.
[[nodiscard]] std::uint64_t estimate_refinement_bytes(const RunSpec& spec);
/// Returns the peak memory of the process that leads `refinement`, alone or in a cluster. This
/// overload serves a `spec` that is not planned yet, and so has neither a refinement nor members.
[[nodiscard]] std::uint64_t estimate_refinement_bytes(const RunSpec& spec, Refinement refinement,
                                                      bool is_cluster);

/// Returns one line for the user that says how the refinement of `spec` ended, and with which λ.
[[nodiscard]] std::string describe_convergence(const RunSpec& spec, const Solution& solution);

/// Returns the method by which the refinement of `spec` chooses λ.
[[nodiscard]] L2Selection plan_selection(const RunSpec& spec);

}  // namespace hogwild::sgd
