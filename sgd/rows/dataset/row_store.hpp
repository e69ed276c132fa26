#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// A callback that creates an anonymous temporary file and returns its descriptor, open for reading
/// and writing. The caller closes it. It throws std::system_error on failure.
using TempFileFactory = std::function<int()>;

/// A callback invoked when `bytes` bytes of rows are placed in memory because they could not be
/// written to a temporary file. `reason` is the system error message. Returns true if the rows may
/// stay in memory, and false if they must be dropped after use. May be called from any thread.
using DiskFullHandler = std::function<bool(const std::string& reason, std::uint64_t bytes)>;

/// A callback invoked for each allocation in a temporary file. `stored_bytes` is the store's
/// current size, and `expected_bytes` is its estimated final size, or 0 if unknown. The callback
/// may be called from any thread, and may throw an exception to reject the rows.
using SpillHandler = std::function<void(std::uint64_t stored_bytes, std::uint64_t expected_bytes)>;

/// The memory and the disk space that a RowStore may use. By default, all rows stay in memory.
struct StorageLimits {
  std::uint64_t memory_bytes = UINT64_MAX;
  std::uint64_t file_bytes = UINT64_MAX;
  /// False if temporary files cannot be created or are backed by memory. In that case, rows are
  /// spilled only as a last resort.
  bool has_disk = true;
  /// True if the temporary files are on a tmpfs, which stores them in memory.
  bool is_tmpfs = false;
  /// Creates the temporary files. It must be set if the rows can exceed `memory_bytes`.
  TempFileFactory create_file{};
  /// The directory that holds the temporary files. Used in error messages.
  std::string directory{};
  /// Called when the disk is full. If no handler is set, std::system_error is thrown instead.
  DiskFullHandler on_disk_full{};
  SpillHandler on_spill{};  ///< An optional callback for each allocation in a file.
  /// Returns true if other processes need the memory, so that rows should spill before they reach
  /// `memory_bytes`. May be empty, and may be called from any thread.
  std::function<bool()> is_memory_contended{};

  /// Returns the last part of an out-of-space error message: `directory`, followed by advice.
  [[nodiscard]] std::string describe_full_directory() const;
};

/// The type of data in a StoredBlock. Each kind is stored in a separate file, because otherwise the
/// kernel's read-ahead would make a pass over the labels read most of the entries too.
enum class BlockKind : std::uint8_t {
  kEntries,
  kRowIndex,  ///< Row offsets and row hashes.
  kLabels,
  kScratch,
  /// Encoded rows. Their disk space is allocated as the block is filled; see
  /// StoredBlock::reserve().
  kEncoded,
};

class RowArena;

/// A region of memory or of a mapped file, used to allocate arrays. The space is released when the
/// last of these arrays is destroyed.
///
/// Thread safety: calls to take() must not overlap. Any thread may call the other methods.
class StoredBlock : public std::enable_shared_from_this<StoredBlock> {
 public:
  StoredBlock() = default;
  StoredBlock(const StoredBlock&) = delete;
  ~StoredBlock();

  /// Returns the number of bytes consumed by take<T>(count), including the Array's padding.
  template <class T>
  [[nodiscard]] static constexpr std::size_t measure(std::size_t count) {
    return count == 0 ? 0 : (count * sizeof(T) / kArrayPadding + 2) * kArrayPadding;
  }
  /// Returns the next `count` uninitialized elements. REQUIRES: the block has room for them.
  template <class T>
  [[nodiscard]] Array<T> take(std::size_t count) {
    return Array<T>::view({static_cast<T*>(take_bytes(count * sizeof(T))), count},
                          shared_from_this());
  }

  [[nodiscard]] bool is_in_file() const { return file_ >= 0; }
  /// Reserves disk space for `part` of a BlockKind::kEncoded block. Must be called before writing
  /// to `part`. Throws std::system_error if the disk is full.
  void reserve(std::span<const std::byte> part);
  /// Starts reading `part` from disk, without triggering the kernel's read-ahead beyond it.
  void prefetch(std::span<const std::byte> part) const;

