#include "sgd/learn/workers/pending_delta.hpp"

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <thread>

#include "tests/sgd/learn/busy_stripe.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(pending_delta)

namespace {

constexpr SumsLayout kLayout(10'000, 1);

void add(PendingDelta& pending, std::uint32_t index, std::int32_t value) {
  const std::uint32_t stripe = index / PendingDelta::kStripeSize;
  const auto lock = pending.try_lock_stripe(stripe);
  BOOST_TEST_REQUIRE(static_cast<bool>(lock));
  std::int32_t& cell = pending.unsent(stripe)[index - pending.stripe_begin(stripe)];
  cell = static_cast<std::int32_t>(static_cast<std::uint32_t>(cell) +
                                   static_cast<std::uint32_t>(value));  // wraps, as a worker does
  ++pending.versions(stripe)[(index - pending.stripe_begin(stripe)) / kTileSize];
}

}  // namespace

BOOST_AUTO_TEST_CASE(collected_deltas_are_published_once_and_in_order) {
  PendingDelta pending(kLayout);
  SharedSums shared(kLayout);
  add(pending, 9'999, -3);
  add(pending, 5, 7);
  pending.add_scalar(SumsLayout::kUpdatesCell, 64);
  std::vector<CellDelta> deltas;
  pending.collect(shared, deltas);
  const std::uint32_t first = kLayout.scalar_count();
  const std::vector<CellDelta> expected = {{0, 64}, {first + 5, 7}, {first + 9'999, -3}};
  BOOST_TEST((deltas == expected));
  BOOST_TEST(shared.sum(5) == 7);
  BOOST_TEST(shared.updates() == 64U);
  BOOST_TEST(pending.unsent_scalar(SumsLayout::kUpdatesCell) == 0);
  deltas.clear();
  pending.collect(shared, deltas);
  BOOST_TEST(deltas.empty());
  add(pending, 5, 1);
  pending.collect(shared, deltas);
  BOOST_TEST((deltas == std::vector<CellDelta>{{first + 5, 1}}));
  BOOST_TEST(shared.sum(5) == 8);
}

BOOST_AUTO_TEST_CASE(a_locked_stripe_is_left_for_the_next_collect) {
  PendingDelta pending(kLayout);
  SharedSums shared(kLayout);
  add(pending, 5, 7);
  add(pending, 9'999, 1);
  std::vector<CellDelta> deltas;
  {
    const BusyStripe held(pending, 0);
    BOOST_TEST(!pending.try_lock_stripe(0));
    pending.collect(shared, deltas);
    BOOST_TEST(deltas.size() == 1U);
    BOOST_TEST(shared.sum(5) == 0);
  }
  pending.collect(shared, deltas);
  BOOST_TEST(deltas.size() == 2U);
  BOOST_TEST(shared.sum(5) == 7);
}

// With small data, a worker nearly always holds the only stripe. Without the wait, the counters
// would run far ahead of the gradient sums.
BOOST_AUTO_TEST_CASE(collecting_waits_for_a_locked_stripe_before_skipping_it) {
  PendingDelta pending(SumsLayout(10, 1));
  const BusyStripe busy(pending, 0);
  std::vector<CellDelta> deltas;
  const auto begin = std::chrono::steady_clock::now();
  pending.take(deltas);
  // This is a lower bound, so a busy machine cannot make the test fail.
  BOOST_TEST((std::chrono::steady_clock::now() - begin >= std::chrono::milliseconds(1)));
}

BOOST_AUTO_TEST_CASE(sums_wrap_instead_of_overflowing) {
  PendingDelta pending(kLayout);
  SharedSums shared(kLayout);
  std::vector<CellDelta> deltas;
  for (int i = 0; i < 3; ++i) {
    add(pending, 5, 1 << 30);
    pending.collect(shared, deltas);
  }
  BOOST_TEST(shared.overflowed_index() == 5);
  BOOST_TEST(deltas.size() == 3U);
  for (const CellDelta& delta : deltas) BOOST_TEST(delta.value == 1 << 30);
}

BOOST_AUTO_TEST_CASE(publish_to_adds_the_same_deltas_as_collect) {
  PendingDelta listed(kLayout);
  PendingDelta unlisted(kLayout);
  SharedSums from_listed(kLayout);
  SharedSums from_unlisted(kLayout);
  std::vector<CellDelta> deltas;
  for (PendingDelta* pending : {&listed, &unlisted}) {
    add(*pending, 5, 7);
    add(*pending, 4'999, -3);
    pending->add_scalar(SumsLayout::kUpdatesCell, 9);
  }
  listed.collect(from_listed, deltas);
  unlisted.publish_to(from_unlisted);
  BOOST_TEST(from_unlisted.updates() == 9U);
  BOOST_TEST(from_unlisted.digest() == from_listed.digest());
  unlisted.publish_to(from_unlisted);  // nothing is published twice
  BOOST_TEST(from_unlisted.digest() == from_listed.digest());
}

BOOST_AUTO_TEST_CASE(concurrent_merges_and_collects_lose_nothing) {
  PendingDelta pending(kLayout);
  SharedSums shared(kLayout);
  constexpr int kRounds = 3'000;
  constexpr int kWorkers = 3;
  std::vector<CellDelta> deltas;
  {
    std::vector<std::jthread> workers;
    std::atomic<int> running{kWorkers};
    for (int w = 0; w < kWorkers; ++w) {
      workers.emplace_back([&pending, &running] {
        for (int done = 0; done < kRounds;) {
          for (std::uint32_t stripe = 0; stripe < pending.stripe_count() && done < kRounds;
               ++stripe) {
            const auto lock = pending.try_lock_stripe(stripe);
            if (!lock) continue;
            for (std::int32_t& cell : pending.unsent(stripe)) ++cell;
            for (std::uint32_t& version : pending.versions(stripe)) ++version;
            pending.add_scalar(SumsLayout::kUpdatesCell, 1);
            ++done;
          }
        }
        --running;
      });
    }
    while (running > 0) pending.collect(shared, deltas);
  }
  pending.collect(shared, deltas);
  std::int64_t stripes_touched = 0;
  for (std::uint32_t stripe = 0; stripe < pending.stripe_count(); ++stripe) {
    stripes_touched += shared.sum(pending.stripe_begin(stripe));
  }
  BOOST_TEST(stripes_touched == kRounds * kWorkers);
  BOOST_TEST(shared.updates() == static_cast<std::uint64_t>(kRounds * kWorkers));
}

BOOST_AUTO_TEST_CASE(a_limited_drain_continues_where_it_has_paused) {
  constexpr std::uint32_t kStripes = 3;
  const SumsLayout layout(kStripes * PendingDelta::kStripeSize, 1);
  PendingDelta pending(layout);
  SharedSums shared(layout);

  // The stripes keep changing, which must not keep the last one from its turn.
  for (std::uint32_t turn = 0; turn < kStripes; ++turn) {
    for (std::uint32_t stripe = 0; stripe < kStripes; ++stripe) {
      const auto lock = pending.lock_stripe(stripe);
      ++pending.unsent(stripe)[0];
      ++pending.versions(stripe)[0];
    }
    std::vector<CellDelta> deltas;
    pending.collect(shared, deltas, /*max_sums=*/1);
    const CellDelta expected{layout.scalar_count() + pending.stripe_begin(turn), turn + 1};
    BOOST_CHECK(deltas == std::vector{expected});
    BOOST_TEST(pending.is_partly_drained() == (turn + 1 < kStripes));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
