#pragma once

#include <optional>
#include <string>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/source.hpp"

namespace hogwild::sgd {

/// The NumPy files (`.npy`) of one data set. Each path may also be a pipe, "-" or a glob pattern.
/// The files that patterns match are paired in the order of their names.
struct NpyPaths {
  std::string values{};   ///< an array of shape (rows, columns)
  std::string labels{};   ///< an array of shape (rows,) or (rows, 1); may be empty
  std::string weights{};  ///< the sample weights, with the shape of the labels; may be empty
};

/// Splits a DATA argument of the form `X.npy[,y.npy[,weights.npy]]`. Returns nullopt if `text` does
/// not name NumPy files: its last name neither ends in `.npy` nor is that of a file in this format.
[[nodiscard]] std::optional<NpyPaths> parse_npy_paths(const std::string& text);

/// Returns the source of the arrays in `paths`, whose batches are dense. Column j becomes
/// feature j, which is svmlight id j + 1.
///
/// Elements may be booleans, integers or floats of up to 64 bits in either byte order, and become
/// 32-bit floats. Files are read sequentially, a few batches at a time, unless an array is in
/// Fortran order. If `is_divided`, they are cut; see choose_segment_bytes().
/// Errors: an unreadable, truncated or malformed file; a wrong shape or element type; a value that
/// is not finite. Source: the format is described in NumPy's documentation of `numpy.lib.format`.
[[nodiscard]] Result<std::unique_ptr<Source>> open_npy_files(const NpyPaths& paths,
                                                             bool is_divided);

}  // namespace hogwild::sgd
