#include "sgd/data/features/row_converter.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <boost/container/static_vector.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <limits>
#include <utility>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/spline.hpp"
#include "sgd/data/values/tokenizer.hpp"

namespace hogwild::sgd {
namespace {

/// A larger standardized value is an error, so that sums and products still fit in a float.
constexpr double kMaxStandardized = 1e18;
/// A number is novel if it lies this many widths of the training range outside that range.
constexpr double kNovelRangeWidths = 3.0;
/// A term counts in the norm of a text if this many sampled texts have it. Higher values begin to
/// cost accuracy on real texts.
constexpr std::uint32_t kMinCommonFrequency = 5;
/// The squared norm of a text is at least this share of the average. New words can then inflate an
/// average text by at most √2. A share of 1 costs half a point of accuracy on WordNet's short
/// texts.
constexpr double kMinSquaredNormShare = 0.5;

/// One nonzero of a row among the hashed features.
struct HashedEntry {
  std::uint32_t bucket;
  float value;
};

/// Sorts the hashed entries of one row, and adds up those in the same bucket.
///
/// A comparison sort would mispredict a branch per comparison. So short rows are sorted by counting
/// smaller keys, and longer ones by their top bits, which for uniform hashes leaves little to do.
class EntrySorter {
 public:
  explicit EntrySorter(unsigned hash_bits) : hash_bits_(hash_bits) {}

  void sort_and_sum(std::vector<HashedEntry>& entries) {
    constexpr std::size_t kMaxCountingSort = 4096;  // bounds the time if buckets cluster
    if (entries.size() < 2) return;
    if (entries.size() <= kMaxRankSort) {
      sort_by_rank(entries);
    } else if (entries.size() > kMaxCountingSort) {
      std::ranges::stable_sort(entries, {}, &HashedEntry::bucket);
    } else {
      sort_by_top_bits(entries);
      insertion_sort(entries);
    }
    auto last = entries.begin();
    for (auto entry = last + 1; entry != entries.end(); ++entry) {
      const bool is_repeat = entry->bucket == last->bucket;
      const float sum = entry->value + (is_repeat ? last->value : 0.0F);
      last += is_repeat ? 0 : 1;
      *last = {entry->bucket, sum};
    }
    entries.erase(last + 1, entries.end());
  }

 private:
  static constexpr std::size_t kMaxRankSort = 64;

  void sort_by_rank(std::vector<HashedEntry>& entries) {
    // The index makes the keys distinct. Padding them lets the compiler vectorize the inner loop.
    constexpr std::size_t kLanes = 16;
    std::array<std::int32_t, kMaxRankSort> keys;
    keys.fill(std::numeric_limits<std::int32_t>::max());
    const std::size_t count = entries.size();
    for (std::size_t i = 0; i < count; ++i)
      keys[i] = static_cast<std::int32_t>(entries[i].bucket * kMaxRankSort + i);
    sorted_.resize(count);
    for (std::size_t first = 0; first < count; first += kLanes) {
      std::array<std::int32_t, kLanes> ranks{};
      for (std::size_t other = 0; other < count; ++other) {
#pragma GCC unroll 4
        for (std::size_t lane = 0; lane < kLanes; ++lane)
          ranks[lane] += keys[other] < keys[first + lane] ? 1 : 0;
      }
      for (std::size_t i = first; i < std::min(first + kLanes, count); ++i) {
        sorted_[static_cast<std::size_t>(ranks[i - first])] = entries[i];
      }
    }
    entries.swap(sorted_);
  }

  void sort_by_top_bits(std::vector<HashedEntry>& entries) {
    const auto bits =
        std::min(hash_bits_, static_cast<unsigned>(std::bit_width(entries.size())) + 1);
    const unsigned shift = hash_bits_ - bits;
    starts_.assign(std::size_t{1} << bits, 0);
    for (const HashedEntry entry : entries) ++starts_[entry.bucket >> shift];
    std::uint16_t total = 0;
    for (std::uint16_t& start : starts_) {
      total = static_cast<std::uint16_t>(total + std::exchange(start, total));
    }
    sorted_.resize(entries.size());
    for (const HashedEntry entry : entries) sorted_[starts_[entry.bucket >> shift]++] = entry;
    entries.swap(sorted_);
  }

  static void insertion_sort(std::span<HashedEntry> entries) {
    for (std::size_t i = 1; i < entries.size(); ++i) {
      if (entries[i - 1].bucket <= entries[i].bucket) continue;
      const HashedEntry entry = entries[i];
      std::size_t to = i;
      for (; to > 0 && entries[to - 1].bucket > entry.bucket; --to) entries[to] = entries[to - 1];
      entries[to] = entry;
    }
  }

