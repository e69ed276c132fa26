#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <span>
#include <string>
#include <type_traits>
#include <vector>

#include "sgd/base/error.hpp"
#include "sgd/data/dataset/row_matrix.hpp"

namespace hogwild::sgd {

/// A callback that creates an anonymous temporary file and returns its descriptor, open for reading
/// and writing. The caller closes it. It throws std::system_error on failure.
using TempFileFactory = std::function<int()>;

/// A callback for a lazily loaded segment of `bytes` bytes that is in memory, because no temporary
/// file could take it. `reason` is the system's error. It returns true if the segment may stay in
/// memory, and false if it must be dropped after use. It may be called from any thread.
using DiskFullHandler = std::function<bool(const std::string& reason, std::uint64_t bytes)>;

/// Limits the memory that rows may use during loading. Rows beyond the limit go to temporary files.
struct SpillPolicy {
  /// The limit; unlimited by default.
  std::uint64_t memory_bytes = std::uint64_t{1} << 62U;
  TempFileFactory create_file{};     ///< needed if the limit can be exceeded
  std::uint64_t expected_bytes = 0;  ///< estimated size of all rows; 0 if unknown
  /// The minimum size of a write to a temporary file. Smaller writes are deferred.
  std::uint64_t min_write_bytes = std::uint64_t{1} << 17U;
  CorruptionHandler on_corruption{};  ///< called if lazily loaded rows are corrupt
  DiskFullHandler on_disk_full{};     ///< if empty, a full disk is passed to `on_corruption`

  /// Returns `create_file` if `bytes` exceeds the memory limit, and an empty function otherwise.
  /// The result is meant for allocate_rows().
  [[nodiscard]] TempFileFactory factory_if_too_large(std::uint64_t bytes) const {
    return bytes > memory_bytes ? create_file : TempFileFactory();
  }
};

/// Writes all of `bytes` at `offset` in the open `file`. Throws std::system_error on failure, for
/// example if the disk is full.
void write_at(int file, std::uint64_t offset, std::span<const std::byte> bytes);

/// The alignment of each array in a row file or cache, in bytes. The first page is for the header.
inline constexpr std::size_t kCachePage = 4096;
/// The minimum number of zero bytes after each array, so that SIMD loads may run past its end.
inline constexpr std::size_t kCachePadding = 64;
/// Returns the file space that an array of `bytes` bytes takes, with its padding and alignment.
[[nodiscard]] constexpr std::uint64_t padded_section_bytes(std::uint64_t bytes) {
  return (bytes + kCachePadding + kCachePage - 1) / kCachePage * kCachePage;
}

/// Allocates an uninitialized RowMatrix in a writable mapping of `file`. The arrays lie at the
/// offsets that the cache format uses, so complete_cache() can later turn the file into a cache.
/// The caller may close `file` afterwards. Throws std::system_error if the disk is full, and
/// std::bad_alloc if the mapping fails.
[[nodiscard]] RowMatrix allocate_rows_in_file(int file, const RowShape& shape);

/// Allocates an uninitialized RowMatrix: on the heap if `create_file` is empty, and otherwise in a
/// new memory-mapped temporary file. Throws std::bad_alloc or std::system_error.
[[nodiscard]] RowMatrix allocate_rows(const RowShape& shape, const TempFileFactory& create_file);
/// Returns a copy of `rows`, which is allocated as by allocate_rows().
[[nodiscard]] RowMatrix copy_rows(const RowMatrix& rows, const TempFileFactory& create_file);

/// An append-only byte buffer that grows without copying and can spill to a temporary file.
///
/// It grows with mremap(), and returns its pages to the kernel when it is cleared or destroyed. The
/// address range doubles, but pages are populated only up to 64 KiB at a time; faulting them in one
/// by one would take longer than filling them. Throws std::bad_alloc, or std::system_error on I/O
/// errors. Thread safety: not thread-safe.
class SpillBuffer {
 public:
  SpillBuffer() = default;
  SpillBuffer(const SpillBuffer&) = delete;
  SpillBuffer& operator=(const SpillBuffer&) = delete;
  ~SpillBuffer() { clear(); }

  /// Appends `bytes`. REQUIRES: `bytes` is not part of this buffer, and map_all() was not called.
  void append(std::span<const std::byte> bytes) {
    if (bytes.empty()) return;
    if (resident_ + bytes.size() > populated_) grow(resident_ + bytes.size());
    std::memcpy(static_cast<char*>(data_) + resident_, bytes.data(), bytes.size());
    resident_ += bytes.size();
  }
  /// Returns the total size in bytes, in memory and on disk.
  [[nodiscard]] std::size_t byte_count() const { return spilled_ + resident_; }
  /// Returns the number of bytes that are in memory rather than spilled.
  [[nodiscard]] std::size_t resident_bytes() const { return resident_; }
  /// Moves all resident bytes to the spill file, which `create_file` creates on first use.
  void spill_to_file(const TempFileFactory& create_file);
  /// Makes the whole contents readable at data(). If any were spilled, it maps the spill file.
  void map_all();
  /// Reads spilled contents back into memory, because random access to the mapped file would cost a
  /// disk seek per page. REQUIRES: map_all() was called.
  void load_into_memory();
  /// Empties the buffer, and releases its memory and its spill file.
  void clear();
  /// Clears the buffer and remaps its pages into `destination`, whose contents become undefined.
  /// This saves the kernel from zeroing fresh pages there. If it throws std::bad_alloc,
  /// `destination` must not be accessed again.
  void donate_pages(std::span<std::byte> destination);
  /// Returns the start of the contents. REQUIRES: map_all() was called if any bytes were spilled.
  [[nodiscard]] const void* data() const { return data_; }

 private:
  void grow(std::size_t bytes);

  std::vector<std::byte> small_;  ///< holds the first few KiB, which are not worth system calls
  void* data_ = nullptr;
  std::size_t capacity_ = 0;   ///< size of the mapped address range in bytes
  std::size_t populated_ = 0;  ///< bytes for which pages were requested
  std::size_t resident_ = 0;
  std::size_t spilled_ = 0;  ///< bytes in the file; they precede the resident bytes
  int file_ = -1;            ///< the owned spill file, or -1
};

/// An append-only array of trivial values that can spill to disk; a typed SpillBuffer.
template <class T>
struct SpillArray : SpillBuffer {
  static_assert(std::is_trivially_copyable_v<T>);

  void append(std::span<const T> values) { SpillBuffer::append(std::as_bytes(values)); }
  /// Returns the number of elements, in memory and on disk.
  [[nodiscard]] std::size_t size() const { return byte_count() / sizeof(T); }
  /// Returns all elements. REQUIRES: map_all() was called if any elements were spilled.
  [[nodiscard]] std::span<const T> span() const { return {static_cast<const T*>(data()), size()}; }
};

}  // namespace hogwild::sgd
