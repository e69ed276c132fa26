#include "sgd/job/stages/column_shares.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <numeric>
#include <optional>

#include "sgd/data/features/feature_names.hpp"

namespace hogwild::sgd {
namespace {

/// The time per row grows with the square of this number.
constexpr std::size_t kMaxMeasuredColumns = 128;

/// The column of a table from which each feature of a run comes.
struct FeatureColumns {
  /// The columns, the crosses, and last a name for all of them that have hashed features.
  std::vector<std::string> names{};
  std::vector<std::size_t> column{};  ///< For each feature index, an index of `names`.
};

/// Returns the name of columns that get a share together.
std::string format_group_name(std::span<const std::string> names) {
  constexpr std::size_t kMaxGroupNames = 3;
  if (names.size() <= kMaxGroupNames) return fmt::to_string(fmt::join(names, " and "));
  return fmt::format("{}, {} and {} more", names[0], names[1], names.size() - 2);
}

/// Adds the last of FeatureColumns::names, and returns the index for hashed features that have no
/// name, as with divided rows. If only one column is hashed, they are known to come from it.
std::size_t add_hashed_group(const Recipe& recipe, std::vector<std::string>& names) {
  std::vector<std::string> hashed;
  std::size_t last = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const bool is_hashed = i >= recipe.columns.size() ||
                           recipe.columns[i].kind == ColumnKind::kText ||
                           (recipe.columns[i].kind == ColumnKind::kCategorical &&
                            !recipe.columns[i].has_all_categories);
    if (!is_hashed) continue;
    hashed.push_back(names[i]);
    last = i;
  }
  names.push_back("hashed values of " + format_group_name(hashed));
  return hashed.size() == 1 ? last : names.size() - 1;
}

/// Returns the column of each feature of `spec`.
FeatureColumns find_feature_columns(const RunSpec& spec, const Recipe& recipe) {
  FeatureColumns found;
  for (const RecipeColumn& column : recipe.columns) found.names.push_back(column.name);
  for (std::size_t i = 0; i < recipe.crosses.size(); ++i)
    found.names.push_back(recipe.cross_name(i));
  ColumnFinder finder;
  for (const std::string& name : found.names) finder.add(name);
  const std::size_t unnamed = add_hashed_group(recipe, found.names);
  const std::vector<UnhashedFeature> unhashed = list_unhashed_features(recipe);
  std::vector<std::string_view> hashed = split_names(spec.feature_names);
  hashed.resize(spec.constants.feature_ids.size());
  for (std::size_t index = 0; index < hashed.size(); ++index) {
    const std::uint32_t id = spec.constants.feature_ids[index];
    found.column.push_back(id < unhashed.size() ? unhashed[id].column
                                                : finder.find(hashed[index]).value_or(unnamed));
  }
  return found;
}

/// Returns how many rows give the variance of the scores with a standard error of 5 %. It takes
/// many if rare values have large effects: a contribution c has E[c⁴] <= max(c²) E[c²].
std::uint64_t count_needed_rows(const RunConstants& constants, const Recipe& recipe,
                                const Weights& weights) {
  constexpr double kStandardError = 0.05;
  std::vector<double> widths;  // of the numbers, by feature id; categories and words are at most 1
  for (const RecipeColumn& column : recipe.columns) {
    if (!column.is_number()) continue;
    const bool is_known = column.range && column.deviation > 0.0;
    widths.push_back(is_known ? (column.range->max - column.range->min) / column.deviation : 1.0);
  }
  const std::size_t outputs = weights.output_count();
  double second_moment = 0.0;
  double fourth_moment = 0.0;
  for (std::size_t index = 0; index < constants.feature_ids.size(); ++index) {
    const std::uint32_t id = constants.feature_ids[index];
    const double largest = constants.total_scale(index) * (id < widths.size() ? widths[id] : 1.0);
    double square = 0.0;
    for (const double weight : std::span(weights.w).subspan(index * outputs, outputs))
      square += weight * weight;
    const double spread = constants.preconditioner[index];
    second_moment += square * spread * spread;
    fourth_moment += square * spread * spread * square * largest * largest;
  }
  const double rows = fourth_moment / std::pow(kStandardError * second_moment, 2);
  return rows < static_cast<double>(constants.rows) ? static_cast<std::uint64_t>(rows)
                                                    : constants.rows;
}

/// A view of the weighted sums over the rows from which the covariances follow.
template <typename Number>
struct ContributionMoments {
  ContributionMoments(std::span<Number> all, std::size_t columns)
      : weight(all[0]),
        products(all.subspan(1, columns * columns)),
        sums(all.subspan(1 + columns * columns)) {}

