#include "sgd/input/formats/svmlight_source.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

/// The sample weights of one file. The svmlight format has no field for them, so they are in
/// PATH.weight, as in XGBoost.
class WeightList {
 public:
  /// Reads a possibly compressed file with one weight per line into `store`. Fails at the first
  /// invalid line.
  static Result<WeightList> load(const std::string& path, RowStore& store) {
    WeightList list;
    LineReader reader({.file = path, .is_whole = true});
    while (const std::optional<TextBuffer> text = reader.next()) {
      const Result<void> added = list.add_lines(text->view(), path, store);
      if (!added) return std::unexpected(reader.finish(added).error());
    }
    if (!reader.status()) return std::unexpected(reader.status().error());
    return list;
  }

  [[nodiscard]] std::uint64_t size() const { return starts_.back(); }

  /// Returns the weights of `count` rows from the row `first` on, or none if there are too few.
  [[nodiscard]] RowVector<float> copy(std::uint64_t first, std::uint64_t count) const {
    RowVector<float> copied;
    if (first + count > size()) return copied;

    auto chunk =
        static_cast<std::size_t>(std::ranges::upper_bound(starts_, first) - starts_.begin() - 1);
    for (; copied.size() < count; ++chunk) {
      const auto rest = chunks_[chunk].span().subspan(first + copied.size() - starts_[chunk]);
      const auto wanted = rest.first(std::min(rest.size(), count - copied.size()));
      copied.insert(copied.end(), wanted.begin(), wanted.end());
    }
    return copied;
  }

 private:
  Result<void> add_lines(std::string_view text, const std::string& path, RowStore& store) {
    std::vector<float> parsed;
    while (!text.empty()) {
      const std::string_view line = trim(take_line(text));
      const auto sample_weight = parse_number<float>(line);
      if (!sample_weight) {
        return error_at(path, {.line = size() + parsed.size() + 1, .column = 1},
                        "found " + quote_value(line) + "; expected a weight");
      }
      parsed.push_back(*sample_weight);
    }

    chunks_.push_back(store.allocate_array<float>(parsed.size(), BlockKind::kLabels));
    std::ranges::copy(parsed, chunks_.back().data());
    starts_.push_back(size() + parsed.size());
    return {};
  }

  std::vector<Array<float>> chunks_;
  std::vector<std::uint64_t> starts_{0};  ///< The first row of each chunk, and the end.
};

/// Returns the number of rows in valid svmlight `text`, without parsing them.
std::uint64_t count_svmlight_rows(std::string_view text) {
  std::uint64_t rows = 0;
  while (!text.empty()) {
    const std::string_view line = take_line(text);
    const std::size_t first = line.find_first_not_of(" \t");
    const bool is_row = first != std::string_view::npos && line[first] != '#';
    rows += is_row ? 1U : 0U;
  }
  return rows;
}

/// The rows of svmlight files, with the sample weights from the FILE.weight beside each FILE.
class SvmlightSource final : public Source {
 public:
  SvmlightSource(const std::vector<std::string>& files, bool is_divided, ChunkParser parse,
                 const StorageLimits& storage)
      : segments_(list_text_segments(files, is_divided)),
        parse_(std::move(parse)),
        weight_store_(RowStore(storage).share(kWeightMemoryShare)) {
    for (const TextSegment& segment : segments_) add_segment(segment.bytes);
    for (const std::string& file : files) {
      if (!has_weight_file(file)) continue;
      sample_weights_.try_emplace(file);
      findings().warnings.push_back(
          fmt::format("using the row weights in {}{}", file, kWeightSuffix));
    }
  }

