#include "sgd/input/formats/row_file.hpp"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <cassert>
#include <cstring>
#include <expected>
#include <numeric>
#include <set>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/rows/dataset/row_selection.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::sgd {
namespace {

static_assert(std::endian::native == std::endian::little && sizeof(RowFileHeader) == 40);

/// A label of a row besides its first. The row counts from the start of its block.
struct StoredLabel {
  std::uint32_t row;
  float label;
};

/// Returns the size of the head of a file: the header, the table of the blocks, the names of hashed
/// features with a feature and a term each, and a checksum.
std::uint64_t count_row_file_head_bytes(const RowFileHeader& header) {
  return sizeof header + sizeof(RowBlockSize) * header.blocks +
         2 * sizeof(std::uint32_t) * header.names + header.name_bytes + sizeof(std::uint64_t);
}

/// Returns the size of a block in the file, including its checksum.
std::uint64_t count_block_bytes(const RowFileHeader& header, RowBlockSize size) {
  std::uint64_t row_bytes = sizeof(double);   // the label
  std::uint64_t entry_bytes = sizeof(float);  // the value
  if (header.dense_columns == 0) {
    row_bytes += sizeof(std::uint32_t);    // the length of a sparse row
    entry_bytes += sizeof(std::uint32_t);  // the feature
  }
  if (header.has_weights != 0) row_bytes += sizeof(float);
  if (header.has_groups != 0) row_bytes += sizeof(std::uint32_t);

  return row_bytes * size.rows + entry_bytes * size.entries +
         sizeof(StoredLabel) * size.extra_labels + sizeof(std::uint64_t);
}

/// Returns the checksum of the `arrays` of one part of a file, which is its head or a block. The
/// checksum covers the part's `offset` in the file, so that it also detects swapped blocks.
std::uint64_t hash_arrays(std::uint64_t offset, const auto&... arrays) {
  std::uint64_t hash = offset;
  ((hash = mix64(hash) + hash_chunk(std::as_bytes(std::span(arrays)))), ...);
  return hash;
}

/// Returns the part of a file at `offset`: the `arrays` and their checksum.
Bytes join_arrays(std::uint64_t offset, const auto&... arrays) {
  Bytes bytes;
  bytes.reserve((std::span(arrays).size_bytes() + ... + sizeof offset));
  ByteWriter writer(bytes);
  (writer.raw(std::as_bytes(std::span(arrays.data(), arrays.size()))), ...);
  writer.fixed(hash_arrays(offset, arrays...));
  return bytes;
}

/// Returns false if `row` has several labels, and they are not distinct finite numbers.
bool has_valid_extra_labels(const RowBatch& batch, std::size_t row) {
  std::vector<float> labels{static_cast<float>(batch.label[row])};
  for (const ExtraLabel& extra : batch.find_extra_labels(row)) labels.push_back(extra.label);
  if (labels.size() == 1) return true;
  return all_finite(labels) &&
         std::set<float>(labels.begin(), labels.end()).size() == labels.size();
}

/// Checks the features and labels of `row`, and raises the feature count of `batch` to cover them.
std::expected<void, std::string> validate_stored_row(std::size_t row, bool must_ascend,
                                                     RowBatch& batch) {
  if (!all_finite(batch.rows.values(row))) return std::unexpected("a value is not finite");
  if (std::isinf(static_cast<float>(batch.label[row]))) {
    return std::unexpected("the label is infinite");
  }
  if (!batch.extra_labels.empty() && !has_valid_extra_labels(batch, row)) {
    return std::unexpected("the labels are not distinct numbers");
  }

  // Only sparse rows store their features.
  const std::span<const std::uint32_t> features = batch.rows.features(row);
  if (batch.rows.is_dense() || features.empty()) return {};
  std::uint32_t descents = 0;  // Counting is vectorized, unlike a search.
  for (std::size_t i = 1; i < features.size(); ++i) {
    descents += features[i] <= features[i - 1] ? 1U : 0U;
  }
  if (must_ascend && descents > 0) return std::unexpected("the ids are not strictly ascending");

  const std::uint32_t largest = descents > 0 ? std::ranges::max(features) : features.back();
  if (largest >= kMaxFeatures) {
    return std::unexpected(fmt::format("feature {}; expected less than {}", largest, kMaxFeatures));
  }
  batch.feature_count = std::max(batch.feature_count, largest + 1);
  return {};
}

/// The rows of a row file. Each block becomes a batch, and a segment is a range of blocks.
class RowFileSource final : public Source {
 public:
  explicit RowFileSource(std::string path) : path_(std::move(path)) {}

