#include "sgd/run/steps/compatibility.hpp"

#include <algorithm>
#include <array>
#include <cassert>

namespace hogwild::sgd {
namespace {

/// Checks that the local rows, which are those of the job, were prepared as the run needs them.
std::expected<void, std::string> validate_training_data(const LocalMember& local,
                                                        const RunSpec& spec) {
  const LocalData& data = *local.data();
  const RunConstants& constants = spec.constants;
  const std::unexpected<std::string> other_rows(
      "the training data here has other rows or features than the run; expected the same --train "
      "here");
  if (data.has_train && data.text_id != constants.text_id) return other_rows;
  if (!data.constants) return {};
  if (spec.settings.init != local.options().settings.init &&
      data.constants->preconditioner.size() != constants.preconditioner.size()) {
    return std::unexpected("the run starts from a model; expected --init with the same model here");
  }
  if (data.constants->labels != constants.labels) {
    const std::vector<float>& labels = spec.settings.labels;
    return std::unexpected(
        "the run has " +
        (labels.empty() ? "no --labels" : "--labels " + format_label_list(labels)) +
        "; expected the same here");
  }
  if (data.constants->train_fingerprint != constants.train_fingerprint ||
      data.constants->rows != constants.rows ||
      data.constants->feature_ids != constants.feature_ids) {
    return other_rows;
  }
  const bool has_columns = data.constants->feature_scale == constants.feature_scale &&
                           data.constants->feature_mean == constants.feature_mean;
  if (!constants.is_standardized() || has_columns) return {};
  return std::unexpected("the run's columns are scaled for its --bias=" +
                         std::string(spec.settings.bias ? "true" : "false") +
                         "; expected the same --bias here");
}

}  // namespace

std::optional<JobConflict> find_run_conflict(JobStatement job, const RunSpec& spec,
                                             const StateSnapshot& state) {
  // --expect only says when a run starts, but the shards of a finished run are part of its job.
  if (!state.final_record || spec.constants.shards.empty()) job.erase("expect");
  // A node may name the loss that the run has chosen from its labels.
  if (job.contains("loss") && job["loss"] == to_string(spec.settings.loss)) job.erase("loss");
  return find_conflict(job, spec.job);
}

std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                        const RunSpec& spec,
                                                        const StateSnapshot& state) {
  assert(local.data());
  if (const auto conflict = find_run_conflict(local.job(), spec, state))
    return std::unexpected(conflict->describe("in the run"));
  const auto shard = local.data()->shard();
  if (!shard) return validate_training_data(local, spec);
  if (std::ranges::binary_search(spec.constants.shards, *shard)) return {};
  return std::unexpected(
      "the run began without this shard, and takes no other rows; for a new run, remove any "
      "checkpoints, and set --expect to the number of shards");
}

std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                    const RunSpec& spec) {
  if (fingerprint != 0 && spec.settings.has_private_test) {
    return std::unexpected(
        "each shard of the run holds out its own test rows; expected --test N% here, or no --test");
  }
  const std::uint64_t run_fingerprint = spec.constants.test_fingerprint;
  if (fingerprint == 0 || fingerprint == run_fingerprint) return {};
  const JobConflict conflict{"test", hex(fingerprint),
                             run_fingerprint == 0 ? "" : hex(run_fingerprint)};
  return std::unexpected(conflict.describe("in the run"));
}

}  // namespace hogwild::sgd