  Number& weight;
  std::span<Number> products;  ///< (columns, columns), of all outputs; only the lower triangle.
  std::span<Number> sums;      ///< (outputs, columns)
};

/// One or more columns that get a share together.
struct ColumnGroup {
  std::vector<std::string> names;  ///< Empty after the group was merged into another.
  std::vector<double> covariance;  ///< With each group.

  [[nodiscard]] double covariance_with_score() const {
    return std::accumulate(covariance.begin(), covariance.end(), 0.0);
  }
};

/// Returns the group whose contribution has the most negative correlation with that of group `i`.
std::optional<std::size_t> find_opposite_group(std::span<const ColumnGroup> groups, std::size_t i) {
  std::optional<std::size_t> opposite;
  double lowest = 0.0;
  for (std::size_t j = 0; j < groups.size(); ++j) {
    if (j == i || !(groups[j].covariance[j] > 0.0)) continue;
    const double correlation = groups[i].covariance[j] / std::sqrt(groups[j].covariance[j]);
    if (correlation < lowest) opposite = j;
    lowest = std::min(lowest, correlation);
  }
  return opposite;
}

/// Merges one group that others cancel with its opposite. Such a group varies much more than the
/// score does, or against it. Returns false if there is none.
bool merge_cancelled_group(std::span<ColumnGroup> groups, double score_variance) {
  constexpr double kMaxRelativeVariance = 2.0;
  constexpr double kMinShare = -0.05;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const bool is_cancelled = groups[i].covariance[i] > kMaxRelativeVariance * score_variance ||
                              groups[i].covariance_with_score() < kMinShare * score_variance;
    const auto opposite = is_cancelled ? find_opposite_group(groups, i) : std::nullopt;
    if (!opposite) continue;
    const auto [to, from] = std::minmax(i, *opposite);
    for (std::string& name : std::exchange(groups[from].names, {}))
      groups[to].names.push_back(std::move(name));
    for (std::size_t j = 0; j < groups.size(); ++j)
      groups[to].covariance[j] += std::exchange(groups[from].covariance[j], 0.0);
    for (ColumnGroup& group : groups)
      group.covariance[to] += std::exchange(group.covariance[from], 0.0);
    return true;
  }
  return false;
}

std::vector<ColumnShare> rank_groups(std::vector<ColumnGroup> groups) {
  constexpr double kMinListedShare = 0.005;
  double score_variance = 0.0;
  for (const ColumnGroup& group : groups) score_variance += group.covariance_with_score();
  if (!std::isfinite(score_variance) || score_variance <= 0.0) return {};
  while (merge_cancelled_group(groups, score_variance)) {
  }
  double total = 0.0;  // It omits the small negative shares, so that the others add up to 1.
  for (const ColumnGroup& group : groups) total += std::max(0.0, group.covariance_with_score());
  std::vector<ColumnShare> shares;
  for (const ColumnGroup& group : groups) {
    const double share = group.covariance_with_score() / total;
    if (share >= kMinListedShare) shares.push_back({format_group_name(group.names), share});
  }
  std::ranges::sort(shares, std::ranges::greater{}, &ColumnShare::share);
  shares.resize(std::min(shares.size(), kMaxColumnShares));
  return shares;
}

}  // namespace

