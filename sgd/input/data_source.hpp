#pragma once

// sgd/input/ chooses the reader for a DATA argument. All rows then pass through the same pipeline:
//
//   DATA argument
//     | parse_data_source(), open_source()
//     v
//   Source        one for each format: numeric formats in formats/, tables and text in table/
//     | read_segments()
//     v
//   batches       in a RowStore, with the ids, values and labels of the input (sgd/rows/dataset/)
//     | summarize_columns(), then the job's settings are resolved, then encode_rows()
//     v
//   TrainingRows  renumbered, scaled and shuffled (sgd/rows/training/)
//
// The rows never depend on the number of threads. Invalid input is reported as a DataError with its
// position. Running out of memory or disk space throws an exception.

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/input/formats/npy_file.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/table_source.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// A parsed DATA command-line argument, which specifies the location and format of the input.
struct DataSource {
  /// The kinds of input, each of which has its own reader.
  enum class Kind : std::uint8_t {
    kSvmlight,     ///< svmlight text files, possibly compressed; `PATH.weight` has row weights
    kTableOrText,  ///< CSV, Parquet, frame or text files, which need a Recipe
    kRowFile,      ///< a row file (`.hwd`)
    kNpy,          ///< NumPy arrays: `X.npy[,y.npy[,weights.npy]]`
    kSynthetic,    ///< the generated data set `synth:rcv1`
    kLyrl2004,     ///< a directory with the RCV1-v2 corpus
  };

  Kind kind = Kind::kSvmlight;
  std::string text{};  ///< the argument exactly as the user typed it
  std::string path{};  ///< a file, directory, glob or bucket; "-" is standard input
  /// The format specified by --from or implied by the file extension, if any. May be set even if
  /// the input is a row file.
  std::optional<InputFormat> format{};
  NpyPaths arrays{};  ///< the files of a NumPy source; `path` is the file of feature values
  // Parameters of `synth:` and `lyrl2004:` sources.
  DataSplit split = DataSplit::kTrain;
  /// The number of rows that a `synth:` source generates. The default is 200,000 for the training
  /// split and 23,149 for the test split.
  std::uint64_t rows = 0;
  std::uint64_t seed = 1;  ///< the random seed of a `synth:` source
  /// The positive topic of a `lyrl2004:` source. If it is empty, all topics are used as labels.
  std::string topic{};

  /// Returns the canonical name: the path, or the full specification with all defaults filled in.
  [[nodiscard]] std::string name() const;
};

/// Parses a DATA argument: `PATH`, `-`, `X.npy[,y.npy[,weights.npy]]`,
/// `synth:rcv1[?n=N&seed=S&part=train|test]` or `lyrl2004:DIR[?topic=T&part=train|test]`. On
/// failure, returns a message that describes the expected syntax.
///
/// Files are read as `format` if it is given. Otherwise, names that end in `.csv` or `.tsv`
/// (optionally followed by a suffix such as `.gz` or `.zst`) are read as CSV, and JSON Lines is
/// detected in the same way. If there are several files, the first determines the format. Row files
/// are recognized by their magic number or by `.hwd`. All other files are svmlight text. Parquet
/// files, like all other tables, have the format InputFormat::kTable. `default_split` applies if
/// the argument has no `part=`.
[[nodiscard]] std::expected<DataSource, std::string> parse_data_source(
    std::string_view text, std::optional<InputFormat> format = {},
    DataSplit default_split = DataSplit::kTrain);

/// Gives a `lyrl2004:` source of `test` rows the topic of the DATA argument `train`, unless it has
/// one.
void inherit_topic(std::string_view train, DataSource& test);

/// Returns true if the DATA argument `text` refers to a table or to text, judging only by `format`
/// and the name of the first file. Does not read any files; use parse_data_source() to detect the
/// format from the content.
[[nodiscard]] bool is_table_by_name(const std::string& text, std::optional<InputFormat> format);

/// Returns true if neither the name nor the start of the first file of the DATA argument `text`
/// shows a format. Such input counts as svmlight, unless the job implies another format.
[[nodiscard]] bool has_unknown_format(const std::string& text);

/// Returns true if a job that expects tables must set InputFormat::kTable to read its DATA
/// arguments, as for files named `.txt`. `test` may be empty.
[[nodiscard]] bool needs_table_format(const std::string& train, const std::string& test);

/// Returns all files that the DATA argument `text` refers to.
[[nodiscard]] std::vector<std::string> list_source_files(const std::string& text);

/// Returns the Source that reads `input`. Fails if the start of the input is unreadable or invalid.
[[nodiscard]] Result<std::unique_ptr<Source>> open_source(const DataSource& input,
                                                          const SourceOptions& options = {});

/// Formats an `error` from reading `source`, and adds a hint where possible. If svmlight input is
/// invalid from its first byte, the hint suggests --from. If a row has no label, the hint explains
/// where to put row weights.
[[nodiscard]] std::string explain_error(const DataError& error, const DataSource& source);

}  // namespace hogwild::sgd
