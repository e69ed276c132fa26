#pragma once

// Types that each kind of column uses to describe itself; see column.hpp.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/columns/column_input.hpp"
#include "sgd/input/table/columns/feature_block.hpp"
#include "sgd/input/table/stats/column_sample.hpp"

namespace hogwild::sgd {

class Archive;
class TermWeights;

/// Properties shared by all columns of one kind.
struct ColumnTraits {
  /// Specifies when a table is required to contain the column.
  enum class Presence : std::uint8_t {
    kAlways,
    kWhileFitting,  ///< Optional in tables that are read after fitting.
    kNever,
  };

  std::string_view name;  ///< The name used in options, model files and messages.
  Presence presence = Presence::kAlways;
  bool can_cross = false;  ///< True if the column can be one of the two inputs of a cross.
  /// True if the column can be encoded as a curve, or with one level per distinct number.
  bool is_quantity = false;
  bool has_numbers = false;  ///< True if the values are used to detect a file's decimal separator.
  /// True if the recipe lists the column's values, in which case shards must exchange those values.
  bool lists_values = false;
  bool reads_lists = false;   ///< True if the column's values may be lists.
  bool is_weight = false;     ///< True if the column's value multiplies the row's sample weight.
  bool is_group = false;      ///< True if the column identifies groups of related rows.
  bool needs_counts = false;  ///< True if the column requires a loss function for count data.
  /// Replaces the default error text if a table is missing the column.
  std::string_view if_absent{};

  /// Returns true if the column is required for prediction.
  [[nodiscard]] constexpr bool is_input() const { return presence == Presence::kAlways; }
  /// Returns true if the column produces features, and is therefore a term of the model.
  [[nodiscard]] constexpr bool has_features() const { return is_input() && !is_weight; }
};

/// The number of unhashed features of each type in a column. The value of a NumberScale is not
/// included.
struct FeatureCounts {
  /// The indicators of a NumberScale: one for a missing value, and then those of its placeholders.
  std::uint32_t missing = 0;
  std::uint32_t calendar = 0;
  std::uint32_t listed = 0;  ///< The number of categories, basis functions or embedding dimensions.
};

/// Index of a column's first feature of each type; see FeatureLayout.
struct ColumnFeatures {
  std::uint32_t value = 0;
  std::uint32_t missing = 0;
  std::uint32_t calendar = 0;
  std::uint32_t listed = 0;
};

/// Describes what a feature represents.
enum class FeatureRole : std::uint8_t {
  kWord,   ///< A term from a text column. Also used for features whose column is unknown.
  kValue,  ///< The standardized value of a number or a date.
  kTrend,  ///< The linear part of a curve. Its sign alone does not indicate the curve's direction.
  kCurve,  ///< A basis function of a curve.
  kDimension,  ///< One dimension of an embedding, which is not interpretable by itself.
  kIndicator,  ///< A missing value, a placeholder, an hour, a weekday or a month.
  kCategory,
  kProduct,  ///< A feature of a cross.
};

/// The scaling of a feature, which is computed as (x − mean)/divisor from the input value x.
struct FeatureScale {
  double mean = 0.0;
  double divisor = 1.0;
};

/// The name and the origin of one feature.
struct FeatureDescription {
  /// The display name, which is not necessarily unique: `COLUMN`, `COLUMN=VALUE`, `COLUMN:word` or
  /// `COLUMN~INDEX`.
  std::string name{};
  FeatureRole role = FeatureRole::kWord;
  /// The term that the feature belongs to. For a column, this is its index in Recipe::columns. For
  /// a cross, it is its index in Recipe::crosses plus the number of columns.
  std::optional<std::uint32_t> term{};
};

/// A line of a weight table that is a weighted sum of features, such as the height of a knot.
struct ScoreLine {
  struct Part {
    std::uint32_t feature;
    double value;
  };

  std::string suffix{};  ///< A suffix to append to the column name.
  std::vector<Part> parts{};
};

/// Describes how the levels on an axis are ordered.
enum class AxisKind : std::uint8_t {
  kCategories,  ///< Unordered levels.
  kSteps,       ///< Ordered levels, such as weekdays or bins.
  kNumbers,     ///< Points on a continuous scale.
  kDates,       ///< Dates on a continuous scale, measured in days since 1970.
  kTimes,       ///< Times of day on a continuous scale, measured as a fraction of a day.
};

/// One value on a chart axis. A default-constructed level represents the missing value.
struct ChartLevel {
  std::string name{};
  std::optional<double> position{};  ///< Sort key of the level. Unset for categories.
};

/// The column values at which a chart plots the score.
struct ChartAxis {
  std::string name{};  ///< The name of the column, or of a component such as `date@hour`.
  AxisKind kind = AxisKind::kCategories;
  std::string unit{};
  std::vector<ChartLevel> levels{};
  std::uint64_t omitted = 0;  ///< The number of additional levels that do not fit in the chart.
};

/// A column's features and CrossValue at one level of a chart.
struct ColumnPoint {
  /// The features at this level, starting with the indicator or the standardized number.
  std::vector<ScoreLine::Part> features{};
  CrossValue value{};
};

/// Describes the chart for one lane of a column. compute_term_charts() evaluates a model at the
/// chart's points.
struct ChartPlan {
  ChartAxis axis{};
  std::vector<ColumnPoint> points{};  ///< One point for each of ChartAxis::levels.
};

/// The range of numbers or dates observed in one column over a set of training rows. For a
/// categorical column, this object only indicates that the rows contain values that are not listed
/// in the recipe.
struct ObservedRange {
  NumberRange range{};
  std::uint64_t calendar = 0;  ///< See NumberStats::calendar.

