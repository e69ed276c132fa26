// Tests what happens around network splits: whether nodes end with one model, and whether they warn
// if they may not. AgreementCheck also runs in each of these cases.
#include <boost/test/unit_test.hpp>
#include <string>
#include <vector>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(agreement)

namespace {

using Names = std::vector<std::string>;

bool is_done(SimCluster& cluster, std::size_t node) {
  return cluster.run(node).phase() == sgd::Phase::kDone;
}

/// Returns true if `message` belongs to the run, and not to SWIM.
bool is_run_message(const Bytes& message) {
  constexpr auto kRunChannel = static_cast<std::byte>(daemon::Channel::kReplication);
  return message.size() > daemon::Envelope::kBytes &&
         message[daemon::Envelope::kChannelOffset] == kRunChannel;
}

/// Returns a character for each running node: '!' if it warns that the models may differ, else '.'.
std::string list_warnings(SimCluster& cluster) {
  std::string warnings;
  for (const std::size_t node : cluster.up_nodes()) {
    warnings += cluster.run(node).confirmation().may_differ ? '!' : '.';
  }
  return warnings;
}

/// Starts a node that needs `load_time` for its rows, and joins through the first node.
void start_reader(SimCluster& cluster, Duration load_time) {
  const auto seeds = cluster.size() == 0 ? std::vector<std::size_t>() : std::vector<std::size_t>{0};
  SimProcess process = make_process(cluster.options(), cluster.size(), seeds, /*has_data=*/true);
  process.load_time = load_time;
  cluster.start_process(std::move(process), std::nullopt);
}

/// Starts SimOptions::expect nodes that need `load_time` for their rows, and waits until they meet.
void start_loading_nodes(SimCluster& cluster, Duration load_time) {
  while (cluster.size() < cluster.options().expect) start_reader(cluster, load_time);
  cluster.run_for(2s);
}

/// Adds three nodes that need 20 seconds for their rows.
void start_slow_readers(SimCluster& cluster) {
  for (int i = 0; i < 3; ++i) start_reader(cluster, 20s);
}

/// Cuts the links between each of the `nodes` and each of the `others`, in both directions.
void separate(SimCluster& cluster, const std::vector<std::size_t>& nodes,
              const std::vector<std::size_t>& others) {
  for (const std::size_t node : nodes) {
    for (const std::size_t other : others) {
      cluster.cut(node, other);
      cluster.cut(other, node);
    }
  }
}

void cut_udp_among(SimCluster& cluster, const std::vector<std::size_t>& nodes) {
  for (const std::size_t from : nodes) {
    for (const std::size_t to : nodes) cluster.cut_udp(from, to);
  }
}

/// Returns the id of the final record that `node` has confirmed, or 0 if there is none.
std::uint64_t find_confirmed_record(SimCluster& cluster, std::size_t node) {
  const sgd::Run& run = cluster.run(node);
  return run.phase() >= sgd::Phase::kConfirmed ? run.final_record()->id() : 0;
}

/// Splits a training cluster into the `majority` and the `minority`, and lets the minority finish.
/// Then lets the first member of the majority finish with the confirmations of the other members.
/// These members miss that, because they hear nothing from it once they have its record.
void finish_minority_and_one_more(SimCluster& cluster, const std::vector<std::size_t>& majority,
                                  const std::vector<std::size_t>& minority) {
  cluster.run_for(1s);
  separate(cluster, majority, minority);
  for (const std::size_t node : minority) cluster.node(node).speed = 10;
  require_within(cluster, 200s, [&] {
    return std::ranges::all_of(minority, [&](std::size_t node) { return is_done(cluster, node); });
  });

  // The other members of the majority hear no confirmations but that of the first member.
  const std::size_t first = majority.front();
  const std::vector<std::size_t> others(majority.begin() + 1, majority.end());
  require_within(cluster, 200s, [&] { return find_confirmed_record(cluster, first) != 0; });
  BOOST_TEST_REQUIRE(cluster.run(first).final_record()->coordinator == cluster.peer_id(first));
  cut_udp_among(cluster, others);
  require_within(cluster, 5s, [&] {
    for (const std::size_t node : others) {
      if (find_confirmed_record(cluster, node) != 0) cluster.cut(first, node);
    }
    return is_done(cluster, first);
  });
  BOOST_TEST_REQUIRE(!cluster.run(first).confirmation().may_differ);
}

/// Lets node 0 of seven finish with the confirmations of nodes 1 to 3, and then lets these nodes
/// meet the nodes 4 to 6, which have finished with another record.
void change_record_of_majority(SimCluster& cluster) {
  cluster.start({});
  cluster.run_for(10ms);  // The oldest node creates the record.
  while (cluster.size() < 7) cluster.start({0});

  finish_minority_and_one_more(cluster, {0, 1, 2, 3}, {4, 5, 6});
  cluster.crash(0);
  cluster.heal();
  cut_udp_among(cluster, {1, 2, 3});  // Otherwise they would finish with their own record.
  for (const std::size_t node : {1U, 2U, 3U}) cluster.join(node, 4);
}

/// Two nodes that have met, and have entered a run at the time kStart.
struct TwoNodes {
  static constexpr Instant kStart{1h};

