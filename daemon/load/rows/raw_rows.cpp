#include "daemon/load/rows/raw_rows.hpp"

#include <array>
#include <utility>

#include "sgd/job/advice/outlier_warning.hpp"
#include "sgd/job/update/initial_model_tester.hpp"
#include "sgd/job/update/update_check.hpp"

namespace hogwild::daemon {

std::uint64_t RawRows::compute_fingerprint(const sgd::Batches& batches) const {
  if (!options_.context.needs_fingerprint) return 0;
  return sgd::compute_fingerprint(batches, options_.learn.threads);
}

DataResult<sgd::SourceFindings> RawRows::read(std::unique_ptr<sgd::Source> source) {
  auto rows = reader_.read(std::move(source));
  if (!rows) return std::unexpected(rows.error());
  batches_ = std::move(rows->batches);
  fingerprint_ = compute_fingerprint(batches_);
  return std::move(rows->findings);
}

/// Reads the rows again if encode() has consumed them.
DataResult<void> RawRows::restore(const sgd::SharedRecipe& recipe) {
  if (!batches_.empty()) return {};
  auto source = reader_.open(reader_.make_options(recipe), options_.initial_schema());
  if (!source) return std::unexpected(source.error());
  auto rows = reader_.read(std::move(*source));
  if (!rows) return std::unexpected(rows.error());
  notes_.take_warnings(rows->findings);

  if (compute_fingerprint(rows->batches) != fingerprint_) {
    return bad_data({.file = options_.learn.train, .reason = kChangedRowsMessage});
  }
  batches_ = std::move(rows->batches);
  return {};
}

DataResult<void> RawRows::validate_schema() const {
  return reader_.validate_schema(schema(), options_.given_recipe(), options_.initial_schema(),
                                 notes_);
}

sgd::RowSelection RawRows::select_training_rows() const {
  return sgd::RowSelection(batches_, options_.holdout(), sgd::DataSplit::kTrain,
                           /*first_row=*/0, options_.learn.threads,
                           sgd::RowStore(budget_.limits()));
}

DataResult<void> RawRows::validate_holdout(const sgd::RowSelection& selection) const {
  if (!options_.holdout()) return {};
  const std::uint64_t all_rows = schema().rows;
  const auto valid =
      sgd::validate_holdout(all_rows - selection.row_count(), all_rows, selection.has_groups());
  if (!valid) return bad_data({.file = options_.learn.train, .reason = valid.error()});
  return {};
}

DataResult<sgd::DataSummary> RawRows::summarize(const sgd::RowSelection& selection,
                                                std::optional<sgd::Loss> loss) const {
  auto summary = sgd::summarize_rows(selection, sgd::to_label_kind(loss), options_.learn.threads,
                                     /*share=*/1, options_.context.progress);
  if (!summary) return reader_.explain(summary.error());
  summary->fingerprint = fingerprint_;
  return std::move(*summary);
}

DataResult<sgd::ClassPairs> RawRows::count_class_pairs(const sgd::SharedRecipe& recipe) {
  if (const auto done = restore(recipe); !done) return std::unexpected(done.error());
  return sgd::count_class_pairs(std::array{select_training_rows()}, options_.learn.threads);
}

void RawRows::warn_of_held_out_outliers(const sgd::RowSelection& selection,
                                        const sgd::SharedRecipe& recipe) const {
  if (!options_.holdout()) return;
  for (const std::string& text :
       sgd::describe_held_out_outliers(selection, recipe, options_.learn.threads)) {
    notes_.add_warning(text);
  }
}

/// Returns the metrics of the --init model of `spec` on the rows, or null without such a model. If
/// its predictions look absurd, a warning names the worst row.
DataResult<std::shared_ptr<const sgd::TrainingSums>> RawRows::test_initial_model(
    const sgd::RunSpec& spec) {
  if (!spec.initial) return nullptr;
  const sgd::InitialModelTester tester(spec);
  auto sums = tester.measure(batches_, options_.learn.threads, options_.context.progress);
  if (!sums) return bad_data(sums.error());

  if (sgd::judge_update(spec, *sums).is_suspicious) {
    const auto culprit = tester.describe_worst_row(batches_, sums->metrics.loss);
    if (culprit) notes_.add_suspicious_value(*culprit);
  }
  return std::make_shared<const sgd::TrainingSums>(std::move(*sums));
}

DataResult<sgd::EncodedRows> RawRows::encode(const sgd::RunSpec& spec,
                                             const sgd::Encoding& encoding,
                                             const sgd::SharedRecipe& recipe) {
  if (const auto done = restore(recipe); !done) return std::unexpected(done.error());

  // The --init model can only read unencoded rows.
  const auto initial_sums = test_initial_model(spec);
  if (!initial_sums) return std::unexpected(initial_sums.error());

  sgd::RowStore store = budget_.make_store(sgd::DataSplit::kTrain, count_resident_bytes());
  auto encoded = sgd::encode_rows(std::exchange(batches_, {}), encoding, store,
                                  {.holdout = options_.holdout(spec.settings),
                                   .threads = options_.learn.threads,
                                   .progress = options_.context.progress});
  if (!encoded) return bad_data(encoded.error());
  encoded->rows.set_initial_sums(*initial_sums);
  return std::move(*encoded);
}

}  // namespace hogwild::daemon
