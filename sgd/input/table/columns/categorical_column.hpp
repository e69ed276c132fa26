#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A one-hot encoded column. Values that are not listed in `categories` are hashed.
/// See Column for the documentation of the methods.
struct CategoricalColumn {
  static constexpr ColumnTraits kTraits{
      .name = "categorical", .can_cross = true, .lists_values = true};

  /// Sorted keys (see to_key()) of the categories that have a dedicated feature.
  std::vector<std::string> categories{};
  /// True if the training data is known to contain no other values, so hashing is unnecessary.
  bool has_all_categories = false;
  /// True if --min-count dropped some categories. Rows with these categories were trained as if the
  /// category's weight were 0.
  bool is_thinned = false;
  bool is_sparse = false;   ///< See Column::is_sparse(). If true, the first category is empty.
  bool keeps_case = false;  ///< True if training merges no values that differ in their letter case.

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  void fit(const ColumnSample& sample, std::uint64_t documents);
  void record(const ColumnStats& stats) { has_all_categories = stats.unlisted == 0; }
  [[nodiscard]] std::optional<ObservedRange> find_range() const {
    return has_all_categories ? std::nullopt : std::optional(ObservedRange());
  }
  void widen(const ObservedRange& /*seen*/) { has_all_categories = false; }
  void forget_range() { has_all_categories = is_thinned = false; }
  void note_dropped_categories() { is_thinned = true; }
  [[nodiscard]] bool has_dropped_categories() const { return is_thinned; }
  void archive(Archive& archive);

  [[nodiscard]] FeatureCounts count_features() const {
    return {.listed = static_cast<std::uint32_t>(categories.size())};
  }
  [[nodiscard]] std::optional<FeatureRole> find_hashed_role() const {
    return has_all_categories ? std::nullopt : std::optional(FeatureRole::kCategory);
  }
  void describe_features(const std::string& name, const ColumnFeatures& first,
                         std::span<FeatureDescription> features) const;
  [[nodiscard]] std::vector<std::string> list_levels() const { return categories; }
  [[nodiscard]] std::vector<ChartPlan> plan_charts(const std::string& name,
                                                   const ColumnFeatures& first,
                                                   std::span<const double> numbers) const;
  [[nodiscard]] static std::string describe_novel(const std::string& name,
                                                  const ColumnStats& stats);
  [[nodiscard]] std::string format_example() const;

  friend bool operator==(const CategoricalColumn&, const CategoricalColumn&) = default;
};

}  // namespace hogwild::sgd
