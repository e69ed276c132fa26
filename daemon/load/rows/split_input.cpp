#include "daemon/load/rows/split_input.hpp"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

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

  auto source_options = reader_.make_options(options_.given_recipe(), sgd::Extension::kByValues);
  source_options.is_divided = true;
  auto source = reader_.open(source_options, options_.initial_schema());
  if (!source) return std::unexpected(source.error());
  const auto is_empty = [](std::uint64_t bytes) { return bytes == 0; };
  if (std::ranges::all_of((*source)->segment_bytes(), is_empty)) {
    return bad_data((*source)->no_rows_error(learn.train));
  }
  if (auto valid = validate_before_reading(**source, options_, test_); !valid) return valid;

  segments_ = std::make_shared<SplitSegments>(
      std::move(*source), learn.train, learn.threads, options_.holdout(), options_.handlers,
      budget_.make_split_limits(options_.handlers.on_disk_full), *options_.context.progress);
  segments_->describe(description_);
  adopt_findings();

  const auto scanned =
      test_.scan(description_.recipe, options_.initial_schema(), /*features=*/std::nullopt);
  description_.test_fingerprint = test_.fingerprint();
  return scanned;
}

/// Takes the new notes from the source, and its recipe, whose ranges grow as segments are read.
void SplitInput::adopt_findings() {
  sgd::SourceFindings& findings = segments_->source().findings();
  notes_.take_all(findings, options_.context.progress);
  record_recipe(findings, options_, description_);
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
  auto summary = options_.settings.needs_segment_starts() && starts.empty()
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
