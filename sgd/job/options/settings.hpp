#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/codec.hpp"
#include "sgd/learn/losses/loss.hpp"
#include "sgd/learn/rule/class_weight.hpp"

namespace hogwild::sgd {

/// The period of a recurring action, measured either in updates (trained rows) or in milliseconds.
struct Interval {
  bool in_updates = false;
  /// The length of the interval. The unit is updates if `in_updates` is true, and milliseconds
  /// otherwise.
  std::uint64_t amount = 0;

  /// Formats the interval as on the command line: `200i` for updates, `5ms` for time.
  [[nodiscard]] std::string text() const;
  friend bool operator==(const Interval&, const Interval&) = default;
};

/// Selects how the nodes of a run exchange their updates (--mode).
enum class Mode : std::uint8_t { kAsync, kSync };
/// The names of the Mode values in options, settings and reports.
inline constexpr auto kModeNames = std::to_array<std::string_view>({"async", "sync"});
static_assert(kModeNames.size() == kEnumSize<Mode>);

/// Selects the learner (--solver).
enum class SolverKind : std::uint8_t {
  kAuto,  ///< Hogwild!, followed by refinement if possible.
  kSgd,   ///< Hogwild! alone.
};
/// The names of the SolverKind values in options, settings and reports.
inline constexpr auto kSolverNames = std::to_array<std::string_view>({"auto", "sgd"});
static_assert(kSolverNames.size() == kEnumSize<SolverKind>);

/// Selects the refinement that follows SGD. It is chosen by apply_defaults(), not by a command-line
/// option.
enum class Refinement : std::uint8_t {
  kNone,
  kExact,            ///< A second-order method minimizes the objective.
  kExactWithLambda,  ///< Like kExact, but also chooses λ from the data.
};
/// The names of the Refinement values in settings and reports.
inline constexpr auto kRefinementNames =
    std::to_array<std::string_view>({"none", "exact", "exact-with-lambda"});
static_assert(kRefinementNames.size() == kEnumSize<Refinement>);

/// The maximum value of --lambda and --l1.
inline constexpr double kMaxPenalty = 1e6;

/// The settings of a training run. resolve_settings() derives them from the JobOptions,
/// apply_defaults() completes them, and every member that joins receives them. A value of 0
/// disables a stopping limit. To add a setting, add a field and a line in for_each_setting().
struct RunSettings {
  Mode mode = Mode::kAsync;
  SolverKind solver = SolverKind::kAuto;
  Loss loss = Loss::kHinge;
  bool is_loss_automatic = false;     ///< true if `loss` is inferred from the labels
  double lambda = 1e-4;               ///< the L2 strength, for the standardized features
  double l1 = 0;                      ///< the L1 strength, for the standardized features
  bool bias = false;                  ///< true to fit an intercept
  std::optional<double> threshold{};  ///< see LinearModel::threshold
  /// The positive class in binary classification, or empty to infer it from the labels. Once the
  /// run is planned, this is a number, because reports must not contain class names.
  std::string positive{};
  ClassWeightSetting class_weight{};
  std::vector<float> labels{};  ///< the user-declared labels in ascending order; may be empty
  /// A string that identifies the --init model and the --forget setting. Empty if training starts
  /// from zero weights.
  std::string init{};
  /// If true, the --init model is updated even if the new rows contradict it.
  bool is_forced = false;
  double epochs = 0;          ///< stop after the cluster has made this many passes over the rows
  double max_time_s = 0;      ///< stop this long after the run's first update
  std::uint64_t updates = 0;  ///< stop after this many updates on all nodes together
  double min_loss = 0;        ///< stop when the test loss falls below this value
  bool is_lambda_automatic = false;  ///< true if apply_defaults() chooses `lambda`
  Refinement refinement = Refinement::kNone;
  /// The interval between evaluations.
  Interval loss_interval{.in_updates = false, .amount = 1000};
  /// The interval between delta broadcasts. In synchronous mode, this is the length of a round.
  Interval broadcast_interval{.in_updates = false, .amount = 5};
  std::uint32_t expect = 1;     ///< the number of members to wait for before starting
  std::uint64_t seed = 0;       ///< seeds the order in which rows are sampled
  bool is_sharded = false;      ///< true if each member trains on its own private shard
  bool is_split = false;        ///< true if each member reads only its segments of the data
  double holdout = 0;           ///< the fraction of the rows that become test rows (--test N%)
  std::uint32_t min_count = 1;  ///< features that occur in fewer training rows are dropped
  std::string recipe{};         ///< a hash of the recipe that turns CSV or text into features

  /// Returns true if the run trains in synchronous rounds.
  [[nodiscard]] bool is_sync() const { return mode == Mode::kSync; }
  /// Returns true if each member trains only on the partitions that it owns.
  [[nodiscard]] bool divides_rows() const { return is_sharded || is_split; }
  /// Returns true if a segment's statistics depend on the row number at which the segment starts.
  /// This can happen because row numbers determine which rows are held out, and held-out rows must
  /// not count towards --min-count.
  [[nodiscard]] bool needs_segment_starts() const {
    return is_split && holdout > 0 && min_count > 1;
  }
  /// Returns true if one of the stopping limits determines how long SGD runs. With --solver auto,
  /// --max-time does not count as such a limit, because it is only an upper bound.
  [[nodiscard]] bool has_length() const {
    return epochs > 0 || updates > 0 || (solver == SolverKind::kSgd && max_time_s > 0);
  }
  /// Returns true if --min-loss may end SGD before its limit.
  [[nodiscard]] bool stops_on_test_loss() const { return min_loss > 0; }
  /// Returns true if the run uses synchronous rounds whose length is measured in updates rather
  /// than time. Given the same seed and members, such a run produces a bit-identical model.
  [[nodiscard]] bool is_reproducible() const { return is_sync() && broadcast_interval.in_updates; }
  /// Returns all settings as (option name, value) pairs for reports, in a fixed order.
  [[nodiscard]] std::vector<std::pair<std::string, std::string>> items() const;
  friend bool operator==(const RunSettings&, const RunSettings&) = default;
};

/// Encodes or decodes `settings`, depending on the direction of `codec`. Decoding validates them.
void code(Codec& codec, RunSettings& settings);

/// Returns a 64-bit hash of `text` in hexadecimal, or an empty string if `text` is empty.
[[nodiscard]] std::string hash_text(std::string_view text);

}  // namespace hogwild::sgd
