#include "sgd/data/formats/svmlight_files.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <expected>
#include <mutex>
#include <span>
#include <string_view>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "sgd/data/io/input_file.hpp"
#include "sgd/data/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

/// Reads a possibly compressed file with one row weight per line. The svmlight format has no field
/// for weights, so they are in PATH.weight, as in XGBoost. Fails at the first invalid line.
Result<std::vector<float>> load_row_weights(const std::string& path) {
  const auto text = read_decompressed(path);
  if (!text) return std::unexpected(text.error());
  std::vector<float> weights;
  for (std::string_view rest = text->view(); !rest.empty();) {
    const std::string_view line = trim(take_line(rest));
    const auto weight = parse_number<float>(line);
    if (!weight)
      return error_at(path, {weights.size() + 1, 1},
                      "found " + quote_value(line) + "; expected a weight");
    weights.push_back(*weight);
  }
  return weights;
}

/// Reads one of several concurrently read files. It attaches the row weights, and buffers the rows
/// until all earlier files have been counted, because only then are their row numbers known.
class OrderedFileReader : public RowSink {
 public:
  /// `before` holds the totals of all earlier files. It is valid only while `ticket` is ready.
  OrderedFileReader(const OrderedTicket& ticket, const TextExtent& before,
                    std::uint64_t memory_bytes, RowSink& next)
      : ticket_(ticket), before_(before), memory_bytes_(memory_bytes), next_(next) {}

  Result<TextExtent> read(const std::string& path, unsigned threads, LoadProgress* progress) {
    const std::string weight_path = path + std::string(kWeightSuffix);
    auto weights = has_weight_file(path) ? load_row_weights(weight_path) : std::vector<float>();
    if (!weights) return std::unexpected(weights.error());
    weights_ = std::move(*weights);
    LineReader reader(path, progress);
    auto fed = feed_chunks(reader, parse_svmlight_lines, threads, progress, *this);
    if (!fed || !has_weight_file(path) || fed->rows == weights_.size()) return fed;
    return file_error(weight_path, fmt::format("{} weights for {} rows; expected one per row",
                                               weights_.size(), fed->rows));
  }

  /// Buffers or forwards a batch. Blocks until the ticket is ready if the buffer is full.
  void take(Dataset batch, std::uint64_t first_row) override {
    if (first_row + batch.row_count() <= weights_.size()) {
      const auto batch_weights = std::span(weights_).subspan(first_row, batch.row_count());
      batch.weight.assign(batch_weights.begin(), batch_weights.end());
    }
    std::unique_lock lock(mutex_);
    taken_bytes_ += batch.rows.byte_count();
    pending_.emplace_back(std::move(batch), first_row);
    if (!ticket_.is_ready() && taken_bytes_ < memory_bytes_) return;
    if (!ticket_.wait()) return pending_.clear();
    lock.unlock();
    flush(before_.rows);
  }

  /// Forwards all buffered batches, given that the file starts at row `first_row`.
  void flush(std::uint64_t first_row) {
    std::unique_lock lock(mutex_);
    auto batches = std::exchange(pending_, {});
    lock.unlock();
    for (auto& [batch, row] : batches) next_.take(std::move(batch), first_row + row);
  }

 private:
  const OrderedTicket& ticket_;
  const TextExtent& before_;
  std::uint64_t memory_bytes_;
  RowSink& next_;
  std::vector<float> weights_;

  std::mutex mutex_;  ///< guards all members below
  std::vector<std::pair<Dataset, std::uint64_t>> pending_;
  std::uint64_t taken_bytes_ = 0;
};

}  // namespace

