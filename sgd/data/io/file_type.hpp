#pragma once

#include <string_view>

namespace hogwild::sgd {

/// The first bytes of a cache. As in PNG, converting line endings or dropping bit 7 corrupts them.
inline constexpr std::string_view kCacheMagic = "\x89HWD\r\n\x1a\n";

/// The magic number of a CSR file (`.csr`), which holds SciPy's compressed sparse row arrays back
/// to back, so that other programs can write it without conversion. All fields are little-endian:
///
///   u8[8]           kCsrMagic
///   u64             rows
///   u64             nonzeros
///   u64             1 if the rows have weights, else 0
///   u64[rows + 1]   row offsets into the next two arrays
///   u32[nonzeros]   features, from 0 to 2³¹ − 2, ascending within a row
///   f32[nonzeros]   values
///   f32[rows]       labels; NaN for an unlabeled row
///   f32[rows]       sample weights, only if the rows have weights
///
/// Feature j corresponds to svmlight id j + 1. The same rows have the same fingerprint in both
/// formats.
inline constexpr std::string_view kCsrMagic = "\x89HWR\r\n\x1a\n";

/// The first bytes of a NumPy file (`.npy`).
inline constexpr std::string_view kNpyMagic = "\x93NUMPY";

/// Returns true if a file that starts with `bytes` is a NumPy file. Needs 6 bytes.
[[nodiscard]] inline bool looks_like_npy(std::string_view bytes) {
  return bytes.starts_with(kNpyMagic);
}

/// Returns true if a file that starts with `bytes` is a cache, possibly a corrupt one.
[[nodiscard]] inline bool looks_like_cache(std::string_view bytes) {
  return bytes.starts_with(kCacheMagic.substr(0, 4));
}

/// Returns true if a file that starts with `bytes` is a CSR file, possibly a corrupt one.
[[nodiscard]] inline bool looks_like_csr(std::string_view bytes) {
  return bytes.starts_with(kCsrMagic.substr(0, 4));
}

/// Returns true if a file that starts with `bytes` is a Parquet file. Needs 5 bytes.
[[nodiscard]] inline bool looks_like_parquet(std::string_view bytes) {
  return bytes.starts_with("PAR1\x15");
}

}  // namespace hogwild::sgd
