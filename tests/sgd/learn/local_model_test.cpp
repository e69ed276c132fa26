#include "sgd/learn/workers/local_model.hpp"

#include <boost/test/unit_test.hpp>
#include <cmath>
#include <optional>

#include "tests/sgd/learn/add_pending.hpp"
#include "tests/sgd/learn/thread_suspender.hpp"

namespace hogwild::sgd {

BOOST_AUTO_TEST_SUITE(local_model)

namespace {

const Kernels& kernels() { return get_kernels(best_instruction_set()); }

/// A LocalModel together with the shared objects that its exchanges need.
struct Node {
  explicit Node(std::uint32_t features, std::uint32_t outputs = 1,
                std::span<const float> overlap = {})
      : rule{.preconditioner = std::vector<float>(features, 0.1F)},
        layout(features, outputs),
        pending(layout, /*workers=*/2, kernels().tile_access),
        shared(layout),
        model(/*worker=*/0, rule, layout, kernels(), overlap) {
    factors.rho.assign(outputs, 2.0F);
  }

  void exchange(RareSlice slice = {}) { model.exchange(pending, shared, factors, slice); }

  /// Adds the gradient `amount` at `position` and marks its tile, as the training kernel does.
  void learn(std::uint32_t position, float amount) {
    const LocalModelView view = model.view();
    view.u[position] += factors.lookahead * amount * view.inverse_scale[position];
    if (view.is_dirty != nullptr) view.is_dirty[position / kTileSize] = 1;
  }

  std::int32_t shared_after_collect(std::uint32_t position) {
    std::vector<CellDelta> deltas;
    pending.collect(shared, deltas);
    return shared.sum(position);
  }

  float weight(std::uint32_t position) { return model.view().u[position]; }

