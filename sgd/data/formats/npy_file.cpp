#include "sgd/data/formats/npy_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <limits>
#include <utility>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/data/formats/npy_array.hpp"
#include "sgd/data/io/file_type.hpp"

namespace hogwild::sgd {
namespace {

/// A batch of this many values stays in the CPU cache while it is checked, hashed and copied.
constexpr std::uint64_t kValuesPerBatch = 1U << 17U;
constexpr std::uint64_t kMaxArrayColumns = 1U << 24U;

/// Reads `count` numbers from position `first` of the file `path`, which must have one for each row
/// of `matrix`. Returns no numbers if `path` is empty.
template <class Number>
Result<std::vector<Number>> read_column(const std::string& path, const NpyArray& matrix,
                                        std::uint64_t first, std::uint64_t count) {
  std::vector<Number> column;
  if (path.empty()) return column;
  NpyArray array(path, nullptr);
  if (const auto done = array.read_header(); !done) return std::unexpected(done.error());
  const std::uint64_t rows = matrix.shape()[0];
  if (!std::ranges::equal(array.shape(), std::array{rows}) &&
      !std::ranges::equal(array.shape(), std::array{rows, std::uint64_t{1}})) {
    return file_error(path, fmt::format("has the shape {}; expected ({},), one number for each "
                                        "row of {}",
                                        array.format_shape(), rows, matrix.name()));
  }
  array.skip_rows(first);
  // The header of a pipe may promise more than arrives, so the memory is not allocated at once.
  while (column.size() < count) {
    const auto part = array.read_rows<Number>(std::min(kValuesPerBatch, count - column.size()));
    if (!part) return std::unexpected(part.error());
    column.insert(column.end(), part->data(), part->data() + part->size());
  }
  const auto infinite = std::ranges::find_if(
      column, [](Number each) { return std::isinf(static_cast<float>(each)); });
  if (infinite == column.end()) return column;
  return file_error(path,
                    fmt::format("the value at [{}] is infinite or too large for float32",
                                first + static_cast<std::uint64_t>(infinite - column.begin())));
}

/// Reads the header of `matrix`, which must have two dimensions, and `columns` columns unless that
/// is 0.
Result<void> read_matrix_header(NpyArray& matrix, std::uint64_t columns) {
  if (const auto done = matrix.read_header(); !done) return done;
  const auto shape = matrix.shape();
  const auto wrong_shape = [&](std::string_view expected) {
    return file_error(matrix.name(), fmt::format("has the shape {}; expected {}",
                                                 matrix.format_shape(), expected));
  };
  if (shape.size() != 2) return wrong_shape("(rows, columns), as X.reshape(len(X), -1) has");
  if (shape[1] == 0 || shape[1] > kMaxArrayColumns)
    return wrong_shape(fmt::format("1 to {} columns", kMaxArrayColumns));
  if (columns == 0 || columns == shape[1]) return {};
  return wrong_shape(fmt::format("{} columns, as in the first file", columns));
}

/// Passes the rows of several sets of NumPy files to one sink.
class NpyFeeder {
 public:
  NpyFeeder(unsigned threads, LoadProgress* progress, RowSink& sink)
      : threads_(threads), progress_(progress), sink_(sink) {}

  /// Feeds the rows of `segment` after those of earlier calls.
  Result<void> feed(const NpySegment& segment) {
    const NpyPaths& files = segment.files;
    NpyArray matrix(files.values, progress_);
    if (const auto valid = read_matrix_header(matrix, features_.size()); !valid) return valid;
    features_ = make_consecutive_features(matrix.shape()[1]);
    skipped_ = std::min(segment.first_row, matrix.shape()[0]);
    const std::uint64_t rows = std::min(segment.rows, matrix.shape()[0] - skipped_);
    const auto labels = read_column<double>(files.labels, matrix, skipped_, rows);
    if (!labels) return std::unexpected(labels.error());
    const auto weights = read_column<float>(files.weights, matrix, skipped_, rows);
    if (!weights) return std::unexpected(weights.error());
    matrix.skip_rows(skipped_);
    return feed_rows(matrix, rows, *labels, *weights);
  }

  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }

 private:
  /// Some rows of an array, starting at its row `first`.
  struct Block {
    std::uint64_t first;
    Result<Array<float>> values;
  };

  Result<void> feed_rows(NpyArray& matrix, std::uint64_t rows, std::span<const double> labels,
                         std::span<const float> weights) {
    const std::uint64_t rows_before = std::exchange(row_count_, row_count_ + rows);
    const std::uint64_t step = std::max<std::uint64_t>(1, kValuesPerBatch / features_.size());
    std::uint64_t next = 0;
    const auto read_block = [&]() -> std::optional<Block> {
      if (next == rows) return std::nullopt;
      const std::uint64_t count = std::min(step, rows - next);
      return Block{std::exchange(next, next + count), matrix.read_rows(count)};
    };
    const auto feed_block = [&](Block block, OrderedTicket& ticket) -> Result<void> {
      if (!block.values) return std::unexpected(block.values.error());
      if (!all_finite(block.values->span())) return describe_invalid_value(matrix.name(), block);
      if (ticket.wait()) ticket.release();
      const std::size_t nonzeros = count_nonzeros(block.values->span());
      Dataset batch{.rows = RowMatrix::dense(features_.span(), std::move(*block.values), nonzeros),
                    .feature_count = static_cast<std::uint32_t>(features_.size())};
      batch.array_columns = batch.feature_count;
      const std::size_t count = batch.row_count();
      batch.label.assign(count, kNoLabel);
      if (!labels.empty()) std::copy_n(&labels[block.first], count, batch.label.begin());
      if (!weights.empty())
        batch.weight.assign(&weights[block.first], &weights[block.first] + count);
      sink_.take(std::move(batch), rows_before + block.first);
      if (progress_ != nullptr) progress_->rows += count;
      return {};
    };
    const auto threads = static_cast<unsigned>(std::min<std::uint64_t>(threads_, rows / step + 1));
    return parallel_for_ordered(threads, read_block, feed_block);
  }

