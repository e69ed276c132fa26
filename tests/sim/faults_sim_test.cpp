// Tests runs under random faults that are drawn from a seed.
//
// HOGWILD_SIM_SEEDS=N runs N seeds. HOGWILD_SIM_SEED=S runs only the seed S, to replay a failure.
#include <algorithm>
#include <array>
#include <boost/test/unit_test.hpp>
#include <map>
#include <random>
#include <vector>

#include "tests/sim/sim_checks.hpp"
#include "tests/support/function_ref.hpp"
#include "tests/support/seeds.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(faults)

namespace {

/// Counts what the seeds of a test have exercised.
struct SeedStatistics {
  std::size_t seeds = 0;
  std::size_t strict_seeds = 0;  ///< The seeds whose faults excused no second result.
  std::size_t faults = 0;
  std::size_t early_faults = 0;  ///< The faults that began before any node had finished.

  /// Prints the counts at --log_level=message. With enough seeds, checks that most seeds and most
  /// faults were able to reveal a second result.
  void check() const {
    BOOST_TEST_MESSAGE(strict_seeds << " of " << seeds << " seeds required a single result, and "
                                    << early_faults << " of " << faults
                                    << " faults began before any node had finished");
    if (seeds < 100) return;
    BOOST_TEST(2 * strict_seeds > seeds);
    BOOST_TEST(2 * early_faults > faults);
  }
};

/// Draws reproducible random faults from a seed, and applies them to a cluster.
struct FaultInjector {
  std::uint64_t random_below(std::uint64_t limit) { return random() % limit; }

  SimOptions bad_network() {
    return {.seed = seed,
            .drop = static_cast<double>(random_below(4)) * 0.1,
            .duplicate = static_cast<double>(random_below(3)) * 0.05,
            .reorder = static_cast<double>(random_below(3)) * 0.1,
            .max_inline_bytes = random_below(3) == 0 ? 256 : SimOptions().max_inline_bytes};
  }

  /// Starts nodes in sequence, each joining through an earlier node, with a random --expect.
  void start(SimCluster& cluster, std::size_t nodes) {
    cluster.options().expect = static_cast<std::uint32_t>(1 + random_below(nodes));
    cluster.start({});
    for (std::size_t i = 1; i < nodes; ++i) {
      cluster.start({random_below(i)});
      if (random_below(2) == 0) cluster.run_for(milliseconds(random_below(100)));
    }
  }

