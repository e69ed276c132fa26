#include "sgd/model/liblinear.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>

#include "sgd/base/decimal.hpp"
#include "sgd/model/contributions.hpp"

namespace hogwild::sgd {
namespace {

/// Returns true if the Predictor of `model` changes the scores of values that training has not
/// seen.
bool imputes_values(const LinearModel& model) {
  return model.recipe && !model.term_means.empty() && can_impute(*model.recipe);
}

/// Returns what LIBLINEAR lacks to predict like `model`, or nullopt if it lacks nothing.
std::optional<std::string> find_liblinear_obstacle(const LinearModel& model) {
  if (traits(model.loss).liblinear_solver.empty()) {
    return fmt::format("has no {} loss", to_string(model.loss));
  }
  if (model.is_multilabel) return "predicts only one label for each row";
  for (const float label : model.labels) {
    if (label == std::floor(label)) continue;
    return fmt::format("reads only integers as labels, and not {}", format_label(label));
  }

  // The score of a new value depends on the row's other values in these two cases.
  if (!imputes_values(model)) return std::nullopt;
  if (!model.recipe->crosses.empty()) return "cannot score a new or missing value in a cross";
  for (const Column& column : model.recipe->columns) {
    if (averages_unseen_categories(column) && column.find_hashed_role()) {
      return "cannot tell a new category from one that the model stores as a hash";
    }
  }
  return std::nullopt;
}

/// Amounts to add to the weights of a model, with one amount per output.
struct WeightShifts {
  std::map<std::uint32_t, std::vector<double>> features;  ///< By zero-based id.
  std::vector<double> intercept;
};

/// Adds to `shifts` what makes a plain sum of weights equal to the result of ModelTerms::impute().
/// REQUIRES: imputes_values(), and find_liblinear_obstacle() finds nothing.
void shift_for_unseen_values(const LinearModel& model, WeightShifts& shifts) {
  const FeatureIndex index = FeatureIndex::from_features(model.feature);
  const ModelTerms terms(model, index);
  const TermLayout& layout = terms.layout();
  const auto add_mean = [&](std::size_t slot, double sign, std::vector<double>& amounts) {
    amounts.resize(model.output_count());
    for (std::size_t c = 0; c < amounts.size(); ++c) {
      amounts[c] += sign * terms.decomposition().mean(slot, c);
    }
  };

  for (std::size_t i = 0; i < model.recipe->columns.size(); ++i) {
    const Column& column = model.recipe->columns[i];
    const ColumnFeatures& first = layout.features().columns[i];

    // A new category scores like the average one. With that average moved from the known
    // categories to the intercept, the weight 0 gives this score.
    if (averages_unseen_categories(column)) {
      if (!column.is_sparse()) add_mean(layout.first_slot(i), 1.0, shifts.intercept);
      const std::uint32_t end = first.listed + column.count_features().listed;
      for (std::uint32_t id = first.listed; id < end; ++id) {
        if (!terms.is_known(id)) continue;
        std::vector<double>& amounts = shifts.features[id];
        add_mean(layout.first_slot(i), -1.0, amounts);

        // In a sparse column, the lowered indicator takes the place of the intercept. Its own score
        // is no part of the average.
        for (std::size_t c = 0; column.is_sparse() && c < amounts.size(); ++c) {
          amounts[c] -= terms.find_weight(first.listed, c);
        }
      }
    }

    // If training had no missing date, such a date has the average hour, weekday and month.
    for (std::uint32_t id = first.missing; id < first.missing + column.count_features().missing;
         ++id) {
      if (terms.is_known(id)) continue;
      for (std::size_t lane = 1; lane < layout.count_lanes(i); ++lane) {
        add_mean(layout.first_slot(i) + lane, 1.0, shifts.features[id]);
      }
    }
  }
}

/// Returns the shifts with which a score above 0, or the highest score, gives the label of `model`.
WeightShifts find_weight_shifts(const LinearModel& model) {
  WeightShifts shifts;
  if (model.threshold) shifts.intercept = {-std::log(*model.threshold / (1 - *model.threshold))};
  if (imputes_values(model)) shift_for_unseen_values(model, shifts);
  return shifts;
}

/// Adds `amounts` to `weights`. An empty vector stands for zeros.
void add_amounts(std::span<const double> amounts, std::vector<double>& weights) {
  weights.resize(std::max(weights.size(), amounts.size()));
  for (std::size_t c = 0; c < amounts.size(); ++c) weights[c] += amounts[c];
}

std::string format_liblinear_header(const LinearModel& model, std::size_t feature_count,
                                    bool has_intercept) {
  std::string labels = model.is_regression() ? "" : "\nlabel";
  for (const float label : model.labels) labels += ' ' + format_label(label);
  // LIBLINEAR writes nr_class 2 for regression models.
  return fmt::format("solver_type {}\nnr_class {}{}\nnr_feature {}\nbias {}\nw\n",
                     traits(model.loss).liblinear_solver,
                     std::max<std::size_t>(model.labels.size(), 2), labels, feature_count,
                     has_intercept ? 1 : -1);
}

void append_weight_line(std::span<const double> weights, std::string& text) {
  for (std::size_t c = 0; c < weights.size(); ++c) {
    append_number(weights[c], text);
    text += c + 1 < weights.size() ? ' ' : '\n';
  }
}

}  // namespace

WriteResult write_liblinear(const LinearModel& model, const ByteSink& write) {
  constexpr std::size_t kMaxNumbers = std::size_t{1} << 28U;
  constexpr std::size_t kFlushBytes = std::size_t{1} << 20U;

  if (const auto obstacle = find_liblinear_obstacle(model)) {
    return std::unexpected(
        fmt::format("LIBLINEAR {}; export a weight table (.csv) instead", *obstacle));
  }
  const std::size_t outputs = model.output_count();
  if (model.feature_count > kMaxNumbers / outputs) {
    return std::unexpected(fmt::format(
        "the model is too large for LIBLINEAR's text format: feature ids up to {}{} need more than "
        "{} weights, including zeros; export a weight table (.csv) instead",
        model.feature_count, outputs > 1 ? fmt::format(" and {} labels", outputs) : "",
        kMaxNumbers));
  }

  const WeightShifts shifts = find_weight_shifts(model);
  std::vector<double> intercept = model.intercept;
  add_amounts(shifts.intercept, intercept);
  const std::uint32_t shifted_ids =
      shifts.features.empty() ? 0 : shifts.features.rbegin()->first + 1;
  const std::uint32_t feature_count = std::max(model.feature_count, shifted_ids);

  // The format has a line for every feature id, whereas the model stores only nonzero weights.
  std::string zeros;
  append_weight_line(std::vector<double>(outputs), zeros);
  std::string text = format_liblinear_header(model, feature_count, !intercept.empty());
  std::vector<double> weights;
  std::size_t row = 0;  // The next of the model's features.
  for (std::uint32_t id = 0; id < feature_count; ++id) {
    weights.clear();
    if (row < model.feature.size() && model.feature[row] == id) {
      weights.resize(outputs);
      model.row(row).for_each(
          [&](std::size_t position, std::size_t c) { weights[c] += model.weight[position]; });
      ++row;
    }
    if (const auto shift = shifts.features.find(id); shift != shifts.features.end()) {
      add_amounts(shift->second, weights);
    }

    if (weights.empty()) {
      text += zeros;
    } else {
      append_weight_line(weights, text);
    }

    if (text.size() < kFlushBytes) continue;
    if (auto written = write(text); !written) return written;
    text.clear();
  }

  append_weight_line(intercept, text);
  return write(text);
}

}  // namespace hogwild::sgd
