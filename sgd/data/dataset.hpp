#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <vector>

#include "sgd/data/loading.hpp"
#include "sgd/data/sparse_rows.hpp"

namespace hogwild::sgd {

/// Which part of a data set that has two.
enum class DataSplit : std::uint8_t { kTrain, kTest };

/// On which line of its file a row stood: lines that are empty or only a comment are not rows.
///
/// Cost: 16 bytes for each run of such lines, nothing for a file without them.
class LineNumbers {
 public:
  /// Notes that `count` lines stood before row `row` (and after the row before it) that are none.
  /// REQUIRES: rows come in ascending order.
  void skip(std::uint64_t row, std::uint64_t count);
  /// Notes those of another part of the file, which begins with row `first_row` of this one.
  /// REQUIRES: as skip().
  void append(const LineNumbers& batch, std::uint64_t first_row);
  /// Lines that are no rows.
  [[nodiscard]] std::uint64_t skipped() const {
    return skipped_.empty() ? 0 : skipped_.back().total;
  }
  /// The line of `row`, from 1. Cost: a binary search.
  [[nodiscard]] std::uint64_t line_number(std::uint64_t row) const;

 private:
  struct Skipped {
    std::uint64_t row;
    std::uint64_t total;  ///< lines before `row` that are not rows
  };
  std::vector<Skipped> skipped_;
};

/// A file among several whose texts are one data set.
struct SourceFile {
  std::string name;
  std::uint64_t lines_before = 0;  ///< in the files before it
};

/// `error`, whose line counts from the first of `files`, with the file and the line in it.
[[nodiscard]] DataError locate_error(const std::vector<SourceFile>& files, DataError error);

/// The label of a row that has none.
inline constexpr float kNoLabel = std::numeric_limits<float>::quiet_NaN();

/// The second or a later label of a row, as in `3,17 5:1`.
struct ExtraLabel {
  std::uint64_t row;
  float label;

  friend bool operator==(const ExtraLabel&, const ExtraLabel&) = default;
};

/// Labelled sparse rows as their source gives them: in its order, with its numbers.
///
/// Owns its rows; moves, never copies. How labels are used is decided by LabelEncoding, and how
/// rows are laid out for training by prepare_training().
struct Dataset {
  std::string name{};                         ///< path, "-", or synth:… in full; for messages
  CsrMatrix rows{};                          ///< feature j is the file's id j + 1
  std::vector<float> label{};                 ///< one per row; kNoLabel if it has none
  std::vector<ExtraLabel> extra_labels{};  ///< by row; empty if no row has several labels
  std::vector<std::uint64_t> record_hash{};   ///< of a part of raw data: one per row, of its record
  std::vector<float> weight{};                ///< how much each row counts; empty: all alike
  std::uint32_t feature_count = 0;            ///< the largest id
  std::uint64_t fingerprint = 0;              ///< of rows and labels, see fingerprint_terms()
  LineNumbers lines{};                        ///< of the text that it came from
  std::vector<SourceFile> files{};            ///< of that text, if there are several
  std::string shared_source{};                ///< how any node can make it, `synth:…`, or nothing

  [[nodiscard]] std::size_t row_count() const { return rows.row_count(); }
  [[nodiscard]] std::uint64_t line_count() const { return row_count() + lines.skipped(); }
  /// The labels of a row but its first one. Cost: a binary search.
  [[nodiscard]] std::span<const ExtraLabel> find_extra_labels(std::uint64_t row) const {
    return std::ranges::equal_range(extra_labels, row, {}, &ExtraLabel::row);
  }
};

/// Returns a hash of the labels and entries of each row, without its weight.
///
///   mix64(Σ over entries mix64(feature·2³² + bits of value)
///         + Σ over labels mix64(~(bits of label)) + entries)
[[nodiscard]] std::vector<std::uint64_t> hash_rows(const Dataset& dataset);

/// What the rows of `part`, the first of them at `first_row`, add to the fingerprint of their set.
///
/// A fingerprint is mix64(rows) plus, for each row i, mix64(its hash + i·0x9e3779b97f4a7c15), all
/// modulo 2⁶⁴. A weight other than 1 adds mix64(~(its bits)) to the hash. So it depends on the rows
/// and their order, but not on threads or on the form of the file. It is not secure.
[[nodiscard]] std::uint64_t partial_fingerprint(const Dataset& batch, std::uint64_t first_row);

/// Takes the rows of a source as they come, part by part.
class RowSink {
 public:
  virtual ~RowSink() = default;

  /// Takes consecutive rows of the source, of which the first is row `first_row`. Line numbers in
  /// `part` start at its own beginning; its name and fingerprint have no meaning. Several threads
  /// call it at once, with parts in any order, each row once. Throws std::bad_alloc.
  virtual void take(Dataset batch, std::uint64_t first_row) = 0;
};

}  // namespace hogwild::sgd