  unsigned hash_bits_;
  std::vector<std::uint16_t> starts_;
  std::vector<HashedEntry> sorted_;
};

/// A column of the recipe, paired with its field in the records of one file.
struct BoundColumn {
  const RecipeColumn* column;
  std::size_t index;  ///< In Recipe::columns.
  std::size_t field;
  std::uint32_t seed;            ///< Separates the hashes of this column from those of the others.
  std::uint64_t value_hash = 0;  ///< For a categorical column, the hash of the current value.
};

/// The value of one column in the current row, as a factor of a cross.
struct CrossFactor {
  float number = 0.0F;  ///< Standardized; 0 if missing; 1 for a category.
  std::string_view category{};
};

/// The hour, weekday and month of a date, as further factors of a cross.
using CalendarFactors = boost::container::static_vector<CrossFactor, kCalendarParts.size()>;

/// The meaning of one distinct label text, so that it is looked up or parsed only once per chunk.
struct KnownLabel {
  double label = kNoLabel;
  Occurrences* occurrences = nullptr;  ///< Where to count it, or null.
};

/// Lets a map with string keys be searched with a view.
struct TextHash {
  using is_transparent = void;
  using is_avalanching = void;
  std::size_t operator()(std::string_view text) const { return hash_chunk(text); }
};

/// Returns the inverse document frequency of a term that is in `frequency` of the sampled texts.
float compute_idf(const Recipe& recipe, double frequency) {
  const auto texts = static_cast<double>(recipe.document_count);
  return static_cast<float>(std::log((1.0 + texts) / (1.0 + frequency)) + 1.0);
}

/// Returns the idf of each hash bucket. Is empty without text.
std::vector<float> tabulate_idf(const Recipe& recipe) {
  const bool has_text = recipe.format == InputFormat::kText || recipe.has_column(ColumnKind::kText);
  if (!has_text) return {};
  std::vector<float> table(std::size_t{1} << recipe.hash_bits, compute_idf(recipe, 0.0));
  for (const auto& [bucket, frequency] : recipe.document_frequency)
    table[bucket] = compute_idf(recipe, frequency);
  return table;
}

/// Returns the minimum norm of a text for each text column, or for lines of text. It
/// uses only statistics that shards can pool.
std::vector<float> compute_min_text_norms(const Recipe& recipe) {
  double terms = 0.0;
  double squares = 0.0;
  for (const auto& [bucket, frequency] : recipe.document_frequency) {
    terms += frequency;
    if (frequency >= kMinCommonFrequency)
      squares += frequency * std::pow(double{compute_idf(recipe, frequency)}, 2);
  }
  const auto estimate = [&](double terms_per_text) {
    return static_cast<float>(
        terms > 0.0 ? std::sqrt(kMinSquaredNormShare * terms_per_text * squares / terms) : 0.0);
  };
  if (recipe.format == InputFormat::kText)
    return {estimate(terms / static_cast<double>(recipe.document_count))};
  std::vector<float> norms;
  for (const RecipeColumn& column : recipe.columns)
    norms.push_back(column.kind == ColumnKind::kText ? estimate(column.mean) : 0.0F);
  return norms;
}

bool is_far_outside(double value, NumberRange range) {
  const double margin = kNovelRangeWidths * (range.max - range.min);
  return value < range.min - margin || value > range.max + margin;
}

}  // namespace

/// Finds a value among the listed categories of one column, by its hash_chunk().
///
/// The tables of many columns exceed the cache. So unlike a library's map, this one lets a row
/// prefetch its slots, and keeps no texts. A slot has the upper 48 bits of a hash and the index of
/// its category, and the lower bits select it. About one lookup in 10¹⁴ mistakes a value.
struct RowConverter::CategoryTable {
 public:
  explicit CategoryTable(std::span<const std::string> categories)
      : slots_(std::bit_ceil(2 * categories.size() + (categories.empty() ? 1 : kSpareSlots)),
               kEmpty),
        mask_(slots_.size() - 1) {
    for (std::size_t i = 0; i < categories.size(); ++i) {
      const std::uint64_t hash = hash_chunk(categories[i]);
      slots_[find_slot(hash)] = (hash & ~kIndexBits) | i;
    }
  }

  void prefetch(std::uint64_t hash) const { __builtin_prefetch(&slots_[hash & mask_]); }

  /// Returns the index of the category with `hash`, if it is listed.
  [[nodiscard, gnu::always_inline]] std::optional<std::uint32_t> find(std::uint64_t hash) const {
    const std::uint64_t slot = slots_[find_slot(hash)];
    if (slot == kEmpty) return std::nullopt;
    return static_cast<std::uint32_t>(slot & kIndexBits);
  }

