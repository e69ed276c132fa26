#include "sgd/data/text_files.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstddef>
#include <expected>
#include <mutex>
#include <span>
#include <string_view>
#include <utility>

#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/decimal.hpp"
#include "sgd/data/input.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/data/raw_values.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/text_blocks.hpp"

namespace hogwild::sgd {
namespace {

bool is_packed(const std::string& file) { return looks_packed(mappable_beginning(file, 4)); }

/// Reads a file with a weight per line, plain or packed. svmlight text has no place for weights, so
/// they are in a file beside it: PATH.weight, as XGBoost expects it.
/// Errors: the first line that is not a number.
Loaded<std::vector<float>> load_row_weights(const std::string& path) {
  const auto text = read_unpacked(path);
  if (!text) return std::unexpected(text.error());
  std::vector<float> weights;
  for (std::string_view rest = text->view(); !rest.empty();) {
    const std::string_view line = trimmed(take_line(rest));
    const auto weight = parse_number<float>(line);
    if (!weight)
      return bad_place(path, {weights.size() + 1, 1},
                       "found " + shown(line) + "; expected a weight");
    weights.push_back(*weight);
  }
  return weights;
}

/// Reads one of several files. Passes on its rows with their weights, as soon as the rows of the
/// files before it are counted.
class FileInTurn : public RowSink {
 public:
  /// `before` is valid during the turn.
  FileInTurn(const Turn& turn, const TextExtent& before, std::uint64_t memory, RowSink& next)
      : turn_(turn), before_(before), memory_(memory), next_(next) {}

  Loaded<TextExtent> read(const std::string& path, unsigned threads, LoadProgress* progress) {
    const std::string weight_path = path + std::string(kWeightEnding);
    auto weights = has_weights(path) ? load_row_weights(weight_path) : std::vector<float>();
    if (!weights) return std::unexpected(weights.error());
    weights_ = std::move(*weights);
    TextBlocks blocks(path, progress);
    auto fed = feed_blocks(blocks, parse_svmlight_lines, threads, progress, *this);
    if (!fed || !has_weights(path) || fed->rows == weights_.size()) return fed;
    return bad_file(weight_path, fmt::format("{} weights for {} rows; expected one per row",
                                             weights_.size(), fed->rows));
  }

  /// Blocks if the rows that wait fill the memory.
  void take(Dataset part, std::uint64_t first_row) override {
    if (first_row + part.row_count() <= weights_.size()) {
      const auto own = std::span(weights_).subspan(first_row, part.row_count());
      part.weight.assign(own.begin(), own.end());
    }
    std::unique_lock lock(mutex_);
    taken_bytes_ += part.rows.byte_count();
    waiting_.emplace_back(std::move(part), first_row);
    if (!turn_.is_due() && taken_bytes_ < memory_) return;
    if (!turn_.await()) return waiting_.clear();
    lock.unlock();
    pass_on(before_.rows);
  }

  /// Passes on the rows that wait. The file begins with row `first_row`.
  void pass_on(std::uint64_t first_row) {
    std::unique_lock lock(mutex_);
    auto parts = std::exchange(waiting_, {});
    lock.unlock();
    for (auto& [part, row] : parts) next_.take(std::move(part), first_row + row);
  }

 private:
  const Turn& turn_;
  const TextExtent& before_;
  std::uint64_t memory_;
  RowSink& next_;
  std::vector<float> weights_;

