#include "sgd/cluster/member/local_member.hpp"

#include <cassert>

#include "sgd/data/features/recipe.hpp"

namespace hogwild::sgd {

void LocalMember::set_data(LocalData data) {
  // Later descriptions are of rows that were converted for a run, or downloaded from it.
  if (!data_ && data.has_train) {
    settings_.loss = data.loss.value_or(settings_.loss);
    settings_.recipe = data.shares_evidence() ? "" : hash_recipe(data.recipe);
    const bool has_all_rows = data.summary && !data.shard;
    set_job(JobData{.loss = data.guesses_task ? std::nullopt : std::optional(settings_.loss),
                    .recipe = settings_.recipe,
                    .train_fingerprint = has_all_rows ? data.summary->fingerprint : 0,
                    .text_id = data.text_id,
                    .test_fingerprint = data.has_test ? data.test_fingerprint : 0});
  }
  data_ = std::make_shared<const LocalData>(std::move(data));
  awaits_data_ = false;
}

void LocalMember::request_data(RunEvent command, RunOutbox& out) {
  assert(!awaits_data_);
  awaits_data_ = true;
  out.events.push_back(std::move(command));
}

void LocalMember::load_rows(ReadingRules rules, RunOutbox& out) {
  assert(lifecycle_.phase() == Phase::kNoRun);
  rules_ = rules;
  data_.reset();
  set_job(std::nullopt);
  request_data(command::LoadRows{std::move(rules)}, out);
}

void LocalMember::start_job(RunJob job, RunOutbox& out) {
  out.jobs.emplace_back([this, job = std::move(job)]() mutable -> JobCompletion {
    return [this, complete = job()](Instant now, RunOutbox& later) mutable {
      ticks_.wake_at(now);
      complete(now, later);
    };
  });
}

void LocalMember::note_progress(Instant now) {
  if (lifecycle_.phase() == Phase::kDone) return;
  ++progress_;
  waits_.note_progress(now);
  if (lifecycle_.phase() < Phase::kTraining)
    ticks_.announce_change(now);  // Heartbeats may be rare.
}

bool LocalMember::try_inherit_job(JobStatement job) {
  if (!job_data_ || !options_.brings_rows()) return false;
  SettingValues given = job;
  std::erase_if(given, [](const auto& entry) { return entry.second.empty(); });
  RunSettings settings = settings_;
  settings.assign(given);
  JobStatement own = state_job(settings, given, job_data_);
  if (!data_->has_test) own.erase("test");  // They only measure the model, and may yet return.
  const bool can_stop = !settings.stops_on_test_loss() || data_->has_test || settings.holdout > 0;
  if (!can_stop || settings.init != settings_.init || find_conflict(own, job)) return false;

  own_options_ = {options_, std::exchange(settings_, std::move(settings))};
  options_.explicit_settings = std::move(given);
  if (rules_) options_.reading = *rules_;
  job_ = std::move(job);
  job_.merge(own);
  ticks_.note_change();
  return true;
}

void LocalMember::drop_inherited_job() {
  if (!own_options_) return;
  std::tie(options_, settings_) = *std::exchange(own_options_, std::nullopt);
  set_job(job_data_);
  ticks_.note_change();
}

void LocalMember::set_job(const std::optional<JobData>& data) {
  job_data_ = data;
  job_ = state_job(settings_, options_.explicit_settings, data);
  if (!options_.states_job()) job_ = to_requirements(std::move(job_), options_.explicit_settings);
}

}  // namespace hogwild::sgd
