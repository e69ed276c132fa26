#include "sgd/cluster/start/stored_snapshot.hpp"

#include <cstddef>
#include <cstdint>
#include <ranges>
#include <span>
#include <string>
#include <vector>

#include "sgd/cluster/state/run_state.hpp"
#include "sgd/model/initial_model.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the position of `reader` in `bytes`, which it is reading.
std::ptrdiff_t find_offset(const ByteReader& reader, const Bytes& bytes) {
  return static_cast<std::ptrdiff_t>(bytes.size() - reader.remaining());
}

/// Inserts at `offset` the list of `names` with which code_by_name() begins a record.
void insert_names(Bytes& bytes, std::ptrdiff_t offset, std::vector<std::string> names) {
  Bytes list;
  ByteWriter writer(list);
  Codec(writer).strings(names, Codec::kAnySize, Codec::kAnySize);
  bytes.insert(bytes.begin() + offset, list.begin(), list.end());
}

/// Adds the names of the settings and the options, which versions before 34 stored in a fixed
/// order. Returns false if `bytes` are invalid.
bool name_fields_before_34(Bytes& bytes) {
  // The settings follow the id of the run and the start time of its creator.
  constexpr std::ptrdiff_t kSettingsOffset = 2 * sizeof(std::uint64_t);
  if (std::ssize(bytes) < kSettingsOffset) return false;
  insert_names(bytes, kSettingsOffset,
               {"mode",      "solver",       "loss",       "lambda",        "automatic-lambda",
                "l1",        "class-weight", "labels",     "init",          "force",
                "bias",      "threshold",    "positive",   "epochs",        "max-time",
                "updates",   "min-loss",     "refinement", "loss-interval", "broadcast-interval",
                "expect",    "seed",         "shard",      "split",         "holdout",
                "min-count", "recipe"});

  // The options follow the settings and the flag Job::is_defined.
  ByteReader reader(std::span<const std::byte>(bytes).subspan(kSettingsOffset));
  Codec codec(reader);
  RunSpec spec;
  code(codec, spec.settings);
  codec.flags(spec.job.is_defined);
  if (!codec.ok() || !spec.job.is_defined) return codec.ok();
  insert_names(bytes, find_offset(reader, bytes),
               {"mode",
                "bias",
                "broadcast-interval",
                "class-weight",
                "epochs",
                "expect",
                "test N%",
                "init",
                "forget",
                "force",
                "l1",
                "labels",
                "lambda",
                "loss-interval",
                "max-time",
                "min-count",
                "min-loss",
                "positive",
                "seed",
                "shard",
                "solver",
                "split",
                "threshold",
                "updates",
                "loss",
                "from",
                "label",
                "classes",
                "columns",
                "cross",
                "splines",
                "char-ngrams",
                "auto-features",
                "hash",
                "ngrams",
                "delimiter",
                "decimal",
                "quoting",
                "header",
                "recipe"});
  return true;
}

/// Adds the fields that version 31 lacks: no time was paused, and no member has withdrawn its
/// confirmation. Returns false if `bytes` are invalid. REQUIRES: the RunSpec is in today's format.
bool add_fields_after_31(Bytes& bytes) {
  ByteReader reader(bytes);
  Codec codec(reader);
  RunSpec spec;
  StateSnapshot state;
  code(codec, spec);
  codec.fixed(state.elapsed_s);
  const std::ptrdiff_t paused_offset = find_offset(reader, bytes);

  // Skip the replica, the history and the flags of the optional parts.
  ReplicaSnapshot& replica = state.replica;
  codec.fixed(replica.digest, replica.applied_hash);
  codec.list(replica.version_vector, ByteReader::kMaxCounter, SeqWindow::kSize);
  codec.list(replica.retired, ByteReader::kMaxCounter, SeqWindow::kSize);
  code(codec, replica.block_counts);
  codec.list(state.history, kMaxHistoryPoints);
  codec.flags(state.stop, state.final_record, state.commit);

  // The flag of a member precedes its name.
  std::size_t members = 0;
  codec.bounded(members, kMaxRunMembers);
  std::vector<std::ptrdiff_t> flag_offsets;
  for (std::size_t i = 0; i < members; ++i) {
    RunMember member;
    codec.fixed(member.id, member.confirmed_record, member.job_key);
    codec.counter(member.arrival, member.known_arrivals);
    flag_offsets.push_back(find_offset(reader, bytes));
    codec.array(member.name, Codec::kAnySize);
  }
  if (!codec.ok()) return false;

  // Inserting from the back keeps the other offsets valid. The bytes of 0.0 are all zero.
  for (const std::ptrdiff_t offset : std::views::reverse(flag_offsets)) {
    bytes.insert(bytes.begin() + offset, std::byte{0});
  }
  bytes.insert(bytes.begin() + paused_offset, sizeof(double), std::byte{0});
  return true;
}

/// Recomputes the hashes that a resuming node compares with its own. They depend on the version of
/// the model file and on the list of options, so the stored values may be out of date.
void refresh_hashes(Snapshot& snapshot) {
  RunSpec& spec = snapshot.spec;
  if (spec.initial) {
    spec.job.options.init = compute_model_digest(serialize_model(spec.initial->model));
    spec.settings.init = resolve_settings(spec.job.options).init;
  }

  // A snapshot lists only members of its own job, and members that have not entered a run.
  const std::uint64_t job_key = compute_job_key(spec);
  for (RunMember& member : snapshot.state.members) {
    if (member.job_key != 0) member.job_key = job_key;
  }
}

}  // namespace

bool can_read_snapshot_version(unsigned version) {
  return version == 31 || (version >= 33 && version <= kSnapshotVersion);
}

std::optional<Snapshot> decode_stored_snapshot(unsigned version, Bytes bytes) {
  // Each step reads the parts before its own with today's decoders, so the steps are in the order
  // of the bytes that they change, and not in the order of the versions.
  if (!can_read_snapshot_version(version)) return std::nullopt;
  if (version < 34 && !name_fields_before_34(bytes)) return std::nullopt;
  if (version == 31 && !add_fields_after_31(bytes)) return std::nullopt;

  std::optional<Snapshot> snapshot = decode<Snapshot>(bytes);
  if (snapshot) refresh_hashes(*snapshot);
  return snapshot;
}

}  // namespace hogwild::sgd
