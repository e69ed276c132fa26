#include "sgd/data/formats/csr_file.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <expected>
#include <span>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/io/input_file.hpp"

static_assert(std::endian::native == std::endian::little, "arrays are used where they are mapped");

namespace hogwild::sgd {
namespace {

constexpr std::size_t kRowStep = 4096;

/// The header at the start of a CSR file.
struct CsrHeader {
  std::array<char, 8> magic;
  std::uint64_t rows;
  std::uint64_t nonzeros;
  std::uint32_t has_weights;
  std::uint32_t has_double_labels;
};

/// The arrays of a mapped file.
struct CsrArrays {
  std::span<const std::uint64_t> starts;
  std::span<const std::uint32_t> features;
  std::span<const float> values;
  std::span<const float> float_labels;  ///< empty if there are double_labels
  std::span<const double> double_labels;
  std::span<const float> weights;  ///< may be empty

  [[nodiscard]] double label(std::size_t row) const {
    return float_labels.empty() ? double_labels[row] : static_cast<double>(float_labels[row]);
  }

  /// Checks the features, values and label of `row`. REQUIRES: the row offsets are valid.
  [[nodiscard]] std::expected<void, std::string> validate_row(std::size_t row) const {
    std::uint64_t min_feature = 0;  // of the next feature
    for (std::uint64_t i = starts[row]; i < starts[row + 1]; ++i) {
      const std::uint32_t feature = features[i];
      if (feature >= kMaxFeatures)
        return std::unexpected(
            fmt::format("feature {}; expected less than {}", feature, kMaxFeatures));
      if (feature < min_feature) {
        return std::unexpected(fmt::format(
            "feature {} after {}; expected strictly ascending features", feature, min_feature - 1));
      }
      if (!std::isfinite(values[i])) {
        return std::unexpected(fmt::format(
            "the value of feature {} is {}; expected a finite number", feature, values[i]));
      }
      min_feature = std::uint64_t{feature} + 1;
    }
    if (!std::isinf(static_cast<float>(label(row)))) return {};
    return std::unexpected(
        fmt::format("label {}; expected a finite number, or NaN for none", label(row)));
  }

  /// Returns rows [first, last) as a batch that views the mapping and keeps `file` alive.
  [[nodiscard]] Dataset make_batch(std::size_t first, std::size_t last,
                                   const MappedFile& file) const {
    const std::uint64_t begin = starts[first];
    const std::uint64_t size = starts[last] - begin;
    Array<std::uint64_t> batch_starts(last - first + 1);
    std::ranges::transform(starts.subspan(first, batch_starts.size()), batch_starts.data(),
                           [begin](std::uint64_t start) { return start - begin; });
    Dataset batch;
    for (std::size_t row = first; row < last; ++row) {
      batch.label.push_back(label(row));
      if (starts[row] == starts[row + 1]) continue;
      batch.feature_count = std::max(batch.feature_count, features[starts[row + 1] - 1] + 1);
    }
    batch.rows = RowMatrix(std::move(batch_starts),
                           Array<std::uint32_t>::view(features.subspan(begin, size), file),
                           Array<float>::view(values.subspan(begin, size), file));
    if (!weights.empty()) batch.weight.assign(weights.data() + first, weights.data() + last);
    return batch;
  }
};

/// Locates the arrays in the mapped `file`. Fails if the header is invalid, the file size does not
/// match it, or the row offsets do not ascend.
Result<CsrArrays> locate_arrays(const std::string& path, std::string_view file) {
  CsrHeader header;
  if (!file.starts_with(kCsrMagic)) {
    return file_error(
        path,
        "not a file of compressed sparse rows; expected the first bytes 89 48 57 52 0d 0a 1a 0a");
  }
  if (file.size() < sizeof header) return file_error(path, "the file ends within its header");
  std::memcpy(&header, file.data(), sizeof header);
  if (header.has_weights > 1) {
    return file_error(
        path, fmt::format(
                  "the weights flag in the header is {}; expected 1 for rows with weights, else 0",
                  header.has_weights));
  }
  // If is_possible holds, both counts are below the file size, so the products cannot overflow.
  const std::uint64_t rest = file.size() - sizeof header;
  const bool is_possible = header.rows < rest && header.nonzeros < rest;
  const std::uint64_t doubles = header.has_double_labels != 0 ? header.rows : 0;
  const std::uint64_t four_byte_items =
      2 * header.nonzeros + (1 + header.has_weights) * header.rows + doubles;
  if (!is_possible || rest != 8 * (header.rows + 1) + 4 * four_byte_items) {
    return file_error(path,
                      fmt::format("has {} bytes, which does not match {} rows with {} nonzeros",
                                  file.size(), header.rows, header.nonzeros));
  }
  if (header.rows == 0) {
    return std::unexpected(DataError{.file = path,
                                     .reason = "no rows; expected at least one",
                                     .cause = DataError::Cause::kNoRows});
  }
  const char* at = file.data() + sizeof header;
  // Each array was written from an array of T and is suitably aligned, so the cast is safe.
  const auto next = [&at]<class T>(std::span<const T>& array, std::size_t size) {
    array = {reinterpret_cast<const T*>(at), size};
    at += array.size_bytes();
  };
  CsrArrays arrays;
  next(arrays.starts, header.rows + 1);
  next(arrays.features, header.nonzeros);
  next(arrays.values, header.nonzeros);
  next(arrays.double_labels, doubles);
  next(arrays.float_labels, header.rows - doubles);
  next(arrays.weights, header.has_weights != 0 ? header.rows : 0);
  if (arrays.starts.front() != 0 || arrays.starts.back() != header.nonzeros ||
      !std::ranges::is_sorted(arrays.starts)) {
    return file_error(path,
                      "its row offsets do not ascend from 0 to " + std::to_string(header.nonzeros));
  }
  return arrays;
}

}  // namespace

Result<void> feed_csr_file(const std::string& path, unsigned threads, LoadProgress* progress,
                           RowSink& sink) {
  const auto file = InputFile(path, progress).map();
  if (!file) return std::unexpected(file.error());
  const auto arrays = locate_arrays(path, **file);
  if (!arrays) return std::unexpected(arrays.error());
  const auto feed = [&](std::size_t first, std::size_t last,
                        OrderedTicket& ticket) -> Result<void> {
    for (std::size_t row = first; row < last; ++row) {
      if (const auto valid = arrays->validate_row(row); !valid) {
        return file_error(path, fmt::format("row {}, counted from 0: {}", row, valid.error()));
      }
    }
    if (ticket.wait()) ticket.release();
    sink.take(arrays->make_batch(first, last, *file), first);
    if (progress == nullptr) return {};
    progress->rows += last - first;
    progress->bytes += 8 * (arrays->starts[last] - arrays->starts[first]);
    return {};
  };
  return parallel_for_ranges_ordered(arrays->starts.size() - 1, kRowStep, threads, feed);
}

}  // namespace hogwild::sgd
