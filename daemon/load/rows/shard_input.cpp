#include "daemon/load/rows/shard_input.hpp"

#include <algorithm>
#include <cassert>
#include <iterator>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/input/table/recipe/zone_rules.hpp"

namespace hogwild::daemon {

ShardInput::ShardInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
                       LoadNotes& notes)
    : options_(options),
      test_(test),
      notes_(notes),
      rows_(options, budget, notes),
      description_{.initial = options.inputs.initial} {}

DataResult<void> ShardInput::open() {
  if (auto done = read_first(/*resumed_recipe=*/nullptr); !done) return done;

  // A run identifies a shard by its rows, whose hours depend on the time zone rules.
  const std::optional<SavedReading>& saved = options_.inputs.saved;
  const bool may_have_new_rules = agreement_ && saved && !saved->has_shard(description_) &&
                                  !sgd::have_same_zone_rules(description_.recipe, saved->recipe());
  return may_have_new_rules ? read_first(saved->recipe()) : DataResult<void>();
}

/// Reads the shard with its own recipe. See sgd::RecipeOptions for `resumed_recipe`.
DataResult<void> ShardInput::read_first(const sgd::SharedRecipe& resumed_recipe) {
  InputReader& reader = rows_.reader();
  auto source_options = reader.make_options(options_.given_recipe(), sgd::Extension::kDeclared);
  source_options.fitting.is_shard = options_.given_recipe() == nullptr;
  const std::optional<SavedReading>& saved = options_.inputs.saved;
  source_options.fitting.resumes_earlier_shard =
      saved && saved->recipe() && !saved->recipe()->keeps_codes;
  source_options.fitting.resumed_recipe = resumed_recipe;
  auto source = reader.open(source_options, options_.initial_schema());
  if (!source) return accept_if_empty(source.error());
  if (options_.given_recipe()) {
    if (auto valid = validate_before_reading(**source, options_, test_); !valid) return valid;
  }

  const auto findings = read(std::move(*source));
  if (!findings) return accept_if_empty(findings.error());
  if (auto valid = rows_.validate_schema(); !valid) return valid;

  // A small shard may have no held-out rows, and leave testing to the other shards.
  const sgd::RowSelection selection = rows_.select_training_rows();
  description_.has_test = selection.row_count() < rows_.schema().rows;
  if (description_.has_test) {
    if (auto valid = rows_.validate_holdout(selection); !valid) return valid;
  }

  auto summary = rows_.summarize(selection, description_.loss);
  if (!summary) return std::unexpected(summary.error());
  summary->fingerprint += options_.learn.shard_id.value_or(0);  // Distinguishes equal shards.

  if (findings->fitter) return answer_with_profile(*findings, *summary);
  return publish_summary(std::move(*summary), selection);
}

/// Reads all rows of `source`, and records its notes and its recipe.
DataResult<sgd::SourceFindings> ShardInput::read(std::unique_ptr<sgd::Source> source) {
  auto findings = rows_.read(std::move(source));
  if (!findings) return findings;
  notes_.take_columns(*findings, options_.context.progress);
  notes_.take_warnings(*findings);
  record_recipe(*findings, options_, description_);
  return findings;
}

/// Returns `failure`, unless its cause is that the shard has no rows.
DataResult<void> ShardInput::accept_if_empty(const DataFailure& failure) {
  const bool is_empty = failure.cause && failure.cause->cause == sgd::DataError::Cause::kNoRows;
  if (!is_empty) return std::unexpected(failure);
  notes_.add({{options_.learn.train + " has no rows, so this node does not train"}});
  return {};
}

/// Completes description() with the `summary` of `selection`, once the recipe is final.
DataResult<void> ShardInput::publish_summary(sgd::DataSummary summary,
                                             const sgd::RowSelection& selection) {
  rows_.warn_of_held_out_outliers(selection, description_.recipe);
  description_.shard = {summary.fingerprint, summary.rows()};

  const auto scanned = test_.scan(description_.recipe, rows_.schema(), /*features=*/std::nullopt);
  if (!scanned) return scanned;
  description_.test_fingerprint = test_.fingerprint();
  return record_summary(std::move(summary), options_, description_);
}

DataResult<void> ShardInput::add_class_pairs() {
  auto pairs = rows_.count_class_pairs(description_.recipe);
  if (!pairs) return std::unexpected(pairs.error());
  const auto summary = std::make_shared<sgd::DataSummary>(*description_.summary);
  summary->class_pairs = std::move(*pairs);
  description_.summary = summary;
  return {};
}

DataResult<sgd::EncodedRows> ShardInput::encode(const sgd::RunSpec& spec,
                                                const SharedEncoding& encoding,
                                                unsigned /*threads*/) {
  return rows_.encode(spec, *encoding, description_.recipe);
}

// ── The agreement on a common recipe ──

