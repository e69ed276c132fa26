#include "sgd/data/features/feature_names.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxNames = std::size_t{1} << 20U;
constexpr std::size_t kMaxNameBytes = 100;
/// A vote ends early, so that later occurrences of a feature cost only a table lookup.
constexpr std::uint8_t kWinningLead = 3;
constexpr std::uint8_t kMaxVotes = 7;

/// Truncates `name` at a UTF-8 character boundary.
std::string_view truncate_name(std::string_view name) {
  if (name.size() <= kMaxNameBytes) return name;
  std::size_t end = kMaxNameBytes;
  while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xc0U) == 0x80U) --end;
  return name.substr(0, end);
}

/// Returns the values that `column` can contribute to a cross, as far as the recipe lists them.
std::vector<std::string> list_factors(const RecipeColumn& column) {
  if (!column.is_number()) return column.categories;
  std::vector<std::string> factors{""};
  for (unsigned value = 0; column.kind == ColumnKind::kDate && value < kCalendarValues; ++value) {
    if ((column.calendar_baseline >> value & 1U) == 0)
      factors.push_back(format_calendar_value(value));
  }
  return factors;
}

}  // namespace

std::vector<UnhashedFeature> list_unhashed_features(const Recipe& recipe) {
  const FeatureLayout layout(recipe);
  std::vector<UnhashedFeature> features(layout.first_hashed);
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    const RecipeColumn& column = recipe.columns[i];
    const FeatureLayout::ColumnFeatures& first = layout.columns[i];
    const bool is_curve = !column.knots.empty();
    for (std::uint32_t k = 0; k < first.listed_count; ++k) {
      const std::string suffix = is_curve ? '~' + std::to_string(k) : '=' + column.categories[k];
      features[first.listed + k] = {column.name + suffix, i, is_curve};
    }
    if (!column.is_number()) continue;
    features[first.value] = {column.name, i};
    features[first.missing] = {column.name + '=', i};
    for (unsigned value = 0; column.kind == ColumnKind::kDate && value < kCalendarValues; ++value) {
      features[first.calendar + value] = {column.name + '=' + format_calendar_value(value), i};
    }
  }
  return features;
}

std::string name_product(const Recipe& recipe, std::size_t cross, std::string_view a,
                         std::string_view b) {
  const RecipeColumn& first = recipe.columns[recipe.crosses[cross].first];
  const RecipeColumn& second = recipe.columns[recipe.crosses[cross].second];
  const int values = int{!first.is_number() || !a.empty()} + int{!second.is_number() || !b.empty()};
  if (values == 0) return recipe.cross_name(cross);
  // Between two dates, the star shows to which of them a single value belongs.
  const bool has_star = values == 2 || first.kind == second.kind;
  return fmt::format("{}={}{}{}", recipe.cross_name(cross), a, has_star ? "*" : "", b);
}

std::multimap<std::uint32_t, std::string> list_products(const Recipe& recipe,
                                                        std::span<const std::uint32_t> features) {
  constexpr std::size_t kMaxProducts = std::size_t{1} << 18U;
  const std::uint32_t first_hashed = FeatureLayout(recipe).first_hashed;
  std::multimap<std::uint32_t, std::string> names;
  for (std::size_t cross = 0; cross < recipe.crosses.size(); ++cross) {
    const auto firsts = list_factors(recipe.columns[recipe.crosses[cross].first]);
    const auto seconds = list_factors(recipe.columns[recipe.crosses[cross].second]);
    if (firsts.size() * seconds.size() > kMaxProducts) continue;
    const std::uint32_t seed = murmur3(recipe.cross_name(cross));
    for (const std::string& a : firsts) {
      for (const std::string& b : seconds) {
        const std::uint32_t feature = first_hashed + hash_product(a, b, recipe.hash_bits, seed);
        if (std::ranges::binary_search(features, feature))
          names.emplace(feature, name_product(recipe, cross, a, b));
      }
    }
  }
  return names;
}

FeatureNames::FeatureNames(const Recipe& recipe)
    : first_hashed_(FeatureLayout(recipe).first_hashed),
      is_decided_(std::size_t{1} << recipe.hash_bits),
      election_(is_decided_.size()) {}

void FeatureNames::add(const NameVotes& votes) {
  std::size_t start = 0;
  for (const auto& [bucket, end] : votes.ends) {
    const std::string_view name = truncate_name({votes.text.data() + start, end - start});
    start = end;
    if (is_decided(bucket)) continue;
    bool is_over = election_[bucket] == 0 && elections_.size() == kMaxNames;
    if (!is_over) {
      if (election_[bucket] == 0) {
        elections_.emplace_back();
        election_[bucket] = static_cast<std::uint32_t>(elections_.size());
      }
      Election& election = elections_[election_[bucket] - 1];
      if (election.lead == 0) election.coordinator = name;
      election.coordinator == name ? ++election.lead : --election.lead;
      is_over = ++election.votes == kMaxVotes || election.lead == kWinningLead;
    }
    if (is_over) is_decided_[bucket].store(true, std::memory_order_relaxed);
  }
}

HashedNames FeatureNames::list() const {
  HashedNames names;
  for (std::uint32_t bucket = 0; bucket < election_.size(); ++bucket) {
    if (election_[bucket] == 0) continue;
    names.features.push_back(first_hashed_ + bucket);
    std::ranges::replace_copy(elections_[election_[bucket] - 1].coordinator,
                              std::back_inserter(names.joined), '\0', ' ');
    names.joined += '\0';
  }
  return names;
}

std::string join_names(const HashedNames& names, const FeatureIndex& index) {
  std::vector<std::string_view> by_index(names.features.empty() ? 0 : index.size());
  for (std::string_view rest = names.joined; const std::uint32_t feature : names.features) {
    const std::string_view name = take_until(rest, '\0');
    if (const std::uint32_t j = index.to_index(feature); j != FeatureIndex::kNoIndex)
      by_index[j] = name;
  }
  std::string joined;
  for (const std::string_view name : by_index) (joined += name) += '\0';
  return joined;
}

std::optional<std::size_t> ColumnFinder::find(std::string_view feature) const {
  if (feature.empty()) return std::nullopt;
  auto found = index_.find(feature);
  for (std::size_t end = feature.find_first_of("=:"); found == index_.end() && end != feature.npos;
       end = feature.find_first_of("=:", end + 1)) {
    found = index_.find(feature.substr(0, end));
  }
  return found == index_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<std::string_view> split_names(std::string_view joined) {
  std::vector<std::string_view> names;
  while (!joined.empty()) names.push_back(take_until(joined, '\0'));
  return names;
}

}  // namespace hogwild::sgd
