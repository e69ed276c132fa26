#include "sgd/cluster/messages/snapshot.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/base/mix64.hpp"
#include "sgd/job/stages/result_codec.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxMemberNameBytes = 63;
constexpr double kMaxRunSeconds = 1e9;  // about 30 years

/// Returns true if a snapshot of `replica` may leave out its gradient sums, because they are all 0.
/// That saves a large part of the first snapshot, which every member of a new run downloads.
bool may_omit_sums(const ReplicaSnapshot& replica, const RunSpec& spec) {
  constexpr std::size_t kMinOmittedSums = 1U << 16U;
  // The message has four bytes per feature, so this limits what a forged message can allocate.
  constexpr std::size_t kMaxSumsPerFeature = 32;
  const SumsLayout layout = spec.layout();
  return replica.applied_hash == 0 && replica.digest == 0 &&
         layout.sum_count() >= kMinOmittedSums &&
         layout.sum_count() <= kMaxSumsPerFeature * layout.features();
}

}  // namespace

std::uint64_t FinalRecord::id() const {
  const std::uint64_t hash =
      mix64(run.bits ^ mix64(coordinator.bits ^ mix64(applied_hash ^ mix64(digest))));

  // The shift frees the two highest bits for the flags, and the lowest bit makes the id nonzero.
  const bool is_refined = result.solution && !result.solution->is_cancelled;
  return (hash >> 2U) | 1U | (is_refined ? 0 : kUnrefinedBit) |
         (result.is_checked ? 0 : kUncheckedBit);
}

std::uint64_t FinalRecord::rows_missing() const {
  std::uint64_t rows = 0;
  for (const ShardResult& shard : shards) rows += shard.is_missing ? shard.shard.rows : 0;
  return rows;
}

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, ShardResult& result) {
  code(codec, result.shard);
  codec.array(result.holder, kMaxMemberNameBytes);
  codec.fixed(result.epochs);
  codec.flags(result.is_missing);
  codec.check([&] { return std::isfinite(result.epochs); });
}

static void code(Codec& codec, RunMember& member) {
  codec.fixed(member.id, member.confirmed_record, member.job_key);
  codec.counter(member.arrival, member.known_arrivals);
  codec.flags(member.has_withdrawn_confirmation);
  // Leave room for further arrivals.
  codec.check([&] {
    return std::max(member.arrival, member.known_arrivals) < ByteReader::kMaxCounter / 2;
  });
  codec.array(member.name, kMaxMemberNameBytes);
}

static void code(Codec& codec, FinalRecord& record, const RunSpec& spec,
                 const std::shared_ptr<const Solution>& known) {
  codec.fixed(record.run, record.coordinator, record.applied_hash, record.digest);
  codec.counter(record.updates);
  code(codec, record.stop);
  code(codec, record.result, spec, known);
  codec.list(record.history, kMaxHistoryPoints);
  codec.counter(record.closed_epochs);
  codec.list(record.shards, kMaxInitialMembers);
  codec.check([&] { return record.run == spec.id && !record.history.empty(); });
}

/// Encodes or decodes the replicated `sums`, and checks them against their `digest`. If
/// `omits_sums`, only the scalars are sent, and the gradient sums are 0.
static void code(Codec& codec, SumsSnapshot& sums, const RunSpec& spec, std::uint64_t digest,
                 bool omits_sums) {
  codec.raw(sums.scalars, spec.layout().scalar_count());

  // With room for the padding, SharedSums::install() can adopt the vector without a copy.
  const std::size_t count = spec.layout().sum_count();
  if (!omits_sums) codec.expect(count * sizeof(std::int32_t));
  if (codec.is_reading() && codec.ok()) {
    reserve_large(sums.sums, spec.layout().padded_sum_count());
    sums.sums.resize(count);
  }
  codec.check([&] { return sums.sums.size() == count; });
  if (!omits_sums) codec.elements(std::span(sums.sums));

  codec.check(
      [&] { return compute_digest(sums) == digest && sums.updates() <= ByteReader::kMaxCounter; });
}

/// Encodes or decodes `replica` without its sums, which come at the end of the snapshot.
static void code(Codec& codec, ReplicaSnapshot& replica, const RunSpec& spec) {
  codec.fixed(replica.digest, replica.applied_hash);
  codec.list(replica.version_vector, ByteReader::kMaxCounter, SeqWindow::kSize);
  codec.list(replica.retired, ByteReader::kMaxCounter, SeqWindow::kSize);
  code(codec, replica.block_counts);
  codec.check([&] {
    const std::uint64_t blocks = replica.block_counts.blocks_per_epoch();
    return blocks == 0 || blocks == spec.block_count();
  });
}

