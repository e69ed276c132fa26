#pragma once

// A row file (`.hwd`) holds rows in binary form and in their original order, so that they need not
// be parsed again. `hogwild data convert` and the Python package write it, and nodes send it to
// joiners. docs/reference/formats.md specifies the layout.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "sgd/base/byte_io.hpp"
#include "sgd/data/dataset/source.hpp"
#include "sgd/data/training/training_rows.hpp"

namespace hogwild::sgd {

/// The first bytes of a row file. The rest of its head and its blocks follow without gaps.
struct RowFileHeader {
  static constexpr std::uint32_t kVersion = 13;

  std::array<char, 8> magic{};
  std::uint32_t version = kVersion;
  /// If 0, all checksums are 0. This lets a program without the xxHash library write row files.
  std::uint16_t has_checksums = 1;
  std::uint8_t has_weights = 0;
  std::uint8_t has_groups = 0;
  /// 0 for rows with the ids and values of an input. Otherwise it identifies the encoded rows of a
  /// run, which one node has sent to another. Their features need not ascend.
  std::uint64_t encoded_id = 0;
  std::uint32_t dense_columns = 0;  ///< 0 for sparse rows.
  std::uint32_t blocks = 0;
  std::uint32_t names = 0;       ///< The size of HashedNames::features, and of its terms.
  std::uint32_t name_bytes = 0;  ///< The size of HashedNames::joined.
};

/// The counts of one block of a row file, from which its size follows.
struct RowBlockSize {
  std::uint32_t rows = 0;
  std::uint32_t entries = 0;
  std::uint32_t extra_labels = 0;
};

/// Returns the source of the row file `path`, whose header must have `encoded_id`. If `is_divided`,
/// it has several segments; see choose_segment_bytes(). Each block is copied and then validated, so
/// neither a forged file nor one that changes can harm training.
[[nodiscard]] Result<std::unique_ptr<Source>> open_row_file(const std::string& path,
                                                            bool is_divided = false,
                                                            std::uint64_t encoded_id = 0);

/// Presents rows as the bytes of a row file, which are assembled on demand. Equal rows give equal
/// bytes. Thread safety: const members may be called from any thread.
class RowFileImage {
 public:
  /// Creates the file of `batches`, which must outlive it.
  /// REQUIRES: there is at least one batch, and each batch has rows.
  RowFileImage(std::span<const RowBatch> batches, const HashedNames& names);
  /// Creates the file of the encoded `rows`, whose classes are those of `labels`. Regression
  /// targets lack their offset. REQUIRES: the rows are not lazy.
  RowFileImage(TrainingRows rows, LabelEncoding labels, std::uint64_t encoded_id);

  [[nodiscard]] std::uint64_t file_bytes() const { return offsets_.back(); }
  /// Fills `out` with the bytes from `offset` on. REQUIRES: offset + out.size() <= file_bytes().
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

  /// Divides `rows` rows with `entries` values in total into blocks, and returns their sizes.
  [[nodiscard]] std::vector<RowBlockSize> divide_into_blocks(std::uint64_t rows,
                                                             std::uint64_t entries) const;
  /// Builds the head of the file, and computes the first row and the offset of each block.
  void lay_out(std::uint64_t rows, std::uint64_t entries, const HashedNames& names);
  /// Returns the bytes of one part of the file. Part 0 is the head, and part i is block i − 1.
  [[nodiscard]] Bytes make_part(std::size_t part) const;

  /// Returns a row, and appends its labels to the vector.
  std::function<Row(std::uint64_t row, std::vector<double>& labels)> get_row_;
  RowFileHeader header_;
  Bytes head_;
  std::vector<std::uint64_t> first_rows_{0};  ///< For each block, and for the end.
  std::vector<std::uint64_t> offsets_{0};     ///< For each part, and for the end.
};

}  // namespace hogwild::sgd