/// Answers round 1, and drops the rows, which will be read again with the common recipe.
DataResult<void> ShardInput::answer_with_profile(const sgd::SourceFindings& findings,
                                                 const sgd::DataSummary& summary) {
  const LocatedInput& input = rows_.reader().located();
  agreement_ = {.rounds = sgd::ShardRounds(input.source.path, findings.fitter),
                .records = rows_.schema().rows + findings.skipped_records};
  const auto answer = agreement_->rounds.share_profile();
  if (!answer) return rows_.reader().explain(answer.error());
  if (!input.can_divide()) {
    return data_failure(
        kUsage, "--shard has to read CSV or text input twice; use regular files, or pass --recipe");
  }

  // The shard is identified by this first read, which a restarted node can repeat alone. Its
  // features are not shared, because they mean nothing to other shards and may reveal ignored
  // columns.
  const std::uint64_t fingerprint =
      summary.fingerprint + sgd::hash_chunk(sgd::hash_recipe(description_.recipe));
  description_.shard = {fingerprint, summary.rows()};
  description_.summary =
      std::make_shared<const sgd::DataSummary>(sgd::DataSummary{.columns = {.rows = summary.rows()},
                                                                .fingerprint = fingerprint,
                                                                .shard_statistics = *answer});
  rows_.clear();
  return {};
}

DataResult<void> ShardInput::answer_round(const sgd::ShardStatistics& request) {
  assert(agreement_);
  return request.sample ? answer_with_recipe(request) : answer_with_sample(request);
}

/// Answers round 2, which needs only a sample of the rows.
DataResult<void> ShardInput::answer_with_sample(const sgd::ShardStatistics& request) {
  InputReader& reader = rows_.reader();
  if (auto found = reader.locate(); !found) return found;
  sgd::begin_stage(options_.context.progress, sgd::JobStage::kExamining);
  const auto sample =
      sample_input(reader.located(), reader.make_options(/*recipe=*/nullptr), options_.handlers);
  if (!sample) return reader.explain(sample.error());

  const auto answer = agreement_->rounds.share_sample(request, *sample, options_.learn.threads);
  if (!answer) return reader.explain(answer.error());
  const auto summary = std::make_shared<sgd::DataSummary>(*description_.summary);
  summary->shard_statistics = *answer;
  description_.summary = summary;
  return {};
}

/// Answers round 3: fits the common recipe, and reads the rows with it.
DataResult<void> ShardInput::answer_with_recipe(const sgd::ShardStatistics& request) {
  InputReader& reader = rows_.reader();
  const auto common = agreement_->rounds.fit_common_recipe(request);
  if (!common) return reader.explain(common.error());

  auto source_options = reader.make_options(/*recipe=*/nullptr);
  source_options.fitted_recipe = common->recipe;
  auto source = reader.open(source_options, /*trained=*/std::nullopt);
  if (!source) return std::unexpected(source.error());

  // The decisions are reported as if the source had fitted the recipe.
  sgd::SourceFindings& findings = (*source)->findings();
  findings.summary = common->summary;
  std::ranges::copy(common->warnings, std::back_inserter(findings.warnings));
  const DataResult<void> done = read_with_common_recipe(std::move(*source), common->answer);
  if (done) return {};

  // If the labels have turned out to be classes, a shard of empty lists has no rows left.
  description_ = {.initial = options_.inputs.initial};
  agreement_.reset();
  return accept_if_empty(done.error());
}

// A shard that joins an existing run has missed the rounds, or took part in the rounds of a
// different run.
DataResult<void> ShardInput::adopt_recipe(const sgd::RunSpec& spec) {
  if (!agreement_) return {};
  if (agreement_->has_common_recipe &&
      sgd::hash_recipe(description_.recipe) == spec.settings.recipe) {
    return {};
  }

  InputReader& reader = rows_.reader();
  auto source = reader.open(reader.make_options(spec.recipe), sgd::InputSchema());
  if (!source) return std::unexpected(source.error());
  return read_with_common_recipe(std::move(*source), description_.summary->shard_statistics);
}

/// Reads the shard again from `source`, and publishes its new summary together with `answer`.
DataResult<void> ShardInput::read_with_common_recipe(std::unique_ptr<sgd::Source> source,
                                                     sgd::SharedShardStatistics answer) {
  if (auto valid = validate_before_reading(*source, options_, test_); !valid) return valid;
  agreement_->has_common_recipe = true;
  const auto findings = read(std::move(source));
  if (!findings) return std::unexpected(findings.error());

  // Compare records and not rows, because the other shards may have shown that a label such as
  // "NA" is a class, or that it marks a missing label.
  if (rows_.schema().rows + findings->skipped_records != agreement_->records) {
    return bad_data({.file = options_.learn.train, .reason = kChangedRowsMessage});
  }

  const sgd::RowSelection selection = rows_.select_training_rows();
  auto summary = rows_.summarize(selection, description_.loss);
  if (!summary) return std::unexpected(summary.error());
  summary->fingerprint = description_.summary->fingerprint;  // The shard keeps its identity.
  summary->shard_statistics = std::move(answer);
  return publish_summary(std::move(*summary), selection);
}

}  // namespace hogwild::daemon
