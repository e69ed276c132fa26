#pragma once

#include <string>

#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {

/// For errors in a row that begins with a feature.
inline constexpr const char* kWeightHint =
    "; if that is LABEL:WEIGHT, put the weights into DATA.weight";

/// Reads whole lines of svmlight/LIBSVM text, of which perhaps none is a row:
///
///   line    = [labels] [qid:N] {id:value} [# comment]
///   labels  = number {"," number}          several are kept, see Dataset::further_label
///   id      = 1 … 2³¹ − 1, ascending or not, no id twice; qid is ignored
///   number  = [+|-] digits [. digits] [e[+|-]digits], and ".5", "1."
///
/// Spaces and tabs separate, also before a label; lines end in LF or CRLF, the last one in nothing.
/// A line of labels alone is a row; one that begins with a feature is
/// a row without label; an empty line or one that is only a comment is none. Values are the float
/// nearest to the text, bit for bit std::from_chars (too small is 0, too large an error); labels
/// are under 2²⁴ in size.
///
/// Rows come out with ascending features, and without a fingerprint. Lines count from the beginning
/// of `text`. Errors: the first bad line.
/// Cost: one pass; bench/start_to_model.py measures it.
[[nodiscard]] Result<Dataset> parse_svmlight_lines(const TextBuffer& text, const std::string& name);

/// The same for a whole text. Error, too: no row.
[[nodiscard]] Result<Dataset> parse_svmlight(const TextBuffer& text, const std::string& name);

/// What is wrong with a text that has no row.
[[nodiscard]] DataError no_rows_error(const std::string& name);

/// Writes a data set as svmlight text that parses to the same data set, bit for bit.
///
/// `label id:value id:value …`, ids ascending, values in the shortest form that is exact
/// (std::to_chars, general; of `synth:` sets these are their six digits). A label 1 is written +1
/// if the set has a label -1. A row with neither a label nor a feature, which no text gives,
/// gets the entry 1:0.
[[nodiscard]] WriteResult write_svmlight(const Dataset& dataset, unsigned threads,
                                     const ByteSink& write);

}  // namespace hogwild::sgd
