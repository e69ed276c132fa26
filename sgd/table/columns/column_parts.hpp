#pragma once

// The types in which a kind of column describes itself; see column.hpp.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/table/columns/column_input.hpp"
#include "sgd/table/columns/feature_block.hpp"
#include "sgd/table/stats/column_sample.hpp"

namespace hogwild::sgd {

class Archive;
class TermWeights;

/// The properties that all columns of one kind have.
struct ColumnTraits {
  /// Says which tables must have a column.
  enum class Presence : std::uint8_t {
    kAlways,
    kWhileFitting,  ///< Later tables may lack it.
    kNever,
  };

  std::string_view name;  ///< In options, model files and messages.
  Presence presence = Presence::kAlways;
  bool can_cross = false;        ///< True if it may be one of the two columns of a cross.
  bool is_quantity = false;      ///< True if it may get a curve, or a level for each number.
  bool has_numbers = false;      ///< True if its values show the decimal separator of a file.
  bool lists_values = false;     ///< True if the recipe has its values, which shards thus share.
  bool reads_lists = false;      ///< True if its values may be lists.
  bool is_weight = false;        ///< True if it multiplies the sample weight of a row.
  bool is_group = false;         ///< True if it says which rows belong together.
  bool needs_counts = false;     ///< True if it suits only a loss for counts.
  std::string_view if_absent{};  ///< Replaces the usual message for a table that lacks it.

  /// Returns true if rows to predict need the column.
  [[nodiscard]] constexpr bool is_input() const { return presence == Presence::kAlways; }
  /// Returns true if the column gives features, and is thus a term of the model.
  [[nodiscard]] constexpr bool has_features() const { return is_input() && !is_weight; }
};

/// The numbers of unhashed features that a column has, besides the two of a NumberScale.
struct FeatureCounts {
  std::uint32_t calendar = 0;
  std::uint32_t listed = 0;  ///< Categories, basis functions, or the parts of an embedding.
};

/// The first feature of each sort that belongs to one column; see FeatureLayout.
struct ColumnFeatures {
  std::uint32_t value = 0;
  std::uint32_t missing = 0;
  std::uint32_t calendar = 0;
  std::uint32_t listed = 0;
};

/// Says what a feature stands for.
enum class FeatureRole : std::uint8_t {
  kWord,       ///< A term of a text. Features without a known column count as words too.
  kValue,      ///< The standardized value of a number or a date.
  kTrend,      ///< The linear part of a curve, whose sign alone shows no direction.
  kCurve,      ///< A basis function of a curve.
  kDimension,  ///< One number of an embedding, which alone means nothing to a reader.
  kIndicator,  ///< A missing value, an hour, a weekday or a month.
  kCategory,
  kProduct,  ///< A feature of a cross.
};

/// Says that a feature is (x − mean)/divisor, for a number x of the input.
struct FeatureScale {
  double mean = 0.0;
  double divisor = 1.0;
};

/// The name and the origin of one feature.
struct FeatureDescription {
  /// `COLUMN`, `COLUMN=VALUE`, `COLUMN:word` or `COLUMN~INDEX`. It is for people, and not unique.
  std::string name{};
  FeatureRole role = FeatureRole::kWord;
  /// An index of Recipe::columns, or their number plus an index of Recipe::crosses.
  std::optional<std::uint32_t> term{};
};

/// A line of a weight table that is a weighted sum of features, such as the height of a knot.
struct ScoreLine {
  struct Part {
    std::uint32_t feature;
    double value;
  };

