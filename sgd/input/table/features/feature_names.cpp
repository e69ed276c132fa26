#include "sgd/input/table/features/feature_names.hpp"

#include <algorithm>
#include <cstring>

#include "sgd/base/array.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/base/unicode.hpp"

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
/// The number of ballots that a loop starts to load ahead of their use.
constexpr std::size_t kPrefetchedBallots = 16;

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
  // The ids ascend, as `features` does, so one pass over both lists matches them.
  std::vector<FeatureRole> roles;
  for (std::size_t term = 0; term < recipe.term_count(); ++term) {
    roles.push_back(recipe.find_hashed_role(term).value_or(FeatureRole::kWord));
  }

  std::string_view rest = names.joined;
  std::size_t position = 0;
  for (std::size_t i = 0; i < names.features.size(); ++i) {
    const std::string_view name = take_until(rest, '\0');
    while (position < features.size() && features[position] < names.features[i]) ++position;
    if (position == features.size() || features[position] != names.features[i]) continue;

    const std::uint32_t term = names.terms[i];
    const bool is_valid = names.features[i] >= layout.first_hashed && term < roles.size();
    if (is_valid) described[position] = {std::string(name), roles[term], term};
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

/// The state of the vote on the name of one hash bucket.
struct FeatureNames::Ballot {
  std::uint32_t term = 0;    ///< The column or cross that the candidate belongs to.
  std::uint16_t length = 0;  ///< The length of the candidate, which is the name that now leads.
  std::uint8_t lead = 0;     ///< Votes for the candidate minus votes against it.
  std::uint8_t votes = 0;
};

FeatureNames::FeatureNames(const Recipe& recipe)
    : first_hashed_(FeatureLayout(recipe).first_hashed),
      is_decided_(std::size_t{1} << recipe.hash_bits) {
  reserve_large(offsets_, std::size_t{1} << recipe.hash_bits);
  offsets_.resize(std::size_t{1} << recipe.hash_bits);
  ballots_.resize(1);
}

inline FeatureNames::Ballot FeatureNames::read_ballot(std::uint32_t offset) const {
  Ballot ballot;
  std::memcpy(&ballot, ballots_.view().data() + offset, sizeof ballot);
  return ballot;
}

inline std::string_view FeatureNames::read_candidate(std::uint32_t offset) const {
  return {ballots_.view().data() + offset + sizeof(Ballot), read_ballot(offset).length};
}

/// Several words or categories may hash to one `bucket`, which is named after the most common one.
/// This function counts one occurrence of `name` in the column or cross `term`, using the
/// Boyer-Moore majority vote algorithm. Returns true if the bucket needs no more votes.
inline bool FeatureNames::count_vote(std::uint32_t bucket, std::uint32_t term,
                                     std::string_view name) {
  static_assert(kMaxNames * kMaxVotes * (sizeof(Ballot) + kMaxNameBytes) < UINT32_MAX);
  std::uint32_t& offset = offsets_[bucket];
  const bool is_first_vote = offset == 0;
  if (is_first_vote && named_buckets_ == kMaxNames) return true;  // The bucket stays unnamed.
  named_buckets_ += is_first_vote ? 1U : 0U;

  Ballot ballot = is_first_vote ? Ballot() : read_ballot(offset);
  if (ballot.lead == 0) {
    // `name` becomes the candidate. If it is longer than the last one, the ballot moves to the end.
    if (is_first_vote || name.size() > ballot.length) {
      offset = static_cast<std::uint32_t>(ballots_.size());
      ballots_.resize(offset + sizeof ballot + name.size());
    }
    name.copy(ballots_.data() + offset + sizeof ballot, name.size());
    ballot.term = term;
    ballot.length = static_cast<std::uint16_t>(name.size());
    ballot.lead = 1;
  } else if (ballot.term == term && read_candidate(offset) == name) {
    ++ballot.lead;
  } else {
    --ballot.lead;
  }

  ++ballot.votes;
  std::memcpy(ballots_.data() + offset, &ballot, sizeof ballot);
  return ballot.votes == kMaxVotes || ballot.lead == kWinningLead;
}

void FeatureNames::add(const NameVotes& votes) {
  // Chunks that are converted at the same time vote on many buckets that are decided by now.
  Array<std::size_t> open(votes.votes.size());
  std::size_t open_count = 0;
  for (std::size_t i = 0; i < votes.votes.size(); ++i) {
    open[open_count] = i;
    open_count += is_decided_.test(votes.votes[i].bucket) ? 0U : 1U;
  }

  // The threads that convert rows wait for this loop, so it loads the offsets and then the ballots
  // of later votes in advance.
  const auto find_offset = [&](std::size_t i) {
    return &offsets_[votes.votes[open[std::min(i, open_count - 1)]].bucket];
  };
  for (std::size_t i = 0; i < open_count; ++i) {
    __builtin_prefetch(find_offset(i + 2 * kPrefetchedBallots));
    __builtin_prefetch(ballots_.data() + *find_offset(i + kPrefetchedBallots));
    const auto [bucket, term, end] = votes.votes[open[i]];
    if (is_decided_.test(bucket)) continue;

    const std::size_t start = open[i] == 0 ? 0 : votes.votes[open[i] - 1].end;
    const std::string_view name(votes.text.data() + start, end - start);
    const bool is_over = count_vote(bucket, term, truncate_utf8(name, kMaxNameBytes));
    if (is_over) is_decided_.set(bucket);
  }
}

/// Implements list() for the buckets in [first_bucket, last_bucket).
HashedNames FeatureNames::list_range(std::size_t first_bucket, std::size_t last_bucket) const {
  // Collect the buckets that have votes, without a branch.
  Array<std::uint32_t> buckets(last_bucket - first_bucket);
  std::size_t count = 0;
  for (std::size_t bucket = first_bucket; bucket < last_bucket; ++bucket) {
    buckets[count] = static_cast<std::uint32_t>(bucket);
    count += offsets_[bucket] != 0 ? 1U : 0U;
  }

  HashedNames names;
  for (std::size_t i = 0; i < count; ++i) {
    const std::uint32_t later_bucket = buckets[std::min(i + kPrefetchedBallots, count - 1)];
    __builtin_prefetch(ballots_.view().data() + offsets_[later_bucket]);

    const std::uint32_t offset = offsets_[buckets[i]];
    const std::string_view name = read_candidate(offset);
    names.features.push_back(first_hashed_ + buckets[i]);
    names.terms.push_back(read_ballot(offset).term);
    names.joined += name;
    if (name.contains('\0')) {
      std::replace(names.joined.end() - std::ssize(name), names.joined.end(), '\0', ' ');
    }
    names.joined += '\0';
  }
  return names;
}

HashedNames FeatureNames::list(unsigned threads) const {
  HashedNames names;
  if (named_buckets_ == 0) return names;
  names.features.reserve(named_buckets_);
  names.terms.reserve(named_buckets_);
  // A name has a terminator here, in place of its Ballot.
  names.joined.reserve(ballots_.size() - named_buckets_ * (sizeof(Ballot) - 1));

  const auto append_range = [&](std::size_t first, std::size_t last, OrderedTicket& ticket) {
    const HashedNames part = list_range(first, last);
    if (ticket.wait()) {
      names.features.append_range(part.features);
      names.terms.append_range(part.terms);
      names.joined += part.joined;
    }
    return Result<void>();
  };
  parallel_for_ranges_ordered(offsets_.size(), kCheapItemsPerTask, threads, append_range).value();
  return names;
}

}  // namespace hogwild::sgd
