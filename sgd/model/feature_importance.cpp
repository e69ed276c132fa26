#include "sgd/model/feature_importance.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/container/small_vector.hpp>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/input/table/csv/csv_reader.hpp"
#include "sgd/input/table/features/feature_names.hpp"
#include "sgd/model/term_layout.hpp"

namespace hogwild::sgd {
namespace {

/// These limits make the table fit on one screen.
constexpr std::size_t kMaxListedFeatures = 20;
constexpr std::size_t kMaxFeaturesPerLabel = 10;
constexpr std::size_t kMinFeaturesPerLabel = 3;
/// Bounds the size of a report, which lists the words of each label.
constexpr std::size_t kMaxLabelsWithWords = 1000;

/// Returns `name` with control characters replaced by spaces, and an empty category marked.
std::string to_display_name(std::string_view name) {
  std::string text(name);
  if (name.ends_with('=')) text += "(empty)";
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, ' ');
  return text;
}

/// Returns the name of label index `label`. Regression has the two labels "more" and "less".
std::string output_name(const LinearModel& model, std::size_t label, const FeatureInfo& info) {
  if (model.is_regression()) return label == 0 ? "more" : "less";
  return format_label(model.labels[label], info.classes);
}

/// One number per output. A model with few outputs needs no allocation.
using OutputRow = boost::container::small_vector<double, 8>;

/// Returns the weights of model.feature[i], zeros included.
OutputRow expand_weights(const LinearModel& model, std::size_t i) {
  OutputRow weights(model.output_count(), boost::container::default_init);
  model.expand_row(i, {weights.data(), weights.size()});
  return weights;
}

/// Computes the effect (weight times spread) of each named feature on each output, one feature at a
/// time. A category's weight is taken relative to the mean of its column; otherwise all categories
/// could favour one label.
class EffectMatrix {
 public:
  /// `model` and `info` must outlive this object.
  EffectMatrix(const LinearModel& model, const FeatureInfo& info) : model_(model), info_(info) {
    if (info.spread.empty()) return;

    if (!model.term_means.empty()) find_effects_of_pairs();
    average_categories();
    spreads_ = cap_word_spreads();
  }

  /// Returns false if the spread of feature `i` is unknown, or if it is a part of a curve, which
  /// alone says nothing about the direction of its column.
  [[nodiscard]] bool has_effect(std::size_t i) const {
    const FeatureRole role = info_.features[i].role;
    return !info_.spread.empty() && role != FeatureRole::kTrend && role != FeatureRole::kCurve;
  }

  /// Returns the numeric or date column whose standardized value is feature `i`, or null.
  [[nodiscard]] const Column* find_number_column(std::size_t i) const {
    const auto& [name, role, term] = info_.features[i];
    const bool is_number = role == FeatureRole::kValue || role == FeatureRole::kTrend;
    return is_number ? &recipe_->columns[*term] : nullptr;
  }

  /// Returns the effects of feature `i`, one per output.
  [[nodiscard]] OutputRow row(std::size_t i) const {
    OutputRow effects = has_effect(i) ? add_effects_of_pairs(i) : OutputRow(outputs_, 0.0);
    if (!has_effect(i)) return effects;

    if (info_.features[i].role == FeatureRole::kCategory) {
      const std::vector<double>& means = category_means_.at(info_.features[i].term);
      for (std::size_t c = 0; c < outputs_; ++c) effects[c] -= means[c];
    }
    const double spread = spreads_[i];
    for (double& effect : effects) effect *= spread;
    return effects;
  }

  /// Returns the name of feature `i`. A number gets a prefix such as "higher" if it `is_rising`.
  [[nodiscard]] std::string name(std::size_t i, bool is_rising) const {
    const Column* const column = find_number_column(i);
    const std::string name = to_display_name(info_.features[i].name);
    return column == nullptr ? name : fmt::format("{} {}", column->name_direction(is_rising), name);
  }

