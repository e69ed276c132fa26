// The parts of a node, each alone on a NodeBase whose core has no other member.
#include <fmt/format.h>

#include <boost/test/unit_test.hpp>
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "daemon/node/checkpoints.hpp"
#include "daemon/node/node_training.hpp"
#include "daemon/node/run_options.hpp"
#include "daemon/node/run_results.hpp"
#include "daemon/node/waiting.hpp"
#include "daemon/training/checkpoint_file.hpp"
#include "tests/support/temporary_directory.hpp"

namespace hogwild::daemon {

BOOST_AUTO_TEST_SUITE(node_parts)

namespace {

using namespace std::chrono_literals;

struct Alone : TemporaryDirectory {
  Alone() {
    const std::vector<std::string> line = {"node", "--gossip=127.0.0.1:0", "--train",
                                           write("rows.svm", "+1 1:1\n-1 2:1\n")};
    base.options = parse_options(line, {}, /*cpus=*/1).value();
    base.options.state = base.options.out = path();
  }
  /// Makes the core, with the options as they are now.
  void start() {
    ports.open();
    NodeCoreOptions core;
    core.self.id = base.id;
    core.self.name = "alone";
    core.self.gossip = Endpoint::v4({127, 0, 0, 1}, 7420);
    core.run = run_options(base.options, "", /*seed=*/1);
    base.core = std::make_unique<NodeCore>(std::move(core), now());
  }
  /// Takes turns until `holds()`.
  void run_until(const std::function<bool()>& holds) {
    const auto work = boost::asio::make_work_guard(base.context);
    for (const Instant end = now() + 10s; !holds(); base.context.run_one_for(1ms)) {
      BOOST_TEST_REQUIRE((now() < end));
      base.context.restart();
      base.core->on_tick(now(), base.outbox);
    }
  }
  void create_run() {
    start();
    data.load(base.run().options().settings);
    run_until([&] { return base.run().info() != nullptr; });
    base.rule = std::make_shared<const sgd::Rule>(base.run().info()->rule());
  }
  static Instant now() { return NodeBase::Clock::now(); }

  std::unique_ptr<Logging> log = Logging::open({.file = path() / "log"}).value();
  NodeBase base{{}, *log, membership::NodeId::from_words(1, 2)};
  NodePorts ports{base};
  Seeds seeds{base, ports};
  RunData data{base, nullptr};
};

}  // namespace

BOOST_FIXTURE_TEST_CASE(a_node_waits_for_its_data_and_then_for_members, Alone) {
  base.options.expect = 3;
  start();
  const Waiting waiting(base, seeds, data);
  data.load({});
  BOOST_CHECK(waiting.status().value().reason == http::WaitReason::kLoading);
  run_until([&] { return !data.is_loading(); });
  BOOST_CHECK(waiting.status().value().reason == http::WaitReason::kMoreNodes);
  BOOST_TEST(waiting.status().value().text == "2 more nodes (1 of 3, see --expect)");
}

BOOST_FIXTURE_TEST_CASE(a_node_that_cannot_join_reports_the_address_and_the_cause, Alone) {
  base.options.join = {{"127.0.0.1", 1}};
  start();
  const WaitStatus wait = Waiting(base, seeds, data).status().value();
  BOOST_CHECK(wait.reason == http::WaitReason::kJoin);
  BOOST_TEST(wait.join_error.value().starts_with("127.0.0.1:1: "));
}

BOOST_FIXTURE_TEST_CASE(workers_train_up_to_the_limit_and_all_of_it_is_published, Alone) {
  base.options.stop.updates = 1'000;
  create_run();
  NodeTraining training(base, ports);
  training.start(data.of_run()->train->rows);
  run_until([&] {
    training.step(now());
    if (base.run().stop_order()) training.stop();
    return !base.run().is_training();
  });
  BOOST_TEST(training.updates() == 1'000U);
  BOOST_TEST(base.run().replica()->sums().examples() == 1'000U);
}

BOOST_FIXTURE_TEST_CASE(each_state_is_saved_once_and_a_finished_run_leaves_no_checkpoint, Alone) {
  base.options.checkpoint_interval = 1h;
  create_run();
  Checkpoints checkpoints(base);
  checkpoints.begin();
  run_until([&] { return checkpoints.info()->written_total == 1; });
  const auto saved =
      sgd::decode<sgd::Snapshot>(read_checkpoint(checkpoint_path(path())).value()->content);
  BOOST_CHECK(saved.value().info.id == base.run().info()->id);
  BOOST_TEST(!checkpoints.saves_last());
  checkpoints.forget();
  run_until([&] { return !checkpoints.saves_last(); });
  BOOST_TEST(!std::filesystem::exists(checkpoint_path(path())));
}

BOOST_FIXTURE_TEST_CASE(a_broken_key_file_leaves_the_keys_as_they_are, Alone) {
  base.options.key_file = path() / "key";
  start();
  BOOST_TEST(rotate_key_file(base.options.key_file, RotationStep::kAdd).has_value());
  ports.reload_keys();
  write("key", "no key\n");
  ports.reload_keys();
  BOOST_TEST(base.core->channel().keys().size() == 1U);
}

BOOST_FIXTURE_TEST_CASE(saved_members_become_seeds_and_a_wrong_line_is_named, Alone) {
  start();
  const auto log_after = [&](const std::string& saved) {
    write("peers", saved);
    seeds.begin();
    log->drain();
    return log->lines({}).back().text;
  };
  std::string saved = "# comment\n[::1]:1 b.c-d\n";
  BOOST_TEST(log_after(saved + "nobody\n").contains("peers, line 3: expected HOST:PORT"));
  for (int port = 1; port < 100; ++port) saved += fmt::format("127.0.0.1:{} a\n", port);
  BOOST_TEST(log_after(saved).contains("event=peers_remembered count=100 first=[::1]:1"));
  BOOST_TEST(seeds.add({"::1", 1}));
  BOOST_TEST(!seeds.add({"::1", 2}));  // The list is full.
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::daemon
