#include "daemon/load/rows/whole_input.hpp"

#include <array>
#include <cstdint>
#include <utility>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/job/stages/pattern_rule.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/update/update_check.hpp"

namespace hogwild::daemon {
namespace {

/// Returns the ids of the features that occur in the training rows of `summary`, or in the --init
/// model of `data`. Returns none if the rows have no recipe.
std::vector<std::uint32_t> list_known_features(const sgd::DataSummary& summary,
                                               const sgd::LocalData& data) {
  std::vector<std::uint32_t> features;
  if (!data.recipe) return features;

  if (data.initial && data.initial->model.recipe) {
    const sgd::LinearModel& model = data.initial->model;
    features = sgd::translate_features(model.feature, *model.recipe, *data.recipe);
  }
  for (const sgd::FeatureSize& feature : summary.columns.features) {
    if (feature.count > 0) features.push_back(feature.id);
  }
  return features;
}

}  // namespace

WholeInput::WholeInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
                       LoadNotes& notes)
    : options_(options),
      test_(test),
      notes_(notes),
      rows_(options, budget, notes),
      description_{.initial = options.inputs.initial} {}

WholeInput::WholeInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
                       LoadNotes& notes, const sgd::LocalData& loaded)
    : options_(options),
      test_(test),
      notes_(notes),
      rows_(options, budget, notes, loaded.summary->fingerprint),
      description_(loaded) {}

DataResult<sgd::RunSpec> WholeInput::open() {
  if (const auto done = read(); !done) return std::unexpected(done.error());
  if (const auto done = summarize(); !done) return std::unexpected(done.error());
  return derive_spec();
}

/// Reads all rows. For a table or text, this also fits a recipe, unless one is given.
DataResult<void> WholeInput::read() {
  InputReader& reader = rows_.reader();
  auto source_options = reader.make_options(options_.given_recipe(), sgd::Extension::kByValues);
  source_options.finds_names = true;
  // Nodes that start together fit their recipes independently, and refuse each other unless these
  // are equal. So the memory of a node must not decide its hash bits.
  if (options_.is_node() && options_.settings.expect > 1) {
    source_options.fitting.memory_bytes = UINT64_MAX;
  }

  auto source = reader.open(source_options, options_.initial_schema());
  if (!source) return std::unexpected(source.error());
  if (auto valid = validate_before_reading(**source, options_, test_); !valid) return valid;

  auto findings = rows_.read(std::move(*source));
  if (!findings) return std::unexpected(findings.error());
  notes_.take_all(*findings, options_.context.progress);
  record_recipe(*findings, options_, description_);
  description_.names = std::make_shared<const sgd::HashedNames>(std::move(findings->names));
  return rows_.validate_schema();
}

/// Computes the statistics of the training rows, and the fingerprint of the test rows.
DataResult<void> WholeInput::summarize() {
  const sgd::RowSelection selection = rows_.select_training_rows();
  if (auto valid = rows_.validate_holdout(selection); !valid) return valid;
  description_.has_test = options_.holdout().has_value();

  auto summary = rows_.summarize(selection, description_.loss);
  if (!summary) return std::unexpected(summary.error());
  if (summary->columns.features.empty()) {
    auto failure = bad_data({.file = options_.learn.train, .reason = sgd::kNoFeaturesMessage});
    // The notes explain why each column of a table was ignored.
    for (const SensitiveText& note : notes_.lines) failure.error().message.text += "; " + note.text;
    return failure;
  }
  rows_.warn_of_held_out_outliers(selection, description_.recipe);
  if (sgd::needs_class_pairs(options_.settings, description_,
                             std::array{&std::as_const(*summary)})) {
    summary->class_pairs = sgd::count_class_pairs({&selection, 1}, options_.learn.threads);
  }

  // Held-out rows need not be hashed: they follow from the input and the number of remaining rows.
  auto features =
      test_.exists() ? list_known_features(*summary, description_) : std::vector<std::uint32_t>();
  const auto scanned = test_.scan(description_.recipe, rows_.schema(), std::move(features));
  if (!scanned) return scanned;
  description_.test_fingerprint =
      options_.holdout() ? sgd::mix64(summary->fingerprint + summary->rows()) : test_.fingerprint();
  return record_summary(std::move(*summary), options_, description_);
}

DataResult<sgd::RunSpec> WholeInput::derive_spec() {
  auto spec = sgd::derive_spec(options_.settings, description_, std::array{description_.summary});
  if (!spec) return bad_data({.file = options_.learn.train, .reason = spec.error()});
  const auto valid = sgd::validate_class_weights(
      spec->settings.class_weight, spec->constants.labels, sgd::list_class_names(spec->recipe));
  if (!valid) return data_failure(kUsage, valid.error());

  description_.loss = spec->settings.loss;
  description_.guesses_task = false;
  return std::move(*spec);
}

DataResult<sgd::EncodedRows> WholeInput::encode(const sgd::RunSpec& spec,
                                                const SharedEncoding& encoding,
                                                unsigned /*threads*/) {
  auto encoded = rows_.encode(spec, *encoding, description_.recipe);
  if (!encoded) return encoded;
  const auto valid = validate_row_count(encoded->rows, spec, options_.learn.train);
  if (!valid) return std::unexpected(valid.error());
  if (spec.settings.holdout > 0 && encoded->held_out.labels().mean_weight() == 0) {
    return bad_data({.file = "--test " + options_.learn.test, .reason = sgd::kNoWeightMessage});
  }

  if (const sgd::TrainingSums* const sums = encoded->rows.initial_sums()) {
    description_.update_test = sgd::judge_update(spec, *sums);
  }
  return encoded;
}

}  // namespace hogwild::daemon
