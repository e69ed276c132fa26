#include "sgd/input/table/columns/categorical_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>

#include "sgd/base/block_hash.hpp"
#include "sgd/input/table/values/missing_category.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/input/table/values/tokenizer.hpp"
#include "sgd/rows/dataset/spelling.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Stands for the index of a category that is not listed. In the loops over the rows, a
/// std::optional would stall the processor, because GCC stores it in two pieces and loads it whole.
constexpr std::uint32_t kUnlisted = 0xfffe;

/// Finds a value among the listed categories of one column, by its hash_chunk().
///
/// This is a hash table with linear probing. The tables of many columns together exceed the CPU
/// cache, so unlike a library's map, it stores no strings and lets the caller prefetch slots.
///
/// The lower bits of a hash select a slot, which holds the upper 48 bits of the hash and the index
/// of the category. About one lookup in 10¹⁴ mistakes a value for another.
class CategoryTable {
 public:
  /// Indexes `categories`. A value that occurs several times in the list is never found.
  explicit CategoryTable(std::span<const std::string> categories)
      : slots_(std::bit_ceil(2 * categories.size() + (categories.empty() ? 1 : kSpareSlots)),
               kEmpty),
        mask_(slots_.size() - 1) {
    for (std::size_t i = 0; i < categories.size(); ++i) {
      const std::uint64_t hash = hash_chunk(categories[i]);
      std::uint64_t& slot = slots_[find_slot(hash)];
      slot = (hash & ~kIndexBits) | (slot == kEmpty ? i : kUnlisted);
    }
  }

  /// Lets `text` stand for the category `index`, unless it is listed itself.
  /// REQUIRES: there is a category, and there are fewer aliases than half of kSpareSlots.
  void add_alias(std::string_view text, std::uint32_t index) {
    const std::uint64_t hash = hash_chunk(text);
    std::uint64_t& slot = slots_[find_slot(hash)];
    if (slot == kEmpty) slot = (hash & ~kIndexBits) | index;
  }

  void prefetch(std::uint64_t hash) const { __builtin_prefetch(&slots_[hash & mask_]); }

  /// Returns the index of the category with `hash`, or kUnlisted.
  [[nodiscard, gnu::always_inline]] std::uint32_t find(std::uint64_t hash) const {
    // An empty slot has the largest index.
    return std::min(static_cast<std::uint32_t>(slots_[find_slot(hash)] & kIndexBits), kUnlisted);
  }

 private:
  static constexpr std::uint64_t kIndexBits = 0xffff;
  static constexpr std::uint64_t kEmpty = ~std::uint64_t{0};
  /// Collisions cost mispredicted branches, which a small table can avoid cheaply.
  static constexpr std::size_t kSpareSlots = 64;
  static_assert(kMaxCategories < kUnlisted && kUnlisted < kIndexBits);

  /// Returns the slot that has the upper bits of `hash`, or else the empty slot where they belong.
  [[nodiscard, gnu::always_inline]] std::size_t find_slot(std::uint64_t hash) const {
    std::size_t at = hash & mask_;
    while ((slots_[at] ^ hash) > kIndexBits && slots_[at] != kEmpty) at = (at + 1) & mask_;
    return at;
  }

  std::vector<std::uint64_t> slots_;
  std::size_t mask_;
};

/// Finds the only category whose folded form equals that of a value.
class FoldedCategories {
 public:
  using Fold = std::string_view (*)(std::string_view, std::string&, SpellingRules);

  /// Indexes the forms that `fold` gives to `categories`. `exact` indexes them as they are written,
  /// and must outlive this object.
  FoldedCategories(std::span<const std::string> categories, const CategoryTable& exact, Fold fold,
                   SpellingRules rules)
      : exact_(exact) {
    std::string buffer;
    const auto is_folded = [&](const std::string& key) { return fold(key, buffer, rules) == key; };
    if (std::ranges::all_of(categories, is_folded)) return;

    std::vector<std::string> folded;
    for (const std::string& key : categories) folded.emplace_back(fold(key, buffer, rules));
    table_.emplace(folded);
  }

  /// Returns the index of the only category that has the form `folded`, or kUnlisted.
  [[nodiscard]] std::uint32_t find(std::string_view folded) const {
    return (table_ ? *table_ : exact_).find(hash_chunk(folded));
  }

 private:
  const CategoryTable& exact_;
  std::optional<CategoryTable> table_;  ///< Unset if folding changes no category.
};