ColumnContributions::ColumnContributions(const RunSpec& spec, const Weights& weights)
    : weights_(weights) {
  if (parse_input_format(spec.recipe) != InputFormat::kCsv) return;
  const auto recipe = parse_recipe(spec.recipe, "recipe");
  if (!recipe || recipe->columns.size() + recipe->crosses.size() < 2) return;
  const FeatureColumns columns = find_feature_columns(spec, *recipe);
  const std::size_t outputs = weights.output_count();
  std::vector<double> squares(columns.names.size());
  for (std::size_t index = 0; index < columns.column.size(); ++index) {
    const double spread = spec.constants.preconditioner[index];
    for (const double weight : std::span(weights.w).subspan(index * outputs, outputs))
      squares[columns.column[index]] += weight * spread * weight * spread;
  }
  std::vector<std::pair<double, std::size_t>> largest;
  for (std::size_t i = 0; i < columns.names.size(); ++i) {
    if (squares[i] > 0.0) largest.emplace_back(-squares[i], i);
  }
  std::sort(largest.begin(), largest.end());
  largest.resize(std::min(largest.size(), kMaxMeasuredColumns));
  std::vector position(squares.size(), static_cast<std::uint32_t>(largest.size()));
  for (const auto& [square, i] : largest) {
    position[i] = static_cast<std::uint32_t>(names_.size());
    names_.push_back(columns.names[i]);
  }
  names_.emplace_back("(the other features)");
  for (const std::size_t i : columns.column) column_.push_back(position[i]);
  constexpr std::uint64_t kCheapProducts = 20'000'000;  // a few milliseconds
  const auto cheap_rows = std::clamp<std::uint64_t>(
      kCheapProducts / (names_.size() * names_.size() * outputs), 500, 10'000);
  sample_rows_ = std::max(cheap_rows, count_needed_rows(spec.constants, *recipe, weights));
}

std::size_t ColumnContributions::moment_count() const {
  return names_.empty() ? 0 : 1 + names_.size() * (names_.size() + weights_.output_count());
}

void ColumnContributions::add_moments(const TrainingRows& rows, RowSpan span,
                                      std::uint64_t total_rows, std::span<double> moments) const {
  if (names_.empty()) return;
  const std::size_t columns = names_.size();
  const std::size_t outputs = weights_.output_count();
  const std::uint64_t stride = std::max<std::uint64_t>(1, total_rows / sample_rows_);
  const std::uint64_t count = std::min(span.count(), span.count() / stride + 1);
  const double scale = static_cast<double>(span.count()) / static_cast<double>(count);
  const ContributionMoments total(moments, columns);
  std::vector<double> contributions(outputs * columns);
  const auto add_feature = [&](std::uint32_t index, float value) {
    for (std::size_t c = 0; c < outputs; ++c)
      contributions[c * columns + column_[index]] +=
          weights_.w[index * outputs + c] * double{value};
  };
  rows.verify(span.first, count);
  for (std::uint64_t row = span.first; row < span.first + count; ++row) {
    std::ranges::fill(contributions, 0.0);
    rows.guard([&] { rows.for_each_nonzero(row, add_feature); });
    const double weight = scale * rows.weight(row);
    total.weight += weight;
    for (std::size_t first = 0; first < contributions.size(); first += columns) {
      for (std::size_t i = 0; i < columns; ++i) {
        const double weighted = weight * contributions[first + i];
        total.sums[first + i] += weighted;
        for (std::size_t j = 0; j <= i; ++j)
          total.products[i * columns + j] += weighted * contributions[first + j];
      }
    }
  }
}

std::vector<ColumnShare> ColumnContributions::compute_shares(
    std::span<const double> moments) const {
  if (moments.empty() || moments.size() != moment_count()) return {};
  const std::size_t columns = names_.size();
  const ContributionMoments total(moments, columns);
  std::vector<ColumnGroup> groups;
  for (std::size_t i = 0; i < columns; ++i) {
    groups.push_back({{names_[i]}, std::vector<double>(columns)});
    for (std::size_t j = 0; j <= i; ++j) {
      double product = total.products[i * columns + j];
      for (std::size_t first = 0; first < total.sums.size(); first += columns)
        product -= total.sums[first + i] * total.sums[first + j] / total.weight;
      groups[i].covariance[j] = groups[j].covariance[i] = product / total.weight;
    }
  }
  return rank_groups(std::move(groups));
}

}  // namespace hogwild::sgd