 private:
  static constexpr std::uint64_t kIndexBits = 0xffff;
  static constexpr std::uint64_t kEmpty = ~std::uint64_t{0};
  /// Collisions cost mispredicted branches, which a small table can avoid cheaply.
  static constexpr std::size_t kSpareSlots = 64;
  static_assert(kMaxCategories < kIndexBits);

  [[nodiscard, gnu::always_inline]] std::size_t find_slot(std::uint64_t hash) const {
    std::size_t at = hash & mask_;
    while ((slots_[at] ^ hash) > kIndexBits && slots_[at] != kEmpty) at = (at + 1) & mask_;
    return at;
  }

  std::vector<std::uint64_t> slots_;
  std::size_t mask_;
};

/// Converts one chunk on one thread.
class RowConverter::ChunkConversion {
 public:
  ChunkConversion(const RowConverter& converter, const TableChunk& chunk, const FeatureNames* names)
      : converter_(converter), chunk_(chunk), names_(names) {}

  Result<ConvertedChunk> run() && {
    if (auto bound = bind_columns(); !bound) return std::unexpected(bound.error());
    Dataset& rows = out_.rows;
    constexpr std::size_t kUsualBytesPerEntry = 4;
    features_.reserve(chunk_.text.size() / kUsualBytesPerEntry);
    values_.reserve(features_.capacity());
    rows.name = file_.name;
    rows.lines_before = chunk_.first_line - 1;
    std::uint64_t next_line = chunk_.first_line;
    while (status_ && records_.next()) {
      if (records_.may_join_rows()) count(out_.stats.joined, 0);
      if (!add_label()) continue;
      rows.skip_lines(rows.label.size() - 1, records_.line() - next_line);
      next_line = records_.line() + 1;
      add_features();
    }
    if (status_) status_ = records_.status();
    if (!status_) return std::unexpected(status_.error());
    rows.rows = {Array<std::uint64_t>::copy_of(starts_), Array<std::uint32_t>::copy_of(features_),
                 Array<float>::copy_of(values_)};
    out_.stats.rows = rows.label.size();
    return std::move(out_);
  }

 private:
  // ── Columns ──

  Result<void> bind_columns() {
    static const RecipeColumn kLineOfText{.kind = ColumnKind::kText};
    if (file_.format == InputFormat::kText) {
      label_field_ = 0;
      columns_.push_back({&kLineOfText, 0, 1, 0});
      return {};
    }
    label_field_ = file_.find_field(recipe_.label_column);
    for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
      const RecipeColumn& column = recipe_.columns[i];
      const std::size_t field = file_.find_field(column.name);
      const bool is_ignored = column.kind == ColumnKind::kIgnored;
      if (field != kNoField) {
        if (is_ignored && !column.is_empty) continue;
        // Weights come first, because the numbers in a row of weight 0 do not count.
        columns_.insert(column.is_weight() ? columns_.begin() : columns_.end(),
                        {&column, i, field, murmur3(column.name)});
        has_weight_ |= column.is_weight();
      } else if (column.kind == ColumnKind::kExposure) {
        return error_at(
            file_.name, {},
            fmt::format(
                R"(no column "{}", which is the exposure; add it, with the value 1 for counts per unit)",
                column.name));
      } else if (!is_ignored && (column.kind != ColumnKind::kWeight || is_fitting())) {
        return missing_column_error(column.name);
      }
    }
    if (is_fitting() && !recipe_.label_column.empty() && label_field_ == kNoField) {
      return missing_column_error(recipe_.label_column);
    }
    for (std::size_t i = 0; i < recipe_.crosses.size(); ++i)
      cross_seeds_.push_back(murmur3(recipe_.cross_name(i)));
    for (BoundColumn& bound : columns_) {
      if (bound.column->kind == ColumnKind::kCategorical) categorical_.push_back(&bound);
    }
    factors_.resize(recipe_.columns.size());
    calendar_factors_.resize(recipe_.columns.size());
    out_.stats.numbers.resize(recipe_.columns.size());
    out_.stats.unlisted.resize(recipe_.columns.size());
    if (options_.is_sample) out_.values.resize(recipe_.columns.size());
    return {};
  }

  [[nodiscard]] Result<void> missing_column_error(const std::string& name) const {
    const std::string names = format_column_names(file_.names, name);
    return error_at(
        file_.name, {},
        is_fitting()
            ? fmt::format(R"(no column "{}", which the first file has; the header has {})", name,
                          names)
            : fmt::format(
                  "no column \"{0}\", which the model was trained with; the header has {1}; "
                  "add it, even empty, or train a new model with --columns '{0}=ignored'",
                  name, names));
  }

