#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "sgd/data/dataset/row_batch.hpp"

namespace hogwild::sgd {

/// A callback that creates an anonymous temporary file and returns its descriptor, open for reading
/// and writing. The caller closes it. It throws std::system_error on failure.
using TempFileFactory = std::function<int()>;

/// A callback for `bytes` bytes of rows that go into memory, because no temporary file could take
/// them. `reason` is the system's error. It returns true if the rows may stay in memory, and false
/// if they must be dropped after use. It may be called from any thread.
using DiskFullHandler = std::function<bool(const std::string& reason, std::uint64_t bytes)>;

/// A callback for each allocation in a temporary file. The store has taken `stored_bytes` so far,
/// and will probably take `expected_bytes` in all, which is 0 if unknown. The callback may be
/// called from any thread, and may throw to refuse the rows.
using SpillHandler = std::function<void(std::uint64_t stored_bytes, std::uint64_t expected_bytes)>;

/// The memory and the disk space that a RowStore may use. By default, all rows stay in memory.
struct StorageLimits {
  std::uint64_t memory_bytes = UINT64_MAX;
  std::uint64_t file_bytes = UINT64_MAX;
  /// False if files cannot be created, or take memory too. Only rows that must go there then do.
  bool has_disk = true;
  bool is_tmpfs = false;           ///< True if the files take memory.
  TempFileFactory create_file{};   ///< Needed if `memory_bytes` can be exceeded.
  std::string directory{};         ///< Where `create_file` creates its files, for messages.
  DiskFullHandler on_disk_full{};  ///< If empty, a full disk throws std::system_error.
  SpillHandler on_spill{};         ///< May be empty.
  /// Returns true if other processes need the memory, so that rows should spill before they reach
  /// `memory_bytes`. May be empty, and may be called from any thread.
  std::function<bool()> is_memory_contended{};

  /// Returns the end of an error message about a lack of space: `directory`, and what to do.
  [[nodiscard]] std::string describe_full_directory() const;
};

/// Says what a StoredBlock holds. Each kind has a file of its own, because the kernel reads ahead:
/// a pass over the labels would otherwise read most of the entries too.
enum class BlockKind : std::uint8_t {
  kEntries,
  kRowIndex,  ///< The offsets and the hashes of rows.
  kLabels,
  kScratch,
  kEncoded,  ///< Takes disk space only as it is filled; see StoredBlock::reserve().
};

class RowArena;

/// A range of memory or of a mapped file, from which arrays are cut. Its space returns to the
/// system with the last of these arrays.
///
/// Thread safety: calls of take() must not overlap. Any thread may call the other members.
class StoredBlock : public std::enable_shared_from_this<StoredBlock> {
 public:
  StoredBlock() = default;
  StoredBlock(const StoredBlock&) = delete;
  ~StoredBlock();

  /// Returns the bytes that take<T>(count) uses up, including the padding of an Array.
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
  /// Claims the disk space for `part` of a BlockKind::kEncoded, which must precede any write to it.
  /// Throws std::system_error on a full disk.
  void reserve(std::span<const std::byte> part);
  /// Starts to read `part` from the disk, without the kernel's read-ahead beyond it.
  void prefetch(std::span<const std::byte> part) const;

 private:
  friend class RowArena;

  [[nodiscard]] void* take_bytes(std::size_t bytes);

  std::shared_ptr<void> owner_;      ///< Keeps `bytes_` allocated or mapped.
  std::shared_ptr<RowArena> arena_;  ///< Null for a block on the heap.
  std::span<std::byte> bytes_;
  std::size_t taken_bytes_ = 0;
  int file_ = -1;
  std::size_t file_offset_ = 0;
  bool needs_reservations_ = false;
  std::atomic<std::uint64_t> disk_bytes_{0};  ///< Reserved so far.
};

/// Decides where rows are kept, with everything that exists once per row. They stay in memory until
/// they exceed a limit, are expected to, or other processes need the memory. The store has then
/// *spilled*, and uses only mapped temporary files that no other process can change. Its blocks may
/// outlive it.
///
/// Thread safety: all members may be called concurrently.
class RowStore {
 public:
  explicit RowStore(StorageLimits limits = {});

  /// Returns an empty store that shares the files of this store, and has `fraction` of its memory.
  [[nodiscard]] RowStore share(double fraction) const;
  /// Returns an empty store that shares the files of this store,
  /// and has at most `bytes` of its memory.
  [[nodiscard]] RowStore limit_to(std::uint64_t bytes) const;
  /// Returns the limits with which the first of these stores was created.
  [[nodiscard]] const StorageLimits& limits() const;

  /// Declares that this store will take about `bytes` in all. It spills at once if they do not fit.
  void expect(std::uint64_t bytes);
  /// Calls expect(), given that the rows so far are the `fraction` of all rows. The SpillHandler
  /// learns of this estimate.
  void extrapolate(double fraction);

  /// Returns an uninitialized block. Throws std::bad_alloc, or std::system_error on a full disk.
  [[nodiscard]] std::shared_ptr<StoredBlock> allocate(std::size_t bytes, BlockKind kind);
  /// Returns an uninitialized array in a block of its own. Throws like allocate().
  template <class T>
  [[nodiscard]] Array<T> allocate_array(std::size_t count, BlockKind kind) {
    return allocate(StoredBlock::measure<T>(count), kind)->template take<T>(count);
  }
  /// Moves all arrays of `batch` into this store. Throws like allocate().
  void keep(RowBatch& batch);
  /// If this store has spilled, moves those of its `batches` to the files that were kept earlier.
  /// Their memory serves better for the model and as a cache. Throws like allocate().
  void complete_spill(std::span<RowBatch> batches);

  /// Returns true if some of its rows fit neither into memory nor on disk; see DiskFullHandler.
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

/// Returns the memory that is freed with `batches`, which a RowStore has kept.
[[nodiscard]] std::uint64_t count_resident_bytes(std::span<const RowBatch> batches);

}  // namespace hogwild::sgd