  /// Reads the head of the file (the header, the sizes of the blocks of rows, and the feature
  /// names), and groups the blocks into segments of about `segment_bytes`, which can be read
  /// independently. `encoded_id` identifies the run whose encoded rows are expected, or is 0
  /// for ordinary input.
  Result<void> open(std::uint64_t segment_bytes, std::uint64_t encoded_id) {
    const InputFile file(path_);
    if (const auto valid = read_header(file); !valid) return valid;
    const std::uint64_t file_bytes = regular_file_size(path_);

    // Check the untrusted counts against the size of the file before allocating memory for them.
    if (count_row_file_head_bytes(header_) > file_bytes) {
      return damaged("the file ends in the middle of its header");
    }
    std::vector<RowBlockSize> sizes(header_.blocks);
    HashedNames& names = findings().names;
    names.features.resize(header_.names);
    names.terms.resize(header_.names);
    names.joined.resize(header_.name_bytes);

    // The header is read a second time, because the checksum of the head covers it.
    std::array<RowFileHeader, 1> header_copy;
    const auto done = read_arrays(file, /*offset=*/0, header_copy, sizes, names.features,
                                  names.terms, names.joined);
    if (!done) return done;
    if (header_.encoded_id != encoded_id) {
      return file_error(path_, "has rows that were encoded for another run; use the original data");
    }

    return locate_blocks(sizes, segment_bytes, file_bytes);
  }

  Result<void> read(std::size_t segment, const ReadOptions& options,
                    const BatchSink& sink) override {
    const InputFile file(path_, options.progress);
    const std::size_t first = first_blocks_[segment];
    const auto deliver = [&](std::size_t i, std::size_t /*last*/,
                             OrderedTicket& ticket) -> Result<void> {
      auto batch = read_block(file, blocks_[first + i]);
      if (!batch) return std::unexpected(batch.error());
      return sink(std::move(*batch), ticket);
    };
    return parallel_for_ranges_ordered(first_blocks_[segment + 1] - first, /*step=*/1,
                                       options.threads, deliver);
  }

 private:
  struct Block {
    RowBlockSize size;
    std::uint64_t offset;
    std::uint64_t first_row;
  };

  [[nodiscard]] std::unexpected<DataError> damaged(const std::string& reason) const {
    return file_error(path_, reason + "; recreate the file with data convert");
  }

  /// Computes the offset of each block from the `sizes`, and groups the blocks into segments of
  /// about `segment_bytes`. Fails unless the last block ends exactly at `file_bytes`.
  Result<void> locate_blocks(std::span<const RowBlockSize> sizes, std::uint64_t segment_bytes,
                             std::uint64_t file_bytes) {
    std::uint64_t offset = count_row_file_head_bytes(header_);
    std::uint64_t first_row = 0;
    for (const RowBlockSize size : sizes) {
      blocks_.push_back({.size = size, .offset = offset, .first_row = first_row});
      first_row += size.rows;
      const bool has_overflowed =
          __builtin_add_overflow(offset, count_block_bytes(header_, size), &offset);
      if (has_overflowed) return damaged("the block sizes are too large");

      // End the current segment if it is large enough, or if this is the last block.
      // first_blocks_ has the first block of each segment, including the current one.
      const std::uint64_t bytes_in_segment = offset - blocks_[first_blocks_.back()].offset;
      if (bytes_in_segment >= segment_bytes || blocks_.size() == sizes.size()) {
        add_segment(bytes_in_segment);
        first_blocks_.push_back(blocks_.size());
      }
    }

    if (offset != file_bytes) return damaged(fmt::format("has {} of {} bytes", file_bytes, offset));
    return {};
  }

  /// Reads header_, and checks its magic number and its version.
  Result<void> read_header(const InputFile& file) {
    if (const auto done = file.read_at(0, std::as_writable_bytes(std::span(&header_, 1))); !done) {
      return done;
    }
    if (!std::ranges::equal(header_.magic, kRowFileMagic)) {
      return damaged("not a row file (.hwd), or corrupted in transfer");
    }
    if (header_.version > RowFileHeader::kVersionWithTags) {
      return file_error(path_,
                        "the row file was written by a newer version of hogwild; upgrade hogwild");
    }
    if (header_.version >= RowFileHeader::kVersion) return {};
    return damaged(fmt::format("the row file has version {}; expected version {}", header_.version,
                               RowFileHeader::kVersion));
  }