 private:
  /// Returns the weights of feature `i` plus its average effects in the crosses of two columns
  /// (pairs). For example, if all features of city × plan with city=Rome raise the score, that
  /// common part is added to the effect of city=Rome, whose weight alone may even have the wrong
  /// sign.
  [[nodiscard]] OutputRow add_effects_of_pairs(std::size_t i) const {
    OutputRow effects = expand_weights(model_, i);
    const auto [first, last] = pair_slots_.equal_range(i);
    for (auto pair = first; pair != last; ++pair) {
      const double* const means = &model_.term_means[pair->second * outputs_];
      for (std::size_t c = 0; c < outputs_; ++c) effects[c] += means[c];
    }
    return effects;
  }

  /// Sets `pair_slots_` for each number and category.
  void find_effects_of_pairs() {
    const TermLayout layout(*recipe_);
    for (std::size_t i = 0; i < info_.features.size(); ++i) {
      // The ids ascend, and from `first_cell` on, all belong to crosses or are hashed.
      if (model_.feature[i] >= layout.features().first_cell) break;

      // `position` says which category of `column` the feature indicates. `lane` is the part of a
      // date, such as its weekday, and is 0 for other columns.
      const auto [kind, lane, column, position] = layout.locate(model_.feature[i]);
      if (kind != FeatureOrigin::Kind::kNumber && kind != FeatureOrigin::Kind::kIndicator) continue;

      // Find the pairs that have this column as one of their two sides.
      for (const CrossTable& table : layout.tables()) {
        if (!table.is_pair()) continue;
        for (const TableSide& side : table.sides) {
          const bool is_own_side = side.column() == column && side.lane == lane;
          // The bins of a number correspond to no single feature of its column.
          if (!is_own_side || side.factor->has_points()) continue;

          // Training has stored the average effect of each category (level) of the side in a row of
          // `term_means`. A plain number has a single level, whose effect is its slope.
          const SideLevel level = side.find_level({.position = static_cast<double>(position)});
          pair_slots_.emplace(i, side.level_slot(level.index));
        }
      }
    }
  }

  /// Sets `category_means_` to the mean effect of each column's categories, Σ frequency·effect.
  void average_categories() {
    std::map<std::optional<std::uint32_t>, double> total_frequencies;
    for (std::size_t i = 0; i < info_.features.size(); ++i) {
      const auto& [name, role, term] = info_.features[i];
      if (role != FeatureRole::kCategory) continue;

      const OutputRow effects = add_effects_of_pairs(i);
      std::vector<double>& sums = category_means_[term];
      sums.resize(outputs_);
      for (std::size_t c = 0; c < outputs_; ++c) sums[c] += info_.frequency[i] * effects[c];
      total_frequencies[term] += info_.frequency[i];
    }

    // The frequencies add up to less than 1 if some categories have no weight, and count as 0.
    for (auto& [term, sums] : category_means_) {
      const double divisor = std::max(1.0, total_frequencies[term]);
      for (double& sum : sums) sum /= divisor;
    }
  }

  /// Returns the spread of each feature. A word's spread is capped at the spread of the 200th most
  /// frequent word in its column. A word such as "the" changes many scores slightly, but readers
  /// want to see the most informative words.
  [[nodiscard]] std::vector<double> cap_word_spreads() const {
    constexpr std::size_t kCappedWords = 200;
    std::vector<double> spreads = info_.spread;

    // Group the spreads of the words by their text column.
    std::map<std::optional<std::uint32_t>, std::vector<double*>> words;
    for (std::size_t i = 0; i < info_.features.size(); ++i) {
      const auto& [name, role, term] = info_.features[i];
      if (role == FeatureRole::kWord && !name.empty()) words[term].push_back(spreads.data() + i);
    }

    for (auto& [column, word_spreads] : words) {
      // In a small vocabulary, cap only the most frequent twentieth.
      const std::size_t capped = std::min(kCappedWords, word_spreads.size() / 20);
      std::ranges::nth_element(word_spreads,
                               word_spreads.begin() + static_cast<std::ptrdiff_t>(capped),
                               [](const double* a, const double* b) { return *a > *b; });
      const double cap = *word_spreads[capped];
      for (std::size_t i = 0; i < capped; ++i) *word_spreads[i] = cap;
    }
    return spreads;
  }

