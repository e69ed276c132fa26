#include "tests/sim/script/script_runner.hpp"

#include <algorithm>
#include <array>
#include <stdexcept>

#include "daemon/node/context/run_options.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/report/report_types.hpp"
#include "sgd/base/block_hash.hpp"
#include "tests/sim/script/guarantees.hpp"

namespace hogwild::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration kForever = 24h;
constexpr Duration kUntilTimeout = 2min;
/// The names of the values of Lifecycle::State, and then the state of a process that has ended.
constexpr std::array<std::string_view, 9> kStateNames{"Waiting",   "Joining",  "Following",
                                                      "Training",  "Draining", "Stopped",
                                                      "Confirmed", "Done",     "Exited"};

SimOptions make_script_options(const Variant& variant) {
  const double fault_rate = variant.seed % 2 == 0 ? 0 : 0.03;
  return {.seed = variant.seed,
          .drop = fault_rate,
          .duplicate = fault_rate,
          .reorder = fault_rate,
          .delay = 1ms,
          .updates_per_second = 1'000,
          .data_bytes = 1'000,
          .final_evaluation_time = 200ms,
          .is_learning = true,
          .allows_refusals = true};
}

Duration parse_time(std::string_view text) {
  if (text == "forever") return kForever;
  if (text.starts_with('-')) return -parse_time(text.substr(1));
  const auto time = http::parse_duration(text);
  if (!time) throw std::runtime_error("expected a time such as 5s, not " + std::string(text));
  return *time;
}

/// Returns the file called `name`. A number in the name is its number of rows.
std::optional<SimFile> find_file(const std::string& name) {
  if (name.empty()) return std::nullopt;
  const std::size_t digits = name.find_first_of("123456789");
  return SimFile{.rows = digits == name.npos ? 512 : std::stoull(name.substr(digits)),
                 .features = 32,
                 .seed = sgd::hash_chunk(name)};
}

/// Returns the files of a node with the options `learn`.
SimFiles find_files(const daemon::LearnOptions& learn) {
  SimFiles files{.train = find_file(learn.train), .test = find_file(learn.test)};
  if (!learn.settings().is_split) return files;

  const std::string& name = learn.train;
  if (name.ends_with(".svm") || name.ends_with(".csv")) files.text_segments = 8;
  if (name.ends_with(".csv.gz")) files.text_segments = 1;
  if (name.contains(".csv")) files.evidence_rounds = name.starts_with("late") ? 2 : 1;
  return files;
}

/// Returns the options of `hogwild node` with `arguments`. They are cached for the other variants.
const daemon::NodeOptions& parse_node_options(const std::vector<std::string>& arguments) {
  static std::map<std::vector<std::string>, daemon::NodeOptions> cache;
  if (const auto found = cache.find(arguments); found != cache.end()) return found->second;
  std::vector<std::string> command{"node", "--insecure"};
  command.insert(command.end(), arguments.begin(), arguments.end());
  auto options = daemon::parse_options(command, {}, /*cpus=*/1);
  if (!options) throw std::runtime_error(options.error());
  return cache[arguments] = std::get<daemon::NodeOptions>(std::move(*options));
}

int find_exit_code(const SimNode& node) {
  const sgd::Run& run = node.core.run();
  int cause = daemon::kDone;
  if (node.leave_cause == LeaveCause::kRefused) cause = daemon::kRefused;
  if (node.leave_cause == LeaveCause::kTimedOut) {
    cause = run.joined() ? daemon::kIncomplete : daemon::kRefused;
  }
  if (node.leave_cause == LeaveCause::kSignal && run.local().options().is_trainer) {
    cause = daemon::kTerminated;
  }
  return run.outcome() ? daemon::choose_exit_code(*run.outcome(), cause) : cause;
}

}  // namespace

std::string Variant::describe() const {
  return (seed == 0 ? "" : "HOGWILD_SIM_SEED=" + std::to_string(seed) + ", ") +
         (is_sync ? "sync" : "async") + (has_reversed_clocks ? ", reversed clocks" : "");
}

