#include "sgd/base/array.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <new>

namespace hogwild::sgd {
namespace {

constexpr std::size_t kHugePage = std::size_t{1} << 21U;
constexpr std::size_t kCacheLine = 64;

}  // namespace

std::shared_ptr<void> allocate_array(std::size_t bytes) {
  const std::size_t alignment = bytes >= 2 * kHugePage ? kHugePage : kCacheLine;
  if (bytes > static_cast<std::size_t>(-1) - alignment - kArrayPadding) throw std::bad_alloc();

  void* memory = nullptr;
  if (posix_memalign(&memory, alignment, bytes + kArrayPadding) != 0) throw std::bad_alloc();

  // Only a hint: a kernel without huge pages rejects it, which costs nothing but speed.
  if (alignment == kHugePage) madvise(memory, bytes / kHugePage * kHugePage, MADV_HUGEPAGE);
  std::memset(static_cast<char*>(memory) + bytes, 0, kArrayPadding);
  return {memory, [](void* unused) { std::free(unused); }};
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
