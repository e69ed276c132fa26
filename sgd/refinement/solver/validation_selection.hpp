#pragma once

// Chooses λ by cross-validation. LambdaSearch proposes the candidates, and the functions in this
// file fit a model for each candidate.

#include "sgd/refinement/solver/fit.hpp"

namespace hogwild::sgd {

/// Runs SolverStage::kSearchSetup, which chooses the validation rows and the width of the loss.
void prepare_validation(Fit& fit);

/// Runs SolverStage::kSearch, which sets λ to an average of the best λ of each fold.
///
/// Small data sets need several folds. A λ that is too small can be detected only through
/// misclassified rows, and a single small fold often contains no such rows.
/// Test: test_few_validation_rows_without_errors_do_not_make_the_model_overconfident.
void search_on_validation_rows(Fit& fit);

/// Adds the validation rows to the training rows, and adjusts λ for the larger number of rows.
void train_on_validation_rows(Fit& fit);

}  // namespace hogwild::sgd
