#include "daemon/load/rows/split_input.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "sgd/input/table/recipe/zone_rules.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

SplitInput::SplitInput(const LoadOptions& options, const MemoryBudget& budget, TestInput& test,
                       LoadNotes& notes)
    : options_(options),
      budget_(budget),
      test_(test),
      notes_(notes),
      reader_(sgd::DataSplit::kTrain, options, budget),
      description_{.has_test = options.settings.holdout > 0, .initial = options.inputs.initial} {}

DataResult<void> SplitInput::open() {
  const LearnOptions& learn = options_.learn;
  const std::string& directory = budget_.limits().directory;
  if (::access(directory.c_str(), W_OK | X_OK) != 0) {
    return data_failure(
        kFailed,
        fmt::format(
            "this node's part of {} must be stored in {}, which is not writable; set TMPDIR",
            learn.train, directory));
  }

  auto source = open_source(options_.saved_recipe());
  if (!source) return std::unexpected(source.error());
  const auto is_empty = [](std::uint64_t bytes) { return bytes == 0; };
  if (std::ranges::all_of((*source)->segment_bytes(), is_empty)) {
    return bad_data((*source)->no_rows_error(learn.train));
  }
  if (auto valid = validate_before_reading(**source, options_, test_); !valid) return valid;

  use_source(std::move(*source));
  segments_->describe(description_);
  if (auto scanned = scan_test_rows(); !scanned) return scanned;
  if (options_.saved_recipe()) {
    description_.saved_identity = options_.inputs.saved->identify(test_.fingerprint());
  }
  return {};
}

/// Opens the files. Unless it is null, `final_recipe` replaces the recipe that they would get.
DataResult<std::unique_ptr<sgd::Source>> SplitInput::open_source(
    const sgd::SharedRecipe& final_recipe) {
  auto source_options = reader_.make_options(options_.given_recipe(), sgd::Extension::kByValues);
  source_options.is_divided = true;
  if (final_recipe) {
    source_options.extension = sgd::Extension::kNone;
    (options_.given_recipe() ? source_options.recipe : source_options.fitted_recipe) = final_recipe;
  }
  return reader_.open(source_options, options_.initial_schema());
}

/// Reads all later segments from `source`, and drops the segments that were read before.
void SplitInput::use_source(std::unique_ptr<sgd::Source> source) {
  segments_ = std::make_shared<SplitSegments>(
      std::move(source), options_.learn.train, options_.learn.threads, options_.holdout(),
      options_.handlers, budget_.make_split_limits(options_.handlers.on_disk_full),
      *options_.context.progress);
  adopt_findings();
}

bool SplitInput::is_recipe_provisional() const {
  return segments_->source().findings().is_recipe_provisional;
}

/// Takes the new notes from the source, and its recipe, whose ranges grow as segments are read.
void SplitInput::adopt_findings() {
  sgd::SourceFindings& findings = segments_->source().findings();
  if (findings.is_recipe_provisional) {
    notes_.take_columns(findings, options_.context.progress);
  } else {
    notes_.take_all(findings, options_.context.progress);
  }
  record_recipe(findings, options_, description_);
}

/// Reads the test rows for the first time, so that the nodes can compare them.
DataResult<void> SplitInput::scan_test_rows() {
  DataResult<void> scanned =
      test_.scan(description_.recipe, options_.initial_schema(), /*features=*/std::nullopt);

  // The test rows may have a class, or values of a kind, that only the sample lacks.
  const bool may_be_premature = !scanned && scanned.error().exit_code == kBadData &&
                                is_recipe_provisional() && test_.is_repeatable();
  if (may_be_premature) {
    test_.postpone();
    is_test_outdated_ = true;
    scanned = {};
  }
  description_.test_fingerprint = test_.fingerprint();
  return scanned;
}

DataResult<void> SplitInput::rescan_test_rows() {
  is_test_outdated_ = false;
  DataResult<void> scanned = test_.rescan(description_.recipe);
  description_.test_fingerprint = test_.fingerprint();
  return scanned;
}

DataResult<void> SplitInput::review(std::span<const sgd::SharedEvidence> rounds) {
  const std::uint64_t id = sgd::identify_rounds(rounds);
  if (id == description_.evidence_id) return {};

  sgd::begin_stage(options_.context.progress, sgd::JobStage::kExamining);
  const sgd::Result<bool> are_rows_valid = segments_->review(rounds);
  if (!are_rows_valid) return reader_.explain(are_rows_valid.error());
  description_.evidence_id = id;
  description_.summary = nullptr;
  adopt_findings();

  is_test_outdated_ |= !*are_rows_valid;
  return is_test_outdated_ && !is_recipe_provisional() ? rescan_test_rows() : DataResult<void>();
}

// A node that joins or resumes a run has missed the rounds, or took part in those of another run.
DataResult<void> SplitInput::adopt_recipe(const sgd::RunSpec& spec) {
  if (!description_.recipe || !spec.recipe) return {};
  if (sgd::hash_recipe(description_.recipe) == spec.settings.recipe &&
      sgd::have_same_zone_rules(description_.recipe, spec.recipe)) {
    return is_test_outdated_ ? rescan_test_rows() : DataResult<void>();
  }

  auto source = open_source(spec.recipe);
  if (!source) return std::unexpected(source.error());
  use_source(std::move(*source));
  return rescan_test_rows();
}

DataResult<void> SplitInput::read_ahead(std::span<const std::uint32_t> segments,
                                        std::size_t readers) {
  const auto done = segments_->read(segments, readers);
  if (!done) return reader_.explain(done.error());
  return {};
}

DataResult<void> SplitInput::summarize(std::span<const std::uint32_t> segments,
                                       const std::vector<std::uint64_t>& starts,
                                       bool needs_class_pairs) {
  description_.segment_starts = starts;
  const bool lacks_starts = options_.settings.needs_segment_starts() && starts.empty();
  auto summary = is_recipe_provisional() || lacks_starts
                     ? segments_->count_rows(segments)
                     : segments_->summarize(segments, starts, sgd::to_label_kind(description_.loss),
                                            needs_class_pairs);
  if (!summary) return reader_.explain(summary.error());
  adopt_findings();

  const auto valid = reader_.validate_schema(summary->schema(), options_.given_recipe(),
                                             options_.initial_schema(), notes_);
  if (!valid) return valid;
  return record_summary(std::move(*summary), options_, description_);
}

DataResult<sgd::EncodedRows> SplitInput::encode(const sgd::RunSpec& spec,
                                                const SharedEncoding& encoding, unsigned threads) {
  const std::uint64_t memory_bytes = budget_.find_memory_for_rows(threads, count_resident_bytes());
  auto encoded = segments_->encode(spec, encoding, memory_bytes);
  if (!encoded) return bad_data(encoded.error());

  const auto valid = validate_row_count(encoded->rows, spec, options_.learn.train);
  if (!valid) return std::unexpected(valid.error());
  return std::move(*encoded);
}

}  // namespace hogwild::daemon
