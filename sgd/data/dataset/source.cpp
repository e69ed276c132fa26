#include "sgd/data/dataset/source.hpp"

#include <algorithm>
#include <atomic>
#include <numeric>
#include <utility>

namespace hogwild::sgd {

Result<std::vector<Batches>> read_segments(Source& source, std::span<const std::uint32_t> segments,
                                           RowStore& store, const ReadOptions& options) {
  std::uint64_t total_bytes = 0;
  for (const std::uint32_t segment : segments) total_bytes += source.segment_bytes()[segment];
  if (options.progress != nullptr) options.progress->total_bytes += total_bytes;

  std::vector<Batches> batches(segments.size());
  const auto read = [&](std::size_t i) {
    // Each segment gets its share of the threads, so a large file among small ones is not slow.
    ReadOptions own = options;
    own.threads = static_cast<unsigned>(
        ((source.segment_bytes()[segments[i]] + 1) * options.threads + total_bytes) /
        (total_bytes + 1));
    return source.read(segments[i], own,
                       [&](RowBatch batch, const OrderedTicket& ticket) -> Result<void> {
                         if (options.is_cancelled && options.is_cancelled()) {
                           return file_error(batch.name, "reading was cancelled");
                         }
                         if (batch.row_count() == 0) return {};
                         if (options.progress != nullptr) {
                           options.progress->rows += batch.row_count();
                         }
                         batch.rows = store.copy(batch.rows);
                         if (auto& rows = batch.rows_as_predicted) *rows = store.copy(*rows);
                         batch.label.shrink_to_fit();
                         if (ticket.wait()) batches[i].push_back(std::move(batch));
                         return {};
                       });
  };
  std::vector<Result<void>> results(segments.size());
  std::atomic<std::size_t> started{0};
  std::atomic<bool> has_failed{false};
  parallel_for(segments.size(), options.threads, [&](std::size_t /*task*/) {
    if (has_failed || store.is_overfull()) return;
    const std::size_t i = started++;
    results[i] = read(i);
    if (!results[i]) has_failed = true;
  });
  for (const Result<void>& result : results) {
    if (!result) return std::unexpected(result.error());
  }
  batches.resize(started);
  return batches;
}

Result<Batches> read_all_rows(Source& source, const std::string& name, const RowStore& store,
                              const ReadOptions& options) {
  std::vector<std::uint32_t> all(source.segment_bytes().size());
  std::iota(all.begin(), all.end(), 0U);
  for (;;) {
    RowStore room = store.share(1);
    auto segments = read_segments(source, all, room, options);
    if (!segments) return std::unexpected(segments.error());
    Batches batches;
    for (Batches& segment : *segments) std::ranges::move(segment, std::back_inserter(batches));
    if (batches.empty()) return std::unexpected(source.no_rows_error(name));
    const Result<bool> is_confirmed = source.confirm();
    if (!is_confirmed) return std::unexpected(is_confirmed.error());
    if (*is_confirmed) return batches;
    if (options.progress != nullptr) options.progress->rows = 0;
  }
}

Result<bool> stream_rows(Source& source, const std::string& name, const ReadOptions& options,
                         const BatchSink& sink) {
  const std::vector<std::uint64_t>& sizes = source.segment_bytes();
  if (options.progress != nullptr) {
    options.progress->total_bytes += std::reduce(sizes.begin(), sizes.end());
  }
  std::atomic<bool> has_rows{false};
  const auto take = [&](RowBatch batch, const OrderedTicket& ticket) -> Result<void> {
    if (batch.row_count() == 0 && !batch.records) return {};
    has_rows = true;
    if (options.progress != nullptr) options.progress->rows += batch.row_count();
    return sink(std::move(batch), ticket);
  };
  for (std::size_t segment = 0; segment < sizes.size(); ++segment) {
    if (const auto done = source.read(segment, options, take); !done) {
      return std::unexpected(done.error());
    }
  }
  if (!has_rows) return std::unexpected(source.no_rows_error(name));
  return source.confirm();
}

}  // namespace hogwild::sgd
