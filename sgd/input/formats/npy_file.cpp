#include "sgd/input/formats/npy_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <utility>
#include <vector>

#include "sgd/base/parallel.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/formats/npy_array.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {
namespace {

/// A batch of this many values stays in the CPU cache while it is checked, hashed and copied.
constexpr std::uint64_t kValuesPerBatch = 1U << 17U;
constexpr std::uint64_t kMaxArrayColumns = 1U << 24U;

/// Opens the labels or the sample weights in the file `path` at the row `first`. It must have one
/// number for each row of `matrix`. Returns null if `path` is empty.
Result<std::unique_ptr<NpyArray>> open_column(const std::string& path, const NpyArray& matrix,
                                              std::uint64_t first) {
  if (path.empty()) return nullptr;

  auto column = std::make_unique<NpyArray>(path, /*progress=*/nullptr);
  NpyArray& array = *column;
  if (const auto done = array.read_header(); !done) return std::unexpected(done.error());
  const std::uint64_t rows = matrix.shape()[0];
  const bool has_one_number_per_row =
      std::ranges::equal(array.shape(), std::array{rows}) ||
      std::ranges::equal(array.shape(), std::array{rows, std::uint64_t{1}});
  if (!has_one_number_per_row) {
    return file_error(path, fmt::format("has shape {}; expected ({},), one number for each "
                                        "row of {}",
                                        array.format_shape(), rows, matrix.name()));
  }

  array.skip_rows(first);
  return column;
}

/// Reads the next `count` numbers of `array`, which start at the row `first`. Returns no numbers if
/// `array` is null.
template <class Number>
Result<RowVector<Number>> read_column(NpyArray* array, std::uint64_t first, std::uint64_t count) {
  if (array == nullptr) return {};
  const auto numbers = array->read_rows<Number>(count);
  if (!numbers) return std::unexpected(numbers.error());

  RowVector<Number> column(numbers->data(), numbers->data() + count);
  const auto infinite = std::ranges::find_if(
      column, [](Number each) { return std::isinf(static_cast<float>(each)); });
  if (infinite == column.end()) return column;
  return file_error(array->name(),
                    fmt::format("the value at [{}] is infinite or too large for float32",
                                first + static_cast<std::uint64_t>(infinite - column.begin())));
}

/// Reads the header of `matrix`, which must have two dimensions, and `columns` columns unless that
/// is 0.
Result<void> read_matrix_header(NpyArray& matrix, std::uint64_t columns) {
  if (const auto done = matrix.read_header(); !done) return done;
  const auto shape = matrix.shape();
  const auto wrong_shape = [&](std::string_view expected) {
    return file_error(matrix.name(),
                      fmt::format("has shape {}; expected {}", matrix.format_shape(), expected));
  };

  if (shape.size() != 2) return wrong_shape("(rows, columns); try X.reshape(len(X), -1)");
  if (shape[1] == 0 || shape[1] > kMaxArrayColumns) {
    return wrong_shape(fmt::format("1 to {} columns", kMaxArrayColumns));
  }
  if (columns == 0 || columns == shape[1]) return {};
  return wrong_shape(format_count(columns, "column") + ", as in the first file");
}

/// Returns the error for the first value of `batch` that is not finite.
std::unexpected<DataError> describe_invalid_value(const RowBatch& batch) {
  const std::span<const float> values = batch.rows.all_values();
  const auto found = std::ranges::find_if(values, [](float x) { return !std::isfinite(x); });
  const auto at = static_cast<std::uint64_t>(found - values.begin());
  return file_error(
      batch.name,
      fmt::format("the value at [{}, {}] is {}", batch.lines_before + at / batch.array_columns,
                  at % batch.array_columns,
                  std::isnan(*found) ? "NaN; fill in missing values, or use CSV"
                                     : "infinite or too large for float32"));
}

/// The rows of one or more NumPy matrices. A segment is a range of the rows of one matrix.
class NpySource final : public Source {
 public:
  /// Adds the rows of one matrix, as segments of at most about `max_bytes`. `files` must name
  /// single files, and not patterns.
  Result<void> add(const NpyPaths& files, std::uint64_t max_bytes) {
    auto matrix = std::make_unique<NpyArray>(files.values, /*progress=*/nullptr);
    if (const auto valid = read_matrix_header(*matrix, columns_); !valid) return valid;
    columns_ = static_cast<std::uint32_t>(matrix->shape()[1]);

    const std::uint64_t rows = matrix->shape()[0];
    const std::uint64_t bytes = regular_file_size(files.values);
    const bool is_pipe = bytes == 0;
    const std::uint64_t segment_count = bytes / max_bytes + 1;
    const std::uint64_t rows_per_segment = rows / segment_count + 1;

    for (std::uint64_t first = 0; first < rows; first += rows_per_segment) {
      Segment segment{.files = files,
                      .first_row = first,
                      .rows = std::min(rows_per_segment, rows - first),
                      .pipe = nullptr};
      // A pipe cannot be opened again, so its only segment keeps it open.
      if (is_pipe) segment.pipe = std::move(matrix);
      add_segment(segment.rows * (bytes / rows));
      segments_.push_back(std::move(segment));
    }
    return {};
  }