  UpdateRule rule;
  SumsLayout layout;
  PendingDelta pending;
  SharedSums shared;
  ExchangeFactors factors;
  LocalModel model;
};

constexpr std::uint32_t kNarrowFeatures = 10'000;
constexpr std::uint32_t kWideFeatures = 200'000;

}  // namespace

BOOST_AUTO_TEST_CASE(gradients_are_merged_in_whole_units_and_no_unit_is_lost) {
  for (const std::uint32_t features : {kNarrowFeatures, kWideFeatures}) {
    Node node(features);
    BOOST_TEST((node.model.view().is_dirty == nullptr) == (features == kNarrowFeatures));
    node.exchange();
    for (int i = 0; i < 10; ++i) {
      node.learn(features - 1, 0.71F / 64.0F);  // never a whole unit at once
      node.exchange();
    }
    BOOST_TEST(node.shared_after_collect(features - 1) == 7);
    BOOST_TEST(!node.model.has_unmerged());
  }
}

BOOST_AUTO_TEST_CASE(deltas_of_other_nodes_are_visible_after_the_next_exchange) {
  for (const std::uint32_t features : {kNarrowFeatures, kWideFeatures}) {
    Node node(features);
    node.exchange();
    node.shared.add({node.layout.scalar_count() + 77, 640});
    BOOST_TEST(node.weight(77) == 0.0F);
    node.exchange();
    BOOST_TEST(std::abs(node.weight(77) - 10.0F / 1.2F) < 1e-5F);
  }
}

BOOST_AUTO_TEST_CASE(pending_work_of_another_worker_is_scaled_by_the_cluster_lookahead) {
  Node node(kWideFeatures);
  node.factors.cluster_lookahead = 4.0F;
  LocalModel other(/*worker=*/1, node.rule, node.layout, kernels());
  node.exchange();
  other.exchange(node.pending, node.shared, node.factors, RareSlice());
  node.learn(5, 1.0F);
  node.exchange();
  other.exchange(node.pending, node.shared, node.factors, RareSlice());
  BOOST_TEST(std::abs(other.view().u[5] - 4.0F / 1.2F) < 1e-5F);
}

BOOST_AUTO_TEST_CASE(the_overlap_of_a_feature_reduces_its_lookahead_but_not_its_gradient,
                     *boost::unit_test::tolerance(1e-5F)) {
  for (const std::uint32_t outputs : {1U, 3U}) {
    for (const auto& [overlap, lookahead] : {std::pair(0.0F, 1.0F), {0.25F, 3.0F}, {1.0F, 9.0F}}) {
      // There are nine nodes with two workers each.
      std::vector<float> overlaps(kNarrowFeatures, 1.0F);
      overlaps[777] = overlap;
      Node node(kNarrowFeatures, outputs, overlaps);
      node.factors.cluster_lookahead = node.factors.node_lookahead = 9.0F;
      node.factors.lookahead = 18.0F;
      node.exchange();

      const std::uint32_t position = 777 * outputs + (outputs - 1);
      node.learn(position, 1.0F);
      BOOST_TEST(node.weight(position) == 2 * lookahead / 1.2F);
      node.exchange();
      BOOST_TEST(node.weight(position) == lookahead / 1.2F);
      BOOST_TEST(node.shared_after_collect(position) == 64);
    }
  }
}

BOOST_AUTO_TEST_CASE(a_new_lookahead_also_applies_outside_of_the_slice) {
  constexpr std::uint32_t kRare = kWideFeatures - 1;
  Node node(kWideFeatures);
  node.factors.lookahead = 2.0F;
  node.exchange();
  node.learn(kRare, 3.0F);
  node.factors.lookahead = 8.0F;
  node.exchange({.size = 0.0});
  BOOST_TEST(std::abs(node.weight(kRare) - 8.0F * 3.0F / 1.2F) < 1e-4F);
  node.learn(kRare, 1.0F);
  node.exchange();
  BOOST_TEST(node.shared_after_collect(kRare) == 256);
}

BOOST_AUTO_TEST_CASE(an_exchange_sees_a_gradient_that_moves_to_the_sums_of_a_new_snapshot) {
  Node node(kTileSize);
  PendingDelta pending(node.layout, /*workers=*/1, ThreadSuspender::kAccess);
  add_pending(pending, 5, 640);

  ThreadSuspender suspender(/*point=*/0);
  suspender.start([&] { node.model.exchange(pending, node.shared, node.factors, RareSlice()); });
  node.shared.install(node.shared.snapshot(), node.shared.digest());
  pending.publish_to(node.shared);
  suspender.finish();
  BOOST_TEST(std::abs(node.weight(5) - 10.0F / 1.2F) < 1e-5F);
}

BOOST_AUTO_TEST_CASE(an_unchanged_tile_tracks_rho_within_two_percent) {
  Node node(kWideFeatures);
  node.shared.add({node.layout.scalar_count() + 5, 640});
  node.exchange();
  float max_error = 0.0F;
  bool was_skipped = false;
  for (int i = 0; i < 300; ++i) {
    node.factors.rho[0] *= 1.01F;
    const float before = node.weight(5);
    node.exchange();
    was_skipped = was_skipped || node.weight(5) == before;
    const float expected = 10.0F / (1.0F + node.factors.rho[0] * 0.1F);
    max_error = std::max(max_error, std::abs(node.weight(5) / expected - 1.0F));
  }
  BOOST_TEST(was_skipped);
  BOOST_TEST(max_error < 0.02F);
}

BOOST_AUTO_TEST_CASE(an_empty_slice_leaves_rare_features_unchanged) {
  Node node(kWideFeatures);
  constexpr std::uint32_t kRare = kWideFeatures - 1;
  node.exchange();
  node.learn(0, 2.0F);
  node.learn(kRare, 3.0F);
  const float rare = node.weight(kRare);
  node.exchange({.size = 0.0});
  BOOST_TEST(node.model.has_unmerged());
  BOOST_TEST(node.shared_after_collect(0) == 128);
  BOOST_TEST(node.shared_after_collect(kRare) == 0);
  BOOST_TEST(node.weight(kRare) == rare);
  node.exchange();
  BOOST_TEST(!node.model.has_unmerged());
  BOOST_TEST(node.shared_after_collect(0) == 128);
  BOOST_TEST(node.shared_after_collect(kRare) == 192);
}

BOOST_AUTO_TEST_CASE(a_narrow_model_is_exchanged_whole_for_any_slice) {
  Node node(kNarrowFeatures);
  node.exchange();
  node.learn(kNarrowFeatures - 1, 3.0F);
  node.exchange({.size = 0.0});
  BOOST_TEST(!node.model.has_unmerged());
  BOOST_TEST(node.shared_after_collect(kNarrowFeatures - 1) == 192);
}

BOOST_AUTO_TEST_CASE(one_sweep_merges_every_gradient_although_the_lookahead_changes) {
  constexpr std::uint32_t kStep = 1'000;
  Node node(kWideFeatures);
  node.exchange();
  for (std::uint32_t j = 0; j < kWideFeatures; j += kStep) node.learn(j, 3.0F);

  for (RareSlice slice{.start = 2.7, .size = 0.03}; slice.start < 3.7; slice.start = slice.end()) {
    node.factors.lookahead += 0.5F;
    node.exchange(slice);
    BOOST_TEST(node.model.has_unmerged());
  }
  for (std::uint32_t j = 0; j < kWideFeatures; j += kStep) {
    BOOST_TEST(node.shared_after_collect(j) == 192);
  }
}

BOOST_AUTO_TEST_CASE(each_output_has_its_own_rho) {
  Node node(4'001, 3);
  node.factors.rho = {0.0F, 10.0F, 90.0F};
  for (std::uint32_t c = 0; c < 3; ++c) {
    node.shared.add({node.layout.scalar_count() + 4'000 * 3 + c, 640});
  }
  node.exchange();
  BOOST_TEST(std::abs(node.weight(4'000 * 3) - 10.0F) < 1e-5F);
  BOOST_TEST(std::abs(node.weight(4'000 * 3 + 1) - 5.0F) < 1e-5F);
  BOOST_TEST(std::abs(node.weight(4'000 * 3 + 2) - 1.0F) < 1e-5F);
}

BOOST_AUTO_TEST_CASE(a_value_too_large_for_one_exchange_is_merged_in_several) {
  Node node(kWideFeatures);
  node.exchange();
  node.learn(5, 100'000.0F);
  node.exchange();
  BOOST_TEST(node.model.has_unmerged());
  node.exchange();
  BOOST_TEST(!node.model.has_unmerged());
  BOOST_TEST(node.shared_after_collect(5) == 6'400'000);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