/// Encodes or decodes `state`, except for the sums of its replica. Sets `omits_sums` to whether the
/// snapshot leaves these out.
static void code(Codec& codec, StateSnapshot& state, const RunSpec& spec, bool* omits_sums) {
  codec.fixed(state.elapsed_s, state.paused_s);
  code(codec, state.replica, spec);
  codec.list(state.history, kMaxHistoryPoints);
  *omits_sums = may_omit_sums(state.replica, spec);
  codec.flags(state.stop, state.final_record, state.commit, *omits_sums);
  codec.check([&] { return !*omits_sums || may_omit_sums(state.replica, spec); });
  codec.list(state.members, kMaxRunMembers);
  if (state.stop) code(codec, *state.stop);

  // `refinement` is the solver's last accepted request, from which the refinement can resume.
  // Resuming also takes the L-BFGS correction pairs, which code_refinement() leaves out.
  code_refinement(codec, state.refinement, spec);
  if (state.refinement) code_correction_pairs(codec, *state.refinement, spec);

  // If the final record has the same model as `refinement`, that model is sent only once.
  if (state.final_record) {
    code(codec, *state.final_record, spec, state.refinement ? state.refinement->model : nullptr);
  }
  if (state.commit) code(codec, *state.commit);

  codec.check([&] {
    return state.elapsed_s >= 0 && state.elapsed_s < kMaxRunSeconds && state.paused_s >= 0 &&
           state.paused_s < kMaxRunSeconds && (state.commit || !spec.settings.is_sync());
  });
}

void code(Codec& codec, RunReport& report, const RunSpec& spec,
          const std::shared_ptr<const Solution>& known) {
  codec.list(report.history, kMaxHistoryPoints);
  codec.flags(report.final_record);
  if (report.final_record) {
    code(codec, *report.final_record, spec, known);
    // A hash stands in for an omitted model, so that a receiver with another model notices.
    if (known && report.final_record->result.solution == known) codec.tag(hash_solution(*known));
  }
  code_refinement(codec, report.refinement, spec);
}

static void code(Codec& codec, PartitionSet& partitions) {
  std::vector<std::uint32_t>& indices = partitions.indices;
  codec.array(indices, Codec::kAnySize);
  const auto is_strictly_ascending = [&] {
    return std::ranges::adjacent_find(indices, std::greater_equal{}) == indices.end();
  };
  codec.check([&] { return !indices.empty() && is_strictly_ascending(); });
}

static void code(Codec& codec, Share& share) {
  codec.fixed(share.member);
  code(codec, share.partitions);
}

void code(Codec& codec, Subtree& shares) {
  codec.list(shares, kMaxRunMembers);
  codec.check([&] { return !shares.empty(); });
}

void code(Codec& codec, ReduceTask& task, const ReduceFormat& format) {
  code(codec, task.shares);
  code(codec, task.request, format);
}

static void code_seconds(Codec& codec, float& seconds) {
  codec.fixed(seconds);
  codec.check([&] { return seconds >= 0 && seconds < kMaxRunSeconds; });
}

static void code(Codec& codec, ShareTime& time) {
  codec.fixed(time.member, time.parent);
  code_seconds(codec, time.computing_s);
  code_seconds(codec, time.transfer_s);
}

void code(Codec& codec, PartialSum& sum, const ReduceRequest& request, const ReduceFormat& format) {
  code(codec, sum.covered);
  codec.list(sum.times, kMaxRunMembers);
  code_seconds(codec, sum.elapsed_s);
  code(codec, sum.sums, request, format);
}

void code(Codec& codec, Snapshot& snapshot) {
  code(codec, snapshot.spec);
  bool omits_sums = false;
  if (codec.ok()) code(codec, snapshot.state, snapshot.spec, &omits_sums);
  ReplicaSnapshot& replica = snapshot.state.replica;
  if (codec.ok()) code(codec, replica.sums, snapshot.spec, replica.digest, omits_sums);
}

Bytes encode_snapshot(const RunSpec& spec, const StateSnapshot& state, const SumsSnapshot& sums) {
  // Reserve the estimated size, because growing the buffer would hold the snapshot in memory twice.
  // A snapshot has the names, four constants per feature, and several vectors of the size of the
  // model. The sums are one, a refined model adds about four, and a saved pass adds its weights
  // and two per L-BFGS pair.
  std::size_t vectors = state.refinement || state.final_record ? 5 : 1;
  if (state.refinement && state.refinement->pass) {
    vectors = 2 + 2 * state.refinement->pass->pairs.size();
  }
  if (spec.initial) vectors += 6;  // The --init file has a refined model and two feature lists.
  Bytes bytes;
  ByteWriter(bytes).reserve(
      sizeof(float) * (4 * std::size_t{spec.layout().features()} + vectors * sums.sums.size()) +
      spec.feature_names->size_bytes());

  bool omits_sums = false;
  if (!encode_into(bytes, spec) || !encode_into(bytes, state, spec, &omits_sums) ||
      !encode_into(bytes, sums, spec, state.replica.digest, omits_sums)) {
    return {};
  }
  return bytes;
}

}  // namespace hogwild::sgd