  /// Passes the rows of the segment `index` to `sink`, with their labels and sample weights.
  Result<void> read(std::size_t index, const ReadOptions& options, const BatchSink& sink) override {
    Segment& segment = segments_[index];
    const auto opened = open_matrix(segment, options.progress);
    if (!opened) return std::unexpected(opened.error());
    NpyArray& matrix = **opened;

    const auto labels = open_column(segment.files.labels, matrix, segment.first_row);
    if (!labels) return std::unexpected(labels.error());
    const auto sample_weights = open_column(segment.files.weights, matrix, segment.first_row);
    if (!sample_weights) return std::unexpected(sample_weights.error());

    // One thread at a time reads the next block of the matrix.
    matrix.skip_rows(segment.first_row);
    const std::uint64_t rows_per_block = std::max<std::uint64_t>(1, kValuesPerBatch / columns_);
    std::uint64_t next_row = 0;
    const auto read_block = [&]() -> std::optional<Block> {
      if (next_row == segment.rows) return std::nullopt;
      const std::uint64_t first = next_row;
      next_row = std::min(first + rows_per_block, segment.rows);
      const std::uint64_t count = next_row - first;
      return Block{.first = first,
                   .labels = read_column<double>(labels->get(), segment.first_row + first, count),
                   .sample_weights =
                       read_column<float>(sample_weights->get(), segment.first_row + first, count),
                   .values = matrix.read_rows(count)};
    };

    // The blocks are validated and delivered in parallel.
    const auto deliver = [&](Block&& block, OrderedTicket& ticket) -> Result<void> {
      auto batch = make_batch(segment, std::move(block));
      if (!batch) return std::unexpected(batch.error());
      return sink(std::move(*batch), ticket);
    };
    const auto threads = static_cast<unsigned>(
        std::min<std::uint64_t>(options.threads, segment.rows / rows_per_block + 1));
    return parallel_for_ordered(threads, read_block, deliver);
  }

 private:
  struct Segment {
    NpyPaths files;
    std::uint64_t first_row;
    std::uint64_t rows;
    std::unique_ptr<NpyArray> pipe;  ///< A pipe stays open after its header; else null.
  };

  /// Some rows of a segment, starting at its row `first`.
  struct Block {
    std::uint64_t first;
    Result<RowVector<double>> labels;
    Result<RowVector<float>> sample_weights;
    Result<Array<float>> values;
  };

  /// Returns the matrix that contains `segment`, positioned just after its header.
  Result<std::unique_ptr<NpyArray>> open_matrix(Segment& segment, ProgressMeter* progress) const {
    if (segment.pipe) return std::move(segment.pipe);

    auto matrix = std::make_unique<NpyArray>(segment.files.values, progress);
    if (const auto valid = read_matrix_header(*matrix, columns_); !valid) {
      return std::unexpected(valid.error());
    }
    if (matrix->shape()[0] < segment.first_row + segment.rows) {
      return file_error(matrix->name(), "was truncated while it was being read");
    }
    return matrix;
  }

