// Tests the passes of models whose requests consist of many chunks, which the members relay.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <utility>
#include <vector>

#include "sgd/job/stages/pass_rounding.hpp"
#include "sgd/refinement/passes/sparse_floats.hpp"
#include "tests/sim/sim_checks.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(relaying)

namespace {

/// The rows of a job with about 20,000 weights, and of one that is large enough for a binary tree.
constexpr std::uint64_t kMediumRows = 2'400;
constexpr std::uint64_t kLargeRows = 12'000;
/// Only the chunks of a model's vectors are as large as this.
constexpr std::size_t kMinVectorChunkBytes = 8'000;

SimOptions make_relayed_job(std::uint64_t rows, std::uint32_t nodes,
                            sgd::Loss loss = sgd::Loss::kLogistic) {
  const bool is_regression = sgd::is_regression(loss);
  return {.rows = rows,
          .features = 1U << 24U,
          .epochs = 0.25,
          .updates_per_second = 400'000,
          .expect = nodes,
          .is_split = true,
          .is_regression = is_regression,
          .text_segments = 2 * nodes,
          .is_learning = true,
          .task = is_regression ? SimTask::kNoisyRegression : SimTask::kText,
          .configure = [loss](sgd::JobOptions& job) {
            job.solver = sgd::SolverKind::kAuto;
            job.loss = loss;
            job.lambda = sgd::LambdaOption();
            job.min_count = 1;
          }};
}

void await_started_sums(SimCluster& cluster, std::size_t count) {
  require_within(cluster, 100s, [&] { return cluster.started_sums() >= count; });
}

/// Runs until a pass for a gradient starts, after SGD's model has been replaced.
void await_later_gradient(SimCluster& cluster) {
  const std::size_t first = std::max<std::size_t>(4, cluster.started_sums() + 1);
  require_within(cluster, 100s, [&] {
    const auto& pass = cluster.last_sum().pass;
    return cluster.started_sums() >= first && pass &&
           pass->request.kind == sgd::PassKind::kGradient;
  });
}

const sgd::EvaluationReport& require_complete_result(SimCluster& cluster) {
  require_consistent_result(cluster, 400s);
  const sgd::Run& run = cluster.run(cluster.up_nodes().front());
  BOOST_TEST_REQUIRE(!run.outcome()->is_incomplete());
  BOOST_TEST_REQUIRE((run.solution() != nullptr && !run.solution()->is_cancelled));
  return run.final_record()->result;
}

bool is_rounded(const sgd::PassVector& vector) {
  return vector.has_floats() && sgd::has_rounded_tail(vector.view<float>());
}

enum class RelayFault : std::uint8_t { kCrash, kStall, kLeave, kCutLink, kLostBytes, kCount };

/// Injects one fault while a request is on its way down the tree. `random` decides the sum, the
/// chunk after which the fault strikes, and whether it hits the chunk's receiver or another node.
void disturb_relayed_request(SimCluster& cluster, RelayFault fault, std::mt19937_64& random) {
  const std::size_t nodes = cluster.size();
  await_started_sums(cluster, 1 + random() % 12);

  // Each member receives at least two chunks, so the request is still incomplete somewhere.
  std::size_t chunks_left = 1 + random() % nodes;
  std::optional<std::size_t> receiver;
  cluster.intercept = [&](std::size_t to, Bytes& message) {
    if (receiver || message.size() < kMinVectorChunkBytes || --chunks_left > 0) return;
    receiver = to;
    if (fault == RelayFault::kLostBytes) message.resize(message.size() / 2);
  };
  require_within(cluster, 100s, [&] { return receiver.has_value(); });
  cluster.intercept = nullptr;

  const std::size_t other = random() % 2 == 0 ? cluster.coordinator().value() : random() % nodes;
  const std::size_t victim = random() % 2 == 0 ? receiver.value() : other;
  if (fault == RelayFault::kCrash) cluster.crash(victim);
  if (fault == RelayFault::kLeave) cluster.leave(victim);
  if (fault == RelayFault::kStall) cluster.stall(victim, 100ms * (1 + random() % 100));
  if (fault == RelayFault::kCutLink && other != receiver) {
    cluster.cut(other, receiver.value());
    cluster.run_for(1s * (1 + random() % 40));
    cluster.heal();
  }

  // A shard needs a new reader.
  const bool is_gone = fault == RelayFault::kCrash || fault == RelayFault::kLeave;
  if (is_gone && cluster.options().is_sharded) {
    cluster.options().shard = victim;
    cluster.start(cluster.up_nodes());
  }
}

/// Runs one job with a fault, and compares it with the same job without faults. SimCluster checks
/// that each total has each row once.
void check_relay_fault(std::uint64_t seed, bool is_sync) {
  std::mt19937_64 random(seed);
  const bool is_large = random() % 8 == 0;
  const bool is_sharded = random() % 3 == 0;
  SimOptions options = make_relayed_job(is_large ? kLargeRows : kMediumRows, is_large ? 8 : 10);
  options.limits.link_bytes_per_second = 1e7;
  if (is_sharded) {
    options.rows /= options.expect;
    options.is_sharded = true;
    options.is_split = false;
    options.text_segments = 0;
  }

  static std::map<std::pair<bool, bool>, double> undisturbed_losses;
  double& expected_loss = undisturbed_losses[{is_large, is_sharded}];
  if (expected_loss == 0) {
    StartedCluster undisturbed(options);
    expected_loss = require_complete_result(undisturbed).test_loss;
  }

  options.seed = seed;
  options.is_sync = is_sync;
  options.drop = random() % 4 == 0 ? 0.05 : 0.0;
  options.delay = random() % 4 == 0 ? 10'000us : 200us;
  StartedCluster cluster(options);
  disturb_relayed_request(
      cluster, static_cast<RelayFault>(seed % std::to_underlying(RelayFault::kCount)), random);
  BOOST_TEST(require_complete_result(cluster).test_loss == expected_loss,
             boost::test_tools::tolerance(0.03));
}

}  // namespace