/// The one-hot encoder of a CategoricalColumn.
class CategoricalEncoder final : public ColumnEncoder {
 public:
  CategoricalEncoder(const CategoricalColumn& column, const EncoderSetup& setup)
      : column_(column), setup_(setup), table_(column.categories) {
    for (std::uint32_t i = 0; setup.seen_features && i < column.categories.size(); ++i) {
      is_novel_.push_back(setup.is_unseen(setup.features.listed + i));
    }
    if (column.is_sparse && !is_novel_.empty()) is_novel_[0] = false;
    if (std::ranges::count(is_novel_, true) == 0) is_novel_.clear();

    // Most rows of a column may be NULL, so these spellings take the fast path.
    if (const auto missing = missing_.index(); missing && merges_missing_) {
      for (const std::string_view text : kNullSpellings) table_.add_alias(text, *missing);
    }
  }

  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& names) const override {
    const std::uint32_t first = setup_.features.listed;
    const auto presence = column_.is_sparse ? block.add_lane(first) : std::span<FeatureEntry>();
    const std::span<FeatureEntry> listed = block.add_lane(first);
    encode_one_hot(input, listed, block, names);
    if (setup_.seen_features && std::ranges::all_of(input.texts(), &std::string_view::empty)) {
      input.count_all_empty();
    }

    // In a sparse column, the indicator of the empty category is lowered by 1.
    for (std::size_t row = 0; row < presence.size(); ++row) {
      const bool is_empty = listed[row].value != 0.0F && listed[row].feature == first;
      if (is_empty) {
        listed[row] = {};
      } else {
        presence[row] = {first, -1.0F};
      }
    }
  }

  void observe(ColumnInput& input, FeatureBlock& /*block*/, ColumnValues& values) const override {
    const std::span<const std::string_view> texts = input.texts();
    for (std::size_t row = 0; row < texts.size(); ++row) {
      if (!input.is_trained(row)) continue;
      const bool is_null = merges_missing_ && is_null_spelling(texts[row]);
      values.categories.add(is_null ? "" : to_key(texts[row], setup_.decimal_separator));
    }
  }

 private:
  /// One-hot encodes a batch. Each category listed in the recipe has its own feature, and any other
  /// category is hashed to a bucket. Each lane of `block` is an array with one entry per row.
  /// During prediction, "novel" categories that did not occur in training are counted for a
  /// warning.
  void encode_one_hot(ColumnInput& input, std::span<FeatureEntry> listed, FeatureBlock& block,
                      NameProposals& names) const {
    // Fast path: look up all values as they are written. An entry with the value 0 is a miss.
    const std::span<const std::string_view> texts = input.texts();
    const bool has_codes = !input.values().codes.empty();
    const std::size_t misses = has_codes ? look_up_codes(input, listed) : look_up(texts, listed);
    // If the column is part of a cross, that cross later reads each row's category from `crossed`.
    const std::span<CrossValue> crossed =
        setup_.is_crossed ? block.add_cross_values(setup_.index) : std::span<CrossValue>();
    const bool may_list_novel = !is_novel_.empty();
    const bool needs_second_pass = misses > 0 || !crossed.empty() || may_list_novel;
    if (!needs_second_pass) return;

    const bool reports_novel = setup_.seen_features != nullptr;
    std::span<FeatureEntry> hashed;  // Allocated when the first row needs it.
    std::string buffer;
    for (std::size_t row = 0; row < texts.size(); ++row) {
      std::string_view key = texts[row];
      // After a miss, try the canonical spelling of the value, which is what the recipe lists.
      if (listed[row].value == 0.0F) {
        key = to_key(key, setup_.decimal_separator);
        if (key != texts[row]) listed[row] = make_indicator(table_.find(hash_chunk(key)));
      }
      if (listed[row].value == 0.0F) {
        listed[row] = make_indicator(find_other_spelling(key, input.use(), buffer));
      }

      const bool is_listed = listed[row].value != 0.0F;
      if (is_listed) {
        const std::uint32_t index = listed[row].feature - setup_.features.listed;
        if (may_list_novel && is_novel_[index]) input.count(&UnexpectedValues::novel, row);
        if (!crossed.empty()) crossed[row] = {static_cast<double>(index), 1.0F};
      } else if (is_training(input.use()) || !column_.has_all_categories) {
        // Training hashes an unlisted category, so its bucket may have a weight.
        if (hashed.empty()) hashed = block.add_hashed_lane();
        hashed[row] = {hash_key(key, row, input, names), 1.0F};
        if (!crossed.empty()) crossed[row] = {.multiplier = 1.0F, .unlisted = block.keep(key)};
      } else if (reports_novel) {
        // Training has certainly not seen this category. It gets no feature, not even in crosses,
        // because a hash could only collide with the weights of other features.
        input.count(&UnexpectedValues::novel, row);
      }
    }
  }

  /// Returns the listed category that the unlisted `key` stands for. If there is none, it returns
  /// kUnlisted, and changes `key` to the spelling that is hashed, which may be stored in `buffer`.
  [[nodiscard]] std::uint32_t find_other_spelling(std::string_view& key, TableUse use,
                                                  std::string& buffer) const {
    // First try the spellings that training merges.
    const bool is_missing = missing_.is_spelled(key);
    const std::uint32_t as_missing = is_missing ? missing_.index().value_or(kUnlisted) : kUnlisted;
    if (setup_.spelling != SpellingRules::kNone) {
      key = fold_value(key, buffer, setup_.spelling);
      if (const std::uint32_t index = same_values_.find(key); index != kUnlisted) return index;
    }
    if (is_missing && merges_missing_) {
      key = "";
      return as_missing;
    }

    // The rest are guesses, which must not replace a value that the model has learnt as a hash.
    // Training learns a new code instead, since a0x may differ from a0X.
    if (is_training(use)) return column_.has_all_categories ? as_missing : kUnlisted;
    // The checkpoints of older recipes identify the test rows by their features without guesses.
    if ((use == TableUse::kTest && !merges_missing_) || may_have_learnt(key)) return kUnlisted;

    std::string folded;
    std::uint32_t index = same_values_.find(fold_value(key, folded, known_rules_));
    if (index == kUnlisted) index = other_cases_.find(fold_case(key, folded, known_rules_));
    return index == kUnlisted ? as_missing : index;
  }

  /// Returns false if training has certainly not hashed `key`.
  [[nodiscard]] bool may_have_learnt(std::string_view key) const {
    return !column_.has_all_categories &&
           !setup_.is_unseen(setup_.first_hashed + hash_to_bucket(key, setup_.hash_bits, seed_));
  }

  /// Returns the indicator of the category `index`, or an entry with the value 0 for kUnlisted.
  [[nodiscard]] FeatureEntry make_indicator(std::uint32_t index) const {
    // A branch would be unpredictable in a column of ids.
    const int is_listed = index != kUnlisted ? 1 : 0;
    return {setup_.features.listed + index, static_cast<float>(is_listed)};
  }

  /// Sets `lane` to the indicator of each of `texts`. Returns the number of texts that are not
  /// listed in exactly that spelling.
  std::size_t look_up(std::span<const std::string_view> texts, std::span<FeatureEntry> lane) const {
    std::array<std::uint64_t, 32> hashes;
    std::size_t misses = 0;
    for (std::size_t first = 0; first < texts.size(); first += hashes.size()) {
      const std::size_t count = std::min(hashes.size(), texts.size() - first);

      // Prefetch a group of slots before reading any, so that their cache misses overlap.
      for (std::size_t i = 0; i < count; ++i) {
        hashes[i] = hash_chunk(texts[first + i]);
        table_.prefetch(hashes[i]);
      }
      for (std::size_t i = 0; i < count; ++i) {
        const std::uint32_t index = table_.find(hashes[i]);
        lane[first + i] = make_indicator(index);
        misses += index == kUnlisted ? 1U : 0U;
      }
    }
    return misses;
  }

  /// Works like look_up(), but looks up each string of a dictionary only once per chunk.
  std::size_t look_up_codes(ColumnInput& input, std::span<FeatureEntry> lane) const {
    const ValueArray& values = input.values();
    std::vector<FeatureEntry>& entries = input.dictionary_entries();
    if (entries.empty()) {
      entries.resize(values.dictionary.size());
      look_up(values.dictionary, entries);
    }

    std::size_t misses = 0;
    for (std::size_t row = 0; row < lane.size(); ++row) {
      lane[row] = entries[values.codes[row]];
      misses += lane[row].value == 0.0F ? 1U : 0U;
    }
    return misses;
  }

  /// Returns the hash bucket of the unlisted category `key`. Also counts the value of `row` in the
  /// statistics, and proposes a name for the bucket.
  std::uint32_t hash_key(std::string_view key, std::size_t row, ColumnInput& input,
                         NameProposals& names) const {
    const std::uint32_t bucket = hash_to_bucket(key, setup_.hash_bits, seed_);
    input.count_unlisted(row);
    if (names.needs_name(bucket)) {
      const std::string_view spelling = to_key(input.texts()[row], setup_.decimal_separator);
      names.add(bucket, setup_.index, {setup_.name, "=", spelling});
    }
    if (setup_.is_unseen(setup_.first_hashed + bucket)) input.count(&UnexpectedValues::novel, row);
    return bucket;
  }

  const CategoricalColumn& column_;
  const EncoderSetup setup_;
  /// False for model versions 8 to 11, which may have hashed each spelling of a missing value.
  const bool merges_missing_ = setup_.spelling >= SpellingRules::kKeepsCodes;
  /// The rules for looking up a spelling. A recipe that has merged none uses those of version 11.
  const SpellingRules known_rules_ = std::max(setup_.spelling, SpellingRules::kFoldsCodes);
  CategoryTable table_;
  const FoldedCategories same_values_{column_.categories, table_, fold_value, known_rules_};
  const FoldedCategories other_cases_{column_.categories, table_, fold_case, known_rules_};
  const MissingCategory missing_{column_.categories};
  const std::uint32_t seed_ = murmur3(setup_.name);
  std::vector<bool> is_novel_;  ///< Per listed category; empty unless prediction finds a novel one.
};