ScriptRunner::ScriptRunner(const Variant& variant)
    : variant_(variant), random_(variant.seed), cluster_(make_script_options(variant)) {
  if (variant.is_as_written()) cluster_.log = &messages_;
}

Lines ScriptRunner::run_step(const Lines& input) {
  std::vector<Words> starts;
  for (const std::string& line : input) {
    if (line.empty() || line.starts_with('#') || line.starts_with("==")) continue;
    counts_.choices = std::max(counts_.choices, count_choices(line));
    const Words words = split_text(apply_choice(line, variant_.choice), " ");
    if (words.at(0) == "start" || words.at(0) == "restart") {
      starts.push_back(words);
    } else {
      start_in_some_order(std::exchange(starts, {}));
      run_command(words);
    }
  }
  start_in_some_order(std::move(starts));
  check_results(cluster_);
  check_waits(cluster_);

  Lines output;
  if (std::exchange(shows_messages_, false)) output = split_text(messages_.text(), "\n");
  if (const auto first = std::exchange(first_shown_transition_, std::nullopt)) {
    for (const std::string& line : std::span(transitions_).subspan(*first)) {
      output.push_back("  " + line);
    }
  }
  if (!variant_.is_as_written()) output.clear();
  for (const auto& [name, machine] : machines_) {
    if (machine.process) output.push_back(name + ": " + describe(machine));
  }
  return output;
}

// ── Commands ──

void ScriptRunner::run_command(const Words& words) {
  std::string line = ">";
  for (const std::string& word : words) line += ' ' + word;
  add_to_journal(line);
  const std::string& verb = words.front();
  const Words arguments(words.begin() + 1, words.end());
  if (words == Words{"heal"}) {
    cluster_.heal();
  } else if (words == Words{"show", "transitions"}) {
    first_shown_transition_ = transitions_.size();
  } else if (words == Words{"show", "messages"}) {
    messages_.restart(cluster_.now());
    shows_messages_ = true;
  } else if (arguments.empty()) {
    throw std::runtime_error("unknown or incomplete command: " + verb);
  } else if (verb == "start" || verb == "restart") {
    if (verb == "restart") run_node_command("kill", words[1]);
    if (verb == "start") {
      find_or_add_machine(words[1]).command_line.assign(words.begin() + 2, words.end());
    }
    start(words[1]);
  } else if (verb == "run") {
    run_for(parse_time(words[1]));
  } else if (verb == "until") {
    run_until(arguments);
  } else if (verb == "partition") {
    partition(arguments);
  } else {
    for (const std::string& name : arguments) run_node_command(verb, name);
  }
}

void ScriptRunner::run_node_command(const std::string& verb, const std::string& name) {
  Machine& machine = find_or_add_machine(name);
  if (verb == "block-tcp") return cluster_.block_tcp(machine.address);
  const std::size_t process = find_process(name);
  if (verb == "kill") {
    machine.is_killed |= cluster_.is_up(process);
    cluster_.crash(process);
  } else if (verb == "term") {
    cluster_.leave(process);
  } else if (verb == "freeze" || verb == "thaw") {
    cluster_.stall(process, verb == "freeze" ? kForever : 0s);
  } else if (verb == "wipe") {
    machine.checkpoint.reset();
    machine.saved_peers.clear();
  } else if (verb == "stop") {
    if (cluster_.run(process).joined()) cluster_.request_stop(process);
  } else if (verb == "remove") {
    const auto other =
        cluster_.find([&](std::size_t i) { return i != process && cluster_.can_run(i); });
    if (other) cluster_.remove(*other, process);
  } else {
    throw std::runtime_error("unknown command: " + verb);
  }
}

