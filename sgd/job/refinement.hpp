#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sgd/job/run_spec.hpp"
#include "sgd/refinement/solver/solver.hpp"

// Connects a run to the solver in sgd/refinement/.
namespace hogwild::sgd {

/// Returns the size of the optimization problem over all training rows of `spec`.
[[nodiscard]] ProblemSize measure_problem(const RunSpec& spec);

/// Returns true if `spec` trains a small classifier on very few rows; see Problem::is_few_shot. An
/// update inherits this value from the model's first run. If the rows are separable, their summary
/// has too little curvature for evidence maximization to find a suitable λ.
[[nodiscard]] bool is_few_shot(const RunSpec& spec);

/// Returns the frequency of each class over both the earlier and the new rows of `spec`, for use in
/// temperature scaling. The frequencies are smoothed, so all are positive. Returns an empty vector
/// unless the model has several outputs, and intercepts.
///
/// Every row with a positive sample weight counts once. A larger prior lowers the scaled score, so
/// weighted frequencies would work against the sample weights and class weights.
[[nodiscard]] std::vector<double> compute_class_priors(const RunSpec& spec);

/// Returns the problem that the refinement of `spec` solves. `rule` is spec.rule().
[[nodiscard]] Problem make_problem(const RunSpec& spec, const UpdateRule& rule);

/// Returns the penalty group of each of the `features` of `recipe`. The weights of a group share
/// one L2 strength. Group 0 contains the linear terms, and group 1 the hashed features. These are
/// followed by one group for each cross, and one for each column's curve, categories or calendar
/// features. Ignored columns are numbered too, so the numbers stay the same if an update starts to
/// use such a column.
[[nodiscard]] std::vector<std::uint32_t> find_penalty_groups(
    const Recipe& recipe, std::span<const std::uint32_t> features);
/// Returns the penalty group of each feature index, or an empty vector if all features share one
/// penalty.
[[nodiscard]] std::vector<std::uint32_t> list_penalty_groups(const RunSpec& spec);
/// Returns the initial Problem::scales for `spec`, which the solver may revise based on the data.
[[nodiscard]] std::vector<double> choose_first_scales(const RunSpec& spec);

/// The maximum number of large replies that a coordinator keeps in memory at one time while
/// collecting sums from other members.
inline constexpr std::size_t kMaxHeldAnswers = 3;
/// Returns the peak memory of the process that leads the refinement of `spec`, excluding its rows,
/// or 0 if there is no refinement.
[[nodiscard]] std::uint64_t estimate_refinement_bytes(const RunSpec& spec);
/// Returns the peak memory of the process that leads `refinement`, alone or in a cluster. Use this
/// overload if `spec` has not been planned yet, and therefore has no refinement setting or members.
[[nodiscard]] std::uint64_t estimate_refinement_bytes(const RunSpec& spec, Refinement refinement,
                                                      bool is_cluster);

/// Returns a one-line message for the user that describes how the refinement of `spec` ended and
/// which λ it used.
[[nodiscard]] std::string describe_convergence(const RunSpec& spec, const Solution& solution);

/// Returns the method used to choose λ in the refinement of `spec`.
[[nodiscard]] L2Selection plan_selection(const RunSpec& spec);

}  // namespace hogwild::sgd
