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
    kText,  ///< svmlight text, plain or packed; see files_of(). `PATH.weight` weighs its rows
    kRaw,   ///< the same of CSV or lines of text
    kCache,
    kCsr,
    kSynthetic,  ///< `synth:rcv1`, which every node can make by itself
    kLyrl2004,   ///< a directory with the files of RCV1-v2
  };

  Kind kind = Kind::kText;
  std::string text{};            ///< as it was given
  std::string path{};            ///< "-" is standard input
  std::optional<RawForm> raw{};  ///< what the user or the name suggests, even if it is a cache
  // Of `synth:` and `lyrl2004:`.
  DataPart part = DataPart::kTrain;
  std::uint64_t rows = 0;  ///< by default 200,000, and 23,149 of the test part
  std::uint64_t seed = 1;
  std::string topic{};  ///< empty: every topic is a label

  /// As messages name it: with all that the argument left open.
  [[nodiscard]] std::string name() const;
};

/// Understands `PATH`, `-`, `synth:rcv1[?n=N&seed=S&part=train|test]` or
/// `lyrl2004:DIR[?topic=T&part=train|test]`. Files are of the form `raw`; without it, those whose
/// names end in `.csv` or `.tsv` (and perhaps `.gz`, `.bz2` or `.zst`) are CSV. Caches and CSR
/// files are known by their first bytes, or by the endings `.hwd` and `.csr`. The error has what is
/// wrong and what would be right.
[[nodiscard]] std::expected<DataSource, std::string> parse_data_source(
    std::string_view text, std::optional<RawForm> raw = {},
    DataPart default_part = DataPart::kTrain);

/// Whether a DATA argument names a cache.
[[nodiscard]] bool is_cache_file(const std::string& path);

/// What a file is that begins so, if hogwild cannot read it, and how to turn it into one that
/// hogwild can. Empty: it may be rows.
[[nodiscard]] std::string foreign_form(std::string_view beginning);
/// The same of a file; empty for a pipe.
[[nodiscard]] std::string foreign_form_of(const std::string& path);

/// The message of an error in reading `source`. If already the first label is none, the file as a
/// whole has another form: the message then names the option that reads it.
[[nodiscard]] std::string explained(const DataError& error, const DataSource& source);

}  // namespace hogwild::sgd
