#include "sgd/model/explanation/weight_table.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/input/table/csv/csv_reader.hpp"
#include "sgd/input/table/features/feature_names.hpp"
#include "sgd/model/explanation/effect_matrix.hpp"
#include "sgd/model/term_layout.hpp"

namespace hogwild::sgd {
namespace {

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

}  // namespace

std::string to_weights_csv(const LinearModel& model, const FeatureInfo& info, unsigned threads) {
  return WeightsCsvFormatter(model, info, threads).run();
}

std::size_t count_unnamed_features(const LinearModel& model) {
  if (!model.recipe) return 0;
  const std::uint32_t first_hashed = FeatureLayout(*model.recipe).first_hashed;
  return static_cast<std::size_t>(model.feature.end() -
                                  std::ranges::lower_bound(model.feature, first_hashed));
}

}  // namespace hogwild::sgd
