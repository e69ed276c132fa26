#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/data/declared_shape.hpp"
#include "sgd/learn/class_weight.hpp"
#include "sgd/learn/loss.hpp"
#include "sgd/replica/wire.hpp"

namespace hogwild::sgd {

/// An interval: a number of updates, or a time.
struct Interval {
  bool in_updates = false;
  std::uint64_t amount = 0;  ///< updates, or milliseconds

  /// The flag's spelling: `200i`, `5ms`.
  [[nodiscard]] std::string text() const;
  [[nodiscard]] static std::optional<Interval> parse(std::string_view text);
  friend bool operator==(const Interval&, const Interval&) = default;
};

/// Settings by the names of their flags, as text.
using SettingValues = std::map<std::string, std::string>;

/// The settings of a run. They are fixed at its creation, and every joiner gets them. 0 switches a
/// limit off.
struct RunSettings {
  std::string mode = "async";
  Loss loss = Loss::kHinge;
  double lambda = 1e-4;  ///< in the user's units
  double l1 = 0;         ///< in the user's units
  bool bias = false;
  bool probabilities = false;  ///< rows are held back to calibrate probabilities
  ClassWeightSetting class_weight{};
  DeclaredSchema shape{};  ///< what data may have beside what its rows have
  /// The model that it starts from: a fingerprint, and behind a colon the rows that it stands for,
  /// if they are known. Empty: zeros.
  std::string init{};
  bool keeps_state = false;          ///< the model gets a TrainingState
  double epochs = 0;                 ///< passes over the rows by the cluster
  double max_time_s = 0;             ///< from the run's first update
  std::uint64_t updates = 0;         ///< of the cluster
  double min_loss = 0;               ///< validation loss to stop under
  std::uint64_t early_stopping = 0;  ///< epochs without improvement after which it stops
  Interval loss_interval{false, 1000};
  Interval broadcast_interval{false, 5};
  std::uint32_t expect = 1;
  std::uint64_t seed = 0;
  bool is_sharded = false;     ///< each member trains on its own private part
  bool is_split = false;       ///< each member reads only its share of the rows, see SplitPlan
  std::string recipe{};        ///< names RunInfo::recipe: a hash of it, or nothing
  std::string train_source{};  ///< only if every node can make the data: `synth:…`
  std::string test_source{};

  [[nodiscard]] bool is_sync() const { return mode == "sync"; }
  [[nodiscard]] bool has_limit() const {
    return epochs > 0 || updates > 0 || max_time_s > 0 || min_loss > 0;
  }
  /// A setting for which some member must have seen all rows before the run; empty if there is
  /// none.
  [[nodiscard]] std::string_view option_requiring_all_rows() const;
  /// Rows that the model of `init` stands for, if they are known.
  [[nodiscard]] std::optional<std::uint64_t> init_rows() const;
  /// Rounds that do not look at a clock: equal seeds and members give equal bits.
  [[nodiscard]] bool is_reproducible() const {
    return is_sync() && broadcast_interval.in_updates;
  }
  /// Flag names and values in a fixed order; this form is sent, shown and compared.
  [[nodiscard]] std::vector<std::pair<std::string, std::string>> items() const;
  /// The inverse of items(): nothing when a name is unknown or missing or a value is malformed.
  [[nodiscard]] static std::optional<RunSettings> from_items(
      const std::vector<std::pair<std::string, std::string>>& items);
  /// These settings, but for those in `values`; nothing if one of them is malformed.
  [[nodiscard]] std::optional<RunSettings> with_overrides(const SettingValues& values) const;
  /// Chooses the settings that no user gave: when to stop, for training data with this many
  /// nonzeros and model columns, and how long a round is.
  void apply_defaults(const SettingValues& given, std::uint64_t nonzeros, std::uint32_t outputs);
  friend bool operator==(const RunSettings&, const RunSettings&) = default;
};

void code(Codec& codec, RunSettings& settings);

/// Epochs of a run without a limit, at the least.
inline constexpr double kMinDefaultEpochs = 5;
/// The default number of epochs: kStandardEpochs, or for small data as many as take about 0.1 s,
/// 1,000 at most.
[[nodiscard]] double default_epochs(std::uint64_t nonzeros, std::uint32_t outputs);
/// The most examples that old rows count as in the step sizes of frequent features (RunInfo::rule).
/// More would leave the sums no room.
inline constexpr double kMaxAnchorUpdates = 3e6;

/// A hash that names a text, as hexadecimal digits; nothing for an empty one.
[[nodiscard]] std::string hash_text(std::string_view text);

}  // namespace hogwild::sgd
