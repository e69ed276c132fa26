#include "sgd/learn/rule/shared_sums.hpp"

#include <boost/test/unit_test.hpp>
#include <optional>
#include <random>
#include <vector>

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(shared_sums)

namespace {

const SumsLayout kLayout(1'000, 1);

}  // namespace

BOOST_AUTO_TEST_CASE(adding_a_span_equals_adding_its_deltas_one_by_one) {
  std::mt19937_64 random(7);
  SharedSums one(kLayout);
  SharedSums many(kLayout);
  for (int round = 0; round < 200; ++round) {
    std::vector<CellDelta> deltas;
    for (std::uint32_t cell = 0; cell < kLayout.cell_count(); ++cell) {
      if (random() % 5 != 0) continue;
      deltas.push_back({cell, static_cast<std::int64_t>(random() % 200'001) - 100'000});
    }
    std::vector<std::uint32_t> before;
    for (std::uint32_t b = 0; b < kLayout.tile_count(); ++b) {
      before.push_back(many.gradient_sums()->version(b));
    }
    for (const CellDelta& delta : deltas) one.add(delta);
    many.add(deltas);
    BOOST_TEST(one.digest() == many.digest());
    BOOST_TEST(many.digest() == compute_digest(many.snapshot()));
    BOOST_TEST((one.snapshot().sums == many.snapshot().sums));
    BOOST_TEST((one.snapshot().scalars == many.snapshot().scalars));
    // The version of a tile changes if and only if a delta touched the tile.
    std::vector<bool> has_changed(kLayout.tile_count());
    for (const CellDelta& delta : deltas) {
      if (delta.cell < kLayout.scalar_count()) continue;
      has_changed[(delta.cell - kLayout.scalar_count()) / kTileSize] = true;
    }
    for (std::uint32_t b = 0; b < kLayout.tile_count(); ++b) {
      BOOST_TEST((many.gradient_sums()->version(b) != before[b]) == has_changed[b]);
    }
  }
  many.add(std::vector<CellDelta>{});
  BOOST_TEST(one.digest() == many.digest());
}

BOOST_AUTO_TEST_CASE(only_many_updates_make_a_large_sum_full) {
  const auto is_full = [](std::int64_t updates, std::int64_t sum) {
    SharedSums sums(SumsLayout(1, 1));
    sums.add(std::vector<CellDelta>{{SumsLayout::kUpdatesCell, updates},
                                    {sums.layout().scalar_count(), sum}});
    return sums.is_full();
  };
  constexpr std::int64_t kHalf = SharedSums::kMaxSum / 2;
  BOOST_TEST(!is_full(10'000'000, kHalf));
  BOOST_TEST(is_full(10'000'000, kHalf + 1));
  BOOST_TEST(is_full(10'000'000, -kHalf - 1));
  BOOST_TEST(!is_full(100'000, kHalf + 1));
}

BOOST_AUTO_TEST_CASE(the_index_of_an_overflowed_sum_is_reported) {
  SharedSums sums(kLayout);
  const std::uint32_t cell = kLayout.scalar_count() + 5;
  sums.add(std::vector<CellDelta>{{cell, SharedSums::kMaxSum}});
  BOOST_TEST(sums.overflowed_index() == -1);
  sums.add(std::vector<CellDelta>{{cell, 1}});
  BOOST_TEST(sums.overflowed_index() == 5);
}

BOOST_AUTO_TEST_CASE(the_digest_does_not_depend_on_the_order_of_additions) {
  SharedSums forward(kLayout);
  SharedSums backward(kLayout);
  const std::vector<CellDelta> deltas = {{0, 10}, {2, -5}, {7, 3}, {100, -8}, {100, 2}, {900, 1}};
  for (auto it = deltas.begin(); it != deltas.end(); ++it) forward.add(*it);
  for (auto it = deltas.rbegin(); it != deltas.rend(); ++it) backward.add(*it);
  BOOST_TEST(forward.digest() == backward.digest());
  SharedSums installed(kLayout);
  installed.add({50, 50});
  installed.install(forward.snapshot(), compute_digest(forward.snapshot()));
  BOOST_TEST(installed.digest() == forward.digest());
  forward.add({100, 1});
  BOOST_TEST(forward.digest() != backward.digest());
}

BOOST_AUTO_TEST_CASE(a_copy_in_slices_includes_the_additions_between_its_slices) {
  std::mt19937_64 random(7);
  SharedSums sums(kLayout);
  for (int copies = 0; copies < 3; ++copies) {
    std::optional<SumsSnapshot> copy;
    int slices = 0;
    for (; !copy; ++slices) {
      std::vector<CellDelta> deltas;
      for (std::uint32_t cell = 0; cell < kLayout.cell_count(); ++cell) {
        if (random() % 5 == 0) deltas.push_back({cell, static_cast<int>(random() % 201) - 100});
      }
      sums.add(deltas);
      sums.add(deltas.at(random() % deltas.size()));
      copy = sums.try_snapshot(100 * sizeof(std::int32_t));
    }
    BOOST_TEST(slices == 10);
    BOOST_TEST((copy->sums == sums.snapshot().sums));
    BOOST_TEST(compute_digest(*copy) == sums.digest());
  }
}

BOOST_AUTO_TEST_CASE(a_copy_in_slices_starts_over_when_a_snapshot_is_installed) {
  SharedSums other(kLayout);
  other.add({kLayout.scalar_count(), 5});
  SharedSums sums(kLayout);
  BOOST_TEST(!sums.try_snapshot(100));
  sums.install(other.snapshot(), other.digest());
  BOOST_TEST(compute_digest(sums.try_snapshot(1U << 20U).value()) == other.digest());
}

BOOST_AUTO_TEST_CASE(a_snapshot_is_installed_without_a_copy_while_a_worker_reads_the_old_sums) {
  SharedSums sums(kLayout);
  sums.add({kLayout.scalar_count(), 5});
  auto old = sums.gradient_sums();

  SumsSnapshot snapshot = sums.snapshot();
  snapshot.sums[0] = 7;
  snapshot.sums.reserve(kLayout.padded_sum_count());
  const std::int32_t* const memory = snapshot.sums.data();
  const std::uint64_t digest = compute_digest(snapshot);
  sums.install(std::move(snapshot), digest);

  BOOST_TEST(old->sums[0] == 5);
  BOOST_TEST((sums.gradient_sums()->sums.data() == memory && sums.sum(0) == 7));
  BOOST_TEST(sums.gradient_sums()->version(0) > old->version(0));

  // The old sums are freed by the first addition after their last reader has gone.
  const GradientSums& replaced = *old;
  sums.add({0, 1});
  BOOST_TEST(!replaced.sums.empty());
  old.reset();
  sums.add({0, 1});
  BOOST_TEST(replaced.sums.capacity() == 0U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