  /// Parses the segment `index`, and passes its rows to `sink` with their sample weights.
  Result<void> read(std::size_t index, const ReadOptions& options, const BatchSink& sink) override {
    const TextSegment& segment = segments_[index];
    const bool has_sample_weights = sample_weights_.contains(segment.file);
    auto cursor = has_sample_weights ? find_sample_weights(index, sample_weights_.at(segment.file))
                                     : WeightCursor{};
    if (!cursor) return std::unexpected(cursor.error());

    // One thread at a time reads a chunk, and assigns its line numbers and sample weights.
    LineReader reader(segment, LineReader::kChunkBytes, options.progress);
    const auto read_chunk = [&]() -> std::optional<Chunk> {
      const std::uint64_t lines = reader.newline_count();
      std::optional<TextBuffer> text = reader.next();
      if (!text) return std::nullopt;
      Chunk chunk{.text = std::move(*text), .lines_before = lines, .sample_weights = {}};
      if (has_sample_weights) {
        chunk.sample_weights = cursor->take(count_svmlight_rows(chunk.text.view()));
      }
      return chunk;
    };

    // The chunks are parsed in parallel.
    const auto deliver = [&](const Chunk& chunk, OrderedTicket& ticket) -> Result<void> {
      auto batch = parse_chunk(segment, chunk);
      if (!batch) return std::unexpected(batch.error());
      return sink(std::move(*batch), ticket);
    };
    const Result<void> done =
        reader.finish(parallel_for_ordered(options.threads, read_chunk, deliver));
    if (!done || !has_sample_weights) return done;

    // Only at the end of a file is it known whether there was exactly one sample weight per row.
    // A segment that starts at byte 0 begins the next file.
    const bool ends_file = index + 1 == segments_.size() || segments_[index + 1].first == 0;
    if (!ends_file || cursor->row == cursor->sample_weights->size()) return {};
    return file_error(segment.file + std::string(kWeightSuffix),
                      fmt::format("found {} weights for {} rows; expected one per row",
                                  cursor->sample_weights->size(), cursor->row));
  }

  DataError no_rows_error(const std::string& name) const override {
    return empty_input_error(name, "no rows; expected svmlight text");
  }

 private:
  /// A stored row with one entry and a sample weight takes seven times the bytes of that weight.
  static constexpr double kWeightMemoryShare = 1.0 / 7;

  /// The sample weights of one file, which are loaded when they are first needed.
  struct FileWeights {
    std::mutex mutex;  ///< Guards the other members.
    WeightList sample_weights;
    /// The number of the first row of each segment of the file, as far as they have been counted.
    std::vector<std::uint64_t> first_rows;
  };

  /// The sample weights of a file, and the next row of that file.
  struct WeightCursor {
    const WeightList* sample_weights;
    std::uint64_t row;

    /// Returns the sample weights of the next `rows` rows, or none if too few are left.
    RowVector<float> take(std::uint64_t rows) {
      row += rows;
      return sample_weights->copy(row - rows, rows);
    }
  };

  struct Chunk {
    TextBuffer text;
    std::uint64_t lines_before;
    RowVector<float> sample_weights;
  };

  /// Parses `chunk`, and gives the rows or the error their position in the file of `segment`.
  Result<RowBatch> parse_chunk(const TextSegment& segment, const Chunk& chunk) const {
    auto batch = parse_(chunk.text, segment.file);
    if (!batch) {
      batch.error().line += chunk.lines_before;
      return std::unexpected(locate_error(segment, batch.error()));
    }

    batch->lines_before = chunk.lines_before;
    batch->first_byte = segment.first;
    batch->weight = chunk.sample_weights;
    return batch;
  }

  /// Returns a cursor at the sample weight of the first row of the segment `index`. Loads the
  /// sample weights of the segment's file into `file` on first use.
  Result<WeightCursor> find_sample_weights(std::size_t index, FileWeights& file) {
    const std::lock_guard lock(file.mutex);
    const bool is_first_use = file.first_rows.empty();
    if (is_first_use) {
      auto sample_weights =
          WeightList::load(segments_[index].file + std::string(kWeightSuffix), weight_store_);
      if (!sample_weights) return std::unexpected(sample_weights.error());
      file.sample_weights = std::move(*sample_weights);
      file.first_rows = {0};
    }

    // The segments of a file are consecutive, and the first of them starts at byte 0.
    std::size_t first_segment = index;
    while (segments_[first_segment].first > 0) --first_segment;
    const std::size_t index_in_file = index - first_segment;

    // A segment is a range of bytes, so its first row is only known after counting the rows of all
    // earlier segments. The counts are kept for later calls.
    while (file.first_rows.size() <= index_in_file) {
      LineReader reader(segments_[first_segment + file.first_rows.size() - 1]);
      std::uint64_t rows = file.first_rows.back();
      while (const auto text = reader.next()) rows += count_svmlight_rows(text->view());
      if (!reader.status()) return std::unexpected(reader.status().error());
      file.first_rows.push_back(rows);
    }
    return WeightCursor{&file.sample_weights, file.first_rows[index_in_file]};
  }

  std::vector<TextSegment> segments_;
  ChunkParser parse_;
  RowStore weight_store_;
  std::map<std::string, FileWeights> sample_weights_;  ///< By the name of the file with the rows.
};

}  // namespace

std::unique_ptr<Source> open_svmlight(const std::vector<std::string>& files, bool is_divided,
                                      ChunkParser parse, const StorageLimits& storage) {
  return std::make_unique<SvmlightSource>(files, is_divided, std::move(parse), storage);
}

}  // namespace hogwild::sgd