  /// Fills the `arrays` from the part of the file at `offset`, and verifies its checksum.
  Result<void> read_arrays(const InputFile& file, std::uint64_t offset, auto&&... arrays) const {
    std::uint64_t checksum = 0;
    std::uint64_t end = offset;
    for (const auto bytes : {std::as_writable_bytes(std::span(arrays.data(), arrays.size()))...,
                             std::as_writable_bytes(std::span(&checksum, 1))}) {
      if (const auto done = file.read_at(end, bytes); !done) return done;
      end += bytes.size();
    }

    const std::uint64_t expected = header_.has_checksums != 0 ? hash_arrays(offset, arrays...) : 0;
    if (checksum == expected) return {};
    return damaged(fmt::format("damaged between bytes {} and {}", offset + 1, end));
  }

  /// Returns true if the row `lengths` and the extra labels of a block agree with its `size`.
  [[nodiscard]] bool has_consistent_counts(RowBlockSize size,
                                           std::span<const std::uint32_t> lengths,
                                           std::span<const StoredLabel> extras) const {
    if (size.rows == 0 || header_.dense_columns > kMaxFeatures) return false;

    // A block is either dense or sparse, so one of these two counts is 0.
    const std::uint64_t dense_entries = std::uint64_t{size.rows} * header_.dense_columns;
    const std::uint64_t sparse_entries =
        std::accumulate(lengths.begin(), lengths.end(), std::uint64_t{0});
    if (dense_entries + sparse_entries != size.entries) return false;

    if (extras.empty()) return true;
    return std::ranges::is_sorted(extras, {}, &StoredLabel::row) && extras.back().row < size.rows;
  }

  /// Returns the matrix of a block. `lengths` and `features` are empty if the file is dense.
  [[nodiscard]] RowMatrix make_matrix(std::span<const std::uint32_t> lengths,
                                      Array<std::uint32_t> features, Array<float> values) const {
    if (header_.dense_columns > 0) {
      const std::size_t nonzeros = count_nonzeros(values.span());
      return RowMatrix::dense(header_.dense_columns, std::move(values), nonzeros);
    }

    Array<std::uint64_t> starts(lengths.size() + 1);
    starts[0] = 0;
    std::partial_sum(lengths.begin(), lengths.end(), starts.data() + 1);
    return {std::move(starts), std::move(features), std::move(values)};
  }

  /// Reads one `block` of the untrusted `file`, and validates its checksum, counts and rows.
  Result<RowBatch> read_block(const InputFile& file, const Block& block) const {
    const auto [rows, entries, extra_labels] = block.size;
    const std::uint32_t columns = header_.dense_columns;

    // Allocate and read the block's arrays. Arrays that are absent from this file stay empty.
    const bool is_sparse = columns == 0;
    RowBatch batch{.name = path_,
                   .label = RowVector<double>(rows),
                   .is_multilabel = header_.is_multilabel != 0,
                   .weight = RowVector<float>(header_.has_weights != 0 ? rows : 0),
                   .feature_count = columns,
                   .array_columns = columns,
                   .lines_before = block.first_row,
                   .group = RowVector<std::uint32_t>(header_.has_groups != 0 ? rows : 0)};
    std::vector<std::uint32_t> lengths(is_sparse ? rows : 0);
    Array<std::uint32_t> features(is_sparse ? entries : 0);
    Array<float> values(entries);
    std::vector<StoredLabel> extras(extra_labels);
    const auto done = read_arrays(file, block.offset, lengths, features.span(), values.span(),
                                  batch.label, batch.weight, batch.group, extras);
    if (!done) return std::unexpected(done.error());

    if (!has_consistent_counts(block.size, lengths, extras)) {
      return damaged(fmt::format("the block at byte {} has inconsistent counts", block.offset + 1));
    }
    for (const auto [row, label] : extras) batch.extra_labels.push_back({row, label});
    batch.rows = make_matrix(lengths, std::move(features), std::move(values));

    // Rows that another node has encoded have feature indices, which need not ascend.
    const bool must_ascend = header_.encoded_id == 0;
    for (std::size_t row = 0; row < rows; ++row) {
      const auto valid = validate_stored_row(row, must_ascend, batch);
      if (!valid) {
        return file_error(
            path_, fmt::format("row {}, counted from 0: {}", block.first_row + row, valid.error()));
      }
    }
    return batch;
  }

