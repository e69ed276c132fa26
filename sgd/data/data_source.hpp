#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/recipe.hpp"

namespace hogwild::sgd {

/// A file, plain or packed, or a cache; several files of text, see files_of(); "-" is standard
/// input. Rows of svmlight text count as the file `PATH.weight` says, if there is one.
struct FileSource {
  std::string path;
  std::optional<RawForm> raw{};  ///< of what is no cache; nothing: svmlight text
};

/// `synth:rcv1?…`: what the argument said, and what it left open.
struct SyntheticSource {
  std::optional<std::uint64_t> rows;
  std::uint64_t seed = 1;
  std::optional<DataPart> part;
};

/// `lyrl2004:DIR?…`: a directory with the files of RCV1-v2.
struct Lyrl2004Source {
  std::string directory;
  std::string topic{};  ///< empty: every topic is a label
  std::optional<DataPart> part{};
};

/// A DATA argument, understood but not yet opened.
struct DataSource {
  std::variant<FileSource, SyntheticSource, Lyrl2004Source> where;
  std::string text;  ///< as it was given

  /// True for `synth:`, which every node can make by itself.
  [[nodiscard]] bool is_synthetic() const { return std::holds_alternative<SyntheticSource>(where); }
  /// True for text or CSV, unless the file turns out to be a cache.
  [[nodiscard]] bool is_raw() const {
    const auto* file = std::get_if<FileSource>(&where);
    return file != nullptr && file->raw.has_value();
  }
};

/// Understands `PATH`, `-`, `synth:rcv1[?n=N&seed=S&part=train|test]` or
/// `lyrl2004:DIR[?topic=T&part=train|test]`. Files are of the form `raw`; without it, those whose
/// names end in `.csv` or `.tsv` (and perhaps `.gz`, `.bz2` or `.zst`) are CSV.
/// The error says what is wrong with it and what would be right.
[[nodiscard]] std::expected<DataSource, std::string> parse_data_source(
    std::string_view text, std::optional<RawForm> raw = {});

/// What a file is that begins so, if hogwild cannot read it, and how to turn it into one that
/// hogwild can. Empty: it may be rows.
[[nodiscard]] std::string foreign_form(std::string_view beginning);
/// The same of a file; empty for a pipe.
[[nodiscard]] std::string foreign_form_of(const std::string& path);

/// The message of an error in reading `source`. If already the first label is none, the file as a
/// whole has another form: then it says which option reads it.
[[nodiscard]] std::string explained(const DataError& error, const DataSource& source);

}  // namespace hogwild::sgd