  /// Injects up to five faults in sequence. All links work again afterwards. Every fourth seed
  /// concentrates on one-way faults, and every fifth seed also slows nodes down.
  void inject(SimCluster& cluster) {
    for (std::uint64_t faults = random_below(6); faults > 0; --faults) {
      cluster.run_for(std::chrono::microseconds(random_below(1'000'000)));
      ++statistics.faults;
      if (cluster.events<command::ExportModel>().empty()) ++statistics.early_faults;

      const auto up = cluster.up_nodes();
      const auto coordinator = cluster.round_coordinator();
      // Prefer the coordinator, because its failure matters most.
      const std::size_t victim =
          coordinator && random_below(3) != 0 ? *coordinator : up[random_below(up.size())];
      if (seed % 5 == 3 && random_below(2) == 0) slow_down(cluster, victim);
      if (seed % 4 == 0 && random_below(2) == 0) {
        block_udp_one_way(cluster, victim);
        continue;
      }

      const std::uint64_t kind = random_below(9);
      switch (kind) {
        case 0:
          if (up.size() > 2) cluster.crash(victim);
          break;
        case 1:
          cluster.stall(victim, milliseconds(random_below(4000)));
          break;
        case 2:
          if (up.size() > 2) cluster.leave(victim);
          break;
        case 3:
          cluster.start({victim}, random_below(4) != 0);
          break;
        case 4:  // Cut the victim's outgoing links, and some of its incoming links.
          for (const std::size_t other : up) {
            cluster.cut(victim, other);
            if (random_below(2) == 0) cluster.cut(other, victim);
          }
          cluster.run_for(milliseconds(random_below(4000)));
          cluster.heal();
          break;
        case 5:
          if (up.size() > 2) cluster.node(victim).overflow();
          break;
        case 6:
          cluster.node(cluster.start({victim}, /*has_data=*/false)).is_disk_full = true;
          break;
        case 7:
          start_stranger(cluster, victim);
          break;
        default:
          cluster.partition(random());
          cluster.run_for(milliseconds(random_below(15'000)));
          cluster.heal();
      }
    }
  }

  /// Slows down the worker and the transfers of `victim`, for the rest of the run.
  void slow_down(SimCluster& cluster, std::size_t victim) {
    cluster.node(victim).speed = 1 / static_cast<double>(2 + random_below(8));
    cluster.node(victim).tcp_delay = milliseconds(random_below(2) * random_below(1'200));
  }

  /// Returns the options of an endless run with --split. Its epochs take from a few milliseconds to
  /// many seconds. The rows may differ in cost, and the CPUs may run in bursts.
  SimOptions draw_split_job() {
    SimOptions options = random_below(4) == 0 ? bad_network() : SimOptions{.seed = seed};
    options.is_split = true;
    options.epochs = 1e6;
    options.expect = static_cast<std::uint32_t>(2 + random_below(5));
    options.text_segments = random_below(2) == 0 ? 40 : options.expect + 2;
    options.rows = 1'000U << (2 * random_below(3));
    options.gradients_per_row = 0.01;
    options.updates_per_second = random_below(2) == 0 ? 2'000 : 20'000;
    if (random_below(3) == 0) options.long_row_factor = 10;
    if (random_below(2) == 0) {  // One node would need up to 30 s for all rows.
      options.reading_time_per_row =
          std::chrono::microseconds(random_below(30'000'000 / options.rows));
    }
    if (random_below(3) == 0) {
      options.cpu_quota = 0.1 + 0.05 * static_cast<double>(random_below(4));
      options.updates_per_second = 100'000;
      options.reading_time_per_row /= 10;
      options.limits.cpu = CpuCosts::typical();
    }
    return options;
  }

  /// Slows down the CPU or the link of `victim` for up to 20 s.
  void cause_hiccup(SimCluster& cluster, std::size_t victim) {
    SimNode& node = cluster.node(victim);
    const double factor = 1 / static_cast<double>(2 + random_below(12));
    if (random_below(4) == 0) {
      node.link_bytes_per_second = 5e4 * factor;
    } else if (node.cpu_quota) {
      *node.cpu_quota *= factor;
    } else {
      node.speed = factor;
    }

    cluster.run_for(milliseconds(random_below(20'000)));
    node.link_bytes_per_second.reset();
    node.cpu_quota = cluster.options().cpu_quota;
    node.speed = 1;
  }

  /// Injects a hiccup, or one of the events after which a healthy node may seem slow.
  void disturb(SimCluster& cluster) {
    const auto up = cluster.up_nodes();
    const std::size_t victim = up[random_below(up.size())];
    const std::size_t other = up.front() == victim ? up.back() : up.front();
    switch (random_below(6)) {
      case 0:  // A supervisor restarts the node, which must parse its rows again.
        cluster.crash(victim);
        cluster.run_for(milliseconds(random_below(10'000)));
        cluster.start_process(
            make_process(cluster.options(), cluster.node(victim).process.address,
                         {cluster.node(other).process.address}, /*has_data=*/true),
            std::nullopt);
        break;
      case 1:
        if (up.size() > 2) cluster.crash(victim);
        break;
      case 2:
        cluster.start({cluster.node(victim).process.address});
        break;
      case 3:
        cluster.stall(victim, milliseconds(random_below(4000)));
        break;
      default:
        cause_hiccup(cluster, victim);
    }
  }

  /// Drops the datagrams to or from `victim` for a while, often long enough to exclude that node.
  void block_udp_one_way(SimCluster& cluster, std::size_t victim) {
    const bool is_inbound = random_below(2) == 0;
    for (const std::size_t other : cluster.up_nodes()) {
      cluster.cut_udp(is_inbound ? other : victim, is_inbound ? victim : other);
    }
    cluster.run_for(milliseconds(random_below(15'000)));
    cluster.heal();
  }

  /// Starts a node with different data and options, which contacts the cluster through `seed_node`.
  /// It may have created its own run by then. Checks that it does not cause any node to leave its
  /// run.
  void start_stranger(SimCluster& cluster, std::size_t seed_node) {
    if (cluster.find([&](std::size_t node) { return cluster.run(node).spec() == nullptr; })) return;
    const SimOptions usual = cluster.options();
    SimOptions& options = cluster.options();
    options.expect = 1;
    options.data_variant = cluster.size();
    options.epochs = 1;
    const bool has_own_run = random_below(2) == 0;
    const std::size_t stranger =
        cluster.start(has_own_run ? std::vector<std::size_t>() : std::vector{seed_node});
    options = usual;
    if (has_own_run) {
      cluster.run_for(milliseconds(10 + random_below(1000)));
      cluster.join(stranger, seed_node);
    }
    cluster.run_for(milliseconds(random_below(2000)));
    cluster.crash(stranger);
    cluster.node(stranger).violations.clear();  // It may have been refused.
    for (const std::size_t node : cluster.up_nodes()) {
      BOOST_TEST(cluster.run(node).spec()->settings.epochs == usual.epochs);
    }
  }

  /// Breaks a link of the coordinator for the rest of the run, one way or both.
  void break_coordinator_link(SimCluster& cluster) {
    const auto up = cluster.up_nodes();
    if (up.size() <= 2) return;
    const std::size_t a = cluster.round_coordinator().value_or(up[0]);
    const std::size_t b = up[0] == a ? up[1] : up[0];
    const std::uint64_t directions = 1 + random_below(3);
    if ((directions & 1U) != 0) cluster.cut(a, b);
    if ((directions & 2U) != 0) cluster.cut(b, a);
  }

  /// Simulates a power cut, some time after the members wrote checkpoints at different moments. A
  /// node without a checkpoint of the most advanced run restarts with an empty disk. All nodes
  /// restart with data.
  void restart_all_nodes(SimCluster& cluster) {
    std::vector<sgd::Snapshot> saved;
    const auto before = cluster.up_nodes();
    for (const std::size_t node : before) {
      cluster.run_for(milliseconds(random_below(200)));
      if (!cluster.is_up(node) || !cluster.run(node).spec() ||
          cluster.run(node).phase() == sgd::Phase::kDone) {
        continue;
      }
      saved.push_back(cluster.checkpoint(node));
    }
    cluster.run_for(milliseconds(random_below(300)));
    if (cluster.all_done()) return;
    for (const std::size_t node : cluster.up_nodes()) cluster.crash(node);
    const auto newest = std::ranges::max_element(saved, {}, [](const sgd::Snapshot& snapshot) {
      return snapshot.state.replica.sums.updates();
    });
    const sgd::RunId run = saved.empty() ? 0 : newest->spec.id;
    std::erase_if(saved, [&](const sgd::Snapshot& snapshot) { return snapshot.spec.id != run; });
    std::size_t first = 0;
    for (std::size_t i = 0; i < before.size(); ++i) {
      std::vector<std::size_t> seeds;
      if (i > 0) seeds.push_back(first);
      std::optional<sgd::Snapshot> checkpoint;
      if (i < saved.size()) checkpoint = saved[i];
      const std::size_t node = cluster.start(seeds, true, std::move(checkpoint));
      if (i == 0) first = node;
      // A node that has not met the owner of a checkpoint would start a new run.
      const auto has_met = [&] { return cluster.live_members(node) > 1; };
      if (i > 0) static_cast<void>(cluster.run_until(has_met, 2s));
      cluster.run_for(milliseconds(random_below(500)));
    }
  }

  std::uint64_t seed;
  SeedStatistics& statistics;
  std::mt19937_64 random{seed};
};

/// Runs `test` with each seed. The test returns true if it has required a single result.
void for_each_seed(const std::vector<std::uint64_t>& seeds,
                   FunctionRef<bool(FaultInjector&)> test) {
  SeedStatistics statistics{.seeds = seeds.size()};
  for (const std::uint64_t seed : seeds) {
    FaultInjector faults{seed, statistics};
    BOOST_TEST_CONTEXT("HOGWILD_SIM_SEED=" << seed) {
      if (test(faults)) ++statistics.strict_seeds;
    }
  }
  statistics.check();
}

/// After random faults, does what an operator would do so that the run can end.
void repair_as_operator(SimCluster& cluster) {
  cluster.options().drop = std::min(cluster.options().drop, 0.2);
  cluster.run_for(5s);                                // Let the leaving nodes exit.
  if (cluster.up_nodes().empty()) cluster.start({});  // Several nodes may have left together.
  // With --split, a node without rows does not count for --expect.
  const auto is_expected = [&](std::size_t node) {
    return !cluster.options().is_split || cluster.node(node).process.run.brings_rows();
  };
  while (std::ranges::count_if(cluster.up_nodes(), is_expected) < cluster.options().expect) {
    cluster.start({cluster.up_nodes().front()});
  }
  // It is possible that no survivor has data or defines the job.
  cluster.options().defines_job = true;
  cluster.start({cluster.up_nodes().front()});
  // A node may have lost its only seed before it had joined.
  for (const std::size_t node : cluster.up_nodes()) {
    if (cluster.live_members(node) > 1) continue;
    for (const std::size_t other : cluster.up_nodes()) cluster.join(node, other);
  }
}

/// Requires the results that the faults allow, and no warning unless a fault has removed a node or
/// cut it off. Returns true if the faults allowed only a single result.
bool require_agreement(SimCluster& cluster) {
  // Reproducible rounds over a broken link can take minutes. That is no fault while they advance.
  const auto count_rounds = [&] {
    const sgd::Rounds* rounds = find_rounds(cluster.run(cluster.up_nodes().back()));
    return rounds != nullptr && cluster.options().round_updates > 0 ? rounds->last_commit().round
                                                                    : 0;
  };
  for (int minute = 0; minute < 30; ++minute) {
    const std::uint64_t rounds = count_rounds();
    const bool is_done = cluster.run_until([&] { return cluster.all_done(); }, 60s);
    if (is_done || count_rounds() <= rounds) break;
  }
  require_justified_results(cluster, 180s);

  const bool has_lost_node =
      cluster.up_nodes().size() < cluster.size() ||
      cluster.find([&](std::size_t node) { return cluster.had_outage(node); });
  const auto warns = [&](std::size_t node) { return cluster.run(node).confirmation().may_differ; };
  BOOST_TEST((has_lost_node || !cluster.find(warns)));
  return cluster.has_required_single_result();
}

}  // namespace

// Seed 7182: a partition began as members entered the run.
// Seed 1002540: a joiner met two finished clusters that had never met, and did not warn.
BOOST_AUTO_TEST_CASE(in_every_async_seed_connected_nodes_end_with_one_model) {
  for_each_seed(seeds_to_run(200, {7182, 1002540}), [](FaultInjector& faults) {
    SimOptions options = faults.bad_network();
    options.epochs = static_cast<double>(2 + faults.random_below(8));
    // Most runs are slow enough to outlast several faults. The others end within a second.
    if (faults.seed % 7 != 0) options.updates_per_second = 2'000;
    if (faults.random_below(4) == 0) options.delta_log_bytes = 8'000 << faults.random_below(4);
    if (faults.random_below(2) == 0) {
      options.data_bytes = 1 + faults.random_below(3'000'000);
      options.donor_bytes_per_second = 1e6 * static_cast<double>(faults.random_below(5));
    }
    if (faults.random_below(4) == 0) {
      options.min_loss = 0.2 * static_cast<double>(1 + faults.random_below(5));
    }
    SimCluster cluster(options);
    faults.start(cluster, 2 + faults.random_below(6));
    faults.inject(cluster);
    if (faults.random_below(3) == 0) faults.restart_all_nodes(cluster);
    repair_as_operator(cluster);
    return require_agreement(cluster);
  });
}

// Seed 577: rounds were slow, because requests for missing deltas kept going over a broken link.
// Seed 630: joiners took the result of the smaller side, and counted themselves as a majority.
// Seed 647: a link broke before the last member had arrived, which caused a needless warning.
// Seed 2966: a member had lost another before it entered the run, and finished as if it were alone.
// Seed 6204480: a joiner got its updates from a member that had been cut off from the result.
BOOST_AUTO_TEST_CASE(in_every_sync_seed_connected_nodes_end_with_one_model) {
  for_each_seed(seeds_to_run(200, {577, 630, 647, 2966, 6204480}), [](FaultInjector& faults) {
    SimOptions options = faults.bad_network();
    options.is_sync = true;
    options.epochs = static_cast<double>(4 + faults.random_below(300));
    options.rows = faults.random_below(4) == 0 ? 2'000 : 5'000;
    if (faults.random_below(4) == 0) options.round_updates = 200 + faults.random_below(800);
    SimCluster cluster(options);
    faults.start(cluster, 2 + faults.random_below(5));
    faults.inject(cluster);
    if (faults.random_below(4) == 0) faults.restart_all_nodes(cluster);
    if (faults.random_below(3) == 0) faults.break_coordinator_link(cluster);
    repair_as_operator(cluster);
    return require_agreement(cluster);
  });
}

// These runs are so short that no later epoch makes up for a block that a fault has left behind.
// Even seeds are synchronous.
BOOST_AUTO_TEST_CASE(in_every_seed_a_short_run_trains_on_every_row) {
  for_each_seed(seeds_to_run(100), [](FaultInjector& faults) {
    SimOptions options = faults.bad_network();
    options.is_sync = faults.seed % 2 == 0;
    options.rows = 8'000;
    options.epochs = std::array{1.0, 1.0, 1.2, 2.0}[faults.random_below(4)];
    options.updates_per_second = 500;
    options.slow_nodes = faults.random_below(2);
    if (options.is_sync && faults.random_below(4) == 0) options.round_updates = 100;
    SimCluster cluster(options);
    faults.start(cluster, 2 + faults.random_below(4));
    faults.inject(cluster);
    if (faults.random_below(4) == 0) faults.restart_all_nodes(cluster);
    repair_as_operator(cluster);
    return require_agreement(cluster);
  });
}

// Seed 5200712: only nodes without rows survived.
BOOST_AUTO_TEST_CASE(in_every_split_seed_with_slow_nodes_connected_nodes_end_with_one_model) {
  for_each_seed(seeds_to_run(100, {5200712}), [](FaultInjector& faults) {
    SimOptions options = faults.bad_network();
    options.is_sync = faults.random_below(2) == 0;
    options.is_split = true;
    options.text_segments = faults.random_below(4) == 0 ? 0 : 40;
    options.rows = 8'000;
    options.epochs = static_cast<double>(4 + faults.random_below(8));
    options.updates_per_second = 2'000;
    options.expect = static_cast<std::uint32_t>(2 + faults.random_below(5));
    StartedCluster cluster(options);
    require_within(cluster, 60s, [&] { return cluster.applied_updates(0) > 0; });
    for (std::uint64_t count = 1 + faults.random_below(3); count > 0; --count) {
      faults.slow_down(cluster, faults.random_below(cluster.size()));
    }

    // The other faults hit while the slow nodes hand over their rows, or as the run ends.
    cluster.run_for(milliseconds(faults.random_below(8'000)));
    faults.inject(cluster);
    repair_as_operator(cluster);
    return require_agreement(cluster);
  });
}

// The seeds take turns: all rows on each node, --split, and --shard. A lost shard would pause its
// run, so shards suffer only from the network.
BOOST_AUTO_TEST_CASE(in_every_seed_with_many_classes_nodes_agree_on_a_partial_pattern) {
  for_each_seed(seeds_to_run(30), [](FaultInjector& faults) {
    SimOptions options = faults.bad_network();
    options.task = SimTask::kManyClasses;
    options.features = 5'000;
    options.rows = 1'000;
    options.epochs = 4;
    options.updates_per_second = 500;
    options.is_sync = faults.random_below(2) == 0;
    options.is_split = faults.seed % 3 == 1;
    options.text_segments = options.is_split ? 8 : 0;
    options.is_sharded = faults.seed % 3 == 2;
    options.expect = static_cast<std::uint32_t>(2 + faults.random_below(3));
    if (faults.random_below(2) == 0) {
      options.configure = [](sgd::JobOptions& job) {
        job.solver = sgd::SolverKind::kAuto;
        job.loss = sgd::Loss::kLogistic;
        job.lambda = sgd::LambdaOption{1e-2};
      };
    }

    StartedCluster cluster(options);
    if (!options.is_sharded) {
      faults.inject(cluster);
      if (faults.random_below(3) == 0) faults.restart_all_nodes(cluster);
      repair_as_operator(cluster);
    }
    const bool is_single = require_agreement(cluster);
    for (const std::size_t node : cluster.up_nodes()) {
      const sgd::RunSpec& spec = *cluster.run(node).spec();
      BOOST_TEST(!spec.constants.pattern.is_full());
      BOOST_TEST(spec.layout().sum_count() < 16 * spec.constants.rows + 256 * 256);
    }
    return is_single;
  });
}

// StandbyCheck applies the rules. Even seeds are synchronous.
// Seed 4200401: a member was still reading a segment whose owner had returned from a stall.
// Seed 4201277: a member returned before it had repaired its deltas, and so seemed slow again.
// Seed 4201343: a member on standby waited for a delta that had died with its publisher.
// Seed 5200313: a member came to longer rows, and its speed fell before their average length rose.
// Seed 930797: a member waited for deltas that a congested sender was slow to repair.
BOOST_AUTO_TEST_CASE(in_every_seed_only_an_impaired_node_goes_on_standby_and_only_for_a_while) {
  for (const std::uint64_t seed : seeds_to_run(100, {4200401, 4201277, 4201343, 5200313, 930797})) {
    BOOST_TEST_INFO_SCOPE("HOGWILD_SIM_SEED=" << seed);
    SeedStatistics unused;
    FaultInjector faults{seed, unused};
    SimOptions options = faults.draw_split_job();
    options.is_sync = faults.seed % 2 == 0;
    StartedCluster cluster(options);
    for (std::uint64_t count = faults.random_below(4); count > 0; --count) {
      require_within(cluster, 120s, [&] { return cluster.all_training(); });
      cluster.run_for(milliseconds(faults.random_below(5'000)));
      faults.disturb(cluster);
    }

    // In the end, all nodes train, and go on doing so.
    const auto is_on_standby = [&](std::size_t node) {
      return cluster.run(node).joined()->coverage().is_on_standby();
    };
    BOOST_TEST(cluster.run_until(
        [&] { return cluster.all_training() && !cluster.find(is_on_standby); }, 130s));
    cluster.run_for(15s);
    cluster.request_stop(cluster.up_nodes().front());
    require_consistent_result(cluster, 120s);
  }
}

// This run is long enough to outlast all faults, and ends by request.
// Seed 509: a coordinator handed over to a member that lacked deltas, and the rounds stalled.
// Seed 195: members asked only neighbours with their own record for a better one.
// Seed 38: each commit cancelled the download of a snapshot from a slow member.
BOOST_AUTO_TEST_CASE(after_any_faults_all_survivors_keep_training_and_their_updates_are_applied) {
  for_each_seed(seeds_to_run(100, {509, 195, 38}), [](FaultInjector& faults) {
    const double drop = static_cast<double>(faults.random_below(4)) * 0.1;
    StartedCluster cluster({.seed = faults.seed,
                            .drop = drop,
                            .delay = faults.random_below(3) == 0 ? 30ms : 1ms,
                            .epochs = 100'000,
                            .updates_per_second = 5'000,
                            .expect = static_cast<std::uint32_t>(2 + faults.random_below(6)),
                            .is_sync = true,
                            .round_updates = faults.random_below(4) == 0 ? 100U : 0U});
    require_within(cluster, 20s, [&] { return cluster.all_training(); });
    faults.inject(cluster);
    repair_as_operator(cluster);
    cluster.options().drop = drop;
    cluster.run_for(10s);  // Members that were declared dead rejoin.
    if (faults.random_below(2) == 0) faults.break_coordinator_link(cluster);
    cluster.run_for(6s);
    std::map<std::size_t, std::uint64_t> rounds_done;
    for (const std::size_t node : cluster.up_nodes()) {
      if (!cluster.node(node).process.files.train) continue;  // It was started without rows.
      require_within(cluster, 20s, [&] { return cluster.run(node).is_training(); });
      rounds_done[node] = find_rounds(cluster.run(node))->contributed_round();
    }
    // Heavy loss makes rounds last up to a second, and a late member sits out the next one.
    require_within(cluster, 20s, [&] {
      return std::ranges::all_of(rounds_done, [&](const auto& entry) {
        return find_rounds(cluster.run(entry.first))->contributed_round() > entry.second + 2;
      });
    });
    BOOST_TEST_REQUIRE(!rounds_done.empty());
    const std::size_t first = rounds_done.begin()->first;
    cluster.request_stop(first);
    require_consistent_result(cluster, 30s);
    // Reproducible runs discard the work that was started after the stop order.
    if (cluster.options().round_updates > 0) return true;
    for (const auto& [node, before] : rounds_done) {
      const sgd::Replica& replica = *find_replica(cluster.run(node));
      BOOST_TEST(find_replica(cluster.run(first))->last_committed_seq(replica.self()) ==
                 replica.last_seq());
    }
    return true;
  });
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