  TwoNodes() {
    for (const std::size_t node : {0U, 1U}) {
      check.add_node(kStart);
      check.note_run_entered(node, kStart);
    }
    check.note_contact(1, 0);
    pass(0s, /*is_linked=*/true);
  }
  void pass(Duration time, bool is_linked) {
    now += time;
    check.outages().record_until(now, {0, 1}, [&](std::size_t, std::size_t) { return is_linked; });
  }
  /// Exports a different result on each node, and returns the number of broken rules.
  std::size_t export_two_results(bool has_warning) {
    static_cast<void>(check.add_result({.node = 0, .at = now, .record = 1}));
    return check.add_result({.node = 1, .at = now, .record = 2, .has_warning = has_warning}).size();
  }

  AgreementCheck check;
  Instant now = kStart;
};

}  // namespace

BOOST_AUTO_TEST_CASE(the_check_excuses_a_second_result_only_after_a_long_and_recent_outage) {
  const auto count_violations = [](Duration outage, Duration recovery, bool has_warning) {
    TwoNodes nodes;
    nodes.pass(outage, /*is_linked=*/false);
    nodes.pass(recovery, /*is_linked=*/true);
    return nodes.export_two_results(has_warning);
  };
  BOOST_TEST(count_violations(5s, 10s, /*has_warning=*/true) == 0U);
  BOOST_TEST(count_violations(5s, 10s, /*has_warning=*/false) == 1U);
  BOOST_TEST(count_violations(0s, 10s, /*has_warning=*/true) == 1U);
  BOOST_TEST(count_violations(1s, 0s, /*has_warning=*/true) == 1U);
  BOOST_TEST(count_violations(5s, 15s, /*has_warning=*/true) == 1U);
}

// The deltas of the finished side arrive before its record, so the returning node has far more
// updates than that record.
BOOST_AUTO_TEST_CASE(a_node_that_returns_from_an_outage_accepts_the_finished_result) {
  for (const std::string limit : {"epochs", "max_time", "request"}) {
    SimOptions options{
        .epochs = limit == "epochs" ? 20 : 1e5, .updates_per_second = 10'000, .expect = 3};
    if (limit == "max_time") options.configure = [](sgd::JobOptions& job) { job.max_time_s = 20; };
    in_both_modes(options, [&](SimCluster& cluster) {
      BOOST_TEST_INFO_SCOPE(limit);
      cluster.run_for(1s);
      cluster.partition(0b100);
      cluster.run_for(15s);
      cluster.stall(2, 10s);
      if (limit == "request") cluster.request_stop(0);
      require_within(cluster, 9s, [&] { return is_done(cluster, 0) && is_done(cluster, 1); });

      cluster.node(2).speed = 0.01;
      cluster.options().transfer_time = 2s;
      cluster.heal();
      require_consistent_result(cluster, 60s);
    });
  }
}

// The node has all deltas, so it needs no snapshot, and only a heartbeat can point it to the
// result.
BOOST_AUTO_TEST_CASE(a_node_that_has_missed_only_the_final_evaluation_accepts_its_result) {
  in_both_modes({.expect = 3, .final_evaluation_time = 1s}, [](SimCluster& cluster) {
    require_within(cluster, 20s, [&] {
      return find_replica(cluster.run(0)) && find_replica(cluster.run(0))->is_frozen();
    });
    cluster.stall(2, 10s);
    require_within(cluster, 9s, [&] { return is_done(cluster, 0) && is_done(cluster, 1); });
    require_consistent_result(cluster, 60s);
  });
}

BOOST_AUTO_TEST_CASE(a_node_that_returns_during_a_long_final_evaluation_does_not_split_the_others) {
  const SimOptions options{.epochs = 100, .expect = 3, .final_evaluation_time = 60s};
  in_both_modes(options, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.partition(0b100);
    require_within(cluster, 60s, [&] { return cluster.run(0).stop_order().has_value(); });
    cluster.run_for(16s);
    cluster.heal();
    require_consistent_result(cluster, 300s);
  });
}

