#include "sgd/data/row_room.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <memory>
#include <new>
#include <string>
#include <system_error>

#include "sgd/data/cache_layout.hpp"

namespace hogwild::sgd {
namespace {

[[noreturn]] void refuse(int error, std::uint64_t bytes) {
  throw std::system_error(error, std::generic_category(),
                          "rows take " + std::to_string(bytes >> 20U) + " MiB on disk");
}

}  // namespace

void write_at(int file, std::uint64_t offset, std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t written = pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) refuse(errno, offset + bytes.size());
    bytes = bytes.subspan(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
}

SparseRows rows_in_file(int file, std::uint64_t rows, std::uint64_t nonzeros) {
  const CacheLayout layout = CacheLayout::of({.rows = rows, .nonzeros = nonzeros}).value();
  const std::uint64_t bytes = layout[CacheSection::kFeatures].offset;
  // Writing to a mapped page that has no room on disk would end the process.
  if (const int error = posix_fallocate(file, 0, static_cast<off_t>(bytes)); error != 0) {
    refuse(error, bytes);
  }
  void* const memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  const std::shared_ptr<void> owner(memory, [bytes](void* mapped) { munmap(mapped, bytes); });
  return layout.rows_in(static_cast<const char*>(memory), owner);
}

SparseRows new_rows(std::uint64_t rows, std::uint64_t nonzeros, const NewFile& new_file) {
  if (!new_file) return {rows, nonzeros};
  struct OwnFile {
    int descriptor;
    ~OwnFile() { close(descriptor); }
  };
  const OwnFile file{new_file()};
  return rows_in_file(file.descriptor, rows, nonzeros);
}

}  // namespace hogwild::sgd