  [[nodiscard]] std::unexpected<DataError> describe_invalid_value(const std::string& file,
                                                                  const Block& block) const {
    const std::span<const float> values = block.values->span();
    const auto found = std::ranges::find_if(values, [](float x) { return !std::isfinite(x); });
    const auto at = static_cast<std::uint64_t>(found - values.begin());
    return file_error(
        file, fmt::format("the value at [{}, {}] is {}",
                          skipped_ + block.first + at / features_.size(), at % features_.size(),
                          std::isnan(*found) ? "NaN; fill in missing values, or use CSV"
                                             : "infinite or too large for float32"));
  }

  unsigned threads_;
  LoadProgress* progress_;
  RowSink& sink_;
  Array<std::uint32_t> features_;  ///< of every row; empty before the first file
  std::uint64_t row_count_ = 0;
  std::uint64_t skipped_ = 0;  ///< the rows of the current file before its segment
};

/// Returns one file of `pattern` for each of the `matrices`, or empty names if `pattern` is empty.
Result<std::vector<std::string>> list_companions(const std::string& pattern,
                                                 const std::vector<std::string>& matrices) {
  if (pattern.empty()) return std::vector<std::string>(matrices.size());
  std::vector<std::string> files = list_files(pattern);
  if (files.size() == matrices.size()) return files;
  return file_error(pattern, fmt::format("the number of matching files is {}; expected {}, one for "
                                         "each array of rows",
                                         files.size(), matrices.size()));
}

/// Expands the patterns in `paths`.
Result<std::vector<NpyPaths>> list_file_sets(const NpyPaths& paths) {
  const std::vector<std::string> matrices = list_files(paths.values);
  const auto labels = list_companions(paths.labels, matrices);
  if (!labels) return std::unexpected(labels.error());
  const auto weights = list_companions(paths.weights, matrices);
  if (!weights) return std::unexpected(weights.error());
  std::vector<NpyPaths> sets;
  for (std::size_t i = 0; i < matrices.size(); ++i)
    sets.push_back({matrices[i], (*labels)[i], (*weights)[i]});
  return sets;
}

}  // namespace

std::optional<NpyPaths> parse_npy_paths(const std::string& text) {
  if (looks_like_npy(read_file_prefix(text, kNpyMagic.size()))) return NpyPaths{.values = text};
  const std::string last = text.substr(text.rfind(',') + 1);
  if (!to_lower(last).ends_with(".npy") &&
      !looks_like_npy(read_file_prefix(last, kNpyMagic.size())))
    return std::nullopt;
  // A comma separates two files only after a name that is complete, since directories may have one.
  const auto take_path = [](std::string_view& rest) {
    std::string path(take_until(rest, ','));
    std::error_code ignored;
    while (
        !rest.empty() && path != "-" && !to_lower(path).ends_with(".npy") &&
        (!std::filesystem::exists(path, ignored) || std::filesystem::is_directory(path, ignored))) {
      (path += ',') += take_until(rest, ',');
    }
    return path;
  };
  std::string_view rest = text;
  return NpyPaths{
      .values = take_path(rest), .labels = take_path(rest), .weights = std::string(rest)};
}

Result<void> feed_npy_files(const NpyPaths& paths, unsigned threads, LoadProgress* progress,
                            RowSink& sink) {
  const auto sets = list_file_sets(paths);
  if (!sets) return std::unexpected(sets.error());
  NpyFeeder feeder(threads, progress, sink);
  for (const NpyPaths& files : *sets) {
    if (const auto fed = feeder.feed({files}); !fed) return fed;
  }
  if (feeder.row_count() > 0) return {};
  return std::unexpected(DataError{.file = paths.values,
                                   .reason = "no rows; expected at least one",
                                   .cause = DataError::Cause::kNoRows});
}

Result<std::vector<NpySegment>> split_npy_files(const NpyPaths& paths) {
  const auto sets = list_file_sets(paths);
  if (!sets) return std::unexpected(sets.error());
  const std::uint64_t max_bytes = choose_segment_bytes(list_files(paths.values));
  std::vector<NpySegment> segments;
  std::uint64_t columns = 0;
  for (const NpyPaths& files : *sets) {
    NpyArray matrix(files.values, nullptr);
    if (auto valid = read_matrix_header(matrix, columns); !valid)
      return std::unexpected(valid.error());
    columns = matrix.shape()[1];
    const std::uint64_t rows = matrix.shape()[0];
    const std::uint64_t step = rows / (regular_file_size(files.values) / max_bytes + 1) + 1;
    for (std::uint64_t first = 0; first < rows; first += step)
      segments.push_back({files, first, std::min(step, rows - first), columns});
  }
  return segments;
}

Result<void> feed_segment(const NpySegment& segment, RowSink& sink) {
  return NpyFeeder(1, nullptr, sink).feed(segment);
}

}  // namespace hogwild::sgd
