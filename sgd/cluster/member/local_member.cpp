#include "sgd/cluster/member/local_member.hpp"

#include <cassert>

#include "sgd/input/table/recipe/recipe_types.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::sgd {

void LocalMember::set_data(LocalData data) {
  // Only the first description defines the job. Later descriptions are of rows that were encoded
  // for a run, or downloaded from it.
  if (!data_ && data.has_train) {
    settings_.loss = data.loss.value_or(settings_.loss);
    settings_.recipe = data.shares_shard_statistics() ? "" : hash_recipe(data.recipe);
    const bool has_all_rows = data.summary && !data.shard;
    RowIdentity rows{.loss = data.guesses_task ? std::nullopt : std::optional(settings_.loss),
                     .files_id = data.files_id,
                     .train = has_all_rows ? data.summary->fingerprint : 0,
                     .recipe = settings_.recipe,
                     .test = data.has_test ? data.test_fingerprint : 0};
    if (data.saved_identity) {
      rows.recipe = data.saved_identity->recipe;
      rows.test = data.saved_identity->test;
    }
    set_job(std::move(rows));
  }

  data_ = std::make_shared<const LocalData>(std::move(data));
  awaits_data_ = false;
}

void LocalMember::request_data(RunEvent command, RunOutbox& out) {
  assert(!awaits_data_);
  awaits_data_ = true;
  out.events.push_back(std::move(command));
}

void LocalMember::load_rows(Job job, RunOutbox& out) {
  assert(lifecycle_.phase() == Phase::kNoRun);
  read_job_ = job;
  data_.reset();
  set_job(std::nullopt);
  request_data(command::LoadRows{std::move(job.options)}, out);
}

void LocalMember::start_job(RunJob job, RunOutbox& out) {
  // The outer function runs `job` on another thread. The inner function runs on the network thread.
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
  if (lifecycle_.phase() < Phase::kTraining) {
    ticks_.announce_change(now);  // Heartbeats may be rare.
  }
}

// Adopts `job`, whose defining node is gone, as if its options had been on this member's command
// line, so that this member can create the run. Returns false if a required input is missing here.
bool LocalMember::try_inherit_job(const Job& job) {
  if (!rows_ || !options_.brings_rows() || job.options.init != options_.job.init) return false;

  // Heartbeats carry an abridged job. Complete its options from the full job by which the rows were
  // read, and then from the command line.
  const JobOptions options =
      job.options.or_else(read_job_ ? read_job_->options.reading_options() : JobOptions())
          .or_else(options_.job);

  // Describe the job that these options give with the local rows. It must agree with `job`.
  Job own = define_job(options, rows_);
  own.reading_key = reading_key().value_or(own.reading_key);
  // Test rows only measure the model, and their node may return. So keep them in the job even if
  // this member has none.
  if (!data_->has_test) own.rows->test = job.rows ? job.rows->test : std::nullopt;

  // The loss and the recipe were derived from the loaded rows, and stay valid.
  RunSettings settings = resolve_settings(options);
  settings.loss = options.loss.value_or(settings_.loss);
  settings.recipe = settings_.recipe;

  const bool can_check_stop_rule =
      !settings.stops_on_test_loss() || data_->has_test || settings.holdout > 0;
  if (!can_check_stop_rule || find_conflict(own, job)) return false;

  own_options_ = {std::move(options_.job), std::move(settings_)};  // For drop_inherited_job().
  options_.job = options;
  settings_ = settings;
  job_ = std::move(own);
  ticks_.note_change();
  return true;
}

void LocalMember::drop_inherited_job() {
  if (!own_options_) return;

  options_.job = std::move(own_options_->first);
  settings_ = std::move(own_options_->second);
  own_options_.reset();
  set_job(rows_);
  ticks_.note_change();
}

/// Rebuilds job() from the options and from `rows`, which is empty until the rows are loaded.
void LocalMember::set_job(std::optional<RowIdentity> rows) {
  rows_ = std::move(rows);
  job_ =
      options_.defines_job() ? define_job(options_.job, rows_) : require_job(options_.job, rows_);
}

}  // namespace hogwild::sgd
