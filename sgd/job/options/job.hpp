#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/job/options/job_options.hpp"

// A job is defined by one command line, and consists of the options and the input data.
// find_conflict() compares two jobs when a node joins, when a run resumes from a checkpoint, and
// when an --init model is loaded. A job excludes the values chosen by apply_defaults(), so it is
// identical on every host and after every restart.

namespace hogwild::sgd {

/// Identifies the rows of a job. An unset fingerprint matches any value.
struct RowIdentity {
  /// The loss set by the user, or the default loss for these rows. Unset if the default also
  /// depends on other nodes' rows.
  std::optional<Loss> loss{};
  std::optional<std::uint64_t> files_id{};  ///< See RunConstants::files_id.
  /// The fingerprint of the training rows. It is 0 for a shard, and for files read with --split.
  std::optional<std::uint64_t> train{};
  std::optional<std::string> recipe{};  ///< See RunSettings::recipe.
  /// The fingerprint of the shared test rows, or 0 if there are none.
  std::optional<std::uint64_t> test{};

  friend bool operator==(const RowIdentity&, const RowIdentity&) = default;
};

/// Placeholder for an option whose value is too long for a datagram.
struct OmittedOption {
  std::uint64_t position = 0;  ///< Index of the option in for_each_option().
  std::uint64_t hash = 0;

  friend bool operator==(const OmittedOption&, const OmittedOption&) = default;
};

/// The options and the input data specified by one command line.
struct Job {
  JobOptions options{};
  /// True if the options define a complete job, in which case an unset option must also be unset in
  /// the other job. If false, an unset option matches any value.
  bool is_defined = false;
  /// Identifies the job's rows. Unset while the node has no training rows.
  std::optional<RowIdentity> rows{};
  std::vector<OmittedOption> omitted{};  ///< The options that abridge() has replaced by hashes.
  /// A nonzero hash of JobOptions::reading_options(). Set only if `is_defined` is true.
  std::uint64_t reading_key = 0;

  /// Returns the loss, if it was set by the user or can be derived from the rows.
  [[nodiscard]] std::optional<Loss> loss() const {
    return is_defined && rows ? rows->loss : options.loss;
  }

  friend bool operator==(const Job&, const Job&) = default;
};

/// Returns the job that a node defines when it has the options `given` and the data identified by
/// `rows`.
[[nodiscard]] Job define_job(const JobOptions& given, std::optional<RowIdentity> rows);
/// Returns the requirements that a joining node places on a job: the options set by its user, and
/// the identity of its rows.
[[nodiscard]] Job require_job(const JobOptions& given, std::optional<RowIdentity> rows);
/// Returns a copy of `job` that fits into a datagram and has the same hash_job(). Long values are
/// replaced by their hashes. The TableOptions are omitted, because the row fingerprints already
/// reflect these options.
[[nodiscard]] Job abridge(Job job);

/// Returns a nonzero hash of `job`. Two defined jobs have the same hash if neither conflicts with
/// the other.
[[nodiscard]] std::uint64_t hash_job(const Job& job);

/// One difference between two jobs.
struct JobConflict {
  enum class Subject : std::uint8_t { kOption, kTableOption, kFiles, kTrain, kRecipe, kTest };

  Subject subject = Subject::kOption;
  std::string option;   ///< The conflicting option, such as "--lambda". Contains no user data.
  std::string value{};  ///< The option's value in this job, or empty if unset.
  std::string other_value{};  ///< The option's value in the other job, or empty if unset.

  /// Formats the conflict as an error message for the node whose option is set to `value`. `source`
  /// describes where the other value comes from, such as "on node-1". The message may quote class
  /// names.
  [[nodiscard]] std::string describe(std::string_view source) const;
};

/// Checks whether a node started with `job` can join the job `other`, and returns nullopt if it
/// can. Otherwise, returns the difference that is most likely to be the root cause of the mismatch.
/// A node without --seed accepts any seed. The TableOptions of `job` must be compatible with the
/// recipe of `other`, if it has one.
[[nodiscard]] std::optional<JobConflict> find_conflict(const Job& job, const Job& other);

/// Encodes or decodes `job`, depending on the direction of `codec`. If Job::is_defined is false,
/// only that flag is encoded.
void code(Codec& codec, Job& job);

}  // namespace hogwild::sgd