void ScriptRunner::run_until(const Words& words) {
  if (words == Words{"any"}) {
    // Each process can still pass through all states after its present state.
    counts_.moments = 1;
    for (const std::size_t i : cluster_.up_nodes()) {
      counts_.moments +=
          kStateNames.size() - 1 - static_cast<std::size_t>(cluster_.run(i).lifecycle().state());
    }
    const std::size_t end = transitions_.size() + variant_.moment;
    advance([&] { return transitions_.size() >= end; }, 10s);
    if (variant_.seed != 0) run_for(random_() % 20 * 1ms);
    return;
  }
  if (words.size() == 2 && words.back() == "Correcting") {
    const std::size_t process = find_or_add_machine(words.front()).process.value();
    const auto has_evidence = [&] {
      return cluster_.node(process).data.description().evidence_id != 0;
    };
    if (advance(has_evidence, kUntilTimeout)) return;
    throw std::runtime_error(words.front() + " gets no evidence on the recipe");
  }
  const auto wanted = std::ranges::find(kStateNames, words.back());
  if (wanted == kStateNames.end()) throw std::runtime_error("unknown state: " + words.back());
  for (const std::string& name : std::span(words).first(words.size() - 1)) {
    const Machine& machine = find_or_add_machine(name);
    if (!advance(
            [&] { return machine.state >= static_cast<std::size_t>(wanted - kStateNames.begin()); },
            kUntilTimeout)) {
      throw std::runtime_error(name + " does not reach " + words.back() + ", but is " +
                               describe(machine));
    }
  }
}

void ScriptRunner::run_for(Duration time) {
  advance([] { return false; }, time);
}

bool ScriptRunner::advance(FunctionRef<bool()> done, Duration timeout) {
  return cluster_.run_until(
      [&] {
        for (auto& [name, machine] : machines_) supervise(name, machine);
        return done();
      },
      timeout);
}

void ScriptRunner::start_in_some_order(std::vector<Words> starts) {
  std::size_t orders = 1;
  for (std::size_t order = variant_.order; !starts.empty();) {
    const auto next = starts.begin() + static_cast<std::ptrdiff_t>(order % starts.size());
    order /= starts.size();
    orders *= starts.size();
    run_command(*next);
    starts.erase(next);
    if (!starts.empty()) {
      run_for(variant_.seed == 0 ? 20ms : std::array{0ms, 2ms, 300ms}[random_() % 3]);
    }
  }
  counts_.orders = std::max(counts_.orders, orders);
}

void ScriptRunner::start(const std::string& name) {
  Machine& machine = find_or_add_machine(name);
  if (machine.process && cluster_.is_up(*machine.process)) {
    throw std::runtime_error(name + " is already running");
  }
  SimProcess process{.name = name, .address = machine.address, .seeds = machine.saved_peers};
  if (variant_.has_reversed_clocks) process.clock_offset = -2 * (cluster_.now() - started_at_);
  Words arguments;
  for (const std::string& word : machine.command_line) {
    if (word.starts_with("load=")) {
      process.load_time = parse_time(word.substr(word.find('=') + 1));
    } else if (word.starts_with("clock=")) {
      process.clock_offset += parse_time(word.substr(word.find('=') + 1));
    } else {
      arguments.push_back(word == "--state" ? "--state=state" : word);
    }
  }
  const bool defines_job = daemon::make_run_options(parse_node_options(arguments)).defines_job();
  if (variant_.is_sync && defines_job && std::ranges::count(arguments, "--mode") == 0) {
    arguments.emplace_back("--mode=sync");
  }
  const daemon::NodeOptions& options = parse_node_options(arguments);
  process.run = daemon::make_run_options(options);
  process.run.reads_by_job = process.run.brings_rows() && !defines_job;
  if (process.run.is_trainer) {
    process.files = find_files(options.learn);
  }
  for (const http::HostPort& peer : options.join) {
    process.seeds.push_back(find_or_add_machine(peer.host).address);
  }
  const bool has_state = !options.state.empty();
  machine.checkpoint_interval =
      has_state ? std::optional<Duration>(options.checkpoint_interval) : std::nullopt;
  machine.next_checkpoint_at = cluster_.now() + options.checkpoint_interval;
  machine.is_killed = false;
  machine.state = 0;
  machine.process =
      cluster_.start_process(std::move(process), has_state ? machine.checkpoint : std::nullopt);
}

