#pragma once

// sgd/input/table/readers/ reads the files of a table, and hides their format from the code above
// it.
//
//   TableReader   divides an input into segments, samples it, and delivers its chunks
//   TableFile     the syntax and the column names of one file, detected by inspect_table()
//   TableChunk    about 1 MiB of whole, unparsed records: the unit of work of a thread
//   BatchReader   parses one chunk into batches of typed columns
//
// Splitting a segment into chunks is sequential but cheap, and the chunks are parsed in parallel.
// There are three readers: one for CSV, JSON Lines and text (text_table.hpp, built on
// table_stream.hpp), one for the Python package's frame files (frame_file.hpp), and one for Parquet
// (sgd/input/table/parquet/).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sgd/input/table/readers/table_file.hpp"
#include "sgd/rows/dataset/source.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {

/// Some or all of a table's records, used to fit a recipe.
struct TableSample {
  /// The sampled chunks in input order, beginning with the first chunk of the input.
  std::vector<TableChunk> chunks{};
  bool is_complete = false;  ///< True if the chunks hold all records.
  bool is_spread = true;     ///< False if any file was sampled only at its start.
  double share = 1.0;  ///< The estimated fraction of all records that the chunks hold. Never 0.
};

/// Reads one input as a sequence of chunks. Implemented for CSV or text, Parquet, and frame files.
/// Thread safety: read() may be called concurrently for different segments.
class TableReader {
 public:
  /// A function that returns the next chunk of a segment. It returns nullopt at the end of the
  /// segment or after an error.
  using ChunkStream = std::function<std::optional<TableChunk>()>;
  /// Consumes all chunks of a segment. For text input, `origin` is the segment's location.
  using Consumer = std::function<Result<void>(const ChunkStream& next, const TextSegment& origin)>;

  /// Parameters for reading a segment.
  struct Request {
    const Recipe& recipe;
    /// The columns to read, or null to read all columns. A reader may leave the other columns
    /// empty.
    const std::set<std::string>* columns;
    const ReadOptions& options;
  };

  virtual ~TableReader() = default;

  /// Returns the size of each segment; see Source. Records information about the input in
  /// `findings`.
  [[nodiscard]] virtual Result<std::vector<std::uint64_t>> open(SourceFindings& findings) = 0;
  /// Reads a sample that depends only on the files. A small input is read completely. A larger
  /// input is sampled at evenly spaced offsets, including the start and the end. The sample has at
  /// least one chunk. Columns ignored by `options` may be empty.
  [[nodiscard]] virtual Result<TableSample> sample(const RecipeOptions& options) = 0;
  /// Passes the chunks of `segment` to `consume`. Fails if reading or `consume` fails.
  [[nodiscard]] virtual Result<void> read(std::size_t segment, const Request& request,
                                          const Consumer& consume) = 0;

  /// Returns notes for the user about the syntax that was guessed for the segments read so far.
  [[nodiscard]] virtual std::vector<std::string> list_guesses() const { return {}; }
  /// Returns true if the segments read so far have provided the column names.
  [[nodiscard]] virtual bool has_columns() const { return true; }
  /// Works like Source::fetch_version().
  [[nodiscard]] virtual Result<InputVersion> fetch_version() const { return InputVersion{}; }
};

}  // namespace hogwild::sgd
