#include "sgd/job/stages/plan.hpp"

#include <cmath>
#include <utility>

#include "sgd/data/features/recipe.hpp"
#include "sgd/job/defaults.hpp"

namespace hogwild::sgd {

RunConstants compute_run_constants(const TrainingSet& train, const Standardization& standardization,
                                   std::uint64_t test_fingerprint) {
  RunConstants constants;
  constants.rows = train.rows.row_count();
  constants.scale_exponent = std::ilogb(train.scale.factor);
  constants.train_fingerprint = train.fingerprint;
  constants.test_fingerprint = test_fingerprint;
  constants.labels = train.labels;
  constants.array_columns = train.array_columns;
  if (train.labels.is_regression()) {
    constants.positive_shares = {0};
    constants.target_stats = compute_target_stats(train.rows);
  } else {
    constants.positive_shares = compute_positive_shares(train.rows.labels());
  }
  constants.mean_weight = train.rows.labels().mean_weight();
  constants.preconditioner = compute_preconditioner(train.mean_square, constants.rows);
  constants.feature_ids.assign(train.feature_index.features().begin(),
                               train.feature_index.features().end());
  if (standardization.changes_rows()) {
    constants.feature_scale = standardization.factor;
    for (float& factor : constants.feature_scale) factor /= standardization.common_factor;
    constants.outliers = standardization.outliers;
    constants.feature_mean = standardization.mean;
    for (float& mean : constants.feature_mean)
      mean *= standardization.common_factor / train.scale.factor;
  }
  return constants;
}

std::expected<PlannedJob, std::string> plan_job(RunSpec spec,
                                                const SettingValues& explicit_settings,
                                                JobStatistics statistics,
                                                const InitialWeights* initial) {
  spec.constants = std::move(statistics.constants);
  spec.settings.recipe = hash_text(strip_observations(spec.recipe));
  apply_defaults(explicit_settings, statistics.nonzeros, spec, initial);
  if (auto valid = validate_run_spec(spec); !valid) return std::unexpected(valid.error());
  if (initial == nullptr) return PlannedJob{std::move(spec)};
  spec.prior_preconditioner = initial->preconditioner;
  auto sums = make_initial_sums(*initial, spec.rule());
  if (!sums) return std::unexpected("--init: its weights are too large to continue training");
  return PlannedJob{std::move(spec), std::move(sums)};
}

}  // namespace hogwild::sgd
