#pragma once

#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "tests/sim/script/script.hpp"
#include "tests/sim/sim_cluster.hpp"

namespace hogwild::sim {

/// One way to run a script. The script's output must not depend on it.
struct Variant {
  /// Chooses the network's faults and the gaps between starts. With 0, the network has no faults.
  std::uint64_t seed = 0;
  bool is_sync = false;              ///< True to add `--mode sync` to the jobs that name no mode.
  bool has_reversed_clocks = false;  ///< True if later processes have earlier start times.
  std::size_t choice = 0;            ///< The element to take from lists such as `{kill,term}`.
  std::size_t order = 0;             ///< The permutation of consecutive starts.
  std::size_t moment = 0;            ///< The number of transitions that `until any` waits for.

  [[nodiscard]] bool is_as_written() const { return *this == Variant(); }
  [[nodiscard]] std::string describe() const;
  friend bool operator==(const Variant&, const Variant&) = default;
};

/// The numbers of values that the fields of Variant can have in a script.
struct VariantCounts {
  std::size_t choices = 1;
  std::size_t orders = 1;
  std::size_t moments = 1;
};

/// Carries out the commands of a script on a SimCluster. Like the daemon, it parses each node's
/// command line, saves its checkpoints, and ends its process when its run is over.
class ScriptRunner {
 public:
  explicit ScriptRunner(const Variant& variant);

  /// Runs the commands in `input`. Returns the lines that `show` asks for, and then one line for
  /// each node. Throws std::runtime_error for a wrong command or a broken guarantee.
  [[nodiscard]] Lines run_step(const Lines& input);

  /// Returns the numbers of variants of the commands so far.
  [[nodiscard]] const VariantCounts& variant_counts() const { return counts_; }
  /// Returns all commands and transitions so far, with their times.
  [[nodiscard]] const Lines& journal() const { return journal_; }

 private:
  using Words = std::vector<std::string>;

  /// A machine with a name, which outlives its processes.
  struct Machine {
    std::size_t address = 0;
    Words command_line{};
    std::optional<std::size_t> process{};  ///< The index of its newest process in the cluster.
    bool is_killed = false;                ///< True if `kill` has ended that process.
    std::size_t state = 0;  ///< The last known state of that process; see kStateNames.
    std::optional<Duration> checkpoint_interval{};  ///< Set with --state.
    Instant next_checkpoint_at{};
    std::optional<sgd::Snapshot> checkpoint{};
    std::vector<std::size_t> saved_peers{};  ///< The addresses that --state remembers.
  };

  void run_command(const Words& words);
  void run_node_command(const std::string& verb, const std::string& name);
  void run_until(const Words& words);
  void run_for(Duration time);
  /// Runs the cluster until `done()` is true. Returns false after `timeout`.
  bool advance(FunctionRef<bool()> done, Duration timeout);
  void start_in_some_order(std::vector<Words> starts);
  void start(const std::string& name);
  void partition(const Words& side);

  /// Does the daemon's work for the process of `machine`, and records its transitions.
  void supervise(const std::string& name, Machine& machine);
  void save_state_if_due(Machine& machine, bool has_new_state);
  void add_to_journal(const std::string& line);
  [[nodiscard]] std::string describe(const Machine& machine);
  [[nodiscard]] Machine& find_or_add_machine(const std::string& name);
  [[nodiscard]] std::size_t find_process(const std::string& name);

  Variant variant_;
  VariantCounts counts_;
  std::mt19937_64 random_;
  MessageLog messages_;
  SimCluster cluster_;
  Instant started_at_ = cluster_.now();
  std::map<std::string, Machine> machines_;
  std::vector<std::vector<double>> models_;  ///< The distinct models, in the order of the output.
  Lines transitions_;
  std::optional<std::size_t> first_shown_transition_;
  bool shows_messages_ = false;
  Lines journal_;
};

}  // namespace hogwild::sim
