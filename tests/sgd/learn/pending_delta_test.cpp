#include "sgd/learn/workers/pending_delta.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/learn/kernels/kernels.hpp"
#include "tests/sgd/learn/add_pending.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(pending_delta)

namespace {

constexpr SumsLayout kLayout(10'000, 1);

PendingDelta make_pending(SumsLayout layout = kLayout) {
  return {layout, /*workers=*/1, kPortableKernels.tile_access};
}

}  // namespace

BOOST_AUTO_TEST_CASE(collected_deltas_are_published_once_and_in_order) {
  PendingDelta pending = make_pending();
  SharedSums shared(kLayout);
  add_pending(pending, 9'999, -3);
  add_pending(pending, 5, 7);
  pending.scalars().add(SumsLayout::kUpdatesCell, 64);
  std::vector<CellDelta> deltas;
  pending.collect(shared, deltas);
  const std::uint32_t first = kLayout.scalar_count();
  const std::vector<CellDelta> expected = {{0, 64}, {first + 5, 7}, {first + 9'999, -3}};
  BOOST_TEST((deltas == expected));
  BOOST_TEST(shared.sum(5) == 7);
  BOOST_TEST(shared.updates() == 64U);
  BOOST_TEST(pending.unsent_updates() == 0U);
  deltas.clear();
  pending.collect(shared, deltas);
  BOOST_TEST(deltas.empty());
  add_pending(pending, 5, 1);
  pending.collect(shared, deltas);
  BOOST_TEST((deltas == std::vector<CellDelta>{{first + 5, 1}}));
  BOOST_TEST(shared.sum(5) == 8);
}

BOOST_AUTO_TEST_CASE(sums_wrap_instead_of_overflowing) {
  PendingDelta pending = make_pending();
  SharedSums shared(kLayout);
  std::vector<CellDelta> deltas;
  for (int i = 0; i < 3; ++i) {
    add_pending(pending, 5, 1 << 30);
    pending.collect(shared, deltas);
  }
  BOOST_TEST(shared.overflowed_index() == 5);
  BOOST_TEST(deltas.size() == 3U);
  for (const CellDelta& delta : deltas) BOOST_TEST(delta.value == 1 << 30);
}

BOOST_AUTO_TEST_CASE(publish_to_adds_the_same_deltas_as_collect) {
  PendingDelta listed = make_pending();
  PendingDelta unlisted = make_pending();
  SharedSums from_listed(kLayout);
  SharedSums from_unlisted(kLayout);
  std::vector<CellDelta> deltas;
  for (PendingDelta* pending : {&listed, &unlisted}) {
    add_pending(*pending, 5, 7);
    add_pending(*pending, 4'999, -3);
    pending->scalars().add(SumsLayout::kUpdatesCell, 9);
  }
  listed.collect(from_listed, deltas);
  unlisted.publish_to(from_unlisted);
  BOOST_TEST(from_unlisted.updates() == 9U);
  BOOST_TEST(from_unlisted.digest() == from_listed.digest());
  unlisted.publish_to(from_unlisted);  // nothing is published twice
  BOOST_TEST(from_unlisted.digest() == from_listed.digest());
}

BOOST_AUTO_TEST_CASE(a_limited_drain_continues_where_it_has_paused) {
  constexpr std::uint32_t kStripes = 3;
  const SumsLayout layout(kStripes * PendingDelta::kStripeSize, 1);
  PendingDelta pending = make_pending(layout);
  SharedSums shared(layout);

  // The stripes keep changing, which must not keep the last one from its turn.
  for (std::uint32_t turn = 0; turn < kStripes; ++turn) {
    for (std::uint32_t stripe = 0; stripe < kStripes; ++stripe) {
      add_pending(pending, stripe * PendingDelta::kStripeSize, 1);
    }
    std::vector<CellDelta> deltas;
    pending.collect(shared, deltas, /*max_sums=*/1);
    const CellDelta expected{layout.scalar_count() + turn * PendingDelta::kStripeSize, turn + 1};
    BOOST_CHECK(deltas == std::vector{expected});
    BOOST_TEST(pending.is_partly_drained() == (turn + 1 < kStripes));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
