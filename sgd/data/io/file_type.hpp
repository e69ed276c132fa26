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

/// Returns a message for the user if `text` starts like a well-known format that is not read: JSON,
/// JSON Lines, or that of Vowpal Wabbit. The message names the format, and says how to convert it.
[[nodiscard]] std::optional<std::string> describe_foreign_format(std::string_view text);

}  // namespace hogwild::sgd
