#include "sgd/base/array.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <new>

#if __has_include(<sanitizer/asan_interface.h>)
#include <sanitizer/asan_interface.h>
#endif

namespace hogwild::sgd {
namespace {

constexpr std::size_t kHugePage = std::size_t{1} << 21U;
constexpr std::size_t kCacheLine = 64;

/// Allocates `bytes` bytes, aligned to a cache line.
///
/// posix_memalign() is avoided here. It searches for a free block of the size plus the alignment,
/// but keeps only the size, and glibc does not merge such a small remainder with its neighbours. As
/// a result, a freed array is too small for the next array of the same size, and the heap can grow
/// with each batch.
std::shared_ptr<void> allocate_at_cache_line(std::size_t bytes) {
  std::size_t space = bytes + kCacheLine;
  void* memory = std::malloc(space);
  if (memory == nullptr) throw std::bad_alloc();

  const std::shared_ptr<void> owner(memory, [](void* unused) { std::free(unused); });
  void* const aligned = std::align(kCacheLine, bytes, memory, space);

#ifdef ASAN_POISON_MEMORY_REGION
  // AddressSanitizer must also report an access to the spare bytes on either side.
  ASAN_POISON_MEMORY_REGION(owner.get(), bytes + kCacheLine);
  ASAN_UNPOISON_MEMORY_REGION(aligned, bytes);
#endif
  return {owner, aligned};
}

/// Returns `bytes` bytes that start at a huge page.
std::shared_ptr<void> allocate_at_huge_page(std::size_t bytes) {
  void* memory = nullptr;
  if (posix_memalign(&memory, kHugePage, bytes) != 0) throw std::bad_alloc();

  // Only a hint: a kernel without huge pages rejects it, which costs nothing but speed.
  madvise(memory, bytes / kHugePage * kHugePage, MADV_HUGEPAGE);
  return {memory, [](void* unused) { std::free(unused); }};
}

}  // namespace

std::shared_ptr<void> allocate_array(std::size_t bytes) {
  if (bytes > static_cast<std::size_t>(-1) - kHugePage - kArrayPadding) throw std::bad_alloc();

  const auto allocate = bytes >= 2 * kHugePage ? allocate_at_huge_page : allocate_at_cache_line;
  std::shared_ptr<void> memory = allocate(bytes + kArrayPadding);
  std::memset(static_cast<char*>(memory.get()) + bytes, 0, kArrayPadding);
  return memory;
}

void request_huge_pages(std::span<const std::byte> bytes) {
  if (bytes.size() >= 2 * kHugePage) advise_pages(bytes, MADV_HUGEPAGE);
}

void advise_pages(std::span<const std::byte> bytes, int advice) {
  static const auto page = static_cast<std::uintptr_t>(sysconf(_SC_PAGESIZE));
  // madvise() requires an address at the start of a page.
  const auto begin = reinterpret_cast<std::uintptr_t>(bytes.data()) / page * page;
  const auto end = reinterpret_cast<std::uintptr_t>(bytes.data() + bytes.size());
  if (begin < end) madvise(reinterpret_cast<void*>(begin), end - begin, advice);
}

}  // namespace hogwild::sgd