  const LinearModel& model_;
  const FeatureInfo& info_;
  const Recipe* recipe_ = model_.recipe.get();
  std::size_t outputs_ = model_.output_count();
  /// Maps a feature to the rows of LinearModel::term_means that hold its effects in pairs.
  std::multimap<std::size_t, std::size_t> pair_slots_;
  /// For each categorical column, one mean effect per output.
  std::map<std::optional<std::uint32_t>, std::vector<double>> category_means_;
  std::vector<double> spreads_;  ///< The result of cap_word_spreads().
};

/// Returns the sum that `line` describes, for each output of `model`.
OutputRow compute_scores(const LinearModel& model, const ScoreLine& line) {
  OutputRow scores(model.output_count(), 0.0);
  for (const auto [feature, value] : line.parts) {
    const auto found = std::ranges::equal_range(model.feature, feature);
    if (found.empty()) continue;
    const auto row = static_cast<std::size_t>(found.begin() - model.feature.begin());
    model.row(row).for_each(
        [&](std::size_t position, std::size_t c) { scores[c] += value * model.weight[position]; });
  }
  return scores;
}

/// Returns the number of lists of features. A regression has two: features that raise the
/// prediction, and features that lower it.
std::size_t count_effect_labels(const LinearModel& model) {
  return model.is_regression() ? 2 : model.labels.size();
}

/// Returns the `per_label` features with the largest effects on each of the first `labels` labels,
/// only of `role` if that is set.
std::vector<FeatureImportance> list_largest_effects(const LinearModel& model,
                                                    const FeatureInfo& info, std::size_t labels,
                                                    std::size_t per_label,
                                                    std::optional<FeatureRole> role) {
  const std::size_t outputs = model.output_count();
  const EffectMatrix all(model, info);

  // Each label keeps its best features so far. Negating their effects sorts the largest first.
  using Candidate = std::tuple<double, std::size_t, bool>;  // −effect, feature, is rising
  std::vector<std::vector<Candidate>> best(labels);
  for (std::size_t i = 0; i < info.features.size(); ++i) {
    if (role && info.features[i].role != role) continue;
    if (info.features[i].role == FeatureRole::kDimension || info.features[i].name.empty()) continue;

    // A low number can favour a class too. With a single output, that would only repeat the high
    // number in the list of the other label.
    const bool counts_both_ways = outputs > 1 && all.find_number_column(i) != nullptr;
    const auto row = all.row(i);
    for (std::size_t label = 0; label < labels; ++label) {
      // With a single output, negative effects favour the second label.
      const double signed_effect = label < outputs ? row[label] : -row[0];
      const double effect = counts_both_ways ? std::abs(signed_effect) : signed_effect;
      std::vector<Candidate>& kept = best[label];
      const double effect_to_beat = kept.size() < per_label ? 0.0 : -std::get<0>(kept.back());
      if (!(effect > effect_to_beat)) continue;

      const Candidate candidate{-effect, i, signed_effect > 0.0};
      kept.insert(std::ranges::upper_bound(kept, candidate), candidate);
      if (kept.size() > per_label) kept.pop_back();
    }
  }

  std::vector<FeatureImportance> effects;
  for (std::size_t label = 0; label < labels; ++label) {
    for (const auto& [negated_effect, i, is_rising] : best[label]) {
      effects.push_back({.name = all.name(i, is_rising),
                         .label = output_name(model, label, info),
                         .effect = -negated_effect});
    }
  }
  return effects;
}

/// One call of to_weights_csv().
class WeightsCsvFormatter {
 public:
  WeightsCsvFormatter(const LinearModel& model, const FeatureInfo& info, unsigned threads)
      : model_(model), info_(info), threads_(threads), label_fields_(outputs_) {
    if (!is_named_ && outputs_ == 1) return;
    for (std::size_t c = 0; c < outputs_; ++c) {
      label_fields_[c] = ',';
      append_field(escape_formula(output_name(model, c, info)), label_fields_[c]);
    }
  }

  std::string run() && {
    // Reserve the whole buffer up front, because growing it would double the memory use.
    out_.reserve(estimate_bytes());

    out_ += header();
    append_intercept();
    if (!is_named_) {
      append_features_by_id();
      return std::move(out_);
    }

    append_features_by_effect();
    if (model_.recipe) {
      append_unweighted_numbers();
      append_derived_scores();
    }
    return std::move(out_);
  }

