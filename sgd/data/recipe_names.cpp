// How features of raw data get their names.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/raw_records.hpp"
#include "sgd/data/raw_values.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/terms.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMostNames = std::size_t{1} << 20U;
constexpr std::size_t kLongestName = 100;

/// The beginning of `name`, without a part of a letter (UTF-8) at its end and without zero bytes.
std::string shortened(std::string_view name) {
  if (name.size() > kLongestName) {
    std::size_t end = kLongestName;
    while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xc0U) == 0x80U) --end;
    name = name.substr(0, end);
  }
  std::string text(name);
  std::ranges::replace(text, '\0', ' ');
  return text;
}

/// Boyer and Moore's vote for each feature.
class Election {
 public:
  explicit Election(unsigned hash_bits)
      : hash_bits_(hash_bits), seat_(std::size_t{1} << hash_bits, kEmpty) {}

  void vote(std::string_view name) {
    const std::uint32_t feature = hashed_feature(name, hash_bits_);
    std::uint32_t& seat = seat_[feature];
    if (seat == kDecided) return;
    if (seat == kEmpty) {
      if (leaders_.size() == kMostNames) return;
      seat = static_cast<std::uint32_t>(leaders_.size());
      leaders_.push_back({.feature = feature});
    }
    Leader& leader = leaders_[seat];
    if (leader.lead > 0 && leader.name != name) {
      --leader.lead;
      return;
    }
    if (leader.lead == 0) leader.name = name;
    if (++leader.lead == kEnough) seat = kDecided;
  }

  [[nodiscard]] FeatureNames result() const {
    FeatureNames names;
    for (const Leader& leader : leaders_) names.emplace(leader.feature, shortened(leader.name));
    return names;
  }

 private:
  static constexpr std::uint32_t kEmpty = 0xffffffffU;
  static constexpr std::uint32_t kDecided = 0xfffffffeU;
  /// With such a lead a name has won: frequent words cost no more than a look.
  static constexpr std::uint32_t kEnough = 16;

  struct Leader {
    std::uint32_t feature = 0;
    std::uint32_t lead = 0;
    std::string name{};
  };
  unsigned hash_bits_;
  std::vector<std::uint32_t> seat_;  ///< of each feature: its leader's place in leaders_
  std::vector<Leader> leaders_;
};

}  // namespace

FeatureNames name_features(const Recipe& recipe, const Text& text) {
  RawRecords records(recipe, text);
  const std::vector<FoundColumn> columns = records.columns();
  Election election(recipe.hash_bits);
  Terms terms(recipe.ngrams);
  std::string name;
  for (RawRecord record; records.next(record);) {
    for (const auto& [column, field] : columns) {
      const std::string& value = record.fields[field];
      if (column.kind == ColumnKind::kText) {
        terms.for_each(column.name, value, [&](std::string_view term) { election.vote(term); });
      } else if (column.kind == ColumnKind::kCategorical) {
        election.vote(name.assign(column.name).append(1, '=').append(value));
      } else if (column.is_number()) {
        const bool is_no_date = column.kind == ColumnKind::kDate && !raw_date(value, column.order);
        election.vote(is_no_date ? name.assign(column.name).append(1, '=') : column.name);
      }
    }
  }
  return election.result();
}

std::string join_names(const FeatureNames& names, std::span<const std::uint32_t> features) {
  std::string joined;
  for (const std::uint32_t feature : features) {
    if (const auto found = names.find(feature); found != names.end()) joined += found->second;
    joined += '\0';
  }
  return joined;
}

std::vector<std::string_view> split_names(std::string_view joined) {
  std::vector<std::string_view> names;
  while (!joined.empty()) names.push_back(take_until(joined, '\0'));
  return names;
}

}  // namespace hogwild::sgd