  /// Turns `block` into a batch, or fails if a value is not finite.
  Result<RowBatch> make_batch(const Segment& segment, Block&& block) const {
    if (!block.labels) return std::unexpected(block.labels.error());
    if (!block.sample_weights) return std::unexpected(block.sample_weights.error());
    if (!block.values) return std::unexpected(block.values.error());

    const std::size_t nonzeros = count_nonzeros(block.values->span());
    RowBatch batch{.name = segment.files.values,
                   .rows = RowMatrix::dense(columns_, std::move(*block.values), nonzeros),
                   .label = std::move(*block.labels),
                   .weight = std::move(*block.sample_weights),
                   .feature_count = columns_,
                   .array_columns = columns_,
                   .lines_before = segment.first_row + block.first};
    if (!all_finite(batch.rows.all_values())) return describe_invalid_value(batch);

    batch.label.resize(batch.row_count(), kNoLabel);
    return batch;
  }

  std::vector<Segment> segments_;
  std::uint32_t columns_ = 0;
};

/// Returns one file of `pattern` for each of the `matrices`, or empty names if `pattern` is empty.
Result<std::vector<std::string>> list_companions(const std::string& pattern,
                                                 const std::vector<std::string>& matrices) {
  if (pattern.empty()) return std::vector<std::string>(matrices.size());
  std::vector<std::string> files = list_files(pattern);
  if (files.size() == matrices.size()) return files;
  return file_error(
      pattern,
      fmt::format("the pattern matches {} file(s); expected {}, one for each feature array",
                  files.size(), matrices.size()));
}

/// Returns true if `path` is a whole file name: "-", a name that ends in .npy, or an existing file.
bool is_complete_npy_path(const std::string& path) {
  if (path == "-" || to_lower(path).ends_with(".npy")) return true;
  std::error_code ignored;
  return std::filesystem::exists(path, ignored) && !std::filesystem::is_directory(path, ignored);
}

/// Removes and returns the first path of the comma-separated `list`. The name of a directory may
/// contain a comma too, so a comma ends the path only if the path is complete at that point.
std::string take_npy_path(std::string_view& list) {
  std::string path(take_until(list, ','));
  while (!list.empty() && !is_complete_npy_path(path)) {
    path += ',';
    path += take_until(list, ',');
  }
  return path;
}

}  // namespace

std::optional<NpyPaths> parse_npy_paths(const std::string& text) {
  if (read_file_prefix(text, kNpyMagic.size()) == kNpyMagic) return NpyPaths{.values = text};

  const std::string last = text.substr(text.rfind(',') + 1);
  const bool ends_with_array =
      to_lower(last).ends_with(".npy") || read_file_prefix(last, kNpyMagic.size()) == kNpyMagic;
  if (!ends_with_array) return std::nullopt;

  std::string_view rest = text;
  NpyPaths paths;
  paths.values = take_npy_path(rest);
  paths.labels = take_npy_path(rest);
  paths.weights = rest;
  return paths;
}

Result<std::unique_ptr<Source>> open_npy_files(const NpyPaths& paths, bool is_divided) {
  const std::vector<std::string> matrices = list_files(paths.values);
  const auto labels = list_companions(paths.labels, matrices);
  if (!labels) return std::unexpected(labels.error());
  const auto sample_weights = list_companions(paths.weights, matrices);
  if (!sample_weights) return std::unexpected(sample_weights.error());

  const std::uint64_t max_bytes = is_divided ? choose_segment_bytes(matrices) : UINT64_MAX;
  auto source = std::make_unique<NpySource>();
  for (std::size_t i = 0; i < matrices.size(); ++i) {
    const auto added = source->add({matrices[i], (*labels)[i], (*sample_weights)[i]}, max_bytes);
    if (!added) return std::unexpected(added.error());
  }
  return source;
}

}  // namespace hogwild::sgd
