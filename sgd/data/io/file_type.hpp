#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace hogwild::sgd {

/// The first bytes of a row file.
/// As in PNG, converting line endings or dropping bit 7 corrupts them.
inline constexpr std::string_view kRowFileMagic = "\x89HWD\r\n\x1a\n";

/// The first bytes of a NumPy file (`.npy`).
inline constexpr std::string_view kNpyMagic = "\x93NUMPY";

/// Returns true if a file that starts with `bytes` is a row file, possibly a corrupt one.
[[nodiscard]] inline bool looks_like_row_file(std::string_view bytes) {
  return bytes.starts_with(kRowFileMagic.substr(0, 4));
}

/// The first bytes of a Parquet file.
inline constexpr std::string_view kParquetMagic = "PAR1\x15";

/// The first bytes of a frame file, in which the Python package passes a table.
inline constexpr std::string_view kFrameFileMagic = "\x89HWT\r\n\x1a\n";

/// Returns true if `path` ends in .csv or .tsv, apart from the ending of a compression format.
[[nodiscard]] bool has_csv_ending(std::string_view path);
/// Returns true if `path` likewise ends in .jsonl, .ndjson or .json.
[[nodiscard]] bool has_json_ending(std::string_view path);

/// Returns true if `text` starts with `{}`, or with an object and its first key, as in `{"name":`.
[[nodiscard]] bool starts_like_json_object(std::string_view text);
/// Returns true if `text` starts with an array of such objects.
[[nodiscard]] bool starts_like_json_array(std::string_view text);

/// Returns a message for the user if `text`, which its reader has rejected, starts like JSON, JSON
/// Lines, or the format of fastText, libffm or Vowpal Wabbit. The message names the format, and
/// says what to do.
[[nodiscard]] std::optional<std::string> describe_foreign_format(std::string_view text);

}  // namespace hogwild::sgd
