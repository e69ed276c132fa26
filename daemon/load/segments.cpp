#include "daemon/load/segments.hpp"

#include <algorithm>
#include <array>
#include <numeric>
#include <optional>
#include <ranges>
#include <vector>

#include "sgd/base/mix64.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/update/initial_model_tester.hpp"
#include "sgd/rows/io/line_reader.hpp"
#include "sgd/rows/training/rare_features.hpp"

namespace hogwild::daemon {

/// Encodes segments on demand for one run. Thread safety: load() may be called concurrently.
class SplitSegments::Encoder {
 public:
  Encoder(std::shared_ptr<SplitSegments> files, const sgd::RunSpec& spec,
          std::shared_ptr<const sgd::Encoding> encoding, std::uint64_t memory_bytes)
      : files_(std::move(files)),
        store_(files_->store_.limit_to(memory_bytes)),
        encoding_(std::move(encoding)),
        cache_(spec.constants.segments.size()) {
    if (spec.settings.holdout > 0) holdout_ = spec.settings.holdout;
    if (spec.initial) init_model_tester_.emplace(spec);

    std::uint64_t first_row = 0;
    for (std::size_t i = 0; i < cache_.size(); ++i) {
      const sgd::SegmentSummary& summary = spec.constants.segments[i];
      cache_[i].summary = summary;
      cache_[i].first_row = first_row;
      first_row += summary.rows + summary.test_rows;
    }
  }

  /// Returns the rows of the segment `index` in the form that the learner reads. The first call
  /// encodes them, and caches them if there is room.
  sgd::Result<sgd::EncodedRows> load(std::size_t index, const sgd::CancelCheck& is_cancelled) {
    CachedSegment& segment = cache_[index];
    const std::lock_guard lock(segment.mutex);
    if (segment.encoded) return *segment.encoded;
    auto batches = files_->take(segment.summary, is_cancelled);
    if (!batches) return std::unexpected(batches.error());

    // With --init, measure how well that model predicts these rows, which needs them unencoded. The
    // sums stay attached to the rows. Before the refinement, the coordinator adds them up over
    // all segments, to decide whether the new rows contradict the model.
    std::shared_ptr<const sgd::TrainingSums> initial_sums;
    if (init_model_tester_) {
      auto sums = init_model_tester_->measure(*batches, /*threads=*/1);
      if (!sums) return std::unexpected(sums.error());
      initial_sums = std::make_shared<const sgd::TrainingSums>(std::move(*sums));
    }

    // A segment with 1 % of the input's bytes may use 1 % of the memory for rows; the excess goes
    // to disk. All segments must fit together, because this node may take over the segments of
    // failed nodes, and because the other nodes may run on the same host.
    sgd::RowStore store = store_.share(files_->compute_byte_fraction({&segment.summary.index, 1}));
    auto encoded = sgd::encode_rows(std::move(*batches), *encoding_, store,
                                    {.holdout = holdout_, .first_row = segment.first_row});
    if (!encoded) return encoded;
    if (encoded->rows.row_count() != segment.summary.rows ||
        encoded->held_out.row_count() != segment.summary.test_rows) {
      return files_->mismatch_error({});
    }

    encoded->rows.set_initial_sums(std::move(initial_sums));
    if (!store.is_overfull()) {
      segment.encoded.emplace(*encoded);
      return *segment.encoded;
    }

    // Neither memory nor disk has room for these rows, so they are dropped after each use.
    encoded->rows.set_transient();
    encoded->held_out.set_transient();
    return encoded;
  }

 private:
  struct CachedSegment {
    sgd::SegmentSummary summary;
    std::uint64_t first_row = 0;  ///< In the input, with the held-out rows.
    std::mutex mutex;             ///< Guards `encoded`.
    std::optional<sgd::EncodedRows> encoded;
  };

