#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/job/options/job_options.hpp"

// A job is what one command line says: its options, and the rows that it names. find_conflict()
// compares two jobs, for a node that joins, for a checkpoint that resumes, and for an --init model.
// A job has none of the choices of apply_defaults(), so it is the same on every host and at every
// start.

namespace hogwild::sgd {

/// Identifies the rows of a job. A fingerprint that is unset agrees with every value.
struct RowIdentity {
  /// The given loss, or the default for these rows. Unset if the rows of other nodes have a say.
  std::optional<Loss> loss{};
  std::optional<std::uint64_t> files_id{};  ///< See RunConstants::files_id.
  std::optional<std::uint64_t> train{};     ///< 0 for a shard, and for files that --split divides.
  std::optional<std::string> recipe{};      ///< See RunSettings::recipe.
  std::optional<std::uint64_t> test{};      ///< 0 without shared test rows.

  friend bool operator==(const RowIdentity&, const RowIdentity&) = default;
};

/// Stands for an option whose value is too long for a datagram.
struct OmittedOption {
  std::uint64_t position = 0;  ///< In the order of for_each_option().
  std::uint64_t hash = 0;

  friend bool operator==(const OmittedOption&, const OmittedOption&) = default;
};

/// The options and the rows of one command line.
struct Job {
  JobOptions options{};
  /// True if the options define a whole job, so that an unset one asks for its absence. Otherwise
  /// an unset option agrees with every value.
  bool is_defined = false;
  std::optional<RowIdentity> rows{};     ///< Unset while the node has no training rows.
  std::vector<OmittedOption> omitted{};  ///< Only after abridge().
  /// If the job is stated, a nonzero hash of JobOptions::reading_options().
  std::uint64_t reading_key = 0;

  /// Returns the loss, if it is given or follows from the rows.
  [[nodiscard]] std::optional<Loss> loss() const {
    return is_defined && rows ? rows->loss : options.loss;
  }

  friend bool operator==(const Job&, const Job&) = default;
};

/// Returns the job that a node with the `given` options and these `rows` states.
[[nodiscard]] Job state_job(const JobOptions& given, std::optional<RowIdentity> rows);
/// Returns what a joiner requires of a job: the options that its user gave, and the rows it has.
[[nodiscard]] Job require_job(const JobOptions& given, std::optional<RowIdentity> rows);
/// Returns `job` in a form that fits into a datagram, and has the same hash_job(). It lacks the
/// TableOptions, for which the fingerprints of the rows stand, and has hashes of long values.
[[nodiscard]] Job abridge(Job job);

/// Returns a nonzero hash that is equal for stated jobs without a conflict in either direction.
[[nodiscard]] std::uint64_t hash_job(const Job& job);

/// One difference between two jobs.
struct JobConflict {
  enum class Subject : std::uint8_t { kOption, kTableOption, kFiles, kTrain, kRecipe, kTest };

  Subject subject = Subject::kOption;
  std::string option;         ///< The option that causes it, such as "--lambda". It quotes no data.
  std::string value{};        ///< Empty if it is not set.
  std::string other_value{};  ///< Likewise.

  /// Returns a message for the user of the node with `value`. `source` says where the other value
  /// is, such as "on node-1". The message may quote class names.
  [[nodiscard]] std::string describe(std::string_view source) const;
};

/// Returns nullopt if a node with `job` can take part in the `other` job. Otherwise returns the
/// difference that most likely causes all others. A node without --seed accepts any seed. The
/// TableOptions of `job` must fit the recipe of `other`, if it has one.
[[nodiscard]] std::optional<JobConflict> find_conflict(const Job& job, const Job& other);

/// Encodes or decodes `job`, depending on the direction of `codec`. Of a job that is not stated,
/// only that fact is sent.
void code(Codec& codec, Job& job);

}  // namespace hogwild::sgd