  [[nodiscard]] bool is_fitting() const { return options_.use == TableUse::kFit; }
  [[nodiscard]] bool is_training() const {
    return options_.use != TableUse::kTest && options_.use != TableUse::kPredict;
  }
  [[nodiscard]] bool is_row_trained_on() const {
    return is_training() && !(has_weight_ && out_.rows.weight.back() == 0.0F);
  }
  void fail(std::size_t field, std::string reason) {
    if (status_) status_ = error_at(file_.name, records_.position(field), std::move(reason));
  }
  /// Counts `field` of the current record.
  void count(Occurrences& occurrences, std::size_t field) const {
    if (occurrences.count++ > 0) return;
    occurrences.value = records_.format_field(field);
    occurrences.file = file_.name;
    occurrences.position = chunk_.has_true_lines ? records_.position(field) : TextPosition{0, 0};
    occurrences.is_file_named = file_.is_one_of_several;
  }

  void count_novel(const BoundColumn& bound) {
    count(out_.stats.unexpected[bound.index].novel, bound.field);
  }

  // ── Labels ──

  /// Appends the label of the current record. Returns false if the record gives no row.
  bool add_label() {
    const std::string_view text = label_field_ == kNoField ? "" : records_.fields()[label_field_];
    const bool is_labeled = !text.empty() && (!recipe_.classes.empty() || !is_missing_label(text));
    if (is_labeled) {
      out_.rows.label.push_back(convert_label(text));
      return true;
    }
    // Spreadsheets and editors leave empty records, which say nothing about any label.
    const bool has_labels =
        file_.format == InputFormat::kCsv ? label_field_ != kNoField : file_.has_labeled_lines;
    if (options_.use != TableUse::kPredict && has_labels && chunk_.numbers.empty() &&
        std::ranges::all_of(records_.fields(), &std::string_view::empty)) {
      return false;
    }
    if (is_fitting() && !options_.is_regression && !text.empty())
      count(out_.stats.labels[std::string(text)], label_field_);
    count(out_.stats.unlabeled, label_field_ == kNoField ? 0 : label_field_);
    if (!options_.skips_unlabeled) out_.rows.label.push_back(kNoLabel);
    return !options_.skips_unlabeled;
  }

  static bool is_missing_label(std::string_view text) {
    return !(text.size() == 1 && text[0] >= '0' && text[0] <= '9') && is_missing(text);
  }

  double convert_label(std::string_view text) {
    constexpr std::size_t kMaxCachedLabels = 4096;
    const auto cached = labels_.find(text);
    const KnownLabel known = cached != labels_.end() ? cached->second : look_up_label(text);
    if (cached == labels_.end() && labels_.size() < kMaxCachedLabels) labels_.emplace(text, known);
    if (known.occurrences != nullptr) count(*known.occurrences, label_field_);
    if (recipe_.classes.empty() && !std::isnan(known.label)) observe_target(known.label);
    return known.label;
  }

  KnownLabel look_up_label(std::string_view text) {
    const std::vector<std::string>& classes = recipe_.classes;
    const auto found = converter_.class_indices_.find(text);
    KnownLabel known;
    const bool is_unknown_class = !classes.empty() && found == converter_.class_indices_.end();
    if (is_fitting() ? !options_.is_regression : is_unknown_class) {
      known.occurrences = &out_.stats.labels[std::string(text)];
    }
    if (is_unknown_class && is_training() && !is_fitting()) {
      fail(label_field_, fmt::format("found the label {}; expected one of {}, the classes of the "
                                     "recipe, the --init model or the sample of --split; to allow "
                                     "more, list all in --labels when you first train or fit",
                                     quote_value(text), format_name_list(classes)));
    }
    if (!classes.empty()) {
      known.label = static_cast<double>((is_unknown_class ? classes.size() : found->second) + 1);
      return known;
    }
    const auto number =
        parse_formatted_number(strip_unit(text, recipe_.label_unit), file_.decimal_separator);
    if (number && std::abs(*number) <= std::numeric_limits<float>::max()) {
      known.label = *number;
    } else if (known.occurrences == nullptr) {
      fail(label_field_,
           fmt::format(
               "found the label {}; expected a number{}", quote_value(text),
               is_fitting() ? " to predict" : ", because the recipe was fitted on numeric labels"));
    }
    return known;
  }

  void observe_target(double number) {
    TableStats& stats = out_.stats;
    if (std::abs(number) > stats.targets.largest_magnitude())
      count(stats.extreme_target = {}, label_field_);
    stats.targets.add(number);
  }

