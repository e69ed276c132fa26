#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// The magic number of a row file. As in PNG, it is designed to expose corruption caused by
/// converting line endings or stripping bit 7.
inline constexpr std::string_view kRowFileMagic = "\x89HWD\r\n\x1a\n";

/// The first bytes of a model file; see archive.hpp.
inline constexpr std::string_view kModelFileMagic = "hogwild model ";

/// The first bytes of a NumPy file (`.npy`).
inline constexpr std::string_view kNpyMagic = "\x93NUMPY";

/// Returns true if a file that starts with `bytes` is a row file, possibly a corrupt one.
[[nodiscard]] inline bool looks_like_row_file(std::string_view bytes) {
  return bytes.starts_with(kRowFileMagic.substr(0, 4));
}

/// The first bytes of a Parquet file.
inline constexpr std::string_view kParquetMagic = "PAR1\x15";

/// The magic number of a frame file, which the Python package uses to pass a table.
inline constexpr std::string_view kFrameFileMagic = "\x89HWT\r\n\x1a\n";

/// Returns true if `path` ends in .csv or .tsv, ignoring any compression suffix.
[[nodiscard]] bool has_csv_ending(std::string_view path);
/// Returns true if `path` ends in .jsonl, .ndjson or .json, ignoring any compression suffix.
[[nodiscard]] bool has_json_ending(std::string_view path);
/// Returns true if `path` ends in svm or svmlight, ignoring any compression suffix.
[[nodiscard]] bool has_svmlight_ending(std::string_view path);

/// Returns true if `text` starts with `{}`, or with an object and its first key, as in `{"name":`.
[[nodiscard]] bool starts_like_json_object(std::string_view text);
/// Returns true if `text` starts like a JSON array of objects.
[[nodiscard]] bool starts_like_json_array(std::string_view text);

/// Returns an error message if `text`, which failed to parse, looks like JSON, JSON Lines, or the
/// fastText, libffm or Vowpal Wabbit format. The message names the format and explains what to do.
[[nodiscard]] std::optional<std::string> describe_foreign_format(std::string_view text);

}  // namespace hogwild::sgd