  friend bool operator==(const ObservedRange&, const ObservedRange&) = default;
};

/// A flag for each hash bucket. Every hashed value reads one, so the flags are bits, which fit into
/// the CPU cache.
/// Thread safety: any thread may call test(), but may miss a flag that is just being set. Calls to
/// set() must not overlap.
class BucketFlags {
 public:
  explicit BucketFlags(std::size_t buckets) : words_((buckets + kWordBits - 1) / kWordBits) {}

  // Relaxed: a flag refers to no other memory, and only one thread at a time writes.
  [[nodiscard]] bool test(std::uint32_t bucket) const {
    return (words_[bucket / kWordBits].load(std::memory_order_relaxed) & to_bit(bucket)) != 0;
  }
  void set(std::uint32_t bucket) {
    std::atomic<std::uint32_t>& word = words_[bucket / kWordBits];
    word.store(word.load(std::memory_order_relaxed) | to_bit(bucket), std::memory_order_relaxed);
  }

 private:
  static constexpr std::uint32_t kWordBits = 32;

  static std::uint32_t to_bit(std::uint32_t bucket) { return 1U << (bucket % kWordBits); }

  std::vector<std::atomic<std::uint32_t>> words_;
};

/// Collects the names that columns propose for their hashed features.
class NameProposals {
 public:
  /// Creates a collector that does not request any names.
  NameProposals() = default;
  /// Creates a collector that adds proposals to `votes` for the buckets not marked in `is_decided`.
  /// Both arguments must outlive this object.
  NameProposals(const BucketFlags& is_decided, NameVotes& votes)
      : is_decided_(&is_decided), votes_(&votes) {}

  /// Returns true if the hash bucket `bucket` still needs a name.
  [[nodiscard]] bool needs_name(std::uint32_t bucket) const {
    // A stale flag only causes a vote that is then ignored.
    return votes_ != nullptr && !is_decided_->test(bucket);
  }
  /// Proposes a name; see NameVotes::add(). REQUIRES: needs_name() has returned true.
  void add(std::uint32_t bucket, std::size_t term, std::initializer_list<std::string_view> parts) {
    votes_->add(bucket, term, parts);
  }

 private:
  const BucketFlags* is_decided_ = nullptr;
  NameVotes* votes_ = nullptr;
};

/// The recipe-wide settings passed to a column's encoder. The references must outlive the encoder.
struct EncoderSetup {
  const std::string& name;
  std::size_t index;  ///< Index into Recipe::columns.
  ColumnFeatures features;
  std::uint32_t first_hashed;  ///< The feature index of hash bucket 0.
  unsigned hash_bits;
  unsigned ngrams;
  bool has_char_ngrams;
  SpellingRules spelling;  ///< See Recipe::find_spelling_rules().
  /// The decimal separator of the training data, used to format category names.
  char decimal_separator;
  bool is_crossed;        ///< If true, the encoder calls FeatureBlock::add_cross_values().
  bool is_fitting;        ///< True if the statistics of the rows may still correct the recipe.
  bool collects_numbers;  ///< If true, ColumnEncoder::observe() collects numbers.
  const TermWeights& term_weights;
  /// For each feature of the recipe, true if it occurred in training, with or without a weight. It
  /// is set only for rows that a model scores, and makes the encoder report novel values.
  std::shared_ptr<const std::vector<bool>> seen_features;

  /// Returns true if `feature` did not occur in the model's training rows. Always returns false
  /// for the training rows themselves.
  [[nodiscard]] bool is_unseen(std::uint32_t feature) const {
    return seen_features && !(*seen_features)[feature];
  }
};

/// Converts the values of one column to features, using lookup tables computed once per recipe.
/// Thread safety: all members are const, and may be called concurrently.
class ColumnEncoder {
 public:
  virtual ~ColumnEncoder() = default;

  /// Adds the features of `input` to `block`, and reports statistics and errors to `input`.
  virtual void encode(ColumnInput& input, FeatureBlock& block, NameProposals& names) const = 0;
  /// Reports statistics and errors to `input`, as encode() does. Also stores the data needed by
  /// Column::fit() in `values`. Implementations do not have to add features to `block`.
  virtual void observe(ColumnInput& input, FeatureBlock& block, ColumnValues& /*values*/) const {
    NameProposals none;
    encode(input, block, none);
  }
};

}  // namespace hogwild::sgd
