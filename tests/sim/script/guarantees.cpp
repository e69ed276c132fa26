#include "tests/sim/script/guarantees.hpp"

#include <algorithm>
#include <map>
#include <stdexcept>

#include "sgd/job/sampling/block_sampler.hpp"

namespace hogwild::sim {
namespace {

void guarantee(bool condition, const SimNode& node, const std::string& violation) {
  if (!condition) throw std::runtime_error(node.process.name + ' ' + violation);
}

/// Returns true if `spec` has each setting that the user gave to `node`.
bool has_given_settings(const sgd::RunSpec& spec, const SimNode& node) {
  const sgd::JobOptions& given = node.process.run.job;
  const sgd::RunSettings& run = spec.settings;
  const auto fits = [](const auto& option, const auto& setting) {
    return !option || option == setting;
  };
  return fits(given.mode, run.mode) && fits(given.solver, run.solver) &&
         fits(given.loss, run.loss) &&
         fits(given.lambda.value_or(sgd::LambdaOption()).strength, run.lambda) &&
         fits(given.l1, run.l1) && fits(given.bias, run.bias) && fits(given.epochs, run.epochs) &&
         fits(given.updates, run.updates) && fits(given.max_time_s, run.max_time_s) &&
         fits(given.min_loss, run.min_loss) && fits(given.loss_interval, run.loss_interval) &&
         fits(given.broadcast_interval, run.broadcast_interval) && fits(given.expect, run.expect) &&
         fits(given.seed, run.seed) && fits(given.is_sharded, run.is_sharded) &&
         fits(given.is_split, run.is_split) && fits(given.holdout, run.holdout);
}

/// Returns true if `node` defines a job, and `spec` is that job.
bool is_defined_by(const sgd::RunSpec& spec, const SimNode& node) {
  const sgd::RunSettings defined = sgd::resolve_settings(node.process.run.job);
  // The plan fills in these settings, unless the user gave them.
  sgd::RunSettings planned = defined;
  if (defined.is_lambda_automatic) planned.lambda = spec.settings.lambda;
  if (!defined.has_length()) planned.epochs = spec.settings.epochs;
  planned.positive = spec.settings.positive;
  planned.refinement = spec.settings.refinement;
  planned.is_loss_automatic = spec.settings.is_loss_automatic;
  planned.seed = spec.settings.seed;
  return node.process.run.defines_job() && planned == spec.settings &&
         has_given_settings(spec, node) &&
         (node.data.description().test_fingerprint == spec.constants.test_fingerprint ||
          (!node.is_up && spec.constants.test_fingerprint == 0));
}

void check_settings(SimCluster& cluster, const SimNode& node) {
  const sgd::RunSpec& spec = *node.core.run().spec();
  guarantee(has_given_settings(spec, node), node,
            "succeeds without the settings that it was given");
  bool is_defined = false;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    is_defined |= is_defined_by(spec, cluster.node(i));
  }
  guarantee(is_defined, node, "succeeds with a job that no node has defined");
}

/// Returns how often the workers of all processes of `run` have trained on each row of each file.
std::map<SimFile, std::vector<std::uint32_t>> count_visits(SimCluster& cluster, sgd::RunId run) {
  std::map<SimFile, std::vector<std::uint32_t>> visits;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    const SimNode& member = cluster.node(i);
    if (member.row_counts.empty() || cluster.run(i).spec()->id != run) continue;
    std::vector<std::uint32_t>& counts = visits[*member.data.files().train];
    counts.resize(member.row_counts.size());
    std::ranges::transform(counts, member.row_counts, counts.begin(), std::plus{});
  }
  return visits;
}

bool is_at_limit(const sgd::Run& run, double lost_updates = 0) {
  return static_cast<double>(find_replica(run)->sums().updates()) + lost_updates >=
         run.spec()->max_updates();
}

