#pragma once

#include <optional>
#include <string>

#include "sgd/base/error.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// The NumPy files (`.npy`) of one data set. Each path may also be a pipe, "-" or a glob pattern.
/// The files matched by the patterns are paired up in name order.
struct NpyPaths {
  std::string values{};   ///< the feature values, with shape (rows, columns)
  std::string labels{};   ///< the labels, with shape (rows,) or (rows, 1); may be empty
  std::string weights{};  ///< the sample weights, with the same shape as the labels; may be empty
};

/// Splits a DATA argument of the form `X.npy[,y.npy[,weights.npy]]`. Returns nullopt unless the
/// last path in `text` ends in `.npy` or refers to a file in NumPy format.
[[nodiscard]] std::optional<NpyPaths> parse_npy_paths(const std::string& text);

/// Returns a Source that reads the arrays in `paths` as dense batches. Column j becomes feature j,
/// which is svmlight id j + 1.
///
/// Elements may be booleans, integers or floats of up to 64 bits in either byte order, and are
/// converted to 32-bit floats. Files are read sequentially, a few batches at a time, unless an
/// array is in Fortran order. If `is_divided` is true, the files are split into segments; see
/// choose_segment_bytes().
/// Errors: an unreadable, truncated or malformed file; a wrong shape or element type; a value that
/// is not finite.
/// Source: the format is described in NumPy's documentation of `numpy.lib.format`.
[[nodiscard]] Result<std::unique_ptr<Source>> open_npy_files(const NpyPaths& paths,
                                                             bool is_divided);

}  // namespace hogwild::sgd
