#pragma once

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Looks for a signal in the difference between similar columns; see predict_hidden_signal(). If a
/// pass confirms the signal, moves the weights towards it, weakens the penalty of the linear terms,
/// and returns true. Without penalty groups, the penalty of all weights is weakened.
/// Test: test_a_signal_in_the_difference_of_two_columns_is_found.
bool reveal_hidden_signal(Fit& fit, double sample_size);

}  // namespace hogwild::sgd