/// Returns the axis `name` with one level for each of `categories`. The axis is ordered if the
/// categories are a few numbers, such as hours.
ChartAxis make_category_axis(const std::string& name, std::span<const std::string> categories) {
  // More numbers than this are probably ids, whose order means nothing.
  constexpr std::size_t kMaxSteps = 100;
  const auto parse = [](const std::string& text) { return parse_formatted_number(text, '.'); };
  const auto is_step = [&](const std::string& text) { return text.empty() || parse(text); };
  const bool is_ordered =
      categories.size() <= kMaxSteps && std::ranges::all_of(categories, is_step);

  ChartAxis axis{name, is_ordered ? AxisKind::kSteps : AxisKind::kCategories};
  for (const std::string& category : categories) {
    axis.levels.push_back({category, is_ordered ? parse(category) : std::nullopt});
  }
  return axis;
}

}  // namespace

std::unique_ptr<ColumnEncoder> CategoricalColumn::make_encoder(const EncoderSetup& setup) const {
  return std::make_unique<CategoricalEncoder>(*this, setup);
}

void CategoricalColumn::fit(const ColumnSample& sample, std::uint64_t /*documents*/) {
  categories.clear();
  for (const CategoryCount& category : sample.categories) categories.push_back(category.key);
}

void CategoricalColumn::archive(Archive& archive) {
  archive.field("has_all_categories", has_all_categories);
  archive.field("is_thinned", is_thinned);
  archive.field("categories", categories);
  archive.check(categories.size() <= kMaxCategories && is_sorted_and_unique(categories));
  if (archive.is_reading() || is_sparse) archive.field("is_sparse", is_sparse);
  archive.check(!is_sparse || (!categories.empty() && categories.front().empty()));
  if (archive.is_reading() || keeps_case) archive.field("keeps_case", keeps_case);
}

