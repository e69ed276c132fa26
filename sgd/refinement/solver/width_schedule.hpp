#pragma once

// Chooses the width of a loss: the threshold of the Huber loss, or the smoothing of a hinge.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Sets the width of a robust loss to 1.345·σ (Huber 1964), where σ = 1.4826·median |residual|
/// estimates the standard deviation of the noise. Returns true if the width has changed.
/// Test: test_wrong_labels_do_little_harm_with_the_huber_loss.
bool revise_robust_width(Fit& fit);

/// Alternates between fitting the model and revise_robust_width() until the width is stable.
void settle_robust_width(Fit& fit);

/// Chooses the final width, once λ is known. A wide model keeps the width that was used during
/// validation, because less smoothing would take many passes and give worse predictions. For a
/// small model, the smoothing of the hinge is always reduced.
/// Test: test_a_small_model_with_groups_minimizes_the_sharp_hinge.
void settle_width(Fit& fit);

}  // namespace hogwild::sgd