// SWIM forgets a dead member after ten minutes, so the longer time needs a record of its own.
BOOST_AUTO_TEST_CASE(after_a_split_during_loading_each_side_lists_the_other_and_the_smaller_warns) {
  for (const Duration load_time : {Duration(10s), Duration(12min)}) {
    SimCluster cluster({.expect = 5});
    start_loading_nodes(cluster, load_time);
    cluster.partition(0b11000);
    require_justified_results(cluster, 13min);
    BOOST_TEST(cluster.run(1).confirmation().lost == (Names{"node-3", "node-4"}));
    BOOST_TEST(cluster.run(4).confirmation().lost == (Names{"node-0", "node-1", "node-2"}));
    BOOST_TEST(list_warnings(cluster) == "...!!");
  }
}

// When the sleepers wake up, the ports of the finished nodes are closed, as after a crash.
BOOST_AUTO_TEST_CASE(nodes_that_sleep_through_a_whole_run_warn) {
  SimCluster cluster({.expect = 5});
  start_loading_nodes(cluster, 5s);
  for (const std::size_t node : {3U, 4U}) cluster.stall(node, 30s);
  require_within(cluster, 25s,
                 [&] { return is_done(cluster, 0) && is_done(cluster, 1) && is_done(cluster, 2); });
  BOOST_TEST(list_warnings(cluster).starts_with("..."));

  for (const std::size_t node : {0U, 1U, 2U}) cluster.leave(node, LeaveCause::kFinished);
  require_consistent_result(cluster, 90s);
  BOOST_TEST(list_warnings(cluster) == "!!");
}

// The run starts without the three slow readers, which then start their own run.
BOOST_AUTO_TEST_CASE(a_run_counts_the_members_that_were_cut_off_before_they_entered_it) {
  StartedCluster cluster({.epochs = 100, .expect = 2, .defines_job = true});
  start_slow_readers(cluster);
  cluster.run_for(2s);
  cluster.partition(0b00011);
  require_justified_results(cluster, 90s);
  BOOST_TEST(list_warnings(cluster).starts_with("!!"));
}

BOOST_AUTO_TEST_CASE(nodes_that_join_the_smaller_side_of_a_split_do_not_make_it_a_majority) {
  for (const milliseconds delay : {10ms, 8000ms}) {
    in_both_modes({.epochs = 200, .expect = 5}, [&](SimCluster& cluster) {
      cluster.run_for(1s);
      separate(cluster, {0, 1, 2}, {3, 4, 5, 6});
      cluster.run_for(delay);
      cluster.start({3});
      cluster.start({4});
      require_justified_results(cluster, 120s);
      BOOST_TEST(cluster.run(6).confirmation().confirmed == 4U);
      BOOST_TEST(list_warnings(cluster) == "...!!!!");
    });
  }
}

// The two nodes that finish first do not count the three others, which are still loading.
BOOST_AUTO_TEST_CASE(nodes_that_repeat_a_job_because_they_were_too_slow_to_get_its_result_warn) {
  StartedCluster cluster({.epochs = 20, .expect = 2, .defines_job = true});
  start_slow_readers(cluster);
  require_within(cluster, 15s, [&] { return is_done(cluster, 0) && is_done(cluster, 1); });
  cluster.run_for(1s);
  for (const std::size_t node : {0U, 1U}) cluster.leave(node, LeaveCause::kFinished);
  require_consistent_result(cluster, 60s);
  BOOST_TEST(list_warnings(cluster) == "!!!");
}

// The run ends before SWIM notices the split, so it does not list the three slow readers as lost.
BOOST_AUTO_TEST_CASE(nodes_that_are_cut_off_from_a_run_before_they_have_entered_it_warn) {
  StartedCluster cluster({.epochs = 20, .expect = 2, .defines_job = true});
  start_slow_readers(cluster);
  require_within(cluster, 15s, [&] { return cluster.run(0).stop_order().has_value(); });
  cluster.partition(0b00011);
  require_justified_results(cluster, 90s);
  BOOST_TEST(list_warnings(cluster) == "..!!!");
}

BOOST_AUTO_TEST_CASE(a_node_that_was_still_loading_when_the_run_began_counts_towards_the_majority) {
  SimCluster cluster({.epochs = 40, .defines_job = true});
  for (const auto load_time : {3600s, 10s, 15s}) start_reader(cluster, load_time);
  cluster.run_for(4s);
  cluster.crash(0);
  require_consistent_result(cluster, 90s);
  BOOST_TEST(cluster.run(1).confirmation().lost == Names{"node-0"});
  BOOST_TEST(list_warnings(cluster) == "..");
}