  // ── Features ──

  void add_features() {
    const std::span<const std::string_view> fields = records_.fields();
    indicators_.clear();
    listed_.clear();
    hashed_.clear();
    is_sorted_ = true;
    if (has_weight_) out_.rows.weight.push_back(1.0F);
    if (options_.is_sample) out_.terms.emplace_back();
    for (BoundColumn* bound : categorical_) {
      bound->value_hash = hash_chunk(fields[bound->field]);
      converter_.categories_[bound->index].prefetch(bound->value_hash);
    }
    for (const BoundColumn& bound : columns_) {
      const std::string_view value = fields[bound.field];
      switch (bound.column->kind) {
        case ColumnKind::kDate:
          calendar_factors_[bound.index].clear();
          [[fallthrough]];
        case ColumnKind::kNumeric:
          add_number(bound, value);
          break;
        case ColumnKind::kCategorical:
          // A recipe lists only keys, so most values need no conversion.
          if (options_.is_sample || !add_if_listed(bound, value, bound.value_hash))
            add_by_key(bound, value);
          break;
        case ColumnKind::kText:
          add_text(bound, value);
          break;
        case ColumnKind::kWeight:
          add_weight(bound, value);
          break;
        case ColumnKind::kExposure:
          add_exposure(bound, value);
          break;
        case ColumnKind::kIgnored:
          if (!value.empty() && !is_missing(value)) record_unexpected(bound, value);
          break;
      }
    }
    for (std::size_t i = 0; i < recipe_.crosses.size(); ++i) add_cross(i);
    finish_row();
  }

  /// Appends all other entries after the numbers, so that features ascend.
  void finish_row() {
    std::ranges::sort(indicators_);
    for (const std::uint32_t feature : indicators_) append(feature, 1.0F);
    if (!is_sorted_) sorter_.sort_and_sum(hashed_);
    std::size_t end = features_.size();
    features_.resize(end + listed_.size() + hashed_.size());
    values_.resize(features_.size());
    for (const auto& [feature, value] : listed_) {
      features_[end] = feature;
      values_[end++] = value;
    }
    for (const auto [bucket, value] : hashed_) {
      features_[end] = layout_.first_hashed + bucket;
      values_[end] = value;
      end += value != 0.0F ? 1 : 0;
    }
    features_.resize(end);
    values_.resize(end);
    if (features_.size() > starts_.back()) {
      out_.rows.feature_count = std::max(out_.rows.feature_count, features_.back() + 1);
    }
    starts_.push_back(features_.size());
  }

  void append(std::uint32_t feature, float value) {
    if (value == 0.0F) return;
    features_.push_back(feature);
    values_.push_back(value);
  }

  void record_unexpected(const BoundColumn& bound, std::string_view value,
                         Occurrences UnexpectedValues::*counter = &UnexpectedValues::invalid) {
    UnexpectedValues& unexpected = out_.stats.unexpected[bound.index];
    count(unexpected.*counter, bound.field);
    if (is_fitting() && unexpected.examples.size() < UnexpectedValues::kMaxExamples) {
      unexpected.examples.emplace_back(value);
    }
  }

  /// Records or rejects a `value` that its column cannot parse. Returns the number to use, if any.
  [[gnu::cold]] std::optional<double> handle_unparsed(const BoundColumn& bound,
                                                      std::string_view value) {
    const RecipeColumn& column = *bound.column;
    const bool is_lenient = column.is_lenient || is_fitting();
    if (auto contrast = contrast_types(value, column)) {
      // A share's recipe has seen only a sample, and a constant column has no weight.
      const bool is_constant =
          column.deviation == 0.0 && (!column.range || column.range->min == column.range->max);
      const bool may_mix = is_fitting() || column.has_mixed_types ||
                           options_.use == TableUse::kTrainShare || is_constant;
      if (!is_lenient || !may_mix) fail(bound.field, std::move(*contrast));
      const auto time = parse_time(value, column.date_order, column.first_year);
      if (time && column.kind == ColumnKind::kDate) {
        record_unexpected(bound, value, &UnexpectedValues::other_type);
        return time->to_days(time->offset_seconds.value_or(0));
      }
      count(out_.stats.unexpected[bound.index].other_type, bound.field);
    }
    if (!is_lenient) fail(bound.field, format_invalid_value(value, column));
    record_unexpected(bound, value);
    return std::nullopt;
  }

  /// Returns true if a missing value in `column` counts as a number outside of the training range,
  /// and the model has no weight for its `indicator` that would make up for that.
  [[nodiscard]] bool is_imputed_badly(const RecipeColumn& column, std::uint32_t indicator) const {
    if (column.kind != ColumnKind::kNumeric || !column.range || !options_.model_features)
      return false;
    return (column.mean < column.range->min || column.mean > column.range->max) &&
           !std::ranges::binary_search(*options_.model_features, indicator);
  }

