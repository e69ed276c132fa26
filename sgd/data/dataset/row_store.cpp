#include "sgd/data/dataset/row_store.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <mutex>
#include <span>

#include "sgd/data/io/storage_call.hpp"

namespace hogwild::sgd {

/// Allocates whole pages from a few large mappings, which are anonymous or backed by a file.
///
/// A separate mapping for each batch would get no huge pages, and by default Linux allows only
/// 65,530 mappings. The heap is no alternative, because it would not return the pages of a freed
/// batch to the system.
class RowStore::Arena {
 public:
  explicit Arena(StorageLimits limits) : limits_(std::move(limits)) {}
  ~Arena() {
    if (file_ >= 0) close(file_);
  }

  [[nodiscard]] const StorageLimits& limits() const { return limits_; }

  /// Allocates `bytes` bytes of anonymous memory. Throws std::bad_alloc.
  std::shared_ptr<void> allocate_in_memory(std::size_t bytes) {
    bytes = round_to_pages(bytes);
    const std::lock_guard lock(mutex_);
    if (memory_.unused.size() < bytes) {
      memory_ = map(bytes, MAP_PRIVATE | MAP_ANONYMOUS, /*file=*/-1, /*offset=*/0);
      advise_pages(memory_.unused, MADV_HUGEPAGE);
    }
    return memory_.take(bytes, MADV_DONTNEED);
  }

  /// Allocates `bytes` bytes at the end of the temporary file, which it creates on first use.
  /// Throws std::system_error if the file cannot grow.
  std::shared_ptr<void> allocate_in_file(std::size_t bytes) {
    bytes = round_to_pages(bytes);
    const std::lock_guard lock(mutex_);
    const StorageCall call(limits_.directory);
    if (file_ < 0) file_ = limits_.create_file();
    reserve_disk_space(bytes);

    if (disk_.unused.size() < bytes) {
      // The mappings grow with the file, so that their number stays small.
      disk_ = map(std::max(bytes, file_bytes_ / 16), MAP_SHARED, file_,
                  static_cast<off_t>(file_bytes_));
    }
    file_bytes_ += bytes;
    return disk_.take(bytes, MADV_REMOVE);
  }

 private:
  /// A mapping whose pages are handed out from the front.
  struct Mapping {
    std::shared_ptr<void> owner;
    std::span<std::byte> unused;

    /// Returns the next `bytes` bytes, which keep the mapping alive. After their last use, their
    /// pages are freed by madvise() with `release_advice`.
    std::shared_ptr<void> take(std::size_t bytes, int release_advice) {
      std::byte* const first = unused.data();
      unused = unused.subspan(bytes);
      auto release = [mapping = owner, bytes, release_advice](void* pages) {
        madvise(pages, bytes, release_advice);
      };
      return {first, std::move(release)};
    }
  };

  /// Extends the file by `bytes` bytes of real disk space, or throws std::system_error. Without
  /// this reservation, writing to a mapped page on a full disk would raise SIGBUS.
  void reserve_disk_space(std::size_t bytes) const {
    int error = ENOSPC;
    if (file_bytes_ + bytes <= limits_.file_bytes) {
      error = posix_fallocate(file_, static_cast<off_t>(file_bytes_), static_cast<off_t>(bytes));
    }
    if (error == 0) return;

    throw std::system_error(error, std::generic_category(),
                            fmt::format("the rows fit neither into {} MiB of memory nor into {}; "
                                        "free some space or set TMPDIR",
                                        limits_.memory_bytes >> 20U, limits_.directory));
  }

  static std::size_t round_to_pages(std::size_t bytes) {
    const auto page = static_cast<std::size_t>(getpagesize());
    return (bytes + page - 1) / page * page;
  }

  /// Maps at least `min_bytes` bytes; the other arguments go to mmap(). Throws std::bad_alloc.
  static Mapping map(std::size_t min_bytes, int flags, int file, off_t offset) {
    constexpr std::size_t kMinMappingBytes = 32 << 20;
    const std::size_t bytes = std::max(min_bytes, kMinMappingBytes);
    void* const pages = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, flags, file, offset);
    if (pages == MAP_FAILED) throw std::bad_alloc();
    return {.owner = {pages, [bytes](void* mapped) { munmap(mapped, bytes); }},
            .unused = {static_cast<std::byte*>(pages), bytes}};
  }

