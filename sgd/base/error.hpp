#pragma once

// sgd/base/ holds the low-level utilities that the rest of sgd/ builds on. It is independent of
// features and models, and includes no headers from other folders.
//
//   Errors         Operations on files return Result<T>, which holds a value or a DataError with
//                  the file, line and column. Output goes to a ByteSink and returns WriteResult.
//   Memory         Array<T> is a large uninitialized buffer, and TextBuffer a growable one. Both
//                  end in zero padding, so SIMD code and parsers may read slightly past the end.
//   Serialization  ByteWriter and ByteReader encode integers and varints. Codec builds on them, so
//                  that one function both writes and reads a record and enforces its limits.
//   Hashing        mix64() mixes one word; hash_chunk() checksums a buffer. Their results are
//                  stored in files and compared between nodes, so they must never change.
//   Threads        parallel_for() runs independent tasks. parallel_for_ordered() adds a critical
//                  section that tasks enter in order, which makes results independent of the
//                  number of threads.
//   Numbers        read_decimal() parses floats quickly and exactly; format_number() prints the
//                  shortest text that round-trips.
//   Curves         spline.hpp evaluates the basis functions of piecewise-linear curves.
//   Strings        strings.hpp trims text, and suggests similar names for error messages.
//   Unicode        unicode.hpp validates UTF-8, and folds the spellings of a text into one.
//   Small types    ids.hpp defines Instant and the typed ids. RowRange is a range of training rows.

#include <atomic>
#include <cstdint>
#include <expected>
#include <functional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace hogwild::sgd {

/// Describes why a data or model file could not be loaded, and where in the file the problem is.
struct DataError {
  /// Identifies the errors that callers treat specially, so that they need not inspect `reason`.
  /// kUnreadable is a system failure rather than a problem with the contents, so a retry may
  /// succeed. kInaccessible means that the file is missing or access is denied, for example because
  /// of a typo in its name.
  enum class Cause { kOther, kMissingLabel, kSvmlightSyntax, kNoRows, kUnreadable, kInaccessible };

  std::string file{};
  std::uint64_t line = 0;    ///< 1-based line number; 0 if the error concerns the whole file
  std::uint64_t column = 0;  ///< 1-based byte offset within the line
  std::string reason{};      ///< a description of what was found and what was expected
  Cause cause = Cause::kOther;

  /// Returns "FILE:LINE:COLUMN: reason", or "FILE: reason" if the error concerns the whole file.
  [[nodiscard]] std::string message() const {
    if (line == 0) return file + ": " + reason;
    return file + ":" + std::to_string(line) + ":" + std::to_string(column) + ": " + reason;
  }

  friend bool operator==(const DataError&, const DataError&) = default;
};

/// Holds either a value or the DataError that prevented it from being loaded.
template <class T>
using Result = std::expected<T, DataError>;

/// Returns a failed Result for an error that concerns the whole file and has no line number.
[[nodiscard]] inline std::unexpected<DataError> file_error(std::string file, std::string reason) {
  return std::unexpected(DataError{.file = std::move(file), .reason = std::move(reason)});
}

/// Returns the error to report when an input contains no rows.
[[nodiscard]] inline DataError empty_input_error(std::string file, std::string reason) {
  return {.file = std::move(file), .reason = std::move(reason), .cause = DataError::Cause::kNoRows};
}

/// A position in a text. Line and column are 1-based, and the column counts bytes.
struct TextPosition {
  std::uint64_t line = 1;
  std::uint64_t column = 1;
};

/// Returns a failed Result for an error at `position` in `file`.
[[nodiscard]] inline std::unexpected<DataError> error_at(std::string file, TextPosition position,
                                                         std::string reason) {
  return std::unexpected(
      DataError{std::move(file), position.line, position.column, std::move(reason)});
}

/// The result of writing output: success, or a human-readable error message.
using WriteResult = std::expected<void, std::string>;

/// A callback that receives the bytes of an output file in order. Returning an error stops the
/// writer. It may be called from any thread, but never concurrently.
using ByteSink = std::function<WriteResult(std::string_view)>;

/// Returns a ByteSink that appends to `text` and never fails. `text` must outlive the sink.
[[nodiscard]] inline ByteSink make_string_sink(std::string& text) {
  return [&text](std::string_view bytes) {
    text += bytes;
    return WriteResult();
  };
}

/// A callback invoked when lazily loaded rows turn out to be corrupt or unreadable during training.
/// It may be called from any thread and must not return: it either exits the process or throws
/// UnreadableRows. If it does return, the process aborts.
using CorruptionHandler = std::function<void(const DataError&)>;

/// Thrown by a CorruptionHandler to abandon the computation that needed the rows. The handler has
/// already reported the error.
class UnreadableRows : public std::runtime_error {
 public:
  UnreadableRows() : std::runtime_error("the training rows cannot be read") {}
};

/// A callback that long operations poll. It returns true if the operation should be abandoned.
/// An empty function means that the operation is never cancelled.
using CancelCheck = std::function<bool()>;

}  // namespace hogwild::sgd
