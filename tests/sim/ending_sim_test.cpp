// How a run is measured, stopped and finished, also by members that die or are slow.
#include <algorithm>
#include <boost/test/unit_test.hpp>
#include <vector>

#include "tests/sim/sim_checks.hpp"

namespace hogwild::sim {

BOOST_AUTO_TEST_SUITE(ending)

// Near the end, members release their shares of what is left, not all of it each. At the higher
// speed the creator could be through before it hears of the other founders.
BOOST_AUTO_TEST_CASE(a_run_ends_close_to_the_updates_it_was_given) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Started cluster(
        {.seed = seed, .epochs = 3, .updates_per_second = seed == 6 ? 4e5 : 1e7, .expect = 8});
    require_equal_end(cluster, 20s);
    BOOST_TEST(cluster.examples(0) >= 60'000U);
    BOOST_TEST(cluster.examples(0) <= 66'000U);
  }
}

// As on a machine with fewer cores than nodes: one runs at a time, and hears nothing meanwhile.
BOOST_AUTO_TEST_CASE(nodes_that_run_in_turns_end_close_to_the_updates_they_were_given) {
  Started cluster({.seed = 13, .epochs = 4, .updates_per_second = 400'000, .expect = 8});
  require_within(cluster, 10s, [&] { return cluster.all_train(); });
  for (std::size_t turn = 0; turn < 200; ++turn) {
    for (std::size_t i = 0; i < 8; ++i) {
      if (i != turn % 8) cluster.stall(i, 20ms);
    }
    cluster.run_for(20ms);
  }
  require_equal_end(cluster, 20s);
  const std::uint64_t examples = cluster.examples(0);
  BOOST_TEST(examples >= 80'000U);
  BOOST_TEST(examples <= 88'000U);
}

BOOST_AUTO_TEST_CASE(early_stopping_counts_epochs_without_improvement) {
  Started cluster({.seed = 23, .epochs = 50, .expect = 2, .best_epoch = 1, .early_stopping = 3});
  require_equal_end(cluster, 60s);
  const sgd::Run& run = cluster.run(0);
  BOOST_TEST(run.stop_order()->reason == "early_stopping");
  const std::uint64_t row = run.final_record()->model_row();
  const std::uint64_t rows = run.info()->trained_rows();
  const std::uint64_t since = run.history().back().updates - run.history()[row].updates;
  BOOST_TEST(since >= 3 * rows);
  BOOST_TEST(since < 5 * rows);
}

// The evaluator may die at any moment, and the best state does not die with it.
BOOST_AUTO_TEST_CASE(the_best_state_outlives_its_evaluator) {
  for (const milliseconds delay : {0ms, 30ms, 100ms, 400ms}) {
    Started cluster({.seed = 24, .drop = 0.1, .epochs = 12, .expect = 4, .best_epoch = 4});
    const auto is_past_best = [&] {
      const auto& points = cluster.run(0).history();
      return !points.empty() && points.back().updates > 5 * 20'000U;
    };
    require_within(cluster, 30s, is_past_best);
    cluster.run_for(delay);
    cluster.crash(0);
    require_equal_end(cluster, 60s);
    const double model_epoch =
        static_cast<double>(cluster.run(1).model_image().examples()) / 20'000;
    BOOST_TEST(model_epoch > 3.0);
    BOOST_TEST(model_epoch < 5.0);
    const sgd::FinalRecord& record = *cluster.run(1).final_record();
    BOOST_TEST(record.result.test_loss == record.history.at(record.kept_row.value()).test_loss);
  }
}

// Epochs call for rows, not the clock; the nominee dies in the middle of one.
BOOST_AUTO_TEST_CASE(the_row_that_a_dead_nominee_was_measuring_is_measured) {
  Started cluster({.seed = 9,
                   .epochs = 1.9,
                   .updates_per_second = 1'000,
                   .expect = 3,
                   .loss_interval = 1h,
                   .evaluation = 500ms});
  require_within(cluster, 60s, [&] { return cluster.examples(0) > 20'300; });
  cluster.crash(*cluster.nominee());
  require_equal_end(cluster, 60s);
  std::size_t rows = 0;  // of the first whole epoch
  for (const sgd::HistoryPoint& point : cluster.run(cluster.up().front()).history()) {
    rows += point.updates >= 20'000 && point.updates < 36'000 ? 1 : 0;
  }
  BOOST_TEST(rows >= 1U);
}

// Each row takes longer than the last of five members waits for a nominee that shows no work.
BOOST_AUTO_TEST_CASE(rows_that_take_long_leave_all_with_one_history) {
  Started cluster({.seed = 4,
                   .drop = 0.1,
                   .epochs = 15,
                   .updates_per_second = 2'000,
                   .expect = 5,
                   .best_epoch = 6,
                   .evaluation = 8s,
                   .final_evaluation = 16s});
  require_equal_end(cluster, 100s);
  BOOST_TEST(cluster.events(RunEventType::kPassedOver).empty());
}

// Only the first node has test rows. It takes half a minute to measure the end, twice.
BOOST_AUTO_TEST_CASE(a_nominee_that_measures_the_end_for_long_is_not_passed_over) {
  in_both_modes(
      {.seed = 12, .epochs = 8, .expect = 3, .best_epoch = 4, .final_evaluation = 25s, .tested = 1},
      [](SimCluster& cluster) {
        require_within(cluster, 60s, [&] { return cluster.run(0).stop_order().has_value(); });
        require_equal_end(cluster, 200s);
        const sgd::FinalRecord& record = *cluster.run(1).final_record();
        BOOST_TEST(record.result.test_loss > 0.0);
        BOOST_TEST(record.kept_row.has_value());
        BOOST_TEST(record.finisher == cluster.id_of(0));
        BOOST_TEST(cluster.events(RunEventType::kPassedOver).empty());
      });
}

BOOST_AUTO_TEST_CASE(a_member_that_wakes_up_while_the_end_is_measured_waits_for_it) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    Started cluster({.seed = seed, .epochs = 4, .expect = 4, .final_evaluation = 70s});
    const auto measures = [&](std::size_t i) {
      return cluster.run(i).info() && cluster.run(i).replica()->is_frozen();
    };
    require_within(cluster, 60s, [&] { return cluster.find(measures).has_value(); });
    const std::size_t next = *cluster.find(
        [&](std::size_t i) { return cluster.run(i).joined()->ranking().ahead() == 1; });
    cluster.options().final_evaluation = 3ms;  // it would be through before news comes
    cluster.stall(next, 60s);
    require_equal_end(cluster, 300s);
  }
}

BOOST_AUTO_TEST_CASE(the_nominee_may_die_at_each_step_of_the_end) {
  for (const sgd::Phase phase : {sgd::Phase::kStopped, sgd::Phase::kConfirmed, sgd::Phase::kDone}) {
    for (int later = 0; later < 60; later += 10) {
      BOOST_TEST_CONTEXT("phase " << static_cast<int>(phase) << ", " << later << " ms later") {
        Started cluster({.seed = 16, .drop = 0.1, .epochs = 2, .expect = 5});
        const auto has_come_there = [&](std::size_t i) {
          return cluster.run(i).phase() >= phase && cluster.run(i).nominee() == cluster.id_of(i);
        };
        require_within(cluster, 20s, [&] { return cluster.find(has_come_there).has_value(); });
        const std::size_t finisher = *cluster.find(has_come_there);
        cluster.run_for(milliseconds(later));
        cluster.crash(finisher);
        require_equal_end(cluster, 60s);
      }
    }
  }
}

// The record went round, and its maker died before any member had the state that it names.
BOOST_AUTO_TEST_CASE(a_final_record_whose_state_died_with_its_maker_is_made_anew) {
  Started cluster({.seed = 16, .epochs = 2, .expect = 3});
  require_within(cluster, 20s, [&] {
    return cluster.run(0).phase() == sgd::Phase::kStopped && cluster.run(0).replica()->is_frozen();
  });
  const Bytes stray = sgd::delta_of({cluster.run(0).info()->id, 1234, 1}, 1);
  for (const std::size_t to : {1, 2}) cluster.tell(to, 0, stray);
  require_within(cluster, 20s,
                 [&] { return cluster.run(1).final_record() && cluster.run(2).final_record(); });
  BOOST_TEST((cluster.run(1).phase() == sgd::Phase::kStopped));
  cluster.crash(0);
  require_equal_end(cluster, 60s);
}

// Large packets to one member vanish: it is alive and never hears of the end.
BOOST_AUTO_TEST_CASE(all_reports_name_a_member_that_was_not_reached) {
  // At this speed and width, every delta is large. With all deltas, the member could finish alone.
  Started cluster(
      {.seed = 5, .features = 20'000, .epochs = 80, .updates_per_second = 160'000, .expect = 4});
  cluster.run_for(1s);
  const std::size_t deaf = (*cluster.nominee() + 1) % 4;
  cluster.on_the_way = [deaf](std::size_t to, Bytes& message) {
    if (to == deaf && message.size() > 200) message.clear();
  };
  const auto are_done = [&] {
    return std::ranges::all_of(cluster.up(), [&](std::size_t i) {
      return i == deaf || cluster.run(i).phase() == sgd::Phase::kDone;
    });
  };
  require_within(cluster, 60s, are_done);
  for (const std::size_t i : cluster.up()) {
    if (i != deaf) BOOST_TEST((cluster.run(i).unreached() == std::vector{cluster.id_of(deaf)}));
  }
}

BOOST_AUTO_TEST_CASE(a_joiner_names_a_member_that_was_lost_before_it_came) {
  in_both_modes({.seed = 4, .epochs = 100, .expect = 2}, [](SimCluster& cluster) {
    cluster.run_for(1s);
    cluster.partition(0b10);
    require_within(cluster, 20s, [&] { return !cluster.run(0).peers().lost().empty(); });
    cluster.crash(1);
    const std::size_t joiner = cluster.start({0});
    require_equal_end(cluster, 60s);
    BOOST_TEST(cluster.run(joiner).unreached() == std::vector{cluster.id_of(1)});
  });
}

BOOST_AUTO_TEST_CASE(files_are_uploaded_once_however_long_it_takes_unless_the_uploader_stalls) {
  for (const bool stalls : {false, true}) {
    in_both_modes({.seed = 3, .drop = 0.2, .expect = 4, .upload = 40s}, [&](SimCluster& cluster) {
      require_equal_end(cluster, 30s);
      cluster.run_for(1s);
      if (stalls) cluster.stall(*cluster.nominee(), 3s);
      cluster.run_for(50s);
      BOOST_TEST(cluster.events(RunEventType::kUpload).size() == (stalls ? 2U : 1U));
      for (const std::size_t i : cluster.up()) BOOST_TEST(cluster.run(i).links().has_value());
    });
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sim
