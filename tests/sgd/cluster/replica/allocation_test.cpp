// Checks that handling a datagram does not allocate memory. This test program replaces operator new
// to count allocations.

#include <atomic>
#include <boost/test/unit_test.hpp>
#include <cstdlib>
#include <new>

#include "sgd/cluster/replica/replica.hpp"

namespace {

std::atomic<std::uint64_t> allocations = 0;
std::atomic<std::uint64_t> allocated_bytes = 0;

void* allocate(std::size_t size, std::size_t alignment) {
  ++allocations;
  allocated_bytes += size;
  const std::size_t rounded = (size + alignment - 1) / alignment * alignment;
  if (void* const memory = std::aligned_alloc(alignment, rounded)) return memory;
  throw std::bad_alloc();
}

// Not inlined, because GCC warns about a mismatch if it sees operator new paired with free().
[[gnu::noinline]] void deallocate(void* memory) noexcept { std::free(memory); }

}  // namespace

void* operator new(std::size_t size) { return allocate(size, alignof(std::max_align_t)); }
void* operator new(std::size_t size, std::align_val_t alignment) {
  return allocate(size, static_cast<std::size_t>(alignment));
}
void operator delete(void* memory) noexcept { deallocate(memory); }
void operator delete(void* memory, std::size_t) noexcept { deallocate(memory); }
void operator delete(void* memory, std::align_val_t) noexcept { deallocate(memory); }
void operator delete(void* memory, std::size_t, std::align_val_t) noexcept { deallocate(memory); }

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(allocation)

BOOST_AUTO_TEST_CASE(publishing_applying_and_discarding_do_not_allocate_per_datagram) {
  constexpr SumsLayout kLayout(100'000, 1);
  Replica from(1, 2, kLayout, std::size_t{64} << 20U);
  Replica to(1, 3, kLayout, std::size_t{64} << 20U);
  std::vector<CellDelta> entries;
  for (std::uint32_t cell = 0; cell < 60'000; cell += 3) entries.push_back({10 + cell, 5});
  const auto flush = [&] {
    DatagramBatch batch;
    from.publish(entries, batch);
    for (std::size_t i = 0; i < batch.size(); ++i) {
      // Boost.Test's JUnit logger allocates even for an assertion that holds.
      if (to.apply(batch[i], {}).value() == 0) BOOST_FAIL("a datagram changed nothing");
    }
    return batch.size();
  };
  const auto discard = [](Replica& replica) {
    replica.discard_up_to(2, replica.cumulative_ack(2));
  };
  for (int i = 0; i < 20; ++i) static_cast<void>(flush());
  discard(from);
  discard(to);
  const std::uint64_t before = allocations;
  std::size_t datagrams = 0;
  for (int i = 0; i < 100; ++i) {
    datagrams += flush();
    if (i % 10 == 9) {
      discard(from);
      discard(to);
    }
  }
  BOOST_TEST(datagrams > 2'000U);
  // The buffers of a batch grow a few times per flush.
  BOOST_TEST(allocations - before < 100 * 30U);
}

// This happens, for example, if an origin dies and no member has one of its earlier deltas.
BOOST_AUTO_TEST_CASE(a_datagram_that_is_never_discarded_does_not_leak_the_keys_of_others) {
  DeltaLog log(std::size_t{64} << 20U);
  const Bytes datagram(100, std::byte{1});
  log.insert(1, 2, datagram);
  const std::uint64_t before = allocated_bytes;
  for (std::uint64_t seq = 1; seq <= 1'000'000; ++seq) {
    log.insert(2, seq, datagram);
    if (seq % 100 == 0) log.discard_up_to(2, seq);
  }
  BOOST_TEST(allocated_bytes - before < 1'000'000U);
  BOOST_TEST(!log.find(1, 2).empty());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
