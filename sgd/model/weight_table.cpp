#include "sgd/model/weight_table.hpp"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>

#include "sgd/data/csv.hpp"
#include "sgd/model/main_effects.hpp"

namespace hogwild::sgd {

std::string spoken_for(const LinearModel& model, std::size_t label, const FeatureNotes& notes) {
  if (model.is_numeric()) return label == 0 ? "more" : "less";
  return label_text(model.labels[label], notes.classes);
}

std::string to_weights_csv(const LinearModel& model, const FeatureNotes& notes) {
  const std::size_t columns = model.column_count();
  const bool is_named = !notes.name.empty();
  std::string out = is_named       ? "id,weight,name,label,effect\n"
                    : columns == 1 ? "id,weight\n"
                                   : "id,weight,label\n";
  const auto append_lines = [&](std::size_t id, const double* weight, std::string_view name,
                                const double* effect) {
    for (std::size_t c = 0; c < columns; ++c) {
      if (weight[c] == 0.0) continue;
      out += std::to_string(id) + ',';
      append_number(weight[c], out);
      if (is_named) {
        out += ',';
        append_field(name, out);
      }
      if (is_named || columns > 1) {
        out += ',';
        append_field(spoken_for(model, c, notes), out);
      }
      if (is_named) {
        out += ',';
        if (effect != nullptr) append_number(effect[c], out);
      }
      out += '\n';
    }
  };
  if (!model.intercept.empty()) append_lines(0, model.intercept.data(), {}, nullptr);
  std::vector<std::size_t> order(model.feature.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  const std::vector<double> effects = effects_of(model, notes);
  const auto largest_effect = [&](std::size_t i) {
    double most = 0.0;
    for (std::size_t c = 0; c < columns; ++c)
      most = std::max(most, std::abs(effects[i * columns + c]));
    return most;
  };
  if (is_named) std::ranges::stable_sort(order, std::ranges::greater(), largest_effect);
  for (const std::size_t i : order) {
    append_lines(std::size_t{model.feature[i]} + 1, &model.weight[i * columns],
                 is_named ? notes.name[i] : std::string_view(),
                 is_named ? &effects[i * columns] : nullptr);
  }
  return out;
}

}  // namespace hogwild::sgd
