#pragma once

#include <atomic>
#include <cstdint>
#include <expected>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace hogwild::sgd {

/// Why data or a model cannot be used, and where. Nothing was loaded.
struct DataError {
  /// Identifies the errors that callers treat specially, so that they need not inspect `reason`.
  enum class Cause { kOther, kMissingLabel, kSvmlightSyntax };

  std::string file{};
  std::uint64_t line = 0;    ///< from 1; 0 if the reason is about the file as a whole
  std::uint64_t column = 0;  ///< byte in the line, from 1
  std::string reason{};      ///< what was found and what was expected
  Cause cause = Cause::kOther;

  /// "FILE:LINE:COLUMN: reason", or "FILE: reason" about a file as a whole.
  [[nodiscard]] std::string message() const {
    if (line == 0) return file + ": " + reason;
    return file + ":" + std::to_string(line) + ":" + std::to_string(column) + ": " + reason;
  }

  friend bool operator==(const DataError&, const DataError&) = default;
};

/// The outcome of work on data.
template <class T>
using Result = std::expected<T, DataError>;

/// The failure of a file as a whole.
[[nodiscard]] inline std::unexpected<DataError> file_error(std::string file, std::string reason) {
  return std::unexpected(DataError{.file = std::move(file), .reason = std::move(reason)});
}

/// Where something is in a text, both from 1; the column in bytes.
struct TextPosition {
  std::uint64_t line = 1;
  std::uint64_t column = 1;
};

/// The failure at a place of a file.
[[nodiscard]] inline std::unexpected<DataError> error_at(std::string file, TextPosition position,
                                                          std::string reason) {
  return std::unexpected(DataError{std::move(file), position.line, position.column, std::move(reason)});
}

/// The outcome of writing. The error is a message for the user.
using WriteResult = std::expected<void, std::string>;

/// Takes the next bytes of a file. An error ends the writing. Threads: any, one at a time.
using ByteSink = std::function<WriteResult(std::string_view)>;

/// A sink that never fails. `text` must outlive it.
[[nodiscard]] inline ByteSink make_string_sink(std::string& text) {
  return [&text](std::string_view bytes) {
    text += bytes;
    return WriteResult();
  };
}

/// Gets the reason if rows turn out to be unusable while they are in use, on any thread. It must
/// not return.
using CorruptionHandler = std::function<void(const DataError&)>;

/// Asked now and then during long work: whether its result is no longer needed. May be empty.
using CancelCheck = std::function<bool()>;

/// The progress of loading a data set, for display.
/// Threads: any. The counters are independent of each other.
struct LoadProgress {
  std::atomic<std::uint64_t> bytes{0};        ///< read from the source, packed if it is
  std::atomic<std::uint64_t> total_bytes{0};  ///< of the source; 0 if unknown
  std::atomic<std::uint64_t> rows{0};
  std::atomic<std::uint64_t> laid_out_rows{0};  ///< once all have been read
};

}  // namespace hogwild::sgd