  /// Counts the valid date `value` if it suggests summer time in a column without its rules. A time
  /// in UTC says nothing about the local clock.
  [[gnu::noinline]] void check_offset(const BoundColumn& bound, std::string_view value) {
    const RecipeColumn& column = *bound.column;
    if (!column.type.zone || !column.type.zone->is_offset() || column.type.is_time_of_day) return;
    const int offset =
        parse_time(value, column.date_order, column.first_year)->offset_seconds.value_or(0);
    if (offset != 0 && offset != column.type.zone->offsets[0])
      count(out_.stats.unexpected[bound.index].other_offset, bound.field);
  }

  void add_number(const BoundColumn& bound, std::string_view value) {
    const RecipeColumn& column = *bound.column;
    const FeatureLayout::ColumnFeatures features = layout_.columns[bound.index];
    auto number = value.empty() ? records_.number(bound.field)
                                : column.parse_value(value, file_.decimal_separator);
    factors_[bound.index].number = 0.0F;
    if (!number && !value.empty() && !is_missing(value)) number = handle_unparsed(bound, value);
    if (!column.knots.empty()) add_curve(bound, number.value_or(column.mean));
    if (!number) {
      if (is_imputed_badly(column, features.missing)) count_novel(bound);
      return indicators_.push_back(features.missing);
    }
    if (is_row_trained_on()) {
      out_.stats.numbers[bound.index].add(*number);
      if (options_.lists_numbers) out_.values[bound.index].numbers.push_back(*number);
    }
    if (column.kind == ColumnKind::kDate) {
      check_offset(bound, value);
      number = add_calendar(bound, *number);
    } else if (options_.use == TableUse::kPredict && column.range &&
               column.range->min < column.range->max && is_far_outside(*number, *column.range)) {
      count_novel(bound);
    }
    const double standardized = (*number - column.mean) / column.divisor();
    if (!(std::abs(standardized) <= kMaxStandardized)) {
      if (!is_fitting())
        fail(bound.field, format_invalid_value(records_.format_field(bound.field), column));
      return;  // Fitting corrects the deviation, and converts the table again.
    }
    append(features.value, factors_[bound.index].number = static_cast<float>(standardized));
  }

  void add_curve(const BoundColumn& bound, double number) {
    const std::uint32_t first = layout_.columns[bound.index].listed;
    for (const auto [index, value] : evaluate_spline_basis(bound.column->knots, number)) {
      if (value != 0.0F) listed_.emplace_back(first + index, value);
    }
  }

  /// Adds the hour, weekday and month of the date `days`, and returns the date to use for the
  /// trend.
  double add_calendar(const BoundColumn& bound, double days) {
    const RecipeColumn& column = *bound.column;
    const bool widens = options_.use == TableUse::kFit || options_.use == TableUse::kTrain;
    const double clamped =
        widens || !column.range ? days : std::clamp(days, column.range->min, column.range->max);
    if (clamped != days && options_.use == TableUse::kPredict && !column.type.is_time_of_day)
      count_novel(bound);
    auto values = find_calendar_values(days);
    for (std::size_t part = 0; part < values.size(); ++part) {
      out_.stats.numbers[bound.index].calendar |= std::uint64_t{1} << values[part];
      // The model knows nothing about a month after its training data, so use the nearest date.
      if (clamped != days && (column.calendar >> values[part] & 1U) == 0) {
        values[part] = find_calendar_values(clamped)[part];
      }
      if ((column.calendar_baseline >> values[part] & 1U) != 0) continue;
      indicators_.push_back(layout_.columns[bound.index].calendar + values[part]);
      calendar_factors_[bound.index].push_back({1.0F, format_calendar_value(values[part])});
    }
    return clamped;
  }

  [[nodiscard]] bool needs_name(std::uint32_t bucket) const {
    return names_ != nullptr && !names_->is_decided(bucket);
  }

  [[gnu::always_inline]] bool add_if_listed(const BoundColumn& bound, std::string_view key,
                                            std::uint64_t hash) {
    factors_[bound.index] = {1.0F, key};
    const auto listed = converter_.categories_[bound.index].find(hash);
    if (!listed) return false;
    const std::uint32_t feature = layout_.columns[bound.index].listed + *listed;
    listed_.emplace_back(feature, 1.0F);
    const std::vector<bool>& known = converter_.is_known_;
    if (!known.empty() && !known[feature]) count_novel(bound);
    return true;
  }

