#include "sgd/data/dataset/spill.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <memory>
#include <new>
#include <string>
#include <system_error>
#include <utility>

namespace hogwild::sgd {
namespace {

[[noreturn]] void throw_disk_error(int error, std::uint64_t bytes) {
  throw std::system_error(error, std::generic_category(),
                          "rows take " + std::to_string(bytes >> 20U) + " MiB on disk");
}

}  // namespace

void write_at(int file, std::uint64_t offset, std::span<const std::byte> bytes) {
  while (!bytes.empty()) {
    const ssize_t written = pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) throw_disk_error(errno, offset + bytes.size());
    bytes = bytes.subspan(static_cast<std::size_t>(written));
    offset += static_cast<std::uint64_t>(written);
  }
}

RowMatrix allocate_rows_in_file(int file, const RowShape& shape) {
  const std::uint64_t starts = shape.is_dense() ? 0 : shape.rows + 1;
  const std::uint64_t features = shape.is_dense() ? 0 : shape.nonzeros;
  const std::uint64_t features_at = kCachePage + padded_section_bytes(8 * starts);
  const std::uint64_t values_at = features_at + padded_section_bytes(4 * features);
  const std::uint64_t bytes = values_at + padded_section_bytes(4 * shape.entry_count());
  // Reserve the disk space now: writing to a mapped page on a full disk would raise SIGBUS.
  if (const int error = posix_fallocate(file, 0, static_cast<off_t>(bytes)); error != 0) {
    throw_disk_error(error, bytes);
  }
  void* const memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  const std::shared_ptr<void> owner(memory, [bytes](void* mapped) { munmap(mapped, bytes); });
  const auto view = [&]<class T>(std::uint64_t offset, std::uint64_t count, T) {
    const auto* const first = reinterpret_cast<const T*>(static_cast<const char*>(memory) + offset);
    return Array<T>::view({first, count}, owner);
  };
  Array<float> values = view(values_at, shape.entry_count(), float{});
  if (shape.is_dense())
    return RowMatrix::dense(shape.dense_features, std::move(values), shape.nonzeros);
  return {view(kCachePage, starts, std::uint64_t{}), view(features_at, features, std::uint32_t{}),
          std::move(values)};
}

RowMatrix allocate_rows(const RowShape& shape, const TempFileFactory& create_file) {
  if (!create_file) {
    if (!shape.is_dense()) return {shape.rows, shape.nonzeros};
    return RowMatrix::dense(shape.dense_features, Array<float>(shape.entry_count()),
                            shape.nonzeros);
  }
  struct ScopedFile {
    int descriptor;
    ~ScopedFile() { close(descriptor); }
  };
  const ScopedFile file{create_file()};
  return allocate_rows_in_file(file.descriptor, shape);
}

RowMatrix copy_rows(const RowMatrix& rows, const TempFileFactory& create_file) {
  RowMatrix copy =
      allocate_rows(RowShape::like(rows, rows.row_count(), rows.nonzero_count()), create_file);
  copy.copy_rows(rows, 0, rows.row_count(), 0, 0);
  return copy;
}

void SpillBuffer::grow(std::size_t bytes) {
  constexpr std::size_t kMinCapacity = std::size_t{1} << 20U;
  constexpr std::size_t kMaxStep = std::size_t{1} << 16U;  // a multiple of any page size
  if (bytes > static_cast<std::size_t>(-1) / 4) throw std::bad_alloc();
  if (constexpr std::size_t kMaxSmall = 8192; capacity_ == 0 && bytes <= kMaxSmall) {
    small_.resize(populated_ = std::bit_ceil(bytes));
    data_ = small_.data();
    return;
  }
  const auto page = static_cast<std::size_t>(getpagesize());
  const std::size_t step = std::min(std::max(std::bit_ceil(bytes), page), kMaxStep);
  const std::size_t wanted = (bytes + step - 1) / step * step;
  if (wanted > capacity_) {
    const std::size_t capacity = std::max({wanted, 2 * capacity_, kMinCapacity});
    void* const moved = capacity_ == 0 ? mmap(nullptr, capacity, PROT_READ | PROT_WRITE,
                                              MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)
                                       : mremap(data_, capacity_, capacity, MREMAP_MAYMOVE);
    if (moved == MAP_FAILED) throw std::bad_alloc();
    if (capacity_ == 0) {
      std::copy_n(small_.data(), resident_, static_cast<std::byte*>(moved));
      small_ = std::vector<std::byte>();
      populated_ = 0;
    }
    data_ = moved;
    capacity_ = capacity;
  }
  // Only a hint: kernels before Linux 5.14 reject it and fault the pages in one by one.
  madvise(static_cast<char*>(data_) + populated_, wanted - populated_, MADV_POPULATE_WRITE);
  populated_ = wanted;
}

void SpillBuffer::spill_to_file(const TempFileFactory& create_file) {
  if (resident_ == 0) return;
  if (file_ < 0) file_ = create_file();
  write_at(file_, spilled_, {static_cast<const std::byte*>(data_), resident_});
  spilled_ += std::exchange(resident_, 0);
  if (capacity_ > 0) munmap(data_, std::exchange(capacity_, 0));
  data_ = nullptr;
  populated_ = 0;
}

void SpillBuffer::map_all() {
  if (file_ < 0) return;
  spill_to_file({});
  void* const mapped = mmap(nullptr, spilled_, PROT_READ, MAP_SHARED, file_, 0);
  if (mapped == MAP_FAILED) throw std::bad_alloc();
  data_ = mapped;
  capacity_ = spilled_;
}

void SpillBuffer::load_into_memory() {
  if (file_ < 0) return;
  const int file = std::exchange(file_, -1);
  const std::size_t bytes = spilled_;
  clear();
  grow(bytes);
  while (resident_ < bytes) {
    const ssize_t got = pread(file, static_cast<char*>(data_) + resident_, bytes - resident_,
                              static_cast<off_t>(resident_));
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) {
      close(file);
      throw std::system_error(got < 0 ? errno : EIO, std::generic_category(),
                              "cannot read rows back from a temporary file");
    }
    resident_ += static_cast<std::size_t>(got);
  }
  close(file);
}

void SpillBuffer::clear() {
  if (capacity_ > 0) munmap(data_, capacity_);
  if (file_ >= 0) close(file_);
  small_ = std::vector<std::byte>();
  data_ = nullptr;
  capacity_ = populated_ = resident_ = spilled_ = 0;
  file_ = -1;
}

void SpillBuffer::donate_pages(std::span<std::byte> destination) {
  const auto page = static_cast<std::uintptr_t>(getpagesize());
  const auto begin = reinterpret_cast<std::uintptr_t>(destination.data());
  const std::uintptr_t first = (begin + page - 1) / page * page;
  const std::uintptr_t last =
      std::min((begin + destination.size()) / page * page, first + populated_);
  if (capacity_ > 0 && first < last) {
    const std::size_t size = last - first;
    if (mremap(data_, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, first) == MAP_FAILED) {
      throw std::bad_alloc();
    }
    data_ = static_cast<char*>(data_) + size;  // the destination now owns these pages
    capacity_ -= size;
  }
  clear();
}

}  // namespace hogwild::sgd
