#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/data/features/recipe.hpp"
#include "sgd/job/settings.hpp"

// A job is what one command line says: its options, the defaults of the other options, and the rows
// that it names. Nodes compare these statements to find out whether they work on the same job. A
// statement has no random seed and none of the choices of apply_defaults(), so it is the same on
// every host and at every start.

namespace hogwild::sgd {

/// Maps the name of each option to its value, and "train" and "test" to the identity of the rows.
/// An entry that is unknown or open is absent, and agrees with every value.
using JobStatement = SettingValues;

/// The part of a job that says how its rows are read. A joiner receives it before it reads its own.
struct ReadingRules {
  std::uint64_t key = 0;  ///< A nonzero hash of the other fields, by which heartbeats name them.
  std::vector<std::pair<std::string, std::string>> options{};  ///< Such as ("label", "price").
  SharedRecipe recipe{};  ///< From --recipe or --init; null if the recipe is to be fitted.

  friend bool operator==(const ReadingRules&, const ReadingRules&) = default;
};

/// Encodes or decodes `rules`, depending on the direction of `codec`.
void code(Codec& codec, ReadingRules& rules);

/// The properties of a node's rows that belong to its job.
struct JobData {
  /// The given loss, or the default for these rows. Empty if the rows of other nodes have a say.
  std::optional<Loss> loss = Loss::kHinge;
  std::string recipe{};                 ///< See RunSettings::recipe.
  std::uint64_t train_fingerprint = 0;  ///< 0 for a shard, and for text with --split.
  std::uint64_t text_id = 0;            ///< See RunConstants::text_id.
  std::uint64_t test_fingerprint = 0;   ///< 0 without shared test rows.
};

/// Returns the job of a node with `settings`, of which the user gave `explicit_settings`. `data` is
/// absent while the node has no rows. Long values are abbreviated, so that the result fits into a
/// datagram.
[[nodiscard]] JobStatement state_job(const RunSettings& settings,
                                     const SettingValues& explicit_settings,
                                     const std::optional<JobData>& data);

/// Returns the entries of a joiner's `statement` that a job must match: the options that its user
/// gave, and the rows that it has.
[[nodiscard]] JobStatement to_requirements(JobStatement statement,
                                           const SettingValues& explicit_settings);

/// Returns true if `statement` comes from a node with training rows, and so defines a whole job.
[[nodiscard]] bool has_rows(const JobStatement& statement);

/// Returns a nonzero hash of `statement`.
[[nodiscard]] std::uint64_t hash_job(const JobStatement& statement);

/// An entry in which two statements differ.
struct JobConflict {
  std::string name;
  std::string value;
  std::string other_value;

  /// Returns the option that causes the conflict, such as "--lambda". It quotes no data.
  [[nodiscard]] std::string option() const;
  /// Returns a message for the user of the node with `value`. `source` says where the other value
  /// is, such as "on node-1". The message may quote class names.
  [[nodiscard]] std::string describe(std::string_view source) const;
};

/// Returns the most likely cause of all differences, unless a node with `statement` can take part
/// in the `other` job. A node without --seed accepts any seed.
[[nodiscard]] std::optional<JobConflict> find_conflict(const JobStatement& statement,
                                                       const JobStatement& other);

/// Encodes or decodes `statement`, depending on the direction of `codec`.
void code_job(Codec& codec, JobStatement& statement);

}  // namespace hogwild::sgd
