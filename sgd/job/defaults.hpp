#pragma once

#include <cstdint>

#include "sgd/job/run_spec.hpp"

// What a run does where the user has not chosen: its loss, its λ, its length, and whether exact
// passes finish it. See docs/reference/learning.md, "Defaults".
namespace hogwild::sgd {

/// Returns the loss for labels that are numbers to predict if `is_regression`, or else classes.
[[nodiscard]] constexpr Loss default_loss(bool is_regression) {
  return is_regression ? Loss::kSquared : Loss::kLogistic;
}

/// Returns the λ of SGD, from which a finish starts its search. For n rows with the mean squared
/// norm k, it is k/(10·n) for the logistic loss and before a search, and otherwise min(1, 4·k)/n,
/// usually LIBLINEAR's C = 1. Returns 0 with L1 regularization. With --init, the λ of the model
/// falls as the rows add up. Before a search, n is divided by compute_class_dispersion().
[[nodiscard]] double default_lambda(const RunSpec& spec);

/// Returns the λ below which the new rows of an update cannot lower that of a classifier:
/// k/(100·n), with n as before a search. That prior lets scores have a deviation of 10. The loss is
/// flat so far out, so the quadratic of the earlier rows would show the gain of a weaker prior, but
/// not its overfitting.
/// Test: test_updates_do_not_drive_the_lambda_of_a_classifier_towards_zero.
[[nodiscard]] double min_revised_lambda(const RunSpec& spec);

/// The default number of epochs for large data, and the most before an exact finish.
inline constexpr double kMinDefaultEpochs = 5;
/// Returns the number of epochs for a run of SGD alone: as many as take about 0.1 s for this many
/// nonzeros and model outputs, but between kMinDefaultEpochs and 1,000.
[[nodiscard]] double default_epochs(std::uint64_t nonzeros, std::uint32_t outputs);

/// Completes spec.settings: λ, the finish and the length of SGD.
/// REQUIRES: the constants, the nonzeros and the recipe of `spec` are set.
void apply_defaults(RunSpec& spec);

}  // namespace hogwild::sgd
