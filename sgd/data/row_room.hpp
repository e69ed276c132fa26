#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <functional>
#include <span>
#include <type_traits>

#include "sgd/data/loading.hpp"
#include "sgd/data/sparse_rows.hpp"

namespace hogwild::sgd {

/// Makes a file without a name, open for reading and writing, for the caller to close. Throws
/// std::system_error.
using TempFileFactory = std::function<int()>;

/// Where rows are while they are read: in memory, and on disk what is too much for it.
struct SpillPolicy {
  std::uint64_t memory_bytes = std::uint64_t{1} << 62U;         ///< bytes that rows may take
  TempFileFactory create_file{};                                     ///< for all others
  std::uint64_t expected_bytes = 0;                             ///< bytes of all rows, if that is known
  std::uint64_t min_write_bytes = std::uint64_t{1} << 17U;  ///< bytes that are worth a write
  CorruptionHandler on_corruption{};  ///< for rows that are read only when they are used

  /// Returns `new_file` if rows of so many bytes do not fit into the memory, else nothing.
  [[nodiscard]] TempFileFactory factory_if_too_large(std::uint64_t bytes) const {
    return bytes > memory_bytes ? create_file : TempFileFactory();
  }
};

/// Writes all bytes at an offset of a file. Throws std::system_error, for example if the disk is
/// full.
void write_at(int file, std::uint64_t offset, std::span<const std::byte> bytes);

/// Rows without contents, which are written where `file` is mapped: at their places in a cache.
/// They keep the mapping alive, not the descriptor. Throws std::system_error if the disk has no
/// room for them, and std::bad_alloc.
[[nodiscard]] CsrMatrix allocate_rows_in_file(int file, std::uint64_t rows, std::uint64_t nonzeros);

/// The same in a `new_file` of their own; in memory if that is empty.
[[nodiscard]] CsrMatrix allocate_rows(std::uint64_t rows, std::uint64_t nonzeros,
                                  const TempFileFactory& create_file);

/// Memory that grows at its end without being copied: pages are moved to another address.
///
/// Owns its pages, which it gives back as soon as it is gone. Addresses are doubled freely, memory
/// comes in steps of up to 64 KiB: a page fault for each page would take longer than filling it.
/// Its beginning may wait in a file, if memory is short. Throws std::bad_alloc, and
/// std::system_error for what the disk does not take.
class SpillBuffer {
 public:
  SpillBuffer() = default;
  SpillBuffer(const SpillBuffer&) = delete;
  SpillBuffer& operator=(const SpillBuffer&) = delete;
  ~SpillBuffer() { clear(); }

  /// REQUIRES: `bytes` are not in this memory, and gather() was not called.
  void append(std::span<const std::byte> bytes) {
    if (bytes.empty()) return;
    if (resident_ + bytes.size() > populated_) grow(resident_ + bytes.size());
    std::memcpy(static_cast<char*>(data_) + resident_, bytes.data(), bytes.size());
    resident_ += bytes.size();
  }
  [[nodiscard]] std::size_t byte_count() const { return spilled_ + resident_; }
  /// Bytes that are in memory.
  [[nodiscard]] std::size_t resident_bytes() const { return resident_; }
  /// Moves all bytes to a file, which is made by `new_file` if there is none yet.
  void spill_to_file(const TempFileFactory& create_file);
  /// Makes all bytes readable at data(), those of a file by mapping it.
  void map_all();
  /// Brings what gather() has mapped back into memory: random access would take a seek for each
  /// page.
  void load_into_memory();
  /// Gives all of it back.
  void clear();
  /// Gives its pages to `room`, which has then no contents, and the rest back. Fresh pages would
  /// have to be zeroed. Throws std::bad_alloc, and `room` must not be used any more.
  void donate_pages(std::span<std::byte> destination);
  [[nodiscard]] const void* data() const { return data_; }

 private:
  void grow(std::size_t bytes);

  void* data_ = nullptr;
  std::size_t capacity_ = 0;   ///< bytes of addresses
  std::size_t populated_ = 0;  ///< bytes that have memory, or were to have it
  std::size_t resident_ = 0;
  std::size_t spilled_ = 0;  ///< bytes in the file, before those held
  int file_ = -1;          ///< owned
};

/// Plain values in such memory.
template <class T>
struct SpillArray : SpillBuffer {
  static_assert(std::is_trivially_copyable_v<T>);

  void append(std::span<const T> values) { SpillBuffer::append(std::as_bytes(values)); }
  [[nodiscard]] std::size_t size() const { return byte_count() / sizeof(T); }
  /// REQUIRES: if some were moved to a file, they have been gathered.
  [[nodiscard]] std::span<const T> span() const { return {static_cast<const T*>(data()), size()}; }
};

}  // namespace hogwild::sgd
