#include "daemon/load/segment_source.hpp"

#include <fmt/format.h>

#include <fstream>
#include <numeric>
#include <system_error>
#include <utility>

#include "daemon/load/training_data.hpp"
#include "daemon/os/memory_limits.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/data/data_source.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/formats/svmlight_files.hpp"
#include "sgd/data/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

/// Returns a hash of evenly spaced blocks of `path`, from its first to its last byte, of up to
/// `max_bytes` in all. Of a compressed file it takes only the end, which usually has a checksum,
/// because the header may have a name and a time.
std::uint64_t hash_blocks(const std::string& path, std::uint64_t max_bytes) {
  constexpr std::uint64_t kBlockBytes = 16'384;
  constexpr std::uint64_t kTrailerBytes = 8;
  const std::uint64_t size = sgd::regular_file_size(path);
  const bool is_compressed = sgd::is_compressed_file(path);
  std::string block(std::min(size, is_compressed ? kTrailerBytes : kBlockBytes), '\0');
  const std::uint64_t steps = is_compressed ? 0 : std::min(size, max_bytes) / kBlockBytes;
  const std::uint64_t last = size - block.size();
  std::ifstream file(path, std::ios::binary);
  std::uint64_t hash = 0;
  for (std::uint64_t i = 0; i <= steps; ++i) {
    file.seekg(static_cast<std::streamoff>(i == steps ? last : last * i / steps));
    file.read(block.data(), std::ssize(block));
    hash = sgd::mix64(hash) + sgd::hash_chunk(block);
  }
  return hash;
}

/// Returns a hash of a sample of the files in `pattern`. Usually only one node reads a segment, so
/// sizes alone would let other files pass, such as any array of the same shape.
std::uint64_t hash_sample(const std::string& pattern) {
  constexpr std::uint64_t kSampleBytes = 4 << 20;
  const std::vector<std::string> files = sgd::list_files(pattern);
  std::uint64_t hash = 0;
  for (const std::string& file : files)
    hash = sgd::mix64(hash) + hash_blocks(file, kSampleBytes / files.size());
  return hash;
}

}  // namespace

sgd::Result<std::shared_ptr<SegmentSource>> SegmentSource::open(const LearnOptions& learn,
                                                                const sgd::SharedRecipe& recipe) {
  const sgd::DataSource input = sgd::parse_data_source(learn.train, learn.from).value();
  const auto source = std::make_shared<SegmentSource>();
  std::vector<std::uint64_t>& sizes = source->sizes_;
  std::uint64_t hash = hash_sample(input.path);
  if (input.kind == sgd::DataSource::Kind::kNpy) {
    auto arrays = sgd::split_npy_files(input.arrays);
    if (!arrays) return std::unexpected(arrays.error());
    source->arrays_ = std::move(*arrays);
    for (const sgd::NpySegment& segment : source->arrays_)
      sizes.push_back(segment.rows * segment.columns * sizeof(float));
    hash += hash_sample(input.arrays.labels);
  } else {
    source->texts_ = sgd::split_text_files(sgd::list_files(input.path));
    for (const sgd::TextSegment& segment : source->texts_) sizes.push_back(segment.bytes);
  }
  if (sizes.empty()) return std::unexpected(sgd::no_rows_error(learn.train));
  if (input.format) {
    if (!recipe) return sgd::file_error(learn.train, "the run is not for CSV or text");
    // Training rows are never clamped.
    source->table_.emplace(learn.train, *sgd::copy_without_ranges(recipe),
                           learn.recipe_options.csv);
  }
  for (const std::uint64_t bytes : sizes) hash = sgd::mix64(hash + bytes);
  source->id_ = hash % sgd::ByteReader::kMaxCounter + 1;
  source->changed_unix_ms_ = sgd::find_last_change_ms(sgd::list_source_files(learn.train));
  source->total_bytes_ = std::reduce(sizes.begin(), sizes.end());
  source->recipe_hash_ = sgd::hash_recipe(recipe);
  source->spill_ = with_read_handlers(make_spill_policy(), learn.read_handlers);
  source->threads_ = learn.threads;
  return source;
}

double SegmentSource::share(std::size_t index) const {
  return static_cast<double>(sizes_[index]) / static_cast<double>(total_bytes_);
}

