#include "sgd/rows/dataset/row_store.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cassert>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <system_error>

#include "sgd/rows/io/storage_call.hpp"

namespace hogwild::sgd {
namespace {

// Neither the end of a slab nor the last page of a larger block wastes more than about 6 %.
constexpr std::size_t kSlabBytes = 1 << 20;
constexpr std::size_t kMaxSlabPartBytes = kSlabBytes / 16;

/// Input rows of up to this multiple of the memory limit spill only their excess. Larger inputs
/// gain more from leaving the memory to the page cache.
constexpr double kMaxPartialSpill = 2.0;

std::size_t round_down_to_pages(std::size_t bytes) {
  return bytes - bytes % static_cast<std::size_t>(getpagesize());
}

std::size_t round_up_to_pages(std::size_t bytes) {
  return round_down_to_pages(bytes + static_cast<std::size_t>(getpagesize()) - 1);
}

/// A mapping whose pages are handed out from the front.
struct PageMapping {
  std::shared_ptr<void> owner;
  std::span<std::byte> unused;
};

/// Maps at least `min_bytes` bytes; the other arguments go to mmap(). Throws std::bad_alloc.
PageMapping map_pages(std::size_t min_bytes, int flags, int file, std::size_t offset) {
  constexpr std::size_t kMinMappingBytes = 32 << 20;
  const std::size_t bytes = std::max(min_bytes, kMinMappingBytes);
  void* const pages =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, flags, file, static_cast<off_t>(offset));
  if (pages == MAP_FAILED) throw std::bad_alloc();
  return {.owner = {pages, [bytes](void* mapped) { munmap(mapped, bytes); }},
          .unused = {static_cast<std::byte*>(pages), bytes}};
}

/// Calls visit(vector) for each RowVector of `batch` that belongs to BlockKind::kLabels.
void for_each_label_vector(auto& batch, const auto& visit) {
  visit(batch.label);
  visit(batch.extra_labels);
  visit(batch.weight);
  visit(batch.group);
  visit(batch.skipped_lines);
}

/// The bytes that a batch takes in each kind of block.
struct StoredBatchSize {
  std::size_t entries = 0;
  std::size_t row_index = 0;
  std::size_t labels = 0;

  explicit StoredBatchSize(const RowBatch& batch) {
    add_matrix(batch.rows);
    if (batch.rows_as_predicted) add_matrix(*batch.rows_as_predicted);
    row_index += StoredBlock::measure<std::uint64_t>(batch.hash.size());
    for_each_label_vector(batch, [this]<class T>(const RowVector<T>& values) {
      labels += StoredBlock::measure<T>(values.size());
    });
  }

  void add_matrix(const RowMatrix& rows) {
    entries += StoredBlock::measure<std::uint32_t>(rows.all_features().size()) +
               StoredBlock::measure<float>(rows.entry_count());
    row_index += StoredBlock::measure<std::uint64_t>(rows.starts().size());
  }

  [[nodiscard]] std::size_t total() const { return entries + row_index + labels; }
};

template <class T>
Array<T> copy_to_block(std::span<const T> values, StoredBlock& block) {
  Array<T> copy = block.take<T>(values.size());
  std::copy_n(values.data(), values.size(), copy.data());
  return copy;
}

RowMatrix copy_to_blocks(const RowMatrix& rows, StoredBlock& entries, StoredBlock& row_index) {
  Array<std::uint32_t> features = copy_to_block(rows.all_features(), entries);
  Array<float> values = copy_to_block(rows.all_values(), entries);
  RowMatrix copy(copy_to_block(rows.starts(), row_index), std::move(features), std::move(values));
  if (rows.is_dense()) copy.set_nonzero_count(rows.nonzero_count());
  return copy;
}

template <class T>
void move_to_block(RowVector<T>& values, const std::shared_ptr<StoredBlock>& block) {
  const std::shared_ptr<T> room(block, block->take<T>(values.size()).data());
  values = RowVector<T>(values, RowAllocator<T>(room, values.size()));
}

}  // namespace