  std::mutex mutex_;  ///< of all below
  std::vector<std::pair<Dataset, std::uint64_t>> waiting_;
  std::uint64_t taken_bytes_ = 0;
};

}  // namespace

Loaded<TextExtent> feed_blocks(TextBlocks& blocks, const ParseText& parse, unsigned threads,
                               LoadProgress* progress, RowSink& sink, std::uint64_t first_row) {
  TextExtent read;
  const auto feed = [&](const Text& block, Turn& turn) -> Checked {
    auto part = parse(block, blocks.name());
    if (!part) return std::unexpected(part.error());
    if (!turn.await()) return {};
    const std::uint64_t row = first_row + read.rows;
    read.rows += part->row_count();
    read.lines += part->line_count();
    turn.pass();
    if (progress != nullptr) progress->rows += part->row_count();
    sink.take(std::move(*part), row);
    return {};
  };
  Checked fed = for_each_in_turn(
      threads, [&] { return blocks.next(); }, feed);
  if (!fed && fed.error().line != 0) {
    fed.error().line += read.lines;
    // Damaged packed data give wrong text before a checksum fails: read on for about a second.
    constexpr int kMostBlocks = 256;
    for (int i = 0; blocks.is_packed() && i < kMostBlocks && blocks.next();) ++i;
  }
  if (!blocks.status() && (fed || blocks.is_packed())) fed = blocks.status();
  if (!fed) return std::unexpected(fed.error());
  return read;
}

Loaded<std::vector<SourceFile>> feed_text_files(const std::string& path, unsigned threads,
                                                std::uint64_t memory, LoadProgress* progress,
                                                RowSink& sink) {
  const std::vector<std::string> names = files_of(path);
  for (const std::string& name : names) {
    if (progress != nullptr) progress->total_bytes += size_of(name);
  }
  const auto at_once = static_cast<unsigned>(
      is_packed(names.front()) ? std::min<std::size_t>(threads, names.size()) : 1);
  // A second thread parses while the first one unpacks, if the other files have to wait.
  const unsigned threads_each = std::max(threads / at_once, std::min(threads, 2U));
  std::vector<SourceFile> files;
  TextExtent read;
  const auto feed = [&](std::size_t i, std::size_t /*last*/, Turn& turn) -> Checked {
    if (progress != nullptr) progress->total_bytes -= size_of(names[i]);  // opening adds it again
    FileInTurn file(turn, read, memory / at_once, sink);
    const auto own = file.read(names[i], threads_each, progress);
    if (!own) return std::unexpected(own.error());
    if (!turn.await()) return {};
    const TextExtent before = std::exchange(read, {read.rows + own->rows, read.lines + own->lines});
    files.push_back({.name = names[i], .lines_before = before.lines});
    turn.pass();
    file.pass_on(before.rows);
    return {};
  };
  const Checked fed = for_each_range_in_turn(names.size(), 1, at_once, feed);
  if (!fed) return std::unexpected(fed.error());
  if (read.rows == 0) return std::unexpected(no_rows(path));
  return files;
}

std::vector<TextSegment> text_segments(const std::vector<std::string>& files) {
  std::uint64_t total = 0;
  for (const std::string& file : files) total += size_of(file);
  const std::uint64_t most = std::max(
      std::clamp<std::uint64_t>(std::bit_floor(total / 256), 1U << 16U, 1U << 26U), total / 16'384);
  std::vector<TextSegment> segments;
  for (const std::string& file : files) {
    const std::uint64_t size = size_of(file);
    const std::uint64_t step = is_packed(file) ? size : most;
    for (std::uint64_t first = 0; first < size; first += step) {
      segments.push_back({file, first, std::min(step, size - first)});
    }
  }
  return segments;
}

Checked feed_segment(const TextSegment& segment, RowSink& sink, const IsCancelled& is_cancelled) {
  const auto parse = [&](const Text& text, const std::string& name) {
    return is_cancelled && is_cancelled() ? bad_file(name, "reading was cancelled")
                                          : parse_svmlight_lines(text, name);
  };
  TextBlocks blocks(segment);
  const auto fed = feed_blocks(blocks, parse, 1, nullptr, sink);
  if (!fed) return std::unexpected(located_in(segment, fed.error()));
  return {};
}

Loaded<Dataset> sample_of(const std::vector<TextSegment>& segments) {
  std::uint64_t total = 0;
  for (const TextSegment& segment : segments) total += segment.bytes;
  const std::uint64_t bytes = std::clamp<std::uint64_t>(total / 64, 1U << 20U, 1U << 23U);
  const std::size_t count = std::min<std::size_t>(segments.size(), 32);
  DatasetBuilder sample;
  std::uint64_t rows = 0;
  for (std::size_t i = 0; i < count; ++i) {
    const TextSegment& segment = segments[i * segments.size() / count];
    TextBlocks blocks(segment, bytes / count);
    auto part = parse_svmlight_lines(blocks.next().value_or(Text()), segment.file);
    if (!blocks.status()) return std::unexpected(blocks.status().error());
    if (!part) return std::unexpected(located_in(segment, part.error()));
    const std::uint64_t first_row = std::exchange(rows, rows + part->row_count());
    sample.take(std::move(*part), first_row);
  }
  return std::move(sample).finish({}, 1);
}

DataError located_in(const TextSegment& segment, DataError error) {
  Input before(segment.file);
  before.keep_lines(0, segment.first);
  while (error.line != 0) {
    const std::string_view bytes = before.peek(1);
    if (bytes.empty()) break;
    error.line += static_cast<std::uint64_t>(std::ranges::count(bytes, '\n'));
    before.take(bytes.size());
  }
  return error;
}

}  // namespace hogwild::sgd