void CategoricalColumn::describe_features(const std::string& name, const ColumnFeatures& first,
                                          std::span<FeatureDescription> features) const {
  for (std::size_t i = 0; i < categories.size(); ++i) {
    // Concatenation with + could allocate twice the length, which the memory check does not allow.
    features[first.listed + i] = {fmt::format("{}={}", name, categories[i]),
                                  FeatureRole::kCategory};
  }
}

std::vector<ChartPlan> CategoricalColumn::plan_charts(const std::string& name,
                                                      const ColumnFeatures& first,
                                                      std::span<const double> /*numbers*/) const {
  ChartPlan plan{make_category_axis(name, categories)};
  for (std::uint32_t i = 0; i < categories.size(); ++i) {
    plan.points.push_back({{{first.listed + i, 1.0}}, {static_cast<double>(i), 1.0F}});
    if (is_sparse) plan.points.back().features.push_back({first.listed, -1.0});
  }
  return {plan};
}

std::string CategoricalColumn::describe_novel(const std::string& name, const ColumnStats& stats) {
  return describe_values(name, stats.unexpected.novel, stats.rows, "did not occur in training");
}

std::string CategoricalColumn::format_example() const {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; };
  const auto found = std::ranges::find_if(categories, [&](const std::string& category) {
    return !is_missing(category) && !is_null_spelling(category) &&
           std::ranges::none_of(category, is_control);
  });
  return found == categories.end() ? "" : *found;
}

}  // namespace hogwild::sgd
