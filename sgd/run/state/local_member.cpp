#include "sgd/run/state/local_member.hpp"

#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

void LocalMember::set_data(LocalData data) {
  // Later descriptions are of rows that were converted for a run, or downloaded from it.
  if (!data_ && data.has_train) {
    settings_.loss = data.loss.value_or(settings_.loss);
    settings_.recipe = hash_text(strip_observations(data.recipe));
    settings_.train_source = data.summary ? "" : data.train_source;
    settings_.test_source = data.test_source;
    const bool has_all_rows = data.constants && !data.summary;
    set_job(JobData{.loss = settings_.loss,
                    .recipe = settings_.recipe,
                    .train_fingerprint = has_all_rows ? data.constants->train_fingerprint : 0,
                    .text_id = data.text_id,
                    .test_fingerprint = data.has_test ? data.test_fingerprint : 0});
  }
  data_ = std::make_shared<const LocalData>(std::move(data));
}

void LocalMember::set_job(const std::optional<JobData>& data) {
  job_ = state_job(settings_, options_.explicit_settings, data);
  if (!options_.states_job()) job_ = to_requirements(std::move(job_), options_.explicit_settings);
}

}  // namespace hogwild::sgd