  [[gnu::noinline]] void add_by_key(const BoundColumn& bound, std::string_view value) {
    const std::string_view key = to_key(value, recipe_.decimal_separator);
    if (options_.is_sample) {
      if (is_row_trained_on()) out_.values[bound.index].add_category(key);
      return;
    }
    if (key != value && add_if_listed(bound, key, hash_chunk(key))) return;
    const std::vector<bool>& known = converter_.is_known_;
    bool is_novel = !known.empty();
    if (is_training() || !bound.column->has_all_categories) {
      const std::uint32_t bucket = hash_to_bucket(key, recipe_.hash_bits, bound.seed);
      hashed_.push_back({bucket, 1.0F});
      is_sorted_ = false;
      if (is_row_trained_on()) ++out_.stats.unlisted[bound.index];
      if (needs_name(bucket)) out_.names.add(bucket, {bound.column->name, "=", key});
      is_novel = is_novel && !known[layout_.first_hashed + bucket];
    } else {
      factors_[bound.index] = {};  // Its crosses could only meet the weights of other features.
    }
    if (is_novel) count_novel(bound);
  }

  /// Adds the weighted terms of `text`, scaled as Recipe describes.
  void add_text(const BoundColumn& bound, std::string_view text) {
    const std::string& name = bound.column->name;
    terms_.clear();
    const auto add_term = [&, bits = recipe_.hash_bits, seed = bound.seed](std::string_view term) {
      const std::uint32_t bucket = hash_to_bucket(term, bits, seed);
      terms_.push_back({bucket, 1.0F});
      if (needs_name(bucket)) out_.names.add(bucket, {name, name.empty() ? "" : ":", term});
    };
    tokenizer_.for_each(text, add_term);
    sorter_.sort_and_sum(terms_);
    const std::vector<float>& idf = converter_.idf_;
    double squares = 0.0;
    for (auto& [bucket, value] : terms_) {
      value *= idf[bucket];
      squares += idf[bucket] <= max_common_idf_ ? std::pow(double{value}, 2) : 0.0;
    }
    const float norm =
        std::max(static_cast<float>(std::sqrt(squares)), converter_.min_text_norms_[bound.index]);
    for (auto& [bucket, value] : terms_)
      value /= idf[bucket] <= max_common_idf_ ? norm : std::sqrt(norm * norm + value * value);
    is_sorted_ &= hashed_.empty();
    hashed_.insert(hashed_.end(), terms_.begin(), terms_.end());
    if (!options_.is_sample) return;
    if (!is_row_trained_on()) terms_.clear();
    if (!out_.values.empty())
      out_.values[bound.index].term_counts.push_back(static_cast<std::uint32_t>(terms_.size()));
    for (const HashedEntry term : terms_) out_.terms.back().push_back(term.bucket);
  }

  void add_weight(const BoundColumn& bound, std::string_view value) {
    const auto number = parse_formatted_number(value, file_.decimal_separator);
    if (!number)
      return fail(bound.field, "found the weight " + quote_value(value) + "; expected a number");
    constexpr auto kMax = static_cast<double>(std::numeric_limits<float>::max());
    float& weight = out_.rows.weight.back();
    weight *= static_cast<float>(std::clamp(*number, -kMax, kMax));
  }

  /// Turns the count of the current row into a weighted rate; see Recipe.
  void add_exposure(const BoundColumn& bound, std::string_view value) {
    constexpr double kMax = std::numeric_limits<float>::max();
    const auto exposure = parse_formatted_number(value, file_.decimal_separator);
    if (!exposure || *exposure < 0.0 || *exposure > kMax) {
      return fail(
          bound.field,
          fmt::format(R"(found the exposure {} in column "{}"; expected a number, 0 or more)",
                      quote_value(value), bound.column->name));
    }
    Dataset& rows = out_.rows;
    // A negative count stays as it is, for validate_targets() to quote.
    if (double& label = rows.label.back(); label > 0.0) {
      if (label > kMax * *exposure) {
        return fail(
            bound.field,
            fmt::format(
                "found the count {} at the exposure {}; expected a larger exposure, or the count 0",
                label, *exposure));
      }
      label /= *exposure;
    }
    rows.weight.back() *= static_cast<float>(*exposure);
    if (options_.use != TableUse::kPredict) return;
    rows.exposure.resize(rows.label.size(), 1.0);
    rows.exposure.back() *= *exposure;
  }