std::string StorageLimits::describe_full_directory() const {
  return directory + (is_tmpfs ? ", which is a tmpfs and keeps its files in memory; set TMPDIR to "
                                 "a directory on a disk"
                               : "; free some space or set TMPDIR to a larger disk");
}

// ── RowArena ──

/// Allocates whole pages from a few large mappings, which are anonymous or backed by files.
///
/// A separate mapping for each batch would get no huge pages, and by default Linux allows only
/// 65,530 mappings. The heap is no alternative, because it would not return the pages of a freed
/// batch to the system.
class RowArena : public std::enable_shared_from_this<RowArena> {
 public:
  explicit RowArena(StorageLimits limits) : limits_(std::move(limits)) {}
  ~RowArena() {
    for (const File& file : files_) {
      if (file.descriptor >= 0) close(file.descriptor);
    }
  }

  [[nodiscard]] const StorageLimits& limits() const { return limits_; }

  /// Counts a request for `bytes` of memory, and occasionally checks for contention.
  void poll_contention(std::size_t bytes) {
    if (!limits_.is_memory_contended || is_contended_) return;

    // A check reads several files, so it is made only about 64 times until the memory is full.
    constexpr std::uint64_t kMinIntervalBytes = 2 << 20;
    const std::uint64_t interval = std::max(kMinIntervalBytes, limits_.memory_bytes / 64);
    const bool is_due = requested_bytes_.fetch_add(bytes) % interval + bytes >= interval;
    if (is_due && limits_.is_memory_contended()) is_contended_ = true;
  }

  /// Returns true if any check has found contention. This lasts, and applies to all stores of the
  /// arena: rows that spilled during the shuffle must not return to memory in one large block.
  [[nodiscard]] bool is_contended() const { return is_contended_; }

  static std::shared_ptr<StoredBlock> allocate_on_heap(std::size_t bytes) {
    auto block = std::make_shared<StoredBlock>();
    block->owner_ = allocate_array(bytes);
    block->bytes_ = {static_cast<std::byte*>(block->owner_.get()), bytes};
    return block;
  }

  /// Allocates `bytes` bytes of anonymous memory. Throws std::bad_alloc.
  std::shared_ptr<StoredBlock> allocate_in_memory(std::size_t bytes, BlockKind kind) {
    bytes = round_up_to_pages(bytes);
    const std::lock_guard lock(mutex_);

    // Freeing a block would split the huge pages that it shares with the encoded rows, which stay.
    PageMapping& mapping = kind == BlockKind::kEncoded ? lasting_memory_ : transient_memory_;
    if (mapping.unused.size() < bytes) {
      mapping = map_pages(bytes, MAP_PRIVATE | MAP_ANONYMOUS, /*file=*/-1, /*offset=*/0);
      advise_pages(mapping.unused, MADV_HUGEPAGE);
    }
    return take_block(mapping, bytes);
  }

  /// Allocates a small block of entries within a *slab*, a larger block that is freed with its last
  /// part. Whole pages would multiply the memory for the rows of small files.
  std::shared_ptr<StoredBlock> allocate_in_slab(std::size_t bytes) {
    const std::lock_guard lock(slab_mutex_);
    std::shared_ptr<StoredBlock> slab = slab_.lock();
    if (!slab || slab->taken_bytes_ + StoredBlock::measure<std::byte>(bytes) > kSlabBytes) {
      slab = allocate_in_memory(kSlabBytes, BlockKind::kEntries);
      slab_ = slab;
    }

    auto block = std::make_shared<StoredBlock>();
    block->bytes_ = {static_cast<std::byte*>(slab->take_bytes(bytes)), bytes};
    block->owner_ = std::move(slab);
    return block;
  }