 private:
  friend class RowArena;

  [[nodiscard]] void* take_bytes(std::size_t bytes);

  std::shared_ptr<void> owner_;  ///< Keeps `bytes_` allocated or mapped.
  /// The arena that the block came from, or null if the block is on the heap.
  std::shared_ptr<RowArena> arena_;
  std::span<std::byte> bytes_;
  std::size_t taken_bytes_ = 0;
  int file_ = -1;
  std::size_t file_offset_ = 0;
  bool needs_reservations_ = false;
  std::atomic<std::uint64_t> disk_bytes_{0};  ///< Disk space reserved so far.
};

/// Allocates storage for rows and all other per-row data. Rows stay in memory until their actual or
/// expected size exceeds a limit, or until other processes need the memory. At that point the store
/// *spills*: all later allocations use memory-mapped temporary files that no other process can
/// modify. Blocks may outlive the store.
///
/// Thread safety: all members may be called concurrently.
class RowStore {
 public:
  explicit RowStore(StorageLimits limits = {});

  /// Returns an empty store that shares this store's files and may use the given `fraction` of this
  /// store's memory limit.
  [[nodiscard]] RowStore share(double fraction) const;
  /// Returns an empty store that shares this store's files and may use up to `bytes` of its memory.
  [[nodiscard]] RowStore limit_to(std::uint64_t bytes) const;
  /// Returns the limits of the original store, before any share() or limit_to().
  [[nodiscard]] const StorageLimits& limits() const;

  /// Declares that the total size will be about `bytes`. If that exceeds the memory limit, the
  /// store spills immediately.
  void expect(std::uint64_t bytes);
  /// Estimates the total size, and spills immediately if that is far above the memory limit.
  /// `fraction` is the fraction of all rows that have been stored so far. The estimate is also
  /// passed to the SpillHandler.
  void extrapolate(double fraction);

  /// Returns an uninitialized block. Throws std::bad_alloc, or std::system_error on a full disk.
  [[nodiscard]] std::shared_ptr<StoredBlock> allocate(std::size_t bytes, BlockKind kind);
  /// Returns an uninitialized array in a dedicated block. Throws the same exceptions as allocate().
  template <class T>
  [[nodiscard]] Array<T> allocate_array(std::size_t count, BlockKind kind) {
    return allocate(StoredBlock::measure<T>(count), kind)->template take<T>(count);
  }
  /// Moves all arrays of `batch` into this store. Throws the same exceptions as allocate().
  void keep(RowBatch& batch);
  /// If this store is far above its memory limit, or other processes need the memory, moves any
  /// `batches` that are still in memory to the temporary files. That frees memory for the page
  /// cache. Throws the same exceptions as allocate().
  void complete_spill(std::span<RowBatch> batches);

  /// Returns true if there was no room for some rows either in memory or on disk; see
  /// DiskFullHandler.
  [[nodiscard]] bool is_overfull() const { return is_overfull_; }

 private:
  RowStore(std::shared_ptr<RowArena> arena, double memory_bytes)
      : arena_(std::move(arena)), memory_bytes_(memory_bytes) {}
  [[nodiscard]] bool claim_memory(std::size_t bytes);
  [[nodiscard]] std::shared_ptr<StoredBlock> allocate_in_memory(std::size_t bytes, BlockKind kind);
  [[nodiscard]] std::shared_ptr<StoredBlock> spill(std::size_t bytes, BlockKind kind);

  std::shared_ptr<RowArena> arena_;
  double memory_bytes_;
  std::atomic<std::uint64_t> allocated_bytes_{0};
  std::atomic<std::uint64_t> expected_bytes_{0};
  std::atomic<bool> has_spilled_{false};
  std::atomic<bool> is_disk_full_{false};
  std::atomic<bool> is_overfull_{false};
};

/// Returns the number of bytes of memory that destroying `batches` would free. The batches must
/// have been stored with RowStore::keep().
[[nodiscard]] std::uint64_t count_resident_bytes(std::span<const RowBatch> batches);

}  // namespace hogwild::sgd