BOOST_AUTO_TEST_CASE(every_seed_survives_a_fault_in_a_relayed_request) {
  for (const std::uint64_t seed : seeds_to_run(5)) {
    for (const bool is_sync : {false, true}) {
      BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed << (is_sync ? ", sync" : ", async")) {
        check_relay_fault(seed, is_sync);
      }
    }
  }
}

BOOST_AUTO_TEST_CASE(a_pass_on_slow_links_takes_as_long_as_a_few_vectors) {
  constexpr double kBytesPerSecond = 1e6;
  StartedCluster cluster(make_relayed_job(kLargeRows, 15));
  await_later_gradient(cluster);
  const std::size_t weights = cluster.last_sum().pass->request.parameters.size();
  cluster.options().limits.link_bytes_per_second = kBytesPerSecond;
  await_later_gradient(cluster);

  const Instant start = cluster.now();
  await_started_sums(cluster, cluster.started_sums() + 1);
  const double vector_s = static_cast<double>(sizeof(float) * weights) / kBytesPerSecond;
  BOOST_TEST(sgd::seconds_between(start, cluster.now()) < 4 * vector_s);
}

// A binary tree of 16 members has four levels below its root, and a shallow tree has two. Each
// level takes between three and four round trips in the simulator.
BOOST_AUTO_TEST_CASE(a_pass_among_distant_members_takes_few_round_trips) {
  constexpr auto kMeanRoundTrip = 75ms;
  constexpr int kPasses = 3;
  SimOptions options = make_relayed_job(kLargeRows, 16);
  options.delay = kMeanRoundTrip / 3;
  StartedCluster cluster(options);
  await_later_gradient(cluster);

  const Instant start = cluster.now();
  await_started_sums(cluster, cluster.started_sums() + kPasses);
  const double round_trips = sgd::seconds_between(start, cluster.now()) /
                             std::chrono::duration<double>(kMeanRoundTrip).count();
  BOOST_TEST(round_trips / kPasses < 10);
}