  /// Allocates `bytes` bytes at the end of the file for `kind`, which it creates on first use.
  /// Throws std::system_error if the file cannot grow.
  std::shared_ptr<StoredBlock> allocate_in_file(std::size_t bytes, BlockKind kind) {
    bytes = round_up_to_pages(bytes);
    const std::lock_guard lock(mutex_);
    const StorageCall call(limits_.directory);
    File& file = files_[static_cast<std::size_t>(kind)];
    if (file.descriptor < 0) file.descriptor = limits_.create_file();

    // Encoded rows reuse the disk space that is freed as their input is consumed, so only their
    // last page is allocated now. There are two exceptions. A DiskFullHandler must be notified of a
    // full disk while the block can still be placed in memory. And if the file system does not
    // support fallocate(), the C library emulates it by writing zeros, which must not happen while
    // other threads are writing rows.
    const auto last_byte = static_cast<off_t>(file.bytes + bytes - 1);
    const bool may_reserve_later = kind == BlockKind::kEncoded && !limits_.on_disk_full;
    const bool needs_reservations =
        may_reserve_later && fallocate(file.descriptor, /*mode=*/0, last_byte, 1) == 0;
    if (!needs_reservations) {
      reserve_disk_space(file.descriptor, file.bytes, bytes, /*new_bytes=*/bytes);
    }

    // The mappings grow with the file, so that their number stays small.
    if (file.mapping.unused.size() < bytes) {
      file.mapping =
          map_pages(std::max(bytes, file.bytes / 16), MAP_SHARED, file.descriptor, file.bytes);
    }

    std::shared_ptr<StoredBlock> block = take_block(file.mapping, bytes);
    block->file_ = file.descriptor;
    block->file_offset_ = file.bytes;
    block->needs_reservations_ = needs_reservations;
    block->disk_bytes_ = needs_reservations ? 0 : bytes;
    file.bytes += bytes;
    return block;
  }

  /// Gives a range of `file` real disk space, of which `new_bytes` count against the limit, or
  /// throws std::system_error. Writing to a mapped page on a full disk would raise SIGBUS.
  void reserve_disk_space(int file, std::size_t offset, std::size_t bytes, std::size_t new_bytes) {
    if (disk_bytes_ + new_bytes > limits_.file_bytes) throw make_disk_error(ENOSPC);
    const int error = posix_fallocate(file, static_cast<off_t>(offset), static_cast<off_t>(bytes));
    if (error != 0) throw make_disk_error(error);
    disk_bytes_ += new_bytes;
  }

  void note_freed_disk_space(std::uint64_t bytes) { disk_bytes_ -= bytes; }

 private:
  struct File {
    int descriptor = -1;
    std::size_t bytes = 0;
    PageMapping mapping{};
  };

  [[nodiscard]] std::system_error make_disk_error(int error) const {
    return {
        error, std::generic_category(),
        fmt::format("the rows do not fit in memory or in {}", limits_.describe_full_directory())};
  }

  std::shared_ptr<StoredBlock> take_block(PageMapping& mapping, std::size_t bytes) {
    auto block = std::make_shared<StoredBlock>();
    block->owner_ = mapping.owner;
    block->arena_ = shared_from_this();
    block->bytes_ = mapping.unused.first(bytes);
    mapping.unused = mapping.unused.subspan(bytes);
    return block;
  }

  const StorageLimits limits_;
  std::atomic<std::uint64_t> disk_bytes_{0};
  std::atomic<std::uint64_t> requested_bytes_{0};
  std::atomic<bool> is_contended_{false};

  std::mutex slab_mutex_;  ///< Guards `slab_`, and is locked before `mutex_`.
  std::weak_ptr<StoredBlock> slab_;

  std::mutex mutex_;  ///< Guards all members below.
  PageMapping transient_memory_;
  PageMapping lasting_memory_;
  std::array<File, 1 + static_cast<std::size_t>(BlockKind::kEncoded)> files_;
};

