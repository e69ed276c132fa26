#pragma once

// sgd/table/readers/ reads the files of a table, and hides their format from the code above it.
//
//   TableReader   divides an input into segments, samples it, and delivers its chunks
//   TableFile     the syntax and the column names of one file, detected by inspect_table()
//   TableChunk    about 1 MiB of whole, unparsed records: the unit of work of a thread
//   BatchReader   parses one chunk into batches of typed columns
//
// Cutting a segment into chunks is sequential but cheap, and the chunks are parsed in parallel.
// There are three readers: for CSV, JSON Lines and text (text_table.hpp, built on
// table_stream.hpp), for the frame files of the Python package (frame_file.hpp), and for Parquet
// (sgd/table/parquet/).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sgd/data/dataset/source.hpp"
#include "sgd/data/io/line_reader.hpp"
#include "sgd/table/readers/table_file.hpp"

namespace hogwild::sgd {

/// Some or all records of a table, on which a recipe can be fitted.
struct TableSample {
  std::vector<TableChunk> chunks{};  ///< In input order. The first one starts the input.
  bool is_complete = false;          ///< True if the chunks hold all records.
  bool is_spread = true;             ///< False if the chunks of some file come only from its start.
};

/// Delivers the chunks of one input in one format: CSV or text, Parquet, or a frame file.
/// Thread safety: read() may be called concurrently for different segments.
class TableReader {
 public:
  /// Returns the next chunk of a segment, or nullopt at its end or after an error.
  using ChunkStream = std::function<std::optional<TableChunk>()>;
  /// Takes all chunks of a segment. If they come from text, `origin` says from where.
  using Consumer = std::function<Result<void>(const ChunkStream& next, const TextSegment& origin)>;

  /// Says what a segment is read for.
  struct Request {
    const Recipe& recipe;
    /// The columns that are needed, or null for all. A reader may leave the others empty.
    const std::set<std::string>* columns;
    const ReadOptions& options;
  };

  virtual ~TableReader() = default;

  /// Returns the size of each segment; see Source. Adds what it learns to `findings`.
  [[nodiscard]] virtual Result<std::vector<std::uint64_t>> open(SourceFindings& findings) = 0;
  /// Reads a sample that depends only on the files: all of a small input, or else parts from evenly
  /// spaced places, including the start and the end. It has at least one chunk. Columns that
  /// `options` ignore may be empty.
  [[nodiscard]] virtual Result<TableSample> sample(const RecipeOptions& options) = 0;
  /// Passes the chunks of `segment` to `consume`. Fails if reading or `consume` fails.
  [[nodiscard]] virtual Result<void> read(std::size_t segment, const Request& request,
                                          const Consumer& consume) = 0;

  /// Returns the guesses about the syntax of the segments that were read, as lines for the user.
  [[nodiscard]] virtual std::vector<std::string> list_guesses() const { return {}; }
  /// Returns true if the segments that were read have shown the names of the columns.
  [[nodiscard]] virtual bool has_columns() const { return true; }
  /// Works like Source::fetch_version().
  [[nodiscard]] virtual Result<InputVersion> fetch_version() const { return InputVersion{}; }
};

}  // namespace hogwild::sgd
