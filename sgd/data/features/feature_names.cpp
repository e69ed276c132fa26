// Recovers readable names for hashed features; see name_features().
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/data/features/parse_values.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/features/table_reader.hpp"
#include "sgd/data/features/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMaxNames = std::size_t{1} << 20U;
constexpr std::size_t kMaxNameBytes = 100;

/// Truncates `name` at a UTF-8 character boundary, and replaces zero bytes by spaces.
std::string truncate_name(std::string_view name) {
  if (name.size() > kMaxNameBytes) {
    std::size_t end = kMaxNameBytes;
    while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xc0U) == 0x80U) --end;
    name = name.substr(0, end);
  }
  std::string text(name);
  std::ranges::replace(text, '\0', ' ');
  return text;
}

/// Runs one Boyer-Moore majority vote per feature, among the names that hash to that feature.
class MajorityVote {
 public:
  explicit MajorityVote(unsigned hash_bits)
      : hash_bits_(hash_bits), slots_(std::size_t{1} << hash_bits, kEmpty) {}

  void vote(std::string_view name) {
    const std::uint32_t feature = hashed_feature(name, hash_bits_);
    std::uint32_t& slot = slots_[feature];
    if (slot == kDecided) return;
    if (slot == kEmpty) {
      if (candidates_.size() == kMaxNames) return;
      slot = static_cast<std::uint32_t>(candidates_.size());
      candidates_.push_back({.feature = feature});
    }
    NameCandidate& candidate = candidates_[slot];
    if (candidate.lead > 0 && candidate.name != name) {
      --candidate.lead;
      return;
    }
    if (candidate.lead == 0) candidate.name = name;
    if (++candidate.lead == kWinningLead) slot = kDecided;
  }

  [[nodiscard]] FeatureNames result() const {
    FeatureNames names;
    for (const NameCandidate& candidate : candidates_)
      names.emplace(candidate.feature, truncate_name(candidate.name));
    return names;
  }

 private:
  static constexpr std::uint32_t kEmpty = 0xffffffffU;
  static constexpr std::uint32_t kDecided = 0xfffffffeU;
  /// A name with this lead wins early, so that frequent words cost only a table lookup.
  static constexpr std::uint32_t kWinningLead = 16;

  struct NameCandidate {
    std::uint32_t feature = 0;
    std::uint32_t lead = 0;
    std::string name{};
  };
  unsigned hash_bits_;
  std::vector<std::uint32_t> slots_;  ///< per feature: index into candidates_, kEmpty or kDecided
  std::vector<NameCandidate> candidates_;
};

}  // namespace

FeatureNames name_features(const Recipe& recipe, const TextBuffer& text) {
  TableReader records(recipe, text);
  const std::vector<FoundColumn> columns = records.columns();
  MajorityVote votes(recipe.hash_bits);
  Tokenizer tokenizer(recipe.ngrams);
  std::string name;
  for (TableRecord record; records.next(record);) {
    for (const auto& [column, field] : columns) {
      const std::string& value = record.fields[field];
      if (column.kind == ColumnKind::kText) {
        tokenizer.for_each(column.name, value, [&](std::string_view term) { votes.vote(term); });
      } else if (column.kind == ColumnKind::kCategorical) {
        votes.vote(name.assign(column.name).append(1, '=').append(value));
      } else if (column.is_number()) {
        const bool is_no_date =
            column.kind == ColumnKind::kDate && !parse_date(value, column.date_order);
        votes.vote(is_no_date ? name.assign(column.name).append(1, '=') : column.name);
      }
    }
  }
  return votes.result();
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
