#include "sgd/cluster/start/compatibility.hpp"

#include <algorithm>
#include <cassert>

namespace hogwild::sgd {

std::optional<JobConflict> find_run_conflict(Job job, const RunSpec& spec, bool is_finished) {
  // Two differences are harmless. Remove them from the copy `job` before the comparison.
  //
  // --expect only says when a run starts, but the shards of a finished run are part of its job.
  if (!is_finished || spec.constants.shards.empty()) job.options.expect = spec.job.options.expect;

  // A node may name the loss that the run has chosen from its labels. And the run's guess holds
  // even if the node's guess differs, as it may for the checkpoint of an earlier version.
  const bool have_both_guessed = spec.settings.is_loss_automatic && !job.options.loss;
  if (job.loss() == spec.settings.loss || have_both_guessed) {
    job.options.loss = spec.job.loss();
    if (job.rows) job.rows->loss = spec.job.loss();
  }
  return find_conflict(job, spec.job);
}

std::expected<void, std::string> validate_compatibility(const LocalMember& local,
                                                        const RunSpec& spec,
                                                        const StateSnapshot& state) {
  assert(local.data());
  if (const auto conflict = find_run_conflict(local.job(), spec, state.final_record.has_value())) {
    return std::unexpected(conflict->describe("in the run"));
  }

  const auto shard = local.data()->shard;
  if (!shard || std::ranges::binary_search(spec.constants.shards, *shard)) return {};
  return std::unexpected(
      "the run began without this shard, and cannot accept new rows. If files were added or "
      "changed, give --train a pattern that matches only the original files. To start a new run, "
      "remove any checkpoints and set --expect to the number of shards");
}

std::expected<void, std::string> validate_downloaded_rows(const LocalMember& local,
                                                          std::uint64_t encoding_key) {
  const LocalData& data = *local.data();
  const bool has_downloaded = data.has_train && !local.options().names_training_data;
  if (!has_downloaded || data.encoding_key == encoding_key) return {};
  return std::unexpected("the rows that this node downloaded belong to a different run");
}

std::expected<void, std::string> validate_test_data(std::uint64_t fingerprint,
                                                    const RunSpec& spec) {
  if (fingerprint != 0 && spec.has_private_test()) {
    return std::unexpected(
        "each node in this run holds out its own test rows; use --test N% on this node, or omit "
        "--test");
  }

  const auto conflict = find_conflict({.rows = RowIdentity{.test = fingerprint}}, spec.job);
  if (fingerprint == 0 || fingerprint == spec.constants.test_fingerprint || !conflict) return {};
  return std::unexpected(conflict->describe("in the run"));
}

}  // namespace hogwild::sgd
