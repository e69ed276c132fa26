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

/// Reads the file `path`, which must have one number for each row of `matrix`. Returns no numbers
/// if `path` is empty.
template <class Number>
Result<std::vector<Number>> read_column(const std::string& path, const NpyArray& matrix) {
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
  // The header of a pipe may promise more than arrives, so the memory is not allocated at once.
  while (column.size() < rows) {
    const auto part = array.read_rows<Number>(std::min(kValuesPerBatch, rows - column.size()));
    if (!part) return std::unexpected(part.error());
    column.insert(column.end(), part->data(), part->data() + part->size());
  }
  const auto infinite = std::ranges::find_if(
      column, [](Number each) { return std::isinf(static_cast<float>(each)); });
  if (infinite == column.end()) return column;
  return file_error(path, fmt::format("the value at [{}] is infinite or too large for float32",
                                      infinite - column.begin()));
}

/// Passes the rows of several sets of NumPy files to one sink.
class NpyFeeder {
 public:
  NpyFeeder(unsigned threads, LoadProgress* progress, RowSink& sink)
      : threads_(threads), progress_(progress), sink_(sink) {}

  /// Feeds the rows of `files`, which are no patterns, after those of earlier calls.
  Result<void> feed(const NpyPaths& files) {
    NpyArray matrix(files.values, progress_);
    if (const auto done = matrix.read_header(); !done) return done;
    if (const auto valid = adopt_shape(matrix); !valid) return valid;
    const auto labels = read_column<double>(files.labels, matrix);
    if (!labels) return std::unexpected(labels.error());
    const auto weights = read_column<float>(files.weights, matrix);
    if (!weights) return std::unexpected(weights.error());
    return feed_rows(matrix, *labels, *weights);
  }

  [[nodiscard]] std::uint64_t row_count() const { return row_count_; }

 private:
  /// Some rows of an array, starting at its row `first`.
  struct Block {
    std::uint64_t first;
    Result<Array<float>> values;
  };

  Result<void> adopt_shape(const NpyArray& matrix) {
    const auto shape = matrix.shape();
    const auto wrong_shape = [&](std::string_view expected) {
      return file_error(matrix.name(), fmt::format("has the shape {}; expected {}",
                                                   matrix.format_shape(), expected));
    };
    if (shape.size() != 2) return wrong_shape("(rows, columns), as X.reshape(len(X), -1) has");
    if (shape[1] == 0 || shape[1] > kMaxArrayColumns) {
      return wrong_shape(fmt::format("1 to {} columns", kMaxArrayColumns));
    }
    if (features_.size() == 0) features_ = make_consecutive_features(shape[1]);
    if (features_.size() == shape[1]) return {};
    return wrong_shape(fmt::format("{} columns, as in the first file", features_.size()));
  }

  Result<void> feed_rows(NpyArray& matrix, std::span<const double> labels,
                         std::span<const float> weights) {
    const std::uint64_t rows = matrix.shape()[0];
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
        file, fmt::format("the value at [{}, {}] is {}", block.first + at / features_.size(),
                          at % features_.size(),
                          std::isnan(*found) ? "NaN; fill in missing values, or use CSV"
                                             : "infinite or too large for float32"));
  }

  unsigned threads_;
  LoadProgress* progress_;
  RowSink& sink_;
  Array<std::uint32_t> features_;  ///< of every row; empty before the first file
  std::uint64_t row_count_ = 0;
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
  const std::vector<std::string> matrices = list_files(paths.values);
  const auto labels = list_companions(paths.labels, matrices);
  if (!labels) return std::unexpected(labels.error());
  const auto weights = list_companions(paths.weights, matrices);
  if (!weights) return std::unexpected(weights.error());
  NpyFeeder feeder(threads, progress, sink);
  for (std::size_t i = 0; i < matrices.size(); ++i) {
    if (const auto fed = feeder.feed({matrices[i], (*labels)[i], (*weights)[i]}); !fed) return fed;
  }
  if (feeder.row_count() > 0) return {};
  return std::unexpected(DataError{.file = paths.values,
                                   .reason = "no rows; expected at least one",
                                   .cause = DataError::Cause::kNoRows});
}

}  // namespace hogwild::sgd