  /// Adds the product of each factor of one column with each factor of the other.
  void add_cross(std::size_t index) {
    const auto for_each_factor = [this](std::size_t column, const auto& visit) {
      visit(factors_[column]);
      for (const CrossFactor& factor : calendar_factors_[column]) visit(factor);
    };
    const auto columns = recipe_.crosses[index];
    for_each_factor(columns.first, [&](const CrossFactor& a) {
      for_each_factor(columns.second, [&](const CrossFactor& b) { add_product(index, a, b); });
    });
  }

  void add_product(std::size_t index, const CrossFactor& a, const CrossFactor& b) {
    if (a.number == 0.0F || b.number == 0.0F) return;
    const std::uint32_t bucket =
        hash_product(a.category, b.category, recipe_.hash_bits, cross_seeds_[index]);
    hashed_.push_back({bucket, a.number * b.number});
    is_sorted_ = false;
    if (needs_name(bucket))
      out_.names.add(bucket, {name_product(recipe_, index, a.category, b.category)});
  }

  // Fixed after construction.
  const RowConverter& converter_;
  const Recipe& recipe_ = converter_.recipe_;
  const ConversionOptions& options_ = converter_.options_;
  const FeatureLayout& layout_ = converter_.layout_;
  const float max_common_idf_ = compute_idf(recipe_, kMinCommonFrequency);
  const TableChunk& chunk_;
  const TableFile& file_ = *chunk_.file;
  const FeatureNames* names_;
  // Fixed after bind_columns().
  std::vector<BoundColumn> columns_;
  std::vector<BoundColumn*> categorical_;
  std::size_t label_field_ = kNoField;
  bool has_weight_ = false;
  std::vector<std::uint32_t> cross_seeds_;
  // The current row.
  RecordCursor records_{chunk_};
  Tokenizer tokenizer_{recipe_.ngrams};
  EntrySorter sorter_{recipe_.hash_bits};
  std::vector<std::uint32_t> indicators_;
  std::vector<std::pair<std::uint32_t, float>> listed_;  ///< Categories and curves, ascending.
  std::vector<HashedEntry> hashed_;
  bool is_sorted_ = true;  ///< True if the buckets in hashed_ are strictly ascending.
  std::vector<HashedEntry> terms_;
  std::vector<CrossFactor> factors_;               ///< Parallel to Recipe::columns.
  std::vector<CalendarFactors> calendar_factors_;  ///< Parallel to Recipe::columns.
  // The chunk so far.
  boost::unordered_flat_map<std::string, KnownLabel, TextHash, std::equal_to<>> labels_;
  std::vector<std::uint64_t> starts_{0};
  std::vector<std::uint32_t> features_;
  std::vector<float> values_;
  ConvertedChunk out_;
  Result<void> status_;
};

std::vector<std::string> choose_categories(const ColumnValues& values) {
  boost::unordered_flat_map<std::string_view, std::uint32_t, TextHash> counts;
  std::string_view rest = values.categories;
  for (const std::uint32_t size : values.category_sizes) {
    ++counts[rest.substr(0, size)];
    rest.remove_prefix(size);
  }
  using Counted = std::pair<std::string_view, std::uint32_t>;
  std::vector<Counted> counted(counts.begin(), counts.end());
  if (counted.size() > kMaxCategories) {
    std::ranges::nth_element(
        counted, counted.begin() + kMaxCategories, [](const Counted& a, const Counted& b) {
          return a.second != b.second ? a.second > b.second : a.first < b.first;
        });
    counted.resize(kMaxCategories);
  }
  std::ranges::sort(counted, {}, &Counted::first);
  std::vector<std::string> categories;
  for (const auto& [value, count] : counted) categories.emplace_back(value);
  return categories;
}

RowConverter::RowConverter(const Recipe& recipe, const ConversionOptions& options)
    : recipe_(recipe),
      options_(options),
      layout_(recipe),
      idf_(tabulate_idf(recipe)),
      min_text_norms_(compute_min_text_norms(recipe)) {
  for (const RecipeColumn& column : recipe.columns) categories_.emplace_back(column.categories);
  for (std::size_t i = 0; i < recipe.classes.size(); ++i)
    class_indices_.emplace(recipe.classes[i], i);
  if (!options.model_features || !recipe.has_column(ColumnKind::kCategorical)) return;
  is_known_.resize(layout_.first_hashed + (std::size_t{1} << recipe.hash_bits));
  for (const auto features : {*options.model_features, std::span(recipe.unweighted_features)}) {
    for (const std::uint32_t feature : features) {
      if (feature < is_known_.size()) is_known_[feature] = true;
    }
  }
}

RowConverter::~RowConverter() = default;

Result<ConvertedChunk> RowConverter::convert(const TableChunk& chunk,
                                             const FeatureNames* names) const {
  return ChunkConversion(*this, chunk, names).run();
}

}  // namespace hogwild::sgd