// ── StoredBlock ──

StoredBlock::~StoredBlock() {
  if (!arena_) return;
  advise_pages(bytes_, is_in_file() ? MADV_REMOVE : MADV_DONTNEED);
  arena_->note_freed_disk_space(disk_bytes_);
}

void* StoredBlock::take_bytes(std::size_t bytes) {
  // Even an empty array must be followed by zeros.
  alignas(kArrayPadding) static std::byte padding_of_empty_arrays[kArrayPadding];
  if (bytes == 0) return padding_of_empty_arrays;

  std::byte* const first = bytes_.data() + taken_bytes_;
  taken_bytes_ += measure<std::byte>(bytes);
  assert(taken_bytes_ <= bytes_.size());
  if (!arena_) std::memset(first + bytes, 0, kArrayPadding);  // New pages have only zeros.
  return first;
}

void StoredBlock::reserve(std::span<const std::byte> part) {
  if (!needs_reservations_ || part.empty()) return;

  // The kernel may cache a file in pieces of this size, and needs disk space for a whole piece.
  constexpr std::size_t kMarginBytes = 2 << 20;
  const auto offset = static_cast<std::size_t>(part.data() - bytes_.data());
  const std::size_t begin = offset - std::min(offset, kMarginBytes);
  const std::size_t end = std::min(offset + part.size() + kMarginBytes, bytes_.size());

  const StorageCall call(arena_->limits().directory);
  arena_->reserve_disk_space(file_, file_offset_ + begin, end - begin, part.size());
  disk_bytes_ += part.size();
}

void StoredBlock::prefetch(std::span<const std::byte> part) const {
  // One call reads no more than the disk's read-ahead, for which this is the kernel's default.
  constexpr std::size_t kBytesPerCall = 128 << 10;
  if (!is_in_file() || part.empty()) return;

  const auto offset = static_cast<std::size_t>(part.data() - bytes_.data());
  const std::size_t end = offset + part.size();
  for (std::size_t begin = round_down_to_pages(offset); begin < end; begin += kBytesPerCall) {
    advise_pages(bytes_.subspan(begin, std::min(kBytesPerCall, end - begin)), MADV_WILLNEED);
  }
}

// ── RowStore ──

RowStore::RowStore(StorageLimits limits)
    : arena_(std::make_shared<RowArena>(std::move(limits))),
      memory_bytes_(static_cast<double>(arena_->limits().memory_bytes)) {}

RowStore RowStore::share(double fraction) const {
  constexpr double kMinFraction = 0x1p-14;  // Even a single row needs room for its padding.
  return {arena_, std::max(fraction, kMinFraction) * memory_bytes_};
}

RowStore RowStore::limit_to(std::uint64_t bytes) const {
  return {arena_, std::min(memory_bytes_, static_cast<double>(bytes))};
}

const StorageLimits& RowStore::limits() const { return arena_->limits(); }

void RowStore::expect(std::uint64_t bytes) {
  if (limits().has_disk && static_cast<double>(bytes) > memory_bytes_) has_spilled_ = true;
}

void RowStore::extrapolate(double fraction) {
  // The first few batches are a poor sample, and cost little if they must be moved later.
  constexpr double kMinMemoryShare = 1.0 / 16;
  const auto bytes = static_cast<double>(allocated_bytes_);
  if (bytes < kMinMemoryShare * memory_bytes_) return;

  expected_bytes_ = static_cast<std::uint64_t>(bytes / fraction);
  if (bytes / fraction > kMaxPartialSpill * memory_bytes_) expect(expected_bytes_);
}

/// Counts `bytes` more bytes, and returns true if they belong into memory.
bool RowStore::claim_memory(std::size_t bytes) {
  const std::uint64_t total = allocated_bytes_.fetch_add(bytes) + bytes;
  if (!has_spilled_) arena_->poll_contention(bytes);
  if (static_cast<double>(total) > memory_bytes_ || arena_->is_contended()) has_spilled_ = true;
  return !has_spilled_;
}

