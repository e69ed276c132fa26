#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>

#include "sgd/data/sparse_rows.hpp"

namespace hogwild::sgd {

/// Makes a file without a name, open for reading and writing, for the caller to close. Throws
/// std::system_error.
using NewFile = std::function<int()>;

/// Where rows are while they are read: in memory, and on disk what is too much for it.
struct RowRoom {
  std::uint64_t memory = std::uint64_t{1} << 62U;         ///< bytes that rows may take
  NewFile new_file{};                                     ///< for all others
  std::uint64_t expected = 0;                             ///< bytes of all rows, if that is known
  std::uint64_t least_written = std::uint64_t{1} << 17U;  ///< bytes that are worth a write

  /// Returns `new_file` if rows of so many bytes do not fit into the memory, else nothing.
  [[nodiscard]] NewFile file_for(std::uint64_t bytes) const {
    return bytes > memory ? new_file : NewFile();
  }
};

/// Writes all bytes at an offset of a file. Throws std::system_error, for example if the disk is
/// full.
void write_at(int file, std::uint64_t offset, std::span<const std::byte> bytes);

/// Rows without contents, which are written where `file` is mapped: at their places in a cache.
/// They keep the mapping alive, not the descriptor. Throws std::system_error if the disk has no
/// room for them, and std::bad_alloc.
[[nodiscard]] SparseRows rows_in_file(int file, std::uint64_t rows, std::uint64_t nonzeros);

/// The same in a `new_file` of their own; in memory if that is empty.
[[nodiscard]] SparseRows new_rows(std::uint64_t rows, std::uint64_t nonzeros,
                                  const NewFile& new_file);

}  // namespace hogwild::sgd
