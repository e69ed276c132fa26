// Tests each service of a node in isolation, on a NodeContext whose core has no peers.
#include <fmt/format.h>

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <string>
#include <vector>

#include "daemon/node/context/run_options.hpp"
#include "daemon/node/services/checkpoint_file.hpp"
#include "daemon/node/services/checkpoints.hpp"
#include "daemon/node/services/results.hpp"
#include "daemon/node/services/trainer.hpp"
#include "daemon/node/services/wait_monitor.hpp"
#include "tests/support/function_ref.hpp"
#include "tests/support/stopped_clock.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(services)

namespace {

using namespace std::chrono_literals;

struct SingleNodeFixture : TemporaryDirectory {
  SingleNodeFixture() {
    const std::vector<std::string> arguments = {"node", "--gossip=127.0.0.1:0", "--train",
                                                write("rows.svm", "+1 1:1\n-1 2:1\n")};
    context.options = std::get<NodeOptions>(parse_options(arguments, {}, /*cpus=*/1).value());
    context.options.state = context.options.out = path();
  }
  /// Opens the sockets and creates the core from the current options.
  void start() {
    transport.open();
    NodeCoreOptions core;
    core.self.id = context.id;
    core.self.name = "alone";
    core.self.gossip = Endpoint::v4({127, 0, 0, 1}, 7420);
    core.run = make_run_options(context.options);
    context.core = std::make_unique<NodeCore>(std::move(core), now());
  }
  /// Runs the event loop until `condition()` is true. Reports a hang after two minutes.
  void run_until(FunctionRef<bool()> condition) {
    const auto work = boost::asio::make_work_guard(context.io);
    for (const Instant end = now() + 2min; !condition(); context.io.run_one_for(1ms)) {
      BOOST_TEST_REQUIRE((now() < end));
      context.io.restart();
      context.core->on_tick(now());
    }
  }
  void create_run() {
    start();
    loader.load();
    run_until([&] { return context.run().spec() != nullptr; });
  }
  static Instant now() { return Clock::now(); }

  std::unique_ptr<Logging> log = Logging::open({.file = path() / "log"}).value();
  NodeContext context{{}, {}, *log, membership::NodeId::from_words(1, 2)};
  Transport transport{context};
  SeedJoiner seeds{context, transport};
  DataLoader loader{context, {}};
  ProgressMonitor progress{context, loader};
  TimelineRecorder timeline{context};
  RunResults results{context, timeline};
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_node_waits_for_its_data_and_then_for_members, SingleNodeFixture) {
  context.options.learn.job.expect = 3;
  start();
  const WaitMonitor wait_monitor(context, seeds, loader, progress, results);
  loader.load();
  BOOST_CHECK(wait_monitor.status().value().reason == http::WaitReason::kLoading);
  run_until([&] { return !loader.is_loading(); });
  context.core->on_tick(now());
  BOOST_CHECK(wait_monitor.status().value().reason == http::WaitReason::kMoreNodes);
  BOOST_TEST(wait_monitor.status().value().text == "2 more nodes (1 of 3, see --expect)");
}

BOOST_FIXTURE_TEST_CASE(a_node_that_cannot_join_reports_the_address_and_the_cause,
                        SingleNodeFixture) {
  context.options.join = {{"127.0.0.1", 1}};
  start();
  context.core->on_tick(now());
  const WaitStatus wait = WaitMonitor(context, seeds, loader, progress, results).status().value();
  BOOST_CHECK(wait.reason == http::WaitReason::kJoin);
  BOOST_TEST(wait.join_error.value().starts_with("127.0.0.1:1: "));
}

BOOST_FIXTURE_TEST_CASE(workers_train_up_to_the_limit_and_all_updates_are_published,
                        SingleNodeFixture) {
  context.options.learn.job.updates = 1'000;
  create_run();
  Trainer trainer(context, transport);
  trainer.start(loader.loaded());
  run_until([&] {
    trainer.step(now());
    if (context.run().stop_order()) trainer.stop();
    return !context.run().is_training();
  });
  BOOST_TEST(trainer.updates() == 1'000U);
  BOOST_TEST(context.run().replica_status().updates == 1'000U);
}

BOOST_FIXTURE_TEST_CASE(each_state_is_saved_once, SingleNodeFixture) {
  context.options.checkpoint_interval = 1h;
  create_run();
  Checkpointer checkpointer(context);
  checkpointer.start();
  run_until([&] { return checkpointer.info()->written_total == 1; });
  const auto saved =
      sgd::decode<sgd::Snapshot>(read_checkpoint(checkpoint_path(path())).value()->content);
  BOOST_CHECK(saved.value().spec.id == context.run().spec()->id);
  BOOST_TEST(!checkpointer.flush_before_exit());
}

BOOST_AUTO_TEST_CASE(only_repeated_slow_writes_stretch_the_checkpoint_interval) {
  CheckpointPace pace;
  for (const double seconds : {30.0, 0.001, 1.5}) {
    pace.add_write(seconds);
    BOOST_CHECK(pace.stretch(1s) == 1s);
  }
  pace.add_write(2.0);
  BOOST_CHECK(pace.stretch(1s) == 75s);
  pace.add_write(0.001);
  BOOST_CHECK(pace.stretch(1s) == 1s);
}

BOOST_FIXTURE_TEST_CASE(an_invalid_key_file_leaves_the_keys_unchanged, SingleNodeFixture) {
  context.options.key_file = path() / "key";
  start();
  BOOST_TEST(rotate_key_file(context.options.key_file, RotationStep::kAdd).has_value());
  transport.reload_keys();
  write("key", "no key\n");
  transport.reload_keys();
  BOOST_TEST(context.core->channel().keys().size() == 1U);
}

BOOST_FIXTURE_TEST_CASE(saved_members_become_seeds_and_an_invalid_line_is_reported,
                        SingleNodeFixture) {
  start();
  const auto log_after = [&](const std::string& saved) {
    write("peers", saved);
    seeds.start();
    const StoppedClock clock;  // drain() has a timeout.
    log->drain();
    return log->lines({}).back().text;
  };
  std::string saved = "# comment\n[::1]:1 b.c-d\n";
  BOOST_TEST(log_after(saved + "nobody\n").contains("peers, line 3: expected HOST:PORT"));
  for (int port = 1; port < 100; ++port) saved += fmt::format("127.0.0.1:{} a\n", port);
  BOOST_TEST(log_after(saved).contains("event=peers_loaded count=100 first=[::1]:1"));
  BOOST_TEST(seeds.add({"::1", 1}));
  BOOST_TEST(!seeds.add({"::1", 2}));  // The list is full.
}

BOOST_FIXTURE_TEST_CASE(an_exception_in_a_job_makes_the_node_leave_in_order, SingleNodeFixture) {
  start();
  bool has_given_up = false;
  context.run_on(
      context.background, []() -> int { throw std::bad_alloc(); }, [](int) {},
      [&] { has_given_up = true; });
  run_until([&] { return has_given_up && context.run().has_left(); });
  BOOST_TEST(context.exit_code == kFailed);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
