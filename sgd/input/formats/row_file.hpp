#pragma once

// A row file (`.hwd`) holds rows in binary form and in their original order, so that they need not
// be parsed again. `hogwild data convert` and the Python package write row files, and nodes send
// them to joiners. docs/reference/formats.md specifies the layout.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/byte_io.hpp"
#include "sgd/rows/dataset/source.hpp"
#include "sgd/rows/training/training_rows.hpp"

namespace hogwild::sgd {

/// The fixed-size header of a row file. The rest of the file's head and the blocks follow without
/// padding.
struct RowFileHeader {
  static constexpr std::uint32_t kVersion = 13;
  /// The version of a file that sets `is_multilabel`, which older programs would ignore.
  static constexpr std::uint32_t kVersionWithTags = 14;

  std::array<char, 8> magic{};
  std::uint32_t version = kVersion;
  /// Nonzero if the file has checksums. Otherwise, all checksum fields are 0, which lets a program
  /// without the xxHash library write row files.
  std::uint8_t has_checksums = 1;
  std::uint8_t is_multilabel = 0;  ///< See RowBatch::is_multilabel.
  std::uint8_t has_weights = 0;
  std::uint8_t has_groups = 0;
  /// When one node sends a run's encoded rows to another, this field identifies those rows. It is 0
  /// if the rows still have their original ids and values. In encoded rows, the features need not
  /// be sorted.
  std::uint64_t encoded_id = 0;
  std::uint32_t dense_columns = 0;  ///< The number of columns in a dense row, or 0 for sparse rows.
  std::uint32_t blocks = 0;
  std::uint32_t names = 0;       ///< The number of features (and of terms) in HashedNames.
  std::uint32_t name_bytes = 0;  ///< The size of HashedNames::joined.
};

/// The element counts of one block in a row file, used to compute the block's size.
struct RowBlockSize {
  std::uint32_t rows = 0;
  std::uint32_t entries = 0;
  std::uint32_t extra_labels = 0;
};

/// Returns a Source that reads the row file `path`. The id in the header must equal `encoded_id`.
/// If `is_divided` is true, the file is split into segments; see choose_segment_bytes(). Each block
/// is copied before it is validated, so neither a forged file nor concurrent modification can
/// corrupt training.
[[nodiscard]] Result<std::unique_ptr<Source>> open_row_file(const std::string& path,
                                                            bool is_divided = false,
                                                            std::uint64_t encoded_id = 0);

/// A virtual row file whose bytes are generated on demand from rows in memory. Identical rows
/// always produce identical bytes.
/// Thread safety: const members may be called from any thread.
class RowFileImage {
 public:
  /// Creates an image of `batches`, which must outlive it.
  /// REQUIRES: there is at least one batch, and each batch has rows.
  RowFileImage(std::span<const RowBatch> batches, const HashedNames& names);
  /// Creates an image of the encoded `rows`, using the classes in `labels`. Regression targets are
  /// written without their offset.
  /// REQUIRES: the rows are not lazy.
  RowFileImage(TrainingRows rows, LabelEncoding labels, std::uint64_t encoded_id);

  [[nodiscard]] std::uint64_t file_bytes() const { return offsets_.back(); }
  /// Fills `out` with the bytes starting at `offset`.
  /// REQUIRES: offset + out.size() <= file_bytes().
  void read(std::uint64_t offset, std::span<std::byte> out) const;
  /// Passes the whole file to `sink`.
  [[nodiscard]] WriteResult write(unsigned threads, const ByteSink& sink) const;

 private:
  struct Row {
    std::span<const std::uint32_t> features;
    std::span<const float> values;
    float sample_weight;
    std::uint32_t group;
  };

  /// Splits a data set with the given number of `rows` and `entries` into blocks, and returns the
  /// block sizes.
  [[nodiscard]] std::vector<RowBlockSize> divide_into_blocks(std::uint64_t rows,
                                                             std::uint64_t entries) const;
  /// Builds the head of the file, and computes the first row and the offset of each block.
  void lay_out(std::uint64_t rows, std::uint64_t entries, const HashedNames& names);
  /// Returns the bytes of one part of the file. Part 0 is the head, and part i is block i − 1.
  [[nodiscard]] Bytes make_part(std::size_t part) const;

  /// A callback that returns the given row and appends its labels to `labels`.
  std::function<Row(std::uint64_t row, std::vector<double>& labels)> get_row_;
  RowFileHeader header_;
  Bytes head_;
  /// The first row of each block, followed by the row count.
  std::vector<std::uint64_t> first_rows_{0};
  std::vector<std::uint64_t> offsets_{0};  ///< The offset of each part, followed by the file size.
};

}  // namespace hogwild::sgd