  std::shared_ptr<SplitSegments> files_;
  sgd::RowStore store_;  ///< Has the memory for the encoded rows of all segments.
  std::shared_ptr<const sgd::Encoding> encoding_;
  std::optional<sgd::Holdout> holdout_;
  std::optional<sgd::InitialModelTester> init_model_tester_;  ///< Set with --init.
  std::vector<CachedSegment> cache_;
};

SplitSegments::SplitSegments(std::unique_ptr<sgd::Source> source, std::string name,
                             unsigned threads, std::optional<sgd::Holdout> holdout,
                             ReadHandlers handlers, sgd::StorageLimits limits,
                             sgd::ProgressMeter& progress)
    : source_(std::move(source)),
      name_(std::move(name)),
      threads_(threads),
      holdout_(holdout),
      handlers_(std::move(handlers)),
      progress_(progress),
      store_(std::move(limits)),
      total_bytes_(std::reduce(source_->segment_bytes().begin(), source_->segment_bytes().end())),
      read_mutexes_(source_->segment_bytes().size()) {}

void SplitSegments::describe(sgd::LocalData& data) const {
  // The id of the files is a nonzero hash of their samples and of the sizes of the segments.
  auto [hash, changed_unix_ms] = source_->findings().version.value();
  data.segment_bytes = source_->segment_bytes();
  for (const std::uint64_t bytes : data.segment_bytes) hash = sgd::mix64(hash + bytes);
  data.files_id = hash % sgd::ByteReader::kMaxCounter + 1;
  data.files_changed_unix_ms = changed_unix_ms;

  // The threads can share a segment of plain text, but only one can decompress a file.
  const std::vector<std::string> files = sgd::list_source_files(name_);
  if (sgd::is_parquet(files.front()) || std::ranges::any_of(files, sgd::is_compressed_file)) {
    data.parallel_segments = threads_;
  }
}

std::uint64_t SplitSegments::count_resident_bytes() {
  const std::lock_guard lock(mutex_);
  std::uint64_t bytes = 0;
  for (const auto& [index, segment] : kept_) bytes += sgd::count_resident_bytes(segment.batches);
  return bytes;
}

double SplitSegments::compute_byte_fraction(std::span<const std::uint32_t> indices) const {
  std::uint64_t bytes = 0;
  for (const std::uint32_t index : indices) bytes += source_->segment_bytes()[index];
  return static_cast<double>(bytes + 1) / static_cast<double>(total_bytes_ + 1);
}

sgd::Result<bool> SplitSegments::read_and_keep(std::span<const std::uint32_t> indices) {
  // Read the segments that are missing from `kept_`. If memory and disk fill up, reading may stop
  // early, and the result is then false.
  std::vector<std::uint32_t> missing(indices.begin(), indices.end());
  std::erase_if(missing, [this](std::uint32_t index) { return kept_.contains(index); });
  if (missing.empty()) return true;

  progress_.resume(sgd::JobStage::kLoading);
  sgd::RowStore store = store_.share(compute_byte_fraction(missing));
  auto segments = sgd::read_segments(
      *source_, missing, store, {.threads = threads_, .progress = &progress_, .hashes_rows = true});
  if (!segments) return std::unexpected(segments.error());

  for (std::size_t i = 0; i < segments->size(); ++i) {
    kept_[missing[i]].batches = std::move((*segments)[i]);
  }

  // Count and hash the rows of each new segment. If rows are held out by their group, and not by
  // their number in the whole input, the test rows can be counted now too.
  sgd::parallel_for(segments->size(), threads_, [&](std::size_t i) {
    auto& [summary, batches] = kept_.at(missing[i]);
    const sgd::RowSelection rows(batches);
    summary = {.rows = rows.row_count(),
               .fingerprint = sgd::compute_fingerprint(batches, /*threads=*/1),
               .index = missing[i]};
    if (rows.has_groups()) {
      summary.test_rows = sgd::RowSelection(batches, holdout_, sgd::DataSplit::kTest,
                                            /*first_row=*/0, /*threads=*/1, store_)
                              .row_count();
    }
  });

  const bool has_room = !store.is_overfull();
  return has_room;
}

sgd::Result<void> SplitSegments::read(std::span<const std::uint32_t> indices, std::size_t readers) {
  progress_.resume(sgd::JobStage::kLoading, total_bytes_ / readers);
  const std::lock_guard lock(mutex_);
  const auto has_room = read_and_keep(indices);
  if (!has_room) return std::unexpected(has_room.error());
  if (*has_room) return {};
  for (const std::uint32_t index : indices) kept_.erase(index);
  return {};
}

sgd::Result<bool> SplitSegments::review(std::span<const sgd::SharedEvidence> rounds) {
  const std::lock_guard lock(mutex_);
  sgd::Result<bool> are_rows_valid = source_->review(rounds);
  if (are_rows_valid && !*are_rows_valid) kept_.clear();
  return are_rows_valid;
}

sgd::Result<sgd::DataSummary> SplitSegments::count_rows(std::span<const std::uint32_t> indices) {
  const auto count_kept = [this](std::span<const std::uint32_t> added) {
    sgd::DataSummary summary;
    for (const std::uint32_t index : added) summary.columns.rows += kept_[index].summary.rows;
    return summary;
  };
  auto summary = summarize_in_rounds(indices, count_kept);
  if (summary) summary->evidence = source_->collect_evidence(indices);
  return summary;
}

sgd::Result<sgd::DataSummary> SplitSegments::summarize(std::span<const std::uint32_t> indices,
                                                       std::span<const std::uint64_t> starts,
                                                       sgd::LabelKind kind,
                                                       bool needs_class_pairs) {
  // The segments may not all fit at the same time, so summarize_in_rounds() reads a few at a time
  // into `kept_`, and calls this function with the indices that it has `added`.
  const auto summarize_kept = [&](std::span<const std::uint32_t> added) {
    // A RowSelection needs adjacent batches, so borrow them from their segments.
    sgd::Batches batches;
    for (const std::uint32_t index : added) {
      std::ranges::move(kept_[index].batches, std::back_inserter(batches));
    }
    progress_.begin(sgd::JobStage::kSummarizing, batches.size());
    auto summary = sgd::summarize_rows(sgd::RowSelection(batches), kind, threads_,
                                       compute_byte_fraction(added), &progress_);

    // Give the batches back.
    std::size_t next = 0;
    for (const std::uint32_t index : added) {
      for (sgd::RowBatch& batch : kept_[index].batches) batch = std::move(batches[next++]);
    }
    if (!summary) return summary;

    // The held-out rows must not count for --min-count or for the class pairs. They can be
    // identified only if the caller has passed `starts`, the number of each segment's first row in
    // the whole input.
    const auto select = [&](sgd::DataSplit split) {
      std::vector<sgd::RowSelection> selections;
      for (const std::uint32_t index : added) {
        selections.emplace_back(kept_[index].batches, starts.empty() ? std::nullopt : holdout_,
                                split, starts.empty() ? 0 : starts[index], threads_,
                                store_.share(compute_byte_fraction({&index, 1})));
      }
      return selections;
    };
    if (!starts.empty()) {
      sgd::subtract_counts(select(sgd::DataSplit::kTest), threads_, summary->columns);
    }
    if (needs_class_pairs) {
      summary->class_pairs = sgd::count_class_pairs(select(sgd::DataSplit::kTrain), threads_);
    }
    return summary;
  };
  return summarize_in_rounds(indices, summarize_kept);
}

sgd::Result<sgd::DataSummary> SplitSegments::summarize_in_rounds(
    std::span<const std::uint32_t> indices, const Summarizer& summarize_kept) {
  const std::lock_guard lock(mutex_);
  std::optional<sgd::DataSummary> all;
  std::vector<sgd::SegmentSummary> summaries;

  // This takes one round, unless the rows fit neither into memory nor on disk.
  while (summaries.size() < indices.size()) {
    const auto rest = indices.subspan(summaries.size());
    const auto has_room = read_and_keep(rest);
    if (!has_room) return std::unexpected(has_room.error());

    // Summarize the leading segments that were read.
    const auto is_kept = [this](std::uint32_t index) { return kept_.contains(index); };
    const std::span added(rest.begin(), std::ranges::find_if_not(rest, is_kept));
    auto summary = summarize_kept(added);
    if (!summary) return summary;
    all = all ? sgd::combine_summaries(std::array{&*all, &*summary}) : std::move(*summary);

    // If room has run out, drop their rows before the next round. take() will read them again.
    for (const std::uint32_t index : added) {
      summaries.push_back(kept_[index].summary);
      if (!*has_room) kept_.erase(index);
    }
  }

  // Make sure that the files have not changed meanwhile.
  if (const auto confirmed = source_->confirm(); !confirmed) {
    return std::unexpected(confirmed.error());
  }
  all.value().segments = std::move(summaries);
  // Each segment has its own fingerprint. This field only serves to sort the nodes' summaries.
  all->fingerprint = indices.front();
  return std::move(*all);
}

std::unexpected<sgd::DataError> SplitSegments::mismatch_error(const sgd::Batches& batches) const {
  return sgd::file_error(batches.empty() ? name_ : batches.front().name,
                         "the rows differ from the run's data; all nodes need the same files, and "
                         "the files must not change");
}

sgd::Result<sgd::Batches> SplitSegments::take(const sgd::SegmentSummary& expected,
                                              const sgd::CancelCheck& is_cancelled) {
  // Hand over the rows that were kept when this node summarized the segment, if it has them.
  std::unique_lock lock(mutex_);
  auto kept = kept_.extract(expected.index);
  if (kept && kept.mapped().summary.fingerprint == expected.fingerprint) {
    return std::move(kept.mapped().batches);
  }
  lock.unlock();

  constexpr std::uint64_t kLargeInputBytes = 1'000'000'000;  // A share of less is read in seconds.
  if (total_bytes_ >= kLargeInputBytes) {
    progress_.post_note(
        "this node is taking over rows from other nodes; training will be slower until it has read "
        "them");
  }

  // Read on another thread, which can be left behind if the storage hangs.
  const auto read = [self = shared_from_this(), expected](const sgd::CancelCheck& is_abandoned) {
    return self->read_verified(expected, is_abandoned);
  };
  auto batches = read_detached(read, [&] {
    return (is_cancelled && is_cancelled()) || (handlers_.has_given_up && handlers_.has_given_up());
  });
  if (batches) return std::move(*batches);
  return std::unexpected(sgd::DataError{.file = name_,
                                        .reason = "reading was cancelled",
                                        .cause = sgd::DataError::Cause::kUnreadable});
}

sgd::Result<sgd::Batches> SplitSegments::read_verified(const sgd::SegmentSummary& expected,
                                                       const sgd::CancelCheck& is_cancelled) {
  const std::lock_guard lock(read_mutexes_[expected.index]);
  // A segment of another node gets the same share of the memory as the segments of this node.
  sgd::RowStore store = store_.share(compute_byte_fraction({&expected.index, 1}));
  auto segments =
      sgd::read_segments(*source_, {&expected.index, 1}, store,
                         {.is_cancelled = is_cancelled, .is_verified = true, .hashes_rows = true});
  if (!segments) return std::unexpected(segments.error());
  if (sgd::compute_fingerprint(segments->front(), 1) != expected.fingerprint) {
    return mismatch_error(segments->front());
  }
  return std::move(segments->front());
}

sgd::Result<void> SplitSegments::encode_kept(Encoder& encoder) {
  std::vector<std::uint32_t> indices;
  std::unique_lock lock(mutex_);
  for (const auto& [index, segment] : kept_) indices.push_back(index);
  lock.unlock();

  progress_.begin(sgd::JobStage::kEncoding, indices.size());
  std::vector<sgd::Result<void>> results(indices.size());
  sgd::parallel_for(indices.size(), threads_, [&](std::size_t i) {
    const auto encoded = encoder.load(indices[i], /*is_cancelled=*/{});
    if (!encoded) results[i] = std::unexpected(encoded.error());
    progress_.advance(1);
  });

  for (const sgd::Result<void>& result : results) {
    if (!result) return result;
  }
  return {};
}

sgd::Result<sgd::EncodedRows> SplitSegments::encode(const sgd::RunSpec& spec,
                                                    std::shared_ptr<const sgd::Encoding> encoding,
                                                    std::uint64_t memory_bytes) {
  const std::vector<sgd::SegmentSummary>& segments = spec.constants.segments;
  const auto own_indices = std::views::iota(std::size_t{0}, source_->segment_bytes().size());
  const bool has_same_segments =
      std::ranges::equal(segments, own_indices, {}, &sgd::SegmentSummary::index);
  if (!has_same_segments) return mismatch_error({});

  // Encoding zero rows gives a prototype, from which the result knows its features and labels.
  sgd::RowStore unlimited;
  const sgd::EncodedRows empty = sgd::encode_rows({}, *encoding, unlimited).value();
  const auto encoder =
      std::make_shared<Encoder>(shared_from_this(), spec, std::move(encoding), memory_bytes);
  if (const auto done = encode_kept(*encoder); !done) return std::unexpected(done.error());

  // Returns the training or the held-out rows, which load each segment on its first use.
  // `rows_member` selects them in EncodedRows, and `count_member` their number in SegmentSummary.
  const auto make_lazy = [&](auto rows_member, auto count_member, std::uint64_t nonzeros) {
    std::vector<std::uint64_t> row_counts(segments.size());
    std::ranges::transform(segments, row_counts.begin(), count_member);
    const auto load = [encoder, rows_member](
                          std::size_t index,
                          const sgd::CancelCheck& is_cancelled) -> sgd::Result<sgd::TrainingRows> {
      const auto encoded = encoder->load(index, is_cancelled);
      if (!encoded) return std::unexpected(encoded.error());
      return std::invoke(rows_member, *encoded);
    };
    return sgd::TrainingRows(std::invoke(rows_member, empty), row_counts, nonzeros, load,
                             handlers_.on_failure);
  };

  return sgd::EncodedRows{
      make_lazy(&sgd::EncodedRows::rows, &sgd::SegmentSummary::rows, spec.nonzeros),
      make_lazy(&sgd::EncodedRows::held_out, &sgd::SegmentSummary::test_rows, /*nonzeros=*/0)};
}

}  // namespace hogwild::daemon