/// Allocates from the heap while this store is small, and then from anonymous mappings.
std::shared_ptr<StoredBlock> RowStore::allocate_in_memory(std::size_t bytes, BlockKind kind) {
  constexpr std::uint64_t kMaxHeapBytes = 2 << 20;  // Fewer rows would not fill a huge page.
  if (allocated_bytes_ <= kMaxHeapBytes || bytes == 0) return RowArena::allocate_on_heap(bytes);
  if (kind == BlockKind::kEntries && bytes <= kMaxSlabPartBytes) {
    return arena_->allocate_in_slab(bytes);
  }
  return arena_->allocate_in_memory(bytes, kind);
}

/// Allocates in a file. If the disk is full, it uses memory instead, provided that the rows have
/// spilled only because of an estimate, or that there is a DiskFullHandler.
std::shared_ptr<StoredBlock> RowStore::spill(std::size_t bytes, BlockKind kind) {
  if (bytes == 0) return RowArena::allocate_on_heap(bytes);

  try {
    std::shared_ptr<StoredBlock> block = arena_->allocate_in_file(bytes, kind);
    if (limits().on_spill) limits().on_spill(allocated_bytes_, expected_bytes_);
    return block;
  } catch (const std::system_error& error) {
    if (limits().on_disk_full) {
      const bool may_keep_rows = limits().on_disk_full(error.code().message(), bytes);
      if (!may_keep_rows) is_overfull_ = true;
    } else if (static_cast<double>(allocated_bytes_) > memory_bytes_ || arena_->is_contended()) {
      throw;
    }
    is_disk_full_ = true;
  }
  return allocate_in_memory(bytes, kind);
}

std::shared_ptr<StoredBlock> RowStore::allocate(std::size_t bytes, BlockKind kind) {
  return claim_memory(bytes) ? allocate_in_memory(bytes, kind) : spill(bytes, kind);
}

void RowStore::keep(RowBatch& batch) {
  // In memory, one block serves for all arrays.
  const StoredBatchSize size(batch);
  const auto whole =
      claim_memory(size.total()) ? allocate_in_memory(size.total(), BlockKind::kEntries) : nullptr;
  const auto entries = whole ? whole : spill(size.entries, BlockKind::kEntries);
  const auto row_index = whole ? whole : spill(size.row_index, BlockKind::kRowIndex);
  const auto labels = whole ? whole : spill(size.labels, BlockKind::kLabels);

  batch.rows = copy_to_blocks(batch.rows, *entries, *row_index);
  if (batch.rows_as_predicted) {
    batch.rows_as_predicted = copy_to_blocks(*batch.rows_as_predicted, *entries, *row_index);
  }
  move_to_block(batch.hash, row_index);
  for_each_label_vector(batch, [&](auto& values) { move_to_block(values, labels); });
  batch.is_spilled = labels->is_in_file();
}

void RowStore::complete_spill(std::span<RowBatch> batches) {
  if (!limits().has_disk) return;
  expected_bytes_ = 0;  // All rows have been read, so the estimate is obsolete.

  const bool is_excess_small =
      static_cast<double>(allocated_bytes_) <= kMaxPartialSpill * memory_bytes_;
  if (is_excess_small && !arena_->is_contended()) return;
  for (RowBatch& batch : batches) {
    if (has_spilled_ && !is_disk_full_ && !batch.is_spilled) keep(batch);
  }
}

std::uint64_t count_resident_bytes(std::span<const RowBatch> batches) {
  std::uint64_t bytes = 0;
  for (const RowBatch& batch : batches) {
    bytes += batch.is_spilled ? 0 : StoredBatchSize(batch).total();
  }
  return bytes;
}

}  // namespace hogwild::sgd
