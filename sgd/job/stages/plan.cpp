#include "sgd/job/stages/plan.hpp"

#include <utility>

#include "sgd/data/features/recipe.hpp"
#include "sgd/job/defaults.hpp"

namespace hogwild::sgd {

std::expected<PlannedJob, std::string> plan_job(RunSpec spec,
                                                const SettingValues& explicit_settings,
                                                JobStatistics statistics,
                                                const InitialWeights* initial) {
  spec.constants = std::move(statistics.constants);
  spec.settings.recipe = hash_recipe(spec.recipe);
  apply_defaults(explicit_settings, statistics.nonzeros, spec, initial);
  if (auto valid = validate_run_spec(spec); !valid) return std::unexpected(valid.error());
  if (initial == nullptr) return PlannedJob{std::move(spec)};
  spec.prior_preconditioner = initial->preconditioner;
  auto sums = make_initial_sums(*initial, spec.rule());
  if (!sums) return std::unexpected("--init: its weights are too large to continue training");
  return PlannedJob{std::move(spec), std::move(sums)};
}

}  // namespace hogwild::sgd