/// Returns one send window for each process that has reached the limit of the run `spec`, and has
/// died without a result. Its stop order may have arrived without its last deltas, which nobody can
/// send again.
double max_lost_updates(SimCluster& cluster, const sgd::RunSpec& spec) {
  // The window is largest with two trainers; see RowFeeder::max_overshoot().
  const double window = std::max<double>(sgd::BlockSampler::rows_per_block(spec.constants.rows),
                                         0.02 * spec.max_updates());
  double lost = 0;
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    const sgd::Run& run = cluster.run(i);
    if (std::ranges::count(cluster.up_nodes(), i) > 0 || run.has_left() || run.final_record()) {
      continue;
    }
    if (run.spec() != nullptr && run.spec()->id == spec.id && is_at_limit(run)) lost += window;
  }
  return lost;
}

void check_rows(SimCluster& cluster, const SimNode& node) {
  const sgd::Run& run = node.core.run();
  const sgd::RunSpec& spec = *run.spec();
  const std::string reason = run.final_record()->stop.text();
  // Only the user can ask for an earlier end. check_settings() has compared the limits.
  const bool has_other_limit = (reason == "max_time" && spec.settings.max_time_s > 0) ||
                               (reason == "min_loss" && spec.settings.min_loss > 0);
  if (reason == "user" || has_other_limit) return;
  guarantee(is_at_limit(run, max_lost_updates(cluster, spec)), node,
            "succeeds with too few updates");
  const auto visits = count_visits(cluster, spec.id);
  guarantee(spec.settings.is_sharded ? visits.size() >= spec.settings.expect : visits.size() == 1,
            node, "succeeds on " + std::to_string(visits.size()) + " files");
  if (const auto& own = node.process.files.train) {
    guarantee(visits.contains(*own), node, "succeeds without its own rows");
  }
  std::uint64_t trained = 0;
  for (const auto& [file, counts] : visits) {
    trained += file.rows - static_cast<std::uint64_t>(std::ranges::count(counts, 0U));
  }
  const bool has_full_epoch = spec.max_updates() >= static_cast<double>(spec.constants.rows);
  guarantee(!has_full_epoch || trained >= spec.constants.rows, node,
            "succeeds on only " + std::to_string(trained) + " rows");
}

void check_steps(const SimNode& node) {
  const sgd::RunSpec& spec = *node.core.run().spec();
  guarantee(spec.settings.refinement == sgd::Refinement::kNone || node.model->solution, node,
            "succeeds without the refinement");
}

}  // namespace

std::vector<double> exported_weights(const SimNode& node) {
  return node.model->weights(*node.core.run().spec(), *node.core.run().state()->rule()).w;
}

void check_results(SimCluster& cluster) {
  for (std::size_t i = 0; i < cluster.size(); ++i) {
    const SimNode& node = cluster.node(i);
    for (const std::string& violation : node.violations) guarantee(false, node, violation);
    const std::optional<sgd::Outcome> outcome = cluster.run(i).outcome();
    if (!outcome || outcome->is_incomplete()) continue;
    check_settings(cluster, node);
    check_rows(cluster, node);
    check_steps(node);
  }
}

void check_waits(SimCluster& cluster) {
  constexpr std::chrono::seconds kMaxSilentWait{3};
  for (const std::size_t i : cluster.up_nodes()) {
    const sgd::Run& run = cluster.run(i);
    const SimNode& node = cluster.node(i);
    const Instant since = std::max({run.lifecycle().state_since(), node.stalled_until,
                                    node.started_at + node.process.load_time});
    const bool follows_trainers = run.phase() == sgd::Phase::kTraining &&
                                  run.local().peers().any_in_run([](const sgd::Peer& peer) {
                                    return peer.heartbeat.has_train();
                                  });
    const bool is_busy = run.is_training() || follows_trainers ||
                         (run.joined() && run.state()->evaluator().is_busy());
    guarantee(is_busy || run.phase() == sgd::Phase::kDone ||
                  cluster.now() - since < kMaxSilentWait || run.wait(),
              node, "does not say what it waits for");
  }
}

}  // namespace hogwild::sim
