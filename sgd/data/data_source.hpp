#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/recipe.hpp"

namespace hogwild::sgd {

/// A DATA argument, understood but not yet opened.
struct DataSource {
  enum class Kind : std::uint8_t {
    kSvmlight,  ///< svmlight text, plain or packed; see files_of(). `PATH.weight` weighs its rows
    kCsvOrText,   ///< the same of CSV or lines of text
    kCache,
    kCsr,
    kSynthetic,  ///< `synth:rcv1`, which every node can make by itself
    kLyrl2004,   ///< a directory with the files of RCV1-v2
  };

  Kind kind = Kind::kSvmlight;
  std::string text{};            ///< as it was given
  std::string path{};            ///< "-" is standard input
  std::optional<InputFormat> format{};  ///< what the user or the name suggests, even if it is a cache
  // Of `synth:` and `lyrl2004:`.
  DataSplit split = DataSplit::kTrain;
  std::uint64_t rows = 0;  ///< by default 200,000, and 23,149 of the test part
  std::uint64_t seed = 1;
  std::string topic{};  ///< empty: every topic is a label

  /// As messages name it: with all that the argument left open.
  [[nodiscard]] std::string name() const;
};

/// Understands `PATH`, `-`, `synth:rcv1[?n=N&seed=S&part=train|test]` or
/// `lyrl2004:DIR[?topic=T&part=train|test]`. Files are of the form `raw`; without it, those whose
/// names end in `.csv` or `.tsv` (and perhaps `.gz`, `.bz2` or `.zst`) are CSV. Of several files,
/// the first one decides. Caches and CSR files are known by their first bytes, or by the endings
/// `.hwd` and `.csr`. The error has what is wrong and what would be right.
[[nodiscard]] std::expected<DataSource, std::string> parse_data_source(
    std::string_view text, std::optional<InputFormat> format = {},
    DataSplit default_split = DataSplit::kTrain);

/// Whether a DATA argument names a cache.
[[nodiscard]] bool is_cache_file(const std::string& path);

/// The message of an error in reading `source`. If already the first label is none, the file as a
/// whole has another form: the message then names the option that reads it. A row without a label
/// may have a weight in its place.
[[nodiscard]] std::string explain_error(const DataError& error, const DataSource& source);

/// Feeds RCV1-v2 as its authors distribute it (Lewis, Yang, Rose, Li 2004, on-line appendices 8 and
/// 13), from a directory with the original file names, each as it is or with `.gz` after it:
///
///   rcv1-v2.topics.qrels               lines `TOPIC DID 1`
///   lyrl2004_vectors_test_pt0.dat …3   lines `DID  ID:VALUE ID:VALUE …`: part=train, 781,265 rows
///   lyrl2004_vectors_train.dat         part=test, 23,149 rows
///
/// The parts have the roles that Bottou gave them: the large one trains. Rows are in the order of
/// the files. With a topic, its documents have the label +1 and all others −1. Without one the
/// labels of a row are the places of its topics, from 1, in the sorted list of all topics that the
/// qrels name.
///
/// Errors: a file that cannot be read; a line that is not as above; a topic that the
/// qrels do not name (with the nearest that they do); a document that they do not name: in RCV1-v2
/// every document has a topic, so the files do not belong together.
/// Throws std::bad_alloc if memory is short.
[[nodiscard]] Result<void> feed_lyrl2004(const DataSource& source, unsigned threads,
                                    LoadProgress* progress, RowSink& sink);

/// Feeds `synth:rcv1`, a data set of the shape of RCV1: 47,236 features, about 76 nonzeros per row
/// of length one, values with six significant digits. It must never change.
///
/// A row depends on seed, part and its index alone: any number of threads gives the same rows, and
/// a larger set begins with the smaller. Equal to what its text parses to.
void feed_synthetic_rcv1(const DataSource& source, unsigned threads, RowSink& sink);

}  // namespace hogwild::sgd