// A supervisor restarts one node of the finished side, which then joins the other side.
BOOST_AUTO_TEST_CASE(a_restarted_node_does_not_count_for_both_sides) {
  StartedCluster cluster({.epochs = 60, .expect = 3});
  cluster.run_for(1s);
  cluster.partition(0b100);
  require_within(cluster, 30s, [&] { return is_done(cluster, 0) && is_done(cluster, 1); });
  cluster.crash(0);
  cluster.crash(1);
  cluster.heal();
  cluster.start_process(make_process(cluster.options(), 1, {2}, /*has_data=*/true), std::nullopt);
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.run(2).confirmation().confirmed == 2U);
  BOOST_TEST(list_warnings(cluster) == "!!");
}

// Node 0 finishes as one of a majority. The rest of that majority then accepts the result of the
// other side, which outnumbers node 0 even without them.
BOOST_AUTO_TEST_CASE(nodes_that_change_their_confirmed_record_do_not_count_for_both_records) {
  for (const bool is_sync : {false, true}) {
    SimCluster cluster({.epochs = 60, .expect = 7, .is_sync = is_sync});
    change_record_of_majority(cluster);
    require_consistent_result(cluster, 60s);
    BOOST_TEST(find_confirmed_record(cluster, 1) != find_confirmed_record(cluster, 0));
    BOOST_TEST(list_warnings(cluster) == "!!!!!!");
  }
}

BOOST_AUTO_TEST_CASE(a_checkpoint_remembers_that_its_node_has_withdrawn_a_confirmation) {
  SimCluster cluster({.epochs = 60, .expect = 7});
  change_record_of_majority(cluster);
  require_within(cluster, 10s, [&] {
    return find_confirmed_record(cluster, 1) == find_confirmed_record(cluster, 4);
  });

  const sgd::Snapshot checkpoint = cluster.checkpoint(1);
  for (const std::size_t node : cluster.up_nodes()) cluster.crash(node);
  const std::size_t restarted =
      cluster.start_process(make_process(cluster.options(), 1, {}, /*has_data=*/true), checkpoint);
  require_consistent_result(cluster, 60s);
  BOOST_TEST(cluster.run(restarted).lifecycle().has_withdrawn_confirmation());
  BOOST_TEST(list_warnings(cluster) == "!");
}

// The three nodes of the second run meet the finished node while they confirm their own record.
BOOST_AUTO_TEST_CASE(a_node_that_has_only_confirmed_its_result_accepts_that_of_an_earlier_run) {
  in_both_modes({.epochs = 4, .expect = 3}, [](SimCluster& cluster) {
    require_consistent_result(cluster, 30s);
    cluster.start_all();
    // The node that creates the second record is the first to confirm it.
    const auto has_second_record = [&](std::size_t node) {
      return node >= 3 && find_confirmed_record(cluster, node) != 0;
    };
    require_within(cluster, 30s, [&] { return cluster.find(has_second_record).has_value(); });
    const std::size_t creator = cluster.find(has_second_record).value();
    BOOST_TEST_REQUIRE(find_confirmed_record(cluster, creator) !=
                       find_confirmed_record(cluster, 0));

    cluster.block_tcp(creator);  // Its record reaches no other node.
    cluster.join(creator, 0);
    require_consistent_result(cluster, 60s);
    BOOST_TEST(list_warnings(cluster) == "......");
  });
}

// The nodes 0 to 2 have finished without a warning, but have never met the nodes 3 and 4.
BOOST_AUTO_TEST_CASE(a_node_that_accepts_the_result_of_another_run_warns_of_the_nodes_it_has_lost) {
  in_both_modes({.epochs = 60, .expect = 3}, [](SimCluster& cluster) {
    require_consistent_result(cluster, 200s);
    cluster.start_all();
    cluster.run_for(1s);
    separate(cluster, {3, 4}, {0, 1, 2, 5});
    cluster.node(5).speed = 0.1;
    require_within(cluster, 200s, [&] { return is_done(cluster, 3) && is_done(cluster, 4); });

    cluster.join(5, 0);
    require_within(cluster, 60s, [&] { return is_done(cluster, 5); });
    BOOST_TEST(find_confirmed_record(cluster, 5) == find_confirmed_record(cluster, 0));
    BOOST_TEST(list_warnings(cluster) == ".....!");
  });
}