Result<TextExtent> feed_chunks(LineReader& reader, const ChunkParser& parse, unsigned threads,
                               LoadProgress* progress, RowSink& sink, std::uint64_t first_row) {
  TextExtent read;
  const auto feed = [&](const TextBuffer& chunk, OrderedTicket& ticket) -> Result<void> {
    auto batch = parse(chunk, reader.name());
    if (!batch) return std::unexpected(batch.error());
    if (!ticket.wait()) return {};
    const std::uint64_t row = first_row + read.rows;
    read.rows += batch->row_count();
    read.lines += batch->line_count();
    ticket.release();
    if (progress != nullptr) progress->rows += batch->row_count();
    sink.take(std::move(*batch), row);
    return {};
  };
  Result<void> fed = parallel_for_ordered(
      threads, [&] { return reader.next(); }, feed);
  if (!fed && fed.error().line != 0) {
    fed.error().line += read.lines;
    // Corrupt compressed data yields garbage before a checksum fails. Keep reading for about a
    // second, to report the real cause.
    constexpr int kMaxChunks = 256;
    for (int i = 0; reader.is_compressed() && i < kMaxChunks && reader.next();) ++i;
  }
  if (!reader.status() && (fed || reader.is_compressed())) fed = reader.status();
  if (!fed) return std::unexpected(fed.error());
  return read;
}

Result<std::vector<SourceFile>> feed_text_files(const std::string& path, unsigned threads,
                                                std::uint64_t memory_bytes, LoadProgress* progress,
                                                RowSink& sink) {
  const std::vector<std::string> names = list_files(path);
  for (const std::string& name : names) {
    if (progress != nullptr) progress->total_bytes += regular_file_size(name);
  }
  const auto concurrent_files = static_cast<unsigned>(
      is_compressed_file(names.front()) ? std::min<std::size_t>(threads, names.size()) : 1);
  // Give each file at least two threads, so that parsing overlaps decompression while others wait.
  const unsigned threads_per_file = std::max(threads / concurrent_files, std::min(threads, 2U));
  std::vector<SourceFile> files;
  TextExtent read;
  const auto feed = [&](std::size_t i, std::size_t /*last*/,
                        OrderedTicket& ticket) -> Result<void> {
    // Opening the file adds its size again.
    if (progress != nullptr) progress->total_bytes -= regular_file_size(names[i]);
    OrderedFileReader file(ticket, read, memory_bytes / concurrent_files, sink);
    const auto extent = file.read(names[i], threads_per_file, progress);
    if (!extent) return std::unexpected(extent.error());
    if (!ticket.wait()) return {};
    const TextExtent before =
        std::exchange(read, {read.rows + extent->rows, read.lines + extent->lines});
    files.push_back({.name = names[i], .lines_before = before.lines});
    ticket.release();
    file.flush(before.rows);
    return {};
  };
  const Result<void> fed = parallel_for_ranges_ordered(names.size(), 1, concurrent_files, feed);
  if (!fed) return std::unexpected(fed.error());
  if (read.rows == 0) return std::unexpected(no_rows_error(path));
  return files;
}

std::vector<TextSegment> split_text_files(const std::vector<std::string>& files) {
  const std::uint64_t max_bytes = choose_segment_bytes(files);
  std::vector<TextSegment> segments;
  for (const std::string& file : files) {
    const std::uint64_t size = regular_file_size(file);
    const std::uint64_t step = is_compressed_file(file) ? size : max_bytes;
    for (std::uint64_t first = 0; first < size; first += step) {
      segments.push_back({file, first, std::min(step, size - first)});
    }
  }
  return segments;
}

Result<void> feed_segment(const TextSegment& segment, RowSink& sink,
                          const CancelCheck& is_cancelled) {
  const auto parse = [&](const TextBuffer& text, const std::string& name) {
    return is_cancelled && is_cancelled() ? file_error(name, "reading was cancelled")
                                          : parse_svmlight_lines(text, name);
  };
  LineReader reader(segment);
  const auto fed = feed_chunks(reader, parse, 1, nullptr, sink);
  if (!fed) return std::unexpected(locate_error(segment, fed.error()));
  return {};
}

}  // namespace hogwild::sgd
