#include "sgd/input/table/features/feature_names.hpp"

#include <algorithm>

#include "sgd/base/text_buffer.hpp"
#include "sgd/base/unicode.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

// The limits in this file were chosen by hand. They trade time and memory against the number of
// hashed features that are named correctly.

constexpr std::size_t kMaxNames = std::size_t{1} << 20U;
constexpr std::size_t kMaxNameBytes = 100;
/// A vote ends at this lead or after kMaxVotes, so that later occurrences of a feature cost only a
/// table lookup.
constexpr std::uint8_t kWinningLead = 3;
constexpr std::uint8_t kMaxVotes = 7;

/// Returns the index of the cross that has the listed cell `feature`.
std::size_t find_cross(const FeatureLayout& layout, std::uint32_t feature) {
  const auto next = std::ranges::upper_bound(layout.crosses, feature, {}, &CrossFeatures::first);
  return static_cast<std::size_t>(next - layout.crosses.begin() - 1);
}

/// Returns a bound on the total length of the UTF-8 `texts` in a model file or in a CSV file.
std::uint64_t measure_escaped(std::span<const std::string> texts) {
  std::uint64_t bytes = 0;
  for (const std::string& text : texts) {
    bytes += text.size();
    for (const char c : text) {
      if (c == '"' || c == '\\') bytes += 1;
      if (c == '%') bytes += 2;                             // An Archive writes %25.
      if (static_cast<unsigned char>(c) < ' ') bytes += 5;  // JSON writes four hexadecimal digits.
    }
  }
  return bytes;
}

/// Returns the mean length of the name of a cell, which joins one level of each factor of `cross`.
std::uint64_t measure_cell_name(const Cross& cross, std::span<const Column> columns) {
  std::uint64_t bytes = 0;
  for (const Factor& factor : cross.factors) {
    const Column& column = columns[factor.column];
    const std::vector<std::string> levels = factor.list_levels(column);
    bytes += column.name.size() + 2;  // With two separators.
    if (!levels.empty()) bytes += measure_escaped(levels) / levels.size();
  }
  return bytes;
}

}  // namespace

std::vector<FeatureDescription> list_column_features(const Recipe& recipe) {
  const FeatureLayout layout(recipe);
  std::vector<FeatureDescription> features(layout.first_cell);
  for (std::uint32_t i = 0; i < recipe.columns.size(); ++i) {
    const Column& column = recipe.columns[i];
    const ColumnFeatures& first = layout.columns[i];
    column.describe_features(first, features);

    // Record column i as the origin (`term`) of its four ranges of features. Only numbers and
    // dates, which have a scale, have a feature for the value.
    const FeatureCounts counts = column.count_features();
    const std::uint32_t numbers = column.scale() != nullptr ? 1 : 0;
    for (const auto& [start, count] : {std::pair(first.value, numbers),
                                       {first.missing, counts.missing},
                                       {first.calendar, counts.calendar},
                                       {first.listed, counts.listed}}) {
      for (FeatureDescription& feature : std::span(features).subspan(start, count)) {
        feature.term = i;
      }
    }
  }
  return features;
}

std::vector<FeatureDescription> describe_features(const Recipe& recipe,
                                                  std::span<const std::uint32_t> features,
                                                  const HashedNames& names) {
  const FeatureLayout layout(recipe);
  std::vector<CrossEncoder> crosses;
  for (std::size_t i = 0; i < recipe.crosses.size(); ++i) {
    crosses.emplace_back(recipe.crosses[i], recipe.columns, layout.crosses[i], recipe.hash_bits);
  }
  std::vector<FeatureDescription> column_features = list_column_features(recipe);

  // Feature ids form three ranges: single-column features, cross features starting at `first_cell`,
  // and hash buckets starting at `first_hashed`. The recipe describes the first two ranges.
  std::vector<FeatureDescription> described(features.size());
  for (std::uint32_t i = 0; i < features.size(); ++i) {
    if (features[i] < layout.first_cell) {
      described[i] = std::move(column_features[features[i]]);
    } else if (features[i] < layout.first_hashed) {
      described[i] = crosses[find_cross(layout, features[i])].describe(features[i]);
    }
  }
  if (names.features.empty()) return described;

  // Describe the buckets from `names`, which training has collected. It has three parallel lists:
  // the ids, the names (separated by zero bytes), and the columns or crosses of origin (`terms`).
  const Array<std::uint32_t> positions =
      FeatureIndex::make_compact(features).to_indices(names.features);
  std::string_view rest = names.joined;
  for (std::size_t i = 0; i < names.features.size(); ++i) {
    const std::string_view name = take_until(rest, '\0');
    const std::uint32_t term = names.terms[i];
    const bool is_valid = names.features[i] >= layout.first_hashed && term < recipe.term_count();
    if (positions[i] == FeatureIndex::kNoIndex || !is_valid) continue;
    described[positions[i]] = {std::string(name),
                               recipe.find_hashed_role(term).value_or(FeatureRole::kWord), term};
  }
  return described;
}