  std::string path_;
  RowFileHeader header_;
  std::vector<Block> blocks_;
  std::vector<std::size_t> first_blocks_{0};  ///< For each segment, and for the end.
};

}  // namespace

Result<std::unique_ptr<Source>> open_row_file(const std::string& path, bool is_divided,
                                              std::uint64_t encoded_id) {
  auto source = std::make_unique<RowFileSource>(path);
  const auto opened =
      source->open(is_divided ? choose_segment_bytes({path}) : UINT64_MAX, encoded_id);
  if (!opened) return std::unexpected(opened.error());
  return source;
}

// Prepares a row file of `batches`, which must outlive it. No row is copied yet: make_part() later
// fetches each row through get_row_, which also appends the row's labels to `labels`.
RowFileImage::RowFileImage(std::span<const RowBatch> batches, const HashedNames& names)
    : header_{.is_multilabel = std::ranges::any_of(batches, &RowBatch::is_multilabel),
              .has_weights = std::ranges::any_of(batches, &RowBatch::has_weights),
              .has_groups = RowSelection(batches).has_groups(),
              .dense_columns = batches.front().array_columns} {
  if (header_.is_multilabel != 0) header_.version = RowFileHeader::kVersionWithTags;

  // Number the rows across the batches: starts[i] is the number of the first row of batch i.
  std::vector<std::uint64_t> starts{0};
  std::uint64_t entries = 0;
  for (const RowBatch& batch : batches) {
    starts.push_back(starts.back() + batch.row_count());
    entries += batch.rows.entry_count();
  }

  get_row_ = [batches, starts](std::uint64_t number, std::vector<double>& labels) {
    const auto start = std::ranges::upper_bound(starts, number) - 1;
    const RowBatch& batch = batches.begin()[start - starts.begin()];
    const std::size_t row = number - *start;
    batch.for_each_label(row, [&](double label) { labels.push_back(label); });
    return Row{batch.rows.features(row), batch.rows.values(row), batch.row_weight(row),
               batch.row_group(row).value_or(0)};
  };
  lay_out(starts.back(), entries, names);
}

// Prepares a row file of `rows` that are already encoded for training, to send them to another
// node. make_part() later fetches each row and its labels through get_row_.
RowFileImage::RowFileImage(TrainingRows rows, LabelEncoding labels, std::uint64_t encoded_id)
    : header_{.has_weights = !rows.weights().empty(),
              .has_groups = !rows.labels().groups().empty(),
              .encoded_id = encoded_id,
              .dense_columns = static_cast<std::uint32_t>(rows.matrix().dense_columns())} {
  // The rows have class numbers (outputs), but the file stores the original labels. The numbers
  // after the known classes stand for labels that only test rows have.
  std::ranges::copy(rows.labels().unseen(), std::back_inserter(labels.labels));

  get_row_ = [rows, classes = std::move(labels.labels)](std::uint64_t row,
                                                        std::vector<double>& row_labels) {
    if (rows.output_count() > 1) {
      for (const std::uint32_t output : rows.positives(row)) row_labels.push_back(classes[output]);
    } else if (classes.empty()) {
      row_labels.push_back(rows.target(row));  // regression
    } else {
      row_labels.push_back(classes[rows.target(row) > 0 ? 1 : 0]);  // two classes
    }

    const std::span<const std::uint32_t> groups = rows.labels().groups();
    return Row{rows.features(row), rows.values(row), static_cast<float>(rows.weight(row)),
               groups.empty() ? 0 : groups[row]};
  };
  lay_out(rows.row_count(), rows.matrix().entry_count(), /*names=*/{});
}

