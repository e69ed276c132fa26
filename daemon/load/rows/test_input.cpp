#include "daemon/load/rows/test_input.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>
#include <utility>
#include <vector>

#include "sgd/input/table/recipe/zone_rules.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/training/row_sampler.hpp"

namespace hogwild::daemon {
namespace {

/// Fails if the model has several outputs, and none of the labels in the test rows `batches` is
/// among its classes. Such labels are probably regression targets, or come from the wrong file.
sgd::Result<void> validate_known_labels(const sgd::Batches& batches,
                                        const sgd::LabelEncoding& encoding) {
  if (encoding.output_count() == 1) return {};

  std::optional<sgd::SampledRow> first_labelled;
  bool has_known_label = false;
  for (const sgd::RowBatch& batch : batches) {
    for (std::size_t row = 0; row < batch.row_count() && !has_known_label; ++row) {
      batch.for_each_label(row, [&](double label) {
        has_known_label |=
            encoding.find_output(static_cast<float>(label)) != sgd::LabelEncoding::kNoOutput;
        if (!first_labelled) first_labelled = {&batch, row};
      });
    }
  }
  if (has_known_label || !first_labelled) return {};

  const std::vector<float>& known = encoding.labels;
  const auto [batch, row] = *first_labelled;
  return batch->row_error(
      row, fmt::format("none of the test labels (for example, {}) occurs in the training data; "
                       "expected some of the {} training labels, from {} to {}{}",
                       sgd::format_label(static_cast<float>(batch->label[row])), known.size(),
                       sgd::format_label(known.front()), sgd::format_label(known.back()),
                       sgd::kRegressionHint));
}

/// Checks that the labels of the test rows `batches` suit the classes and the loss of `spec`.
sgd::Result<void> validate_test_labels(const sgd::Batches& batches, const sgd::RunSpec& spec) {
  if (auto valid = validate_known_labels(batches, spec.constants.labels); !valid) return valid;

  const sgd::LabelKind kind = sgd::traits(spec.settings.loss).targets;
  for (const sgd::RowBatch& batch : batches) {
    if (auto valid = sgd::validate_targets(batch, kind); !valid) return valid;
  }
  return {};
}

}  // namespace

bool TestInput::exists() const {
  return !options_.learn.test.empty() && !options_.learn.job.holdout && !options_.context.fold;
}

DataResult<void> TestInput::locate() { return exists() ? reader_.locate() : DataResult<void>(); }

DataResult<void> TestInput::validate_header(const sgd::SharedRecipe& recipe,
                                            const sgd::Source& training) {
  const LocatedInput& input = reader_.located();
  if (!exists() || !recipe || !input.source.format || !input.is_repeatable()) return {};

  // Opening Parquet starts a Python process. That would noticeably delay a small job, in which
  // scan() finds the same errors after a few seconds.
  constexpr std::uint64_t kSmallJobBytes = 32 << 20;
  const std::vector<std::uint64_t>& sizes = training.segment_bytes();
  const bool is_parquet = input.files.empty() || sgd::is_parquet(input.files.front().path);
  if (is_parquet && std::reduce(sizes.begin(), sizes.end()) < kSmallJobBytes) return {};

  const auto source = reader_.open(reader_.make_options(recipe), /*trained=*/std::nullopt);
  if (!source) return std::unexpected(source.error());
  const sgd::Result<void> valid = (*source)->validate_header();
  if (!valid) return reader_.explain(valid.error());
  return {};
}

DataResult<InputRows> TestInput::read(const sgd::SharedRecipe& recipe,
                                      const std::optional<sgd::InputSchema>& trained,
                                      std::optional<std::vector<std::uint32_t>> features) {
  sgd::SourceOptions source_options = reader_.make_options(recipe);
  if (recipe && features) {
    std::ranges::sort(*features);
    source_options.model_features = *features;
  }

  auto source = reader_.open(source_options, trained);
  if (!source) return std::unexpected(source.error());
  return reader_.read(std::move(*source));
}

/// Stores `rows` for encoding, and reports their warnings.
void TestInput::keep(InputRows rows) {
  batches_ = std::move(rows.batches);
  notes_.take_warnings(rows.findings);
}

DataResult<void> TestInput::scan(const sgd::SharedRecipe& recipe,
                                 const std::optional<sgd::InputSchema>& trained,
                                 std::optional<std::vector<std::uint32_t>> features) {
  if (!exists()) return {};

  // Test rows are clamped to the dates and categories of all training rows. A node with only a part
  // of a table hashes the test rows without clamping, and encode() reads them again. Texts need
  // the second read only for their warnings, so a pipe goes without it.
  const bool is_provisional =
      !features && recipe &&
      (recipe->format == sgd::InputFormat::kTable || reader_.located().is_repeatable());
  auto rows = read(is_provisional ? sgd::copy_without_ranges(recipe) : recipe, trained,
                   std::move(features));
  if (!rows) return std::unexpected(rows.error());

  fingerprint_ = sgd::compute_fingerprint(rows->batches, options_.learn.threads);
  scanned_recipe_ = recipe;
  if (!is_provisional) keep(std::move(*rows));
  return {};
}

void TestInput::postpone() { fingerprint_ = 1; }

DataResult<void> TestInput::rescan(const sgd::SharedRecipe& recipe) {
  if (!exists()) return {};
  if (sgd::hash_recipe(recipe) == sgd::hash_recipe(scanned_recipe_) &&
      sgd::have_same_zone_rules(recipe, scanned_recipe_)) {
    return {};
  }
  if (!is_repeatable()) {
    return data_failure(kUsage,
                        "the training rows have changed how the rows are read, so --test must be "
                        "read again; use a regular file instead of a pipe");
  }
  return scan(recipe, options_.initial_schema(), /*features=*/std::nullopt);
}

DataResult<sgd::TrainingRows> TestInput::encode(const sgd::RunSpec& spec,
                                                const sgd::Encoding& encoding) {
  const sgd::InputSchema trained{.array_columns = spec.constants.array_columns,
                                 .feature_count = encoding.index.id_count()};

  // A node without training rows has had no recipe so far, and so has not read the files.
  if (fingerprint_ == 0) {
    const auto done =
        scan(spec.recipe, trained,
             spec.is_read_in_parts() ? std::nullopt : std::optional(spec.constants.feature_ids));
    if (!done) return std::unexpected(done.error());
  }
  if (batches_.empty()) {
    auto rows = read(spec.recipe, trained, spec.constants.feature_ids);
    if (!rows) return std::unexpected(rows.error());
    keep(std::move(*rows));
  }
  sgd::Batches batches = std::exchange(batches_, {});

  const auto fits =
      reader_.validate_schema(sgd::InputSchema::from_rows(batches), spec.recipe, trained, notes_);
  if (!fits) return std::unexpected(fits.error());
  if (const auto valid = validate_test_labels(batches, spec); !valid) {
    return bad_data(valid.error());
  }

  sgd::RowStore store =
      budget_.make_store(sgd::DataSplit::kTest, sgd::count_resident_bytes(batches));
  auto encoded = sgd::encode_rows(std::move(batches), encoding, store,
                                  {.split = sgd::DataSplit::kTest,
                                   .threads = options_.learn.threads,
                                   .progress = options_.context.progress});
  if (!encoded) return bad_data(encoded.error());
  if (encoded->rows.labels().mean_weight() == 0) {
    return bad_data({.file = options_.learn.test, .reason = sgd::kNoWeightMessage});
  }

  notes_.unknown_test_entries = encoded->unknown_entries;
  return std::move(encoded->rows);
}

}  // namespace hogwild::daemon