 private:
  /// A feature, an intercept or a derived score. It gets one line per output.
  struct Entry {
    std::optional<std::uint32_t> id{};  ///< One-based. Unset for a derived score.
    OutputRow weights{};
    std::string_view name{};
    OutputRow effects{};                  ///< Empty if unknown.
    std::optional<FeatureScale> scale{};  ///< Set if the feature is a standardized number.
  };

  /// Returns a generous estimate of the size of the text. Untouched pages cost no memory.
  [[nodiscard]] std::size_t estimate_bytes() const {
    const std::size_t number_bytes = is_named_ ? 72 : 36;  // For one line.
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < model_.feature.size(); ++i) {
      // Quoting can double the length of a name.
      const std::size_t name_bytes = is_named_ ? 2 * info_.features[i].name.size() : 0;
      model_.row(i).for_each([&](std::size_t position, std::size_t c) {
        const bool has_line = model_.weight[position] != 0.0;
        if (has_line) bytes += number_bytes + name_bytes + label_fields_[c].size();
      });
    }
    return bytes;
  }

  [[nodiscard]] const char* header() const {
    if (is_named_) return "id,weight,name,label,effect,mean,deviation\n";
    return outputs_ == 1 ? "id,weight\n" : "id,weight,label\n";
  }

  /// Appends the lines of `entry` to `text`. Only number columns and derived scores list weights of
  /// 0.
  void format_entry(const Entry& entry, std::string& text) const {
    const bool omits_zeros = entry.id && !entry.scale;
    for (std::size_t c = 0; c < outputs_; ++c) {
      if (omits_zeros && entry.weights[c] == 0.0) continue;

      if (entry.id) append_number(*entry.id, text);
      text += ',';
      append_number(entry.weights[c], text);
      if (is_named_) {
        append_named_fields(entry, c, text);
      } else {
        text += label_fields_[c];
      }
      text += '\n';
    }
  }

  /// Appends `,name,label,effect,mean,deviation`. Unknown fields stay empty.
  void append_named_fields(const Entry& entry, std::size_t output, std::string& text) const {
    text += ',';
    append_field(escape_formula(entry.name), text);
    text += label_fields_[output];
    text += ',';
    if (!entry.effects.empty()) append_number(entry.effects[output], text);
    text += ',';
    if (entry.scale) append_number(entry.scale->mean, text);
    text += ',';
    if (entry.scale) append_number(entry.scale->divisor, text);
  }

  void append(const Entry& entry) { format_entry(entry, out_); }