std::vector<RowBlockSize> RowFileImage::divide_into_blocks(std::uint64_t rows,
                                                           std::uint64_t entries) const {
  // Aim for 256 blocks, so that even a small file can be divided among many nodes. The upper limit
  // keeps a block within the CPU cache. An item is a row, an entry or an extra label.
  const auto max_items = std::clamp<std::uint64_t>(entries / 256, 1U << 12U, 1U << 16U);
  const auto is_full = [max_items](RowBlockSize size) {
    return size.rows + size.entries + size.extra_labels >= max_items;
  };

  std::vector<RowBlockSize> sizes;
  std::vector<double> labels;
  for (std::uint64_t row = 0; row < rows; ++row) {
    if (sizes.empty() || is_full(sizes.back())) sizes.emplace_back();
    labels.clear();
    const Row content = get_row_(row, labels);

    RowBlockSize& size = sizes.back();
    ++size.rows;
    size.entries += static_cast<std::uint32_t>(content.values.size());
    if (!labels.empty()) size.extra_labels += static_cast<std::uint32_t>(labels.size() - 1);
  }
  return sizes;
}

void RowFileImage::lay_out(std::uint64_t rows, std::uint64_t entries, const HashedNames& names) {
  const std::vector<RowBlockSize> sizes = divide_into_blocks(rows, entries);

  std::ranges::copy(kRowFileMagic, header_.magic.begin());
  header_.blocks = static_cast<std::uint32_t>(sizes.size());
  header_.names = static_cast<std::uint32_t>(names.features.size());
  header_.name_bytes = static_cast<std::uint32_t>(names.joined.size());
  head_ = join_arrays(/*offset=*/0, std::span(&header_, 1), sizes, names.features, names.terms,
                      names.joined);

  offsets_.push_back(head_.size());
  for (const RowBlockSize size : sizes) {
    first_rows_.push_back(first_rows_.back() + size.rows);
    offsets_.push_back(offsets_.back() + count_block_bytes(header_, size));
  }
}

// Returns the bytes of one part of the file. Part 0 is the head, and each later part is a block of
// rows.
Bytes RowFileImage::make_part(std::size_t part) const {
  if (part == 0) return head_;
  const std::size_t block = part - 1;
  const std::uint64_t first_row = first_rows_[block];
  const std::uint64_t row_count = first_rows_[block + 1] - first_row;

  // A block stores each field of its rows as one array. Unused arrays stay empty.
  std::vector<std::uint32_t> lengths, features, groups;
  std::vector<float> values, sample_weights;
  std::vector<double> first_labels, labels;
  std::vector<StoredLabel> extras;
  for (std::uint32_t i = 0; i < row_count; ++i) {
    labels.clear();
    const Row row = get_row_(first_row + i, labels);

    if (header_.dense_columns == 0) {
      lengths.push_back(static_cast<std::uint32_t>(row.features.size()));
      features.insert(features.end(), row.features.begin(), row.features.end());
    }
    values.insert(values.end(), row.values.begin(), row.values.end());
    if (header_.has_weights != 0) sample_weights.push_back(row.sample_weight);
    if (header_.has_groups != 0) groups.push_back(row.group);

    first_labels.push_back(labels.empty() ? kNoLabel : labels.front());
    for (std::size_t k = 1; k < labels.size(); ++k) {
      extras.push_back({i, static_cast<float>(labels[k])});
    }
  }

  return join_arrays(offsets_[part], lengths, features, values, first_labels, sample_weights,
                     groups, extras);
}

void RowFileImage::read(std::uint64_t offset, std::span<std::byte> out) const {
  assert(offset + out.size() <= file_bytes());
  while (!out.empty()) {
    // Assemble the part that contains `offset`, and copy the requested bytes from it.
    const auto next_part = std::ranges::upper_bound(offsets_, offset);
    const auto index = static_cast<std::size_t>(next_part - offsets_.begin()) - 1;
    const Bytes part = make_part(index);
    const std::size_t count = std::min(out.size(), offsets_[index + 1] - offset);
    std::memcpy(out.data(), part.data() + (offset - offsets_[index]), count);

    out = out.subspan(count);
    offset += count;
  }
}

WriteResult RowFileImage::write(unsigned threads, const ByteSink& sink) const {
  const auto write_part = [&](std::size_t index, std::size_t /*last*/, OrderedTicket& ticket) {
    const Bytes part = make_part(index);
    if (!ticket.wait()) return WriteResult();
    return sink({reinterpret_cast<const char*>(part.data()), part.size()});
  };
  return parallel_for_ranges_ordered(offsets_.size() - 1, /*step=*/1, threads, write_part);
}

}  // namespace hogwild::sgd
