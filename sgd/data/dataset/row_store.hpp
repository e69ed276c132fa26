#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "sgd/data/dataset/row_matrix.hpp"

namespace hogwild::sgd {

/// A callback that creates an anonymous temporary file and returns its descriptor, open for reading
/// and writing. The caller closes it. It throws std::system_error on failure.
using TempFileFactory = std::function<int()>;

/// A callback for `bytes` bytes of rows that go into memory, because no temporary file could take
/// them. `reason` is the system's error. It returns true if the rows may stay in memory, and false
/// if they must be dropped after use. It may be called from any thread.
using DiskFullHandler = std::function<bool(const std::string& reason, std::uint64_t bytes)>;

/// The memory and the disk space that a RowStore may use. By default, all rows stay in memory.
struct StorageLimits {
  std::uint64_t memory_bytes = UINT64_MAX;
  std::uint64_t file_bytes = UINT64_MAX;
  TempFileFactory create_file{};   ///< Needed if `memory_bytes` can be exceeded.
  std::string directory{};         ///< Where `create_file` creates its files, for messages.
  DiskFullHandler on_disk_full{};  ///< If empty, a full disk throws std::system_error.
};

/// Decides where rows are kept: in memory up to a limit, and the rest in a mapped temporary file
/// that no other process can change. Its matrices may outlive it, and return their space to the
/// system when they are destroyed.
///
/// Thread safety: all members may be called concurrently.
class RowStore {
 public:
  explicit RowStore(StorageLimits limits = {});

  /// Returns an empty store that shares the file of this store, and has `fraction` of its memory.
  [[nodiscard]] RowStore share(double fraction) const;
  /// Returns an empty store that shares the file of this store,
  /// and has at most `bytes` of its memory.
  [[nodiscard]] RowStore limit_to(std::uint64_t bytes) const;

  /// Returns an uninitialized matrix. Throws std::bad_alloc, or std::system_error on a full disk.
  [[nodiscard]] RowMatrix allocate(const RowShape& shape);
  /// Returns a copy of `rows`, which is allocated as by allocate().
  [[nodiscard]] RowMatrix copy(const RowMatrix& rows);
  /// Returns true if some of its rows fit neither into memory nor on disk; see DiskFullHandler.
  [[nodiscard]] bool is_overfull() const { return is_overfull_; }

 private:
  class Arena;

  RowStore(std::shared_ptr<Arena> arena, double memory_bytes)
      : arena_(std::move(arena)), memory_bytes_(memory_bytes) {}
  [[nodiscard]] std::shared_ptr<void> allocate_bytes(std::size_t bytes);

  std::shared_ptr<Arena> arena_;
  double memory_bytes_;
  std::atomic<std::uint64_t> allocated_bytes_{0};
  std::atomic<bool> is_overfull_{false};
};

}  // namespace hogwild::sgd