void ScriptRunner::partition(const Words& side) {
  for (const std::string& name : side) {
    const std::size_t inside = find_or_add_machine(name).address;
    for (const auto& [other, machine] : machines_) {
      if (std::ranges::count(side, other) > 0) continue;
      cluster_.cut(inside, machine.address);
      cluster_.cut(machine.address, inside);
    }
  }
}

// ── The daemon's work ──

void ScriptRunner::supervise(const std::string& name, Machine& machine) {
  constexpr std::size_t kExited = kStateNames.size() - 1;
  if (!machine.process || machine.state == kExited) return;
  const SimNode& node = cluster_.node(*machine.process);
  const sgd::Run& run = node.core.run();
  if (cluster_.now() < node.stalled_until && node.is_up) return;
  const std::size_t state =
      node.is_up ? static_cast<std::size_t>(run.lifecycle().state()) : kExited;
  const bool has_changed = std::exchange(machine.state, state) != state;
  if (has_changed) {
    add_to_journal(transitions_.emplace_back(name + " -> " + std::string(kStateNames[state])));
  }
  if (machine.is_killed) return;
  const bool is_final = !node.is_up || run.phase() == sgd::Phase::kDone;
  if (machine.checkpoint_interval) save_state_if_due(machine, has_changed);
  if (is_final && node.leave_cause == LeaveCause::kNone && !run.local().options().keeps_serving &&
      run.can_exit(cluster_.now())) {
    cluster_.leave(*machine.process, LeaveCause::kFinished);
  }
}

void ScriptRunner::save_state_if_due(Machine& machine, bool has_new_state) {
  const sgd::Run& run = cluster_.run(*machine.process);
  if (!has_new_state && cluster_.now() < machine.next_checkpoint_at) return;
  machine.next_checkpoint_at = cluster_.now() + *machine.checkpoint_interval;
  if (run.joined()) machine.checkpoint = cluster_.checkpoint(*machine.process);
  if (run.local().peers().empty()) return;
  machine.saved_peers.clear();
  for (const auto& [id, peer] : run.local().peers()) {
    machine.saved_peers.push_back(machines_.at(peer.name).address);
  }
}

// ── Output ──

void ScriptRunner::add_to_journal(const std::string& line) {
  journal_.push_back(std::to_string((cluster_.now() - started_at_) / 1ms) + " ms\t" + line);
}

std::string ScriptRunner::describe(const Machine& machine) {
  if (!machine.process) return "not started";
  const SimNode& node = cluster_.node(*machine.process);
  const sgd::Run& run = node.core.run();
  if (machine.is_killed) return "killed";
  if (node.is_up && !cluster_.can_run(*machine.process)) return "frozen";
  std::string text = node.is_up ? std::string(kStateNames[machine.state])
                                : "exit " + std::to_string(find_exit_code(node));
  if (const auto outcome = run.outcome()) {
    const std::vector<double> weights = exported_weights(node);
    if (std::ranges::count(models_, weights) == 0) models_.push_back(weights);
    text += ", " + std::string(outcome->name()) + " model " +
            std::to_string(std::ranges::find(models_, weights) - models_.begin() + 1);
  }
  if (!node.leave_reason.empty()) return text + ", " + node.leave_reason;
  if (node.is_up && run.wait()) text += ", waits for " + run.wait()->text;
  return text;
}

ScriptRunner::Machine& ScriptRunner::find_or_add_machine(const std::string& name) {
  return machines_.try_emplace(name, Machine{.address = machines_.size()}).first->second;
}

std::size_t ScriptRunner::find_process(const std::string& name) {
  const std::optional<std::size_t> process = find_or_add_machine(name).process;
  if (!process) throw std::runtime_error(name + " has not been started");
  return *process;
}

}  // namespace hogwild::sim