sgd::SpillPolicy SegmentSource::storage(std::size_t index) const {
  sgd::SpillPolicy spill = spill_;
  // Half of the limit is left for the solver, and for the segments that are being read.
  spill.memory_bytes =
      static_cast<std::uint64_t>(share(index) * static_cast<double>(spill.memory_bytes) / 2);
  return spill;
}

template <class Rows>
sgd::Result<Rows> SegmentSource::within_memory(
    std::size_t index,
    const std::function<sgd::Result<Rows>(const sgd::SpillPolicy&)>& work) const {
  sgd::SpillPolicy limit = spill_;
  limit.memory_bytes /= 4 * threads_;  // The model, a copy and the other segments need memory too.
  std::string reason;
  // A large segment is spilled. If the disk is full, it may take more memory.
  for (const bool is_disk_full : {false, true}) {
    if (is_disk_full) limit.memory_bytes = available_memory_bytes() / 2;
    try {
      return work(limit);
    } catch (const std::system_error& error) {
      reason = error.code().message();
    }
  }
  return std::unexpected(
      sgd::DataError{.file = file(index),
                     .reason = fmt::format("does not fit into memory or into TMPDIR ({}): {}",
                                           temporary_directory().string(), reason),
                     .cause = sgd::DataError::Cause::kUnreadable});
}

sgd::Result<sgd::Dataset> SegmentSource::parse(std::size_t index, const sgd::SpillPolicy& limit,
                                               sgd::TableStats& table_stats,
                                               const sgd::CancelCheck& is_cancelled) const {
  sgd::DatasetBuilder builder(limit);
  if (table_) {
    auto fed = table_->feed(texts_[index], builder, is_cancelled);
    if (!fed) return std::unexpected(fed.error());
    table_stats = std::move(*fed);
  } else {
    const auto fed = texts_.empty() ? sgd::feed_segment(arrays_[index], builder)
                                    : sgd::feed_segment(texts_[index], builder, is_cancelled);
    if (!fed) return std::unexpected(fed.error());
  }
  return std::move(builder).finish(file(index), 1);
}

sgd::Result<sgd::Dataset> SegmentSource::read(std::size_t index,
                                              sgd::TableStats& table_stats) const {
  return within_memory<sgd::Dataset>(
      index, [&](const sgd::SpillPolicy& limit) { return parse(index, limit, table_stats, {}); });
}

void SegmentSource::keep(std::size_t index, sgd::Dataset rows) {
  const auto create_file = storage(index).factory_if_too_large(rows.rows.byte_count());
  try {
    if (create_file && rows.rows.owns_memory()) rows.rows = sgd::copy_rows(rows.rows, create_file);
  } catch (const std::system_error&) {
    return;  // The disk is full, which is reported when the converted rows are stored.
  }
  const std::lock_guard lock(mutex_);
  kept_.insert_or_assign(index, std::move(rows));
}

sgd::Result<sgd::TrainingRows> SegmentSource::take(std::size_t index,
                                                   const sgd::CancelCheck& is_cancelled,
                                                   const Conversion& convert) {
  const auto work = [&](const sgd::SpillPolicy& limit) -> sgd::Result<sgd::TrainingRows> {
    std::unique_lock lock(mutex_);
    auto kept = kept_.extract(index);
    lock.unlock();
    sgd::TableStats unused;
    auto rows = kept ? std::move(kept.mapped()) : parse(index, limit, unused, is_cancelled);
    if (!rows) return std::unexpected(rows.error());
    return convert(std::move(*rows), limit);
  };
  return within_memory<sgd::TrainingRows>(index, work);
}

const std::string& SegmentSource::file(std::size_t index) const {
  return texts_.empty() ? arrays_[index].files.values : texts_[index].file;
}

sgd::DataError SegmentSource::locate(std::size_t index, sgd::DataError error) const {
  if (!texts_.empty()) return sgd::locate_error(texts_[index], std::move(error));
  if (error.line > 0) error.line += arrays_[index].first_row;
  return error;
}

sgd::DataError SegmentSource::describe_mismatch(std::size_t index) const {
  const std::string start = texts_.empty() ? fmt::format("row {}", arrays_[index].first_row)
                                           : fmt::format("byte {}", texts_[index].first);
  return {.file = file(index),
          .reason = "the rows from " + start +
                    " on differ from the run's data; all nodes need the same files, and the files "
                    "must not change"};
}

}  // namespace hogwild::daemon