// The download of the earlier result takes longer than the rest of the second run.
BOOST_AUTO_TEST_CASE(a_node_does_not_finish_its_run_while_it_fetches_the_result_of_another_run) {
  in_both_modes({.epochs = 4}, [](SimCluster& cluster) {
    require_consistent_result(cluster, 30s);
    const std::size_t second = cluster.start({});
    require_within(cluster, 30s, [&] { return cluster.applied_updates(second) > 60'000; });

    cluster.options().transfer_time = 2s;
    cluster.join(second, 0);
    cluster.run_for(1s);
    BOOST_TEST(!cluster.run(0).can_exit(cluster.now()));
    require_consistent_result(cluster, 60s);
  });
}

BOOST_AUTO_TEST_CASE(nodes_that_have_joined_before_a_loss_count_towards_the_majority) {
  in_both_modes({.epochs = 100, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.start({0});
    cluster.run_for(2s);
    cluster.crash(0);
    require_consistent_result(cluster, 60s);
    BOOST_TEST(cluster.run(2).confirmation().lost == Names{"node-0"});
    BOOST_TEST(list_warnings(cluster) == "..");
  });
}

BOOST_AUTO_TEST_CASE(a_node_that_dies_before_enough_nodes_have_met_is_not_lost) {
  SimCluster cluster({.expect = 3});
  cluster.start_all(2);
  cluster.run_for(1s);
  cluster.crash(1);
  cluster.run_for(10s);
  cluster.start({0});
  cluster.start({0});
  require_consistent_result(cluster, 30s);
  BOOST_TEST(cluster.run(0).confirmation().lost.empty());
}

// Only SWIM's messages reach the last node, so it learns of the end only as the others leave.
BOOST_AUTO_TEST_CASE(a_node_that_only_sees_the_others_leave_with_their_result_warns) {
  StartedCluster cluster({.epochs = 10, .expect = 3});
  cluster.run_for(200ms);
  cluster.stall(2, 20s);
  require_within(cluster, 15s, [&] { return is_done(cluster, 0) && is_done(cluster, 1); });
  cluster.intercept = [](std::size_t to, Bytes& message) {
    if (to == 2 && is_run_message(message)) message.clear();
  };
  cluster.node(2).speed = 0.1;
  require_within(cluster, 40s, [&] { return cluster.can_run(2) && cluster.live_members(0) == 3; });

  for (const std::size_t node : {0U, 1U}) cluster.leave(node, LeaveCause::kFinished);
  require_consistent_result(cluster, 120s);
  BOOST_TEST(cluster.run(2).confirmation().lost == (Names{"node-0", "node-1"}));
  BOOST_TEST(list_warnings(cluster) == "!");
}

// The last node hears the stop order in a heartbeat, but gets no deltas and no snapshot.
BOOST_AUTO_TEST_CASE(a_node_with_a_fraction_of_the_updates_has_an_incomplete_result) {
  StartedCluster cluster(
      {.features = 20'000, .epochs = 40, .updates_per_second = 160'000, .expect = 4});
  cluster.run_for(200ms);
  cluster.block_tcp(3);
  cluster.intercept = [](std::size_t to, Bytes& message) {
    constexpr auto kDelta = static_cast<std::byte>(sgd::MessageType::kDelta);
    const bool is_delta = is_run_message(message) && message[daemon::Envelope::kBytes] == kDelta;
    if (to == 3 && (is_delta || message.size() > 1000)) message.clear();
  };
  const auto have_others_finished = [&] {
    return is_done(cluster, 0) && is_done(cluster, 1) && is_done(cluster, 2);
  };
  require_within(cluster, 120s, have_others_finished);
  BOOST_TEST(!cluster.run(0).outcome()->is_incomplete());
  for (const std::size_t node : {0U, 1U, 2U}) cluster.leave(node, LeaveCause::kFinished);
  require_within(cluster, 120s, [&] { return is_done(cluster, 3); });

  check_invariants(cluster);
  BOOST_TEST(cluster.run(3).stop_order()->text() == "epochs");
  BOOST_TEST(cluster.run(3).outcome()->reason().value_or("") == "updates_missing");

  // The checkpoint lets the node make up for the missing updates.
  const sgd::Snapshot checkpoint = cluster.checkpoint(3);
  cluster.crash(3);
  cluster.options().expect = 1;
  const std::size_t restarted = cluster.start({}, /*has_data=*/true, checkpoint);
  require_consistent_result(cluster, 120s);
  BOOST_TEST(!cluster.run(restarted).outcome()->is_incomplete());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
