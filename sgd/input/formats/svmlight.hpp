#pragma once

// sgd/input/formats/ contains a reader for each format that stores numeric features directly, and
// writers for some of these formats. CSV and plain text need feature extraction; see
// sgd/input/table/.
//
//   svmlight         parses and writes svmlight/LIBSVM text in memory
//   svmlight_source  reads one or more such files, which may be compressed
//   npy_file         reads NumPy arrays
//   row_file         reads and writes hogwild's own binary rows (`.hwd`)
//   rcv1             reads the original distribution of the RCV1-v2 corpus (`lyrl2004:`)
//   synthetic        generates a reproducible data set that resembles RCV1 (`synth:rcv1`)
//
// Each reader is a Source. A new format needs one file here, and a line in open_source().

#include <string>

#include "sgd/base/error.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// A hint that is appended to errors about a row whose first token looks like LABEL:WEIGHT.
inline constexpr const char* kWeightHint =
    "; if you meant LABEL:WEIGHT, put the weights in DATA.weight instead";

/// Parses whole lines of svmlight/LIBSVM text into a RowBatch, which may have no rows.
///
///   line    = [labels] [qid:N] {id:value} [# comment]
///   labels  = number {"," number}          see RowBatch::extra_labels
///   id      = 1 … 2³¹ − 1, in any order, but unique within a line; qid is ignored
///   number  = [+|-] digits [. digits] [e[+|-]digits], and ".5", "1."
///
/// Tokens are separated by spaces or tabs, and leading whitespace is allowed. Lines end in LF or
/// CRLF; the final line ending is optional. A row may omit its features or its labels. Blank lines
/// and comment lines are skipped. Numbers are rounded to the nearest float, exactly as in
/// std::from_chars. Underflow yields 0, and overflow is an error.
///
/// The features of each row are sorted. On failure, the error gives the number of the first invalid
/// line, counted from the start of `text`, with `name` as the file name.
[[nodiscard]] Result<RowBatch> parse_svmlight_lines(const TextBuffer& text,
                                                    const std::string& name);

/// Writes `batches` as svmlight text. Labels and entries survive a round trip bit for bit.
///
/// Each line is `label id:value id:value …`, with ascending ids and the shortest exact form of each
/// value. The label 1 is written as +1 if the label -1 occurs. A row with neither a label nor a
/// feature would be a blank line, so it is written as 1:0. Row weights are not written.
[[nodiscard]] WriteResult write_svmlight(std::span<const RowBatch> batches, unsigned threads,
                                         const ByteSink& write);

}  // namespace hogwild::sgd