  /// Appends make_entry(i) for each i in [0, count). All threads format the lines.
  void append_entries(std::size_t count, const std::function<Entry(std::size_t)>& make_entry) {
    constexpr std::size_t kLinesPerTask = 4096;
    const auto append_range = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
      std::string text;
      for (std::size_t i = first; i < last; ++i) format_entry(make_entry(i), text);
      if (turn.wait()) out_ += text;
      return Result<void>();
    };
    const std::size_t lines_per_entry = 1 + model_.weight.size() / (model_.feature.size() + 1);
    parallel_for_ranges_ordered(count, 1 + kLinesPerTask / lines_per_entry, threads_, append_range)
        .value();
  }

  /// Appends the intercept that goes with indicators of 0 and 1, also in sparse columns.
  void append_intercept() {
    ScoreLine lowering;
    if (model_.recipe && is_named_) {
      for (const std::uint32_t feature : list_presence_features(*model_.recipe)) {
        lowering.parts.push_back({feature, -1.0});
      }
    }

    OutputRow intercept = compute_scores(model_, lowering);
    for (std::size_t c = 0; c < model_.intercept.size(); ++c) intercept[c] += model_.intercept[c];
    append({.id = 0, .weights = intercept});
  }

  void append_features_by_id() {
    append_entries(model_.feature.size(), [&](std::size_t i) {
      return Entry{.id = model_.feature[i] + 1, .weights = expand_weights(model_, i)};
    });
  }

  /// Appends the features in descending order of their largest effect. Leaves out the basis
  /// functions of curves, for which append_derived_scores() lists the scores at the knots.
  void append_features_by_effect() {
    const EffectMatrix effects(model_, info_);
    std::vector<std::pair<double, std::size_t>> order;
    order.reserve(model_.feature.size());
    for (std::size_t i = 0; i < model_.feature.size(); ++i) {
      if (info_.features[i].role == FeatureRole::kCurve) continue;
      double largest = 0.0;
      for (const double effect : effects.row(i)) largest = std::max(largest, std::abs(effect));
      order.emplace_back(-largest, i);
    }
    std::ranges::stable_sort(order, [](const auto& a, const auto& b) { return a.first < b.first; });

    append_entries(order.size(), [&](std::size_t rank) {
      const std::size_t i = order[rank].second;
      return Entry{.id = model_.feature[i] + 1,
                   .weights = expand_weights(model_, i),
                   .name = info_.features[i].name,
                   .effects = effects.has_effect(i) ? effects.row(i) : OutputRow(),
                   .scale = find_feature_scale(i, effects)};
    });
  }

  /// Returns how the model's feature number `i` is standardized, if it is.
  [[nodiscard]] std::optional<FeatureScale> find_feature_scale(std::size_t i,
                                                               const EffectMatrix& effects) const {
    if (const Column* number = effects.find_number_column(i)) {
      return number->scale()->to_feature_scale();
    }
    if (info_.features[i].role != FeatureRole::kDimension) return std::nullopt;

    const std::uint32_t column = *info_.features[i].term;
    const std::uint32_t first = FeatureLayout(*model_.recipe).columns[column].listed;
    return model_.recipe->columns[column].find_dimension_scale(model_.feature[i] - first);
  }

  /// Appends the number columns without a weight. Crosses and curves need their mean and deviation.
  void append_unweighted_numbers() {
    const OutputRow zeros(outputs_, 0.0);
    const std::vector<const Column*> numbers = list_number_columns(model_.recipe);
    for (std::uint32_t feature = 0; feature < numbers.size(); ++feature) {
      if (std::ranges::binary_search(model_.feature, feature)) continue;
      append({.id = feature + 1,
              .weights = zeros,
              .name = numbers[feature]->name,
              .effects = info_.spread.empty() ? OutputRow() : zeros,
              .scale = numbers[feature]->scale()->to_feature_scale()});
    }
  }

  /// Appends the scores that belong to no single feature, such as the score of an unseen category.
  void append_derived_scores() {
    if (model_.max_rate) {
      append({.weights = {std::log(*model_.max_rate)}, .name = "(max score)"});
    }

    const TermLayout layout(*model_.recipe);
    for (std::size_t i = 0; i < model_.recipe->columns.size(); ++i) {
      const Column& column = model_.recipe->columns[i];
      if (!model_.term_means.empty() && averages_unseen_categories(column)) {
        // The mean of a sparse column includes its lowered indicator, unlike the other lines.
        const double lowering = column.is_sparse() ? 1.0 : 0.0;
        OutputRow scores =
            compute_scores(model_, {.parts = {{layout.features().columns[i].listed, lowering}}});
        for (std::size_t c = 0; c < outputs_; ++c) {
          scores[c] += model_.term_means[layout.first_slot(i) * outputs_ + c];
        }
        const std::string name = column.name + "@unseen";
        append({.weights = scores, .name = name});
      }

      // A placeholder does not count as a number, so it needs a line even if it has no weight.
      for (std::uint32_t k = 1; k < column.count_features().missing; ++k) {
        const std::uint32_t feature = layout.features().columns[i].missing + k;
        if (std::ranges::binary_search(model_.feature, feature)) continue;
        const double value = column.scale()->placeholders[k - 1];
        const std::string name = column.name + '=' + column.format_exactly(value);
        append({.weights = OutputRow(outputs_, 0.0), .name = name});
      }

      for (const ScoreLine& line : column.list_score_lines(layout.features().columns[i])) {
        const std::string name = column.name + line.suffix;
        append({.weights = compute_scores(model_, line), .name = name});
      }
    }
  }

  const LinearModel& model_;
  const FeatureInfo& info_;
  const unsigned threads_;
  const std::size_t outputs_ = model_.output_count();
  const bool is_named_ = !info_.features.empty();
  /// For each output, ",LABEL", or "" if the table has no such column.
  std::vector<std::string> label_fields_;
  std::string out_;
};