NameSizes measure_names(const Recipe& recipe, std::span<const std::uint32_t> features,
                        const HashedNames& names) {
  const auto quotes = static_cast<std::uint64_t>(std::ranges::count(names.joined, '"'));
  NameSizes sizes{.feature_bytes = names.size_bytes() + quotes,
                  .hashed_bytes = names.size_bytes(),
                  .class_bytes = measure_escaped(recipe.classes)};

  // The name of a category's feature is COLUMN=CATEGORY.
  for (const Column& column : recipe.columns) {
    const std::vector<std::string> levels = column.list_levels();
    const std::uint64_t bytes = measure_escaped(levels);
    sizes.feature_bytes += (column.name.size() + 1) * levels.size() + bytes;
    sizes.category_bytes += bytes;
    sizes.category_count += levels.size();
  }

  // Most cells of a cross may never occur, so count only those among `features`.
  std::vector<std::uint64_t> bytes_per_cell;
  for (const Cross& cross : recipe.crosses) {
    bytes_per_cell.push_back(measure_cell_name(cross, recipe.columns));
  }
  const FeatureLayout layout(recipe);
  for (const std::uint32_t feature : features) {
    const bool is_cell = feature >= layout.first_cell && feature < layout.first_hashed;
    if (is_cell) sizes.feature_bytes += bytes_per_cell[find_cross(layout, feature)];
  }
  return sizes;
}

FeatureNames::FeatureNames(const Recipe& recipe)
    : first_hashed_(FeatureLayout(recipe).first_hashed),
      is_decided_(std::size_t{1} << recipe.hash_bits),
      vote_numbers_(is_decided_.size()) {}

/// Several words or categories may hash to one `bucket`, which is named after the most common one.
/// This function counts one occurrence of `name` in the column or cross `term`, using the
/// Boyer-Moore majority vote algorithm. Returns true if the bucket needs no more votes.
inline bool FeatureNames::count_vote(std::uint32_t bucket, std::uint32_t term,
                                     std::string_view name) {
  // vote_numbers_ has 1 + the bucket's index in votes_, or 0 if it has no entry there yet.
  const bool is_first_vote = vote_numbers_[bucket] == 0;
  if (is_first_vote) {
    if (votes_.size() == kMaxNames) return true;  // The bucket stays unnamed.
    votes_.emplace_back();
    vote_numbers_[bucket] = static_cast<std::uint32_t>(votes_.size());
  }

  MajorityVote& vote = votes_[vote_numbers_[bucket] - 1];
  if (vote.lead == 0) {
    vote.candidate = name;
    vote.term = term;
  }
  if (vote.candidate == name && vote.term == term) {
    ++vote.lead;
  } else {
    --vote.lead;
  }

  ++vote.votes;
  return vote.votes == kMaxVotes || vote.lead == kWinningLead;
}

/// Starts to load the votes on the buckets at later positions of a list, whose elements
/// `get_bucket(position)` returns. A vote is reached through three scattered reads, and the threads
/// that convert rows wait while the votes are counted.
[[gnu::always_inline]] inline void FeatureNames::prefetch_votes(std::size_t position,
                                                                std::size_t size,
                                                                const auto& get_bucket) const {
  constexpr std::size_t kDistance = 8;
  if (position + 3 * kDistance >= size || votes_.empty()) return;
  const auto find_vote = [&](std::size_t at) {
    return &votes_[std::max(vote_numbers_[get_bucket(at)], 1U) - 1];
  };

  __builtin_prefetch(&vote_numbers_[get_bucket(position + 3 * kDistance)]);
  __builtin_prefetch(find_vote(position + 2 * kDistance));
  __builtin_prefetch(&find_vote(position + 2 * kDistance)->votes);
  __builtin_prefetch(find_vote(position + kDistance)->candidate.data());
}

void FeatureNames::add(const NameVotes& votes) {
  // Chunks that are converted at the same time vote on many buckets that are decided by now.
  // Relaxed: only this function writes the flags, and its calls do not overlap.
  Array<std::size_t> open(votes.votes.size());
  std::size_t open_count = 0;
  for (std::size_t i = 0; i < votes.votes.size(); ++i) {
    open[open_count] = i;
    open_count += is_decided_[votes.votes[i].bucket].load(std::memory_order_relaxed) ? 0U : 1U;
  }

  for (std::size_t i = 0; i < open_count; ++i) {
    prefetch_votes(i, open_count, [&](std::size_t at) { return votes.votes[open[at]].bucket; });
    const auto [bucket, term, end] = votes.votes[open[i]];
    if (is_decided_[bucket].load(std::memory_order_relaxed)) continue;

    const std::size_t start = open[i] == 0 ? 0 : votes.votes[open[i] - 1].end;
    const std::string_view name(votes.text.data() + start, end - start);
    const bool is_over = count_vote(bucket, term, truncate_utf8(name, kMaxNameBytes));
    if (is_over) is_decided_[bucket].store(true, std::memory_order_relaxed);
  }
}

HashedNames FeatureNames::list() const {
  HashedNames names;
  if (votes_.empty()) return names;
  for (std::uint32_t bucket = 0; bucket < vote_numbers_.size(); ++bucket) {
    if (vote_numbers_[bucket] != 0) names.features.push_back(first_hashed_ + bucket);
  }

  const auto get_bucket = [&](std::size_t i) { return names.features[i] - first_hashed_; };
  for (std::size_t i = 0; i < names.features.size(); ++i) {
    prefetch_votes(i, names.features.size(), get_bucket);
    const MajorityVote& vote = votes_[vote_numbers_[get_bucket(i)] - 1];
    names.terms.push_back(vote.term);
    names.joined += vote.candidate;
    std::replace(names.joined.end() - std::ssize(vote.candidate), names.joined.end(), '\0', ' ');
    names.joined += '\0';
  }
  return names;
}

}  // namespace hogwild::sgd