  const StorageLimits limits_;
  std::mutex mutex_;  ///< Guards all members below.
  Mapping memory_;
  Mapping disk_;
  int file_ = -1;
  std::size_t file_bytes_ = 0;
};

RowStore::RowStore(StorageLimits limits)
    : arena_(std::make_shared<Arena>(std::move(limits))),
      memory_bytes_(static_cast<double>(arena_->limits().memory_bytes)) {}

RowStore RowStore::share(double fraction) const { return {arena_, fraction * memory_bytes_}; }

RowStore RowStore::limit_to(std::uint64_t bytes) const {
  return {arena_, std::min(memory_bytes_, static_cast<double>(bytes))};
}

/// Allocates from the heap while this store is small, then from anonymous mappings, and beyond the
/// memory limit from the temporary file.
std::shared_ptr<void> RowStore::allocate_bytes(std::size_t bytes) {
  constexpr std::uint64_t kMaxHeapBytes = 2 << 20;  // Fewer rows would not fill a huge page.
  const std::uint64_t total = allocated_bytes_.fetch_add(bytes) + bytes;

  try {
    if (static_cast<double>(total) > memory_bytes_) return arena_->allocate_in_file(bytes);
  } catch (const std::system_error& error) {
    // The disk is full. With a handler, the rows go into memory despite the limit.
    const DiskFullHandler& on_disk_full = arena_->limits().on_disk_full;
    if (!on_disk_full) throw;
    const bool may_keep_rows = on_disk_full(error.code().message(), bytes);
    if (!may_keep_rows) is_overfull_ = true;
  }

  if (total > kMaxHeapBytes) return arena_->allocate_in_memory(bytes);
  return allocate_array(bytes);
}

RowMatrix RowStore::allocate(const RowShape& shape) {
  // One allocation holds the values, and for a sparse matrix then the features and the row starts.
  // Each array is padded by at least kArrayPadding bytes, to a multiple of that size.
  const auto pad = [](std::size_t bytes) { return (bytes / kArrayPadding + 2) * kArrayPadding; };
  const bool is_dense = shape.dense_columns > 0;
  const std::size_t entry_bytes = pad(shape.entries * sizeof(float));
  const std::size_t start_bytes = pad((shape.rows + 1) * sizeof(std::uint64_t));
  const std::shared_ptr<void> owner =
      allocate_bytes(is_dense ? entry_bytes : 2 * entry_bytes + start_bytes);

  // Returns the array of `count` elements at the byte `offset`, and clears its padding.
  const auto view = [&]<class T>(std::size_t offset, std::size_t count, T /*type*/) {
    T* const first = reinterpret_cast<T*>(static_cast<std::byte*>(owner.get()) + offset);
    std::memset(first + count, 0, kArrayPadding);
    return Array<T>::view({first, count}, owner);
  };

  Array<float> values = view(0, shape.entries, float{});
  if (is_dense) return RowMatrix::dense(shape.dense_columns, std::move(values), shape.entries);
  Array<std::uint32_t> features = view(entry_bytes, shape.entries, std::uint32_t{});
  Array<std::uint64_t> starts = view(2 * entry_bytes, shape.rows + 1, std::uint64_t{});
  return {std::move(starts), std::move(features), std::move(values)};
}

RowMatrix RowStore::copy(const RowMatrix& rows) {
  RowMatrix copy = allocate({rows.row_count(), rows.entry_count(), rows.dense_columns()});
  std::copy_n(rows.starts().data(), rows.starts().size(), copy.starts().data());
  std::copy_n(rows.all_features().data(), rows.all_features().size(), copy.all_features().data());
  std::copy_n(rows.all_values().data(), rows.entry_count(), copy.all_values().data());
  if (rows.is_dense()) copy.set_nonzero_count(rows.nonzero_count());
  return copy;
}

}  // namespace hogwild::sgd
