#include "sgd/input/formats/svmlight_source.hpp"

#include <fmt/core.h>

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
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
    if (!weight) {
      return error_at(path, {weights.size() + 1, 1},
                      "found " + quote_value(line) + "; expected a weight");
    }
    weights.push_back(*weight);
  }
  return weights;
}

/// Returns the number of rows in valid svmlight `text`, without parsing them.
std::uint64_t count_svmlight_rows(std::string_view text) {
  std::uint64_t rows = 0;
  while (!text.empty()) {
    const std::string_view line = take_line(text);
    const std::size_t first = line.find_first_not_of(" \t");
    rows += first != std::string_view::npos && line[first] != '#' ? 1U : 0U;
  }
  return rows;
}

class SvmlightSource final : public Source {
 public:
  SvmlightSource(const std::vector<std::string>& files, bool is_divided, ChunkParser parse)
      : segments_(list_text_segments(files, is_divided)), parse_(std::move(parse)) {
    for (const TextSegment& segment : segments_) add_segment(segment.bytes);
    for (const std::string& file : files) {
      if (!has_weight_file(file)) continue;
      weights_.try_emplace(file);
      findings().warnings.push_back(
          fmt::format("rows have the weights in {}{}", file, kWeightSuffix));
    }
  }

  Result<void> read(std::size_t index, const ReadOptions& options, const BatchSink& sink) override {
    const TextSegment& segment = segments_[index];
    const bool has_weights = weights_.contains(segment.file);
    auto cursor = has_weights ? find_weights(index, weights_.at(segment.file)) : WeightCursor{};
    if (!cursor) return std::unexpected(cursor.error());
    LineReader reader(segment, LineReader::kChunkBytes, options.progress);
    std::uint64_t lines = 0;
    const auto next = [&]() -> std::optional<Chunk> {
      std::optional<TextBuffer> text = reader.next();
      if (!text) return std::nullopt;
      Chunk chunk{std::move(*text), lines, {}};
      lines += count_newlines(chunk.text.view());
      if (has_weights) chunk.weights = cursor->take(count_svmlight_rows(chunk.text.view()));
      return chunk;
    };
    const auto parse = [&](const Chunk& chunk, OrderedTicket& ticket) -> Result<void> {
      auto batch = parse_(chunk.text, segment.file);
      if (!batch) {
        batch.error().line += chunk.lines_before;
        return std::unexpected(locate_error(segment, batch.error()));
      }
      batch->lines_before = chunk.lines_before;
      batch->first_byte = segment.first;
      batch->weight.assign(chunk.weights.begin(), chunk.weights.end());
      return sink(std::move(*batch), ticket);
    };
    const Result<void> done = reader.finish(parallel_for_ordered(options.threads, next, parse));
    const bool ends_file = index + 1 == segments_.size() || segments_[index + 1].first == 0;
    if (!done || !ends_file || cursor->row == cursor->weights.size()) return done;
    return file_error(segment.file + std::string(kWeightSuffix),
                      fmt::format("{} weights for {} rows; expected one per row",
                                  cursor->weights.size(), cursor->row));
  }

  DataError no_rows_error(const std::string& name) const override {
    return empty_input_error(name, "no rows; expected svmlight text");
  }

 private:
  /// The weights of one file, which are loaded when they are first needed.
  struct FileWeights {
    std::mutex mutex;  ///< Guards the other members.
    std::vector<float> weights;
    std::vector<std::uint64_t> first_rows;  ///< For the first segments of the file.
  };

  /// The weights of a file, and the next row of that file.
  struct WeightCursor {
    std::span<const float> weights;
    std::uint64_t row;

    /// Returns the weights of the next `rows` rows, or none if too few are left.
    std::span<const float> take(std::uint64_t rows) {
      row += rows;
      return row <= weights.size() ? weights.subspan(row - rows, rows) : weights.first(0);
    }
  };

  struct Chunk {
    TextBuffer text;
    std::uint64_t lines_before;
    std::span<const float> weights;
  };

  /// Only the number of a row leads to its weight, so the lines before the segment are counted.
  Result<WeightCursor> find_weights(std::size_t index, FileWeights& file) const {
    const std::lock_guard lock(file.mutex);
    if (file.first_rows.empty()) {
      auto weights = load_row_weights(segments_[index].file + std::string(kWeightSuffix));
      if (!weights) return std::unexpected(weights.error());
      file.weights = std::move(*weights);
      file.first_rows = {0};
    }
    std::size_t first = index;
    while (segments_[first].first > 0) --first;
    while (first + file.first_rows.size() <= index) {
      LineReader reader(segments_[first + file.first_rows.size() - 1]);
      std::uint64_t rows = file.first_rows.back();
      while (const auto text = reader.next()) rows += count_svmlight_rows(text->view());
      if (!reader.status()) return std::unexpected(reader.status().error());
      file.first_rows.push_back(rows);
    }
    return WeightCursor{file.weights, file.first_rows[index - first]};
  }

  std::vector<TextSegment> segments_;
  ChunkParser parse_;
  std::map<std::string, FileWeights> weights_;  ///< By the name of the file with the rows.
};

}  // namespace

std::unique_ptr<Source> open_svmlight(const std::vector<std::string>& files, bool is_divided,
                                      ChunkParser parse) {
  return std::make_unique<SvmlightSource>(files, is_divided, std::move(parse));
}

}  // namespace hogwild::sgd
