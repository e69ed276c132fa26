#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/dataset.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/formats/npy_file.hpp"

namespace hogwild::sgd {

/// A parsed DATA argument of the command line, which says where rows come from and in what format.
struct DataSource {
  /// The kinds of input, each of which has its own reader.
  enum class Kind : std::uint8_t {
    kSvmlight,   ///< svmlight text files, possibly compressed; `PATH.weight` has row weights
    kCsvOrText,  ///< CSV or plain-text files, which need a Recipe
    kCache,      ///< a binary cache file (`.hwd`)
    kCsr,        ///< a binary CSR file (`.csr`)
    kNpy,        ///< NumPy arrays: `X.npy[,y.npy[,weights.npy]]`
    kSynthetic,  ///< `synth:rcv1`, which every node can generate by itself
    kLyrl2004,   ///< a directory with the RCV1-v2 corpus
  };

  Kind kind = Kind::kSvmlight;
  std::string text{};  ///< the argument as the user gave it
  std::string path{};  ///< a file, directory or glob; "-" is standard input
  /// The format that --from or the file extension indicates, if any. It may be set for a cache,
  /// too.
  std::optional<InputFormat> format{};
  NpyPaths arrays{};  ///< the files of a NumPy source; `path` is that of its values
  // Parameters of `synth:` and `lyrl2004:` sources.
  DataSplit split = DataSplit::kTrain;
  std::uint64_t rows = 0;  ///< `synth:` only; defaults to 200,000 (train) or 23,149 (test)
  std::uint64_t seed = 1;  ///< `synth:` only
  std::string topic{};     ///< `lyrl2004:` only: the positive topic; empty: all topics are labels

  /// Returns the canonical name: the path, or the full specification with all defaults filled in.
  [[nodiscard]] std::string name() const;
};

/// Parses a DATA argument: `PATH`, `-`, `X.npy[,y.npy[,weights.npy]]`,
/// `synth:rcv1[?n=N&seed=S&part=train|test]` or `lyrl2004:DIR[?topic=T&part=train|test]`. An error
/// message says what was expected.
///
/// Files are read as `format` if it is given. Otherwise, names that end in `.csv` or `.tsv`
/// (optionally followed by `.gz`, `.bz2`, `.xz` or `.zst`) are CSV; the first of several files
/// decides. Caches and CSR files are recognized by their magic number or by `.hwd` and `.csr`. All
/// other files are svmlight text. `default_split` applies if the argument has no `part=`.
[[nodiscard]] std::expected<DataSource, std::string> parse_data_source(
    std::string_view text, std::optional<InputFormat> format = {},
    DataSplit default_split = DataSplit::kTrain);

/// Returns all files that the DATA argument `text` names.
[[nodiscard]] std::vector<std::string> list_source_files(const std::string& text);

/// Returns true if `path` is a cache file, judging by its magic number or `.hwd` extension.
[[nodiscard]] bool is_cache_file(const std::string& path);

/// Returns the message of an `error` from reading `source`, with a hint where one helps. If
/// svmlight input is invalid from its first byte, the hint suggests --from. If a row lacks a label,
/// it explains where row weights belong. For Parquet, it shows a pipe that reads all files.
[[nodiscard]] std::string explain_error(const DataError& error, const DataSource& source);

}  // namespace hogwild::sgd
