#pragma once

// Weights add no evidence: 100 rows of weight 25 are still only 100 observations. All rules for λ
// therefore assume that the log likelihood of n rows is −n·loss/φ, where φ is the *dispersion*.
//
// Let c be the weight of a row in a class: its class weight times the relative sample weight of the
// class. Let q be the class's fraction of the total weight. Differences between the sample weights
// within a class are ignored, because they may express the precision of each row.
//
// * Usually φ = Σ q·c, derived from the effective number of rows (Kish 1965).
// * This value is far too large for *downsampled* rows, where the dominant class has the large
//   weights. The precision of such a model depends on the rare class, whose rows have all been
//   kept. In this case, φ is Σ(c·ℓ′)²/Σc·ℓ″, evaluated at the best constant prediction. For two
//   classes, that equals c₊·q₋ + c₋·q₊. The ratio grows as the model improves on the constant, so
//   it is used only as the starting point of a search on validation rows.
//
// In a table of click counts, the mean weights look the same as in downsampled data, but the sample
// weights do represent real observations. MeanLoss::take_census() detects this case.

#include "sgd/job/run_spec.hpp"
#include "sgd/refinement/passes/problem.hpp"

namespace hogwild::sgd {

/// Returns the mean class weight of the rows.
[[nodiscard]] double compute_mean_class_weight(const RunSpec& spec);

/// Returns the dispersion φ. It is 1 for unweighted data.
[[nodiscard]] double compute_class_dispersion(const RunSpec& spec);

/// Returns Kish's dispersion Σ q·c, even if the rows are downsampled.
[[nodiscard]] double compute_kish_dispersion(const RunSpec& spec);

/// Infers from the weights of `spec` whether its classes were downsampled.
[[nodiscard]] ClassSampling infer_class_sampling(const RunSpec& spec);

}  // namespace hogwild::sgd