BOOST_AUTO_TEST_CASE(the_first_snapshot_of_a_large_model_leaves_out_its_zeros) {
  SimCluster cluster(make_relayed_job(kLargeRows, 2));
  cluster.start_all();
  const auto has_run = [&](std::size_t node) { return cluster.run(node).joined() != nullptr; };
  require_within(cluster, 20s, [&] { return cluster.find(has_run).has_value(); });
  const std::size_t creator = cluster.find(has_run).value();
  const sgd::Snapshot first = cluster.checkpoint(creator);
  require_within(cluster, 20s, [&] { return cluster.applied_updates(creator) > 0; });

  const std::vector<std::int32_t>& sums = first.state.replica.sums.sums;
  BOOST_TEST(sums.size() == first.spec.layout().sum_count());
  BOOST_TEST(sgd::encode(first).size() + 3 * sums.size() <
             sgd::encode(cluster.checkpoint(creator)).size());
}

// One of the pairs has a member in each half of the binary tree.
BOOST_AUTO_TEST_CASE(two_slow_members_do_not_hold_up_a_binary_tree) {
  for (const std::size_t offset : {2U, 3U, 4U}) {
    StartedCluster cluster(make_relayed_job(kLargeRows, 7));
    await_started_sums(cluster, 2);
    const std::size_t coordinator = cluster.coordinator().value();
    for (const std::size_t slow : {coordinator + 1, coordinator + offset}) {
      cluster.node(slow % cluster.size()).sum_delay = 20s;
    }
    require_within(cluster, 5s, [&] { return cluster.started_sums() >= 5; });
  }
}

BOOST_AUTO_TEST_CASE(only_the_logistic_loss_rounds_its_weights_and_never_its_result) {
  for (const sgd::Loss loss : {sgd::Loss::kLogistic, sgd::Loss::kHinge, sgd::Loss::kSquared}) {
    StartedCluster cluster(make_relayed_job(kMediumRows, 2, loss));
    await_later_gradient(cluster);
    BOOST_TEST(is_rounded(cluster.last_sum().pass->request.parameters) ==
               (loss == sgd::Loss::kLogistic));
    if (loss != sgd::Loss::kLogistic) continue;

    const sgd::PassVector result(require_complete_result(cluster).solution->weights.w);
    BOOST_TEST(!is_rounded(result.convert(/*to_floats=*/true)));
  }
}

BOOST_AUTO_TEST_CASE(large_weights_that_cancel_each_other_are_not_rounded) {
  StartedCluster cluster(make_relayed_job(kMediumRows, 2));
  await_later_gradient(cluster);
  const sgd::RunSpec& spec = *cluster.run(0).spec();

  for (const float weight : {1.001F, 10'001.0F}) {
    sgd::PassRequest request = cluster.last_sum().pass->request;
    std::vector<float> weights(request.parameters.size());
    weights[sgd::kExactLeadingFloats] = weight;
    weights[sgd::kExactLeadingFloats + 1] = 1 - weight;
    request.parameters = sgd::PassVector(std::move(weights));
    sgd::round_pass_weights(request, spec, spec.rule(), sgd::ArrayPool());
    BOOST_TEST(is_rounded(request.parameters) == (weight < 2));
  }
}

// A node without memory for the solver leaves the passes to another node.
BOOST_AUTO_TEST_CASE(a_repeatable_run_has_the_same_bits_under_another_coordinator) {
  std::set<std::vector<double>> models;
  std::set<std::size_t> coordinators;
  for (const std::uint64_t seed : {3U, 4U, 5U, 6U}) {
    SimOptions options = make_relayed_job(kMediumRows, 3);
    options.seed = seed;
    options.is_sync = true;
    options.round_updates = 100;
    options.small_nodes = seed % 3;
    StartedCluster cluster(options);
    models.insert(require_complete_result(cluster).solution->weights.w);

    const sgd::PeerId author = cluster.run(0).final_record()->coordinator;
    const auto is_author = [&](std::size_t node) { return cluster.peer_id(node) == author; };
    coordinators.insert(cluster.find(is_author).value());
  }
  BOOST_TEST(coordinators.size() > 1U);
  BOOST_TEST(models.size() == 1U);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