/// Returns the line above the features that favour `label`, or above the columns if it is empty.
std::string format_importance_heading(const std::string& label, bool is_regression) {
  if (label.empty()) return "what matters most:\n";

  std::string outcome = '"' + label + '"';
  if (is_regression) outcome = label == "more" ? "a higher value" : "a lower value";
  return "what predicts " + outcome + " (weight times spread):\n";
}

}  // namespace

FeatureInfo make_feature_info(const LinearModel& model, const HashedNames& names) {
  if (!model.recipe) return {.classes = model.class_names};
  return {.features = describe_features(*model.recipe, model.feature, names),
          .classes = model.recipe->classes};
}

std::string to_weights_csv(const LinearModel& model, const FeatureInfo& info, unsigned threads) {
  return WeightsCsvFormatter(model, info, threads).run();
}

std::size_t count_unnamed_features(const LinearModel& model) {
  if (!model.recipe) return 0;
  const std::uint32_t first_hashed = FeatureLayout(*model.recipe).first_hashed;
  return static_cast<std::size_t>(model.feature.end() -
                                  std::ranges::lower_bound(model.feature, first_hashed));
}

std::vector<FeatureImportance> rank_features(const LinearModel& model, const FeatureInfo& info) {
  constexpr std::size_t kMaxListedShares = 10;
  constexpr double kMinListedShare = 0.005;

  // In a very wide table, the measured columns have only a small part of the total.
  double measured = 0.0;
  for (const ColumnShare& column : model.column_shares) measured += column.share;

  std::vector<FeatureImportance> effects;
  for (const ColumnShare& column : model.column_shares) {
    if (effects.size() == kMaxListedShares || column.share < kMinListedShare * measured) break;
    effects.push_back({.name = to_display_name(column.name), .effect = column.share});
  }

  const std::size_t labels = count_effect_labels(model);
  const std::size_t per_label =
      std::clamp(kMaxListedFeatures / labels, kMinFeaturesPerLabel, kMaxFeaturesPerLabel);
  const std::size_t listed_labels =
      std::min(labels, (kMaxListedFeatures + per_label - 1) / per_label);
  std::ranges::move(list_largest_effects(model, info, listed_labels, per_label, std::nullopt),
                    std::back_inserter(effects));
  return effects;
}

std::vector<FeatureImportance> rank_words(const LinearModel& model, const FeatureInfo& info) {
  if (std::ranges::count(info.features, FeatureRole::kWord, &FeatureDescription::role) == 0) {
    return {};
  }
  const std::size_t labels = std::min(count_effect_labels(model), kMaxLabelsWithWords);
  return list_largest_effects(model, info, labels, kMaxFeaturesPerLabel, FeatureRole::kWord);
}

std::string shorten_name(std::string_view name) {
  constexpr int kMaxCharacters = 100;
  const std::string start = fmt::format("{:.{}}", name, kMaxCharacters);
  return start.size() < name.size() ? start + "…" : start;
}

std::string format_feature_importance(std::span<const FeatureImportance> effects,
                                      bool is_regression) {
  const auto is_large = [](const FeatureImportance& effect) { return effect.effect >= 1000.0; };
  const int decimals = std::ranges::any_of(effects, is_large) ? 0 : 4;

  std::string text;
  const std::string* label = nullptr;
  for (const FeatureImportance& effect : effects) {
    if (label == nullptr || effect.label != *label) {
      label = &effect.label;
      text += format_importance_heading(*label, is_regression);
    }

    // An entry without a label is a whole column, whose effect is its share.
    const std::string name = shorten_name(effect.name);
    text += label->empty() ? fmt::format("{:7.0f} %  {}\n", 100.0 * effect.effect, name)
                           : fmt::format("{:9.{}f}  {}\n", effect.effect, decimals, name);
  }
  return text.empty() ? text
                      : text + "each effect assumes that the other columns and words stay fixed\n";
}

}  // namespace hogwild::sgd