  std::string suffix{};  ///< Follows the name of the column.
  std::vector<Part> parts{};
};

/// Says how the levels of an axis relate to each other.
enum class AxisKind : std::uint8_t {
  kCategories,  ///< They have no order.
  kSteps,       ///< They have an order, like weekdays or bins.
  kNumbers,     ///< They are points of a line.
  kDates,       ///< They are points of a line, in days since 1970.
  kTimes,       ///< They are points of a line, in days since midnight.
};

/// One value on an axis. The default is the missing value.
struct ChartLevel {
  std::string name{};
  std::optional<double> position{};  ///< Orders the levels. Unset for categories.
};

/// The values of a column at which a chart shows the scores.
struct ChartAxis {
  std::string name{};  ///< The column, or a part of it such as `date@hour`.
  AxisKind kind = AxisKind::kCategories;
  std::string unit{};
  std::vector<ChartLevel> levels{};
  std::uint64_t omitted = 0;  ///< The number of further levels for which the chart has no room.
};

/// Holds the features and the CrossValue that a column has at one level of a chart.
struct ColumnPoint {
  std::vector<ScoreLine::Part> features{};  ///< The indicator or the standardized number is first.
  CrossValue value{};
};

/// Describes the chart of one lane of a column. compute_term_charts() applies a model to it.
struct ChartPlan {
  ChartAxis axis{};
  std::vector<ColumnPoint> points{};  ///< Parallel to ChartAxis::levels.
};

/// The numbers or dates that some training rows have in one column. For a categorical column, it
/// only states that they have values that the recipe does not list.
struct ObservedRange {
  NumberRange range{};
  std::uint64_t calendar = 0;  ///< See NumberStats::calendar.

  friend bool operator==(const ObservedRange&, const ObservedRange&) = default;
};

/// Takes the names that columns propose for their hashed features.
class NameProposals {
 public:
  /// Creates an object that needs no names.
  NameProposals() = default;
  /// Creates an object that adds to `votes` unless a bucket `is_decided`. Both must outlive it.
  NameProposals(std::span<const std::atomic<bool>> is_decided, NameVotes& votes)
      : is_decided_(is_decided), votes_(&votes) {}

  /// Returns true if the hash bucket `bucket` still needs a name.
  [[nodiscard]] bool needs_name(std::uint32_t bucket) const {
    // Relaxed: a stale value only causes a vote that is then ignored.
    return votes_ != nullptr && !is_decided_[bucket].load(std::memory_order_relaxed);
  }
  /// Proposes a name; see NameVotes::add(). REQUIRES: needs_name() has returned true.
  void add(std::uint32_t bucket, std::size_t term, std::initializer_list<std::string_view> parts) {
    votes_->add(bucket, term, parts);
  }

 private:
  std::span<const std::atomic<bool>> is_decided_;
  NameVotes* votes_ = nullptr;
};

/// Gives a column's encoder the shared parts of the recipe. The references must outlive it.
struct EncoderSetup {
  const std::string& name;
  std::size_t index;  ///< In Recipe::columns.
  ColumnFeatures features;
  std::uint32_t first_hashed;  ///< The feature of hash bucket 0.
  unsigned hash_bits;
  unsigned ngrams;
  bool has_char_ngrams;
  char decimal_separator;  ///< That of the training data, in which categories are spelled.
  bool is_crossed;         ///< If true, the encoder calls FeatureBlock::add_cross_values().
  bool collects_numbers;   ///< If true, ColumnEncoder::observe() collects numbers.
  const TermWeights& term_weights;
  /// In prediction, the ascending features of the model that have a weight, and those that occurred
  /// in training without getting one. If they are set, novel values are reported.
  std::optional<std::span<const std::uint32_t>> weighted_features;
  std::span<const std::uint32_t> unweighted_features;

  /// Returns true if the rows are predicted by a model whose training rows lacked `feature`.
  [[nodiscard]] bool is_unseen(std::uint32_t feature) const {
    return weighted_features && !std::ranges::binary_search(*weighted_features, feature) &&
           !std::ranges::binary_search(unweighted_features, feature);
  }
};

/// Converts the values of one column. It has the tables that a column computes once per recipe.
/// Thread safety: all members are const, and may be called concurrently.
class ColumnEncoder {
 public:
  virtual ~ColumnEncoder() = default;

  /// Adds the features of `input` to `block`, and reports to `input`.
  virtual void encode(ColumnInput& input, FeatureBlock& block, NameProposals& names) const = 0;
  /// Reports to `input` as encode() does, and adds to `values` what Column::fit() needs. It need
  /// not add features to `block`.
  virtual void observe(ColumnInput& input, FeatureBlock& block, ColumnValues& /*values*/) const {
    NameProposals none;
    encode(input, block, none);
  }
};

}  // namespace hogwild::sgd
