#include "sgd/learn/rule/class_weight.hpp"

#include <algorithm>
#include <cassert>
#include <optional>
#include <set>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kBalanced = "balanced";

/// Returns the class weight 1/(classes·share) for a class with this `share` of the `rows`. An empty
/// class counts as one row, and the result is limited so that it fits a float.
float balanced_weight(std::uint64_t rows, std::uint64_t classes, double share) {
  if (share <= 0.0) share = 1.0 / static_cast<double>(rows);
  return static_cast<float>(std::min(1.0 / (static_cast<double>(classes) * share), 1e30));
}

/// Parses one LABEL=WEIGHT, or returns nullopt if it is invalid. A numeric label gets its canonical
/// spelling, so that `1.0` and `1` name the same class.
std::optional<std::pair<std::string, float>> parse_class_weight_item(std::string_view item) {
  const std::size_t equals = item.rfind('=');
  if (equals == std::string_view::npos || equals == 0) return std::nullopt;

  const float class_weight = parse_number<float>(item.substr(equals + 1)).value_or(0);
  const bool is_in_range = class_weight > 0 && class_weight <= ClassWeightSetting::kMaxWeight;
  if (!is_in_range) return std::nullopt;

  std::string label(item.substr(0, equals));
  if (const auto number = parse_numeric_class(label)) label = format_label(*number);
  return std::pair(std::move(label), class_weight);
}

/// Lists the first few `labels` for an error message.
std::string list_weightable_labels(const LabelEncoding& labels,
                                   std::span<const std::string> names) {
  constexpr std::size_t kMaxListedLabels = 8;
  std::string text;
  for (std::size_t i = 0; i < std::min(kMaxListedLabels, labels.labels.size()); ++i) {
    text += (i > 0 ? ", " : "") + format_label(labels.labels[i], names);
  }
  return text + (labels.labels.size() > kMaxListedLabels ? ", …" : "");
}

}  // namespace

std::string ClassWeightSetting::to_string() const {
  if (is_balanced) return std::string(kBalanced);
  std::string text;
  for (const auto& [label, class_weight] : by_label) {
    if (!text.empty()) text += ',';
    text += label;
    text += '=';
    text += format_label(class_weight);
  }
  return text;
}

std::expected<void, std::string> ClassWeightSetting::add(std::string_view text) {
  const bool mixes_both_forms = text == kBalanced ? !by_label.empty() : is_balanced;
  if (mixes_both_forms) {
    return std::unexpected("balanced cannot be combined with LABEL=WEIGHT; use only one of them");
  }
  if (text == kBalanced) {
    is_balanced = true;
    return {};
  }

  // Collect the items separately, so that an error leaves this setting unchanged.
  decltype(by_label) added;
  bool has_more = true;
  while (has_more) {
    has_more = text.contains(',');
    const auto item = parse_class_weight_item(take_until(text, ','));
    if (!item) {
      return std::unexpected(
          "expected balanced, or LABEL=WEIGHT such as -1=1,1=5 or yes=5; each weight must be "
          "greater than 0 and at most 1e6");
    }

    const auto& [label, class_weight] = *item;
    if (by_label.contains(label) || added.contains(label)) {
      return std::unexpected("label " + label + " has more than one weight; list each label once");
    }
    added.emplace(label, class_weight);
  }

  by_label.merge(added);
  return {};
}

std::expected<ClassWeightSetting, std::string> ClassWeightSetting::parse(std::string_view text) {
  ClassWeightSetting setting;
  if (text.empty()) return setting;
  if (auto added = setting.add(text); !added) return std::unexpected(std::move(added.error()));
  return setting;
}

ClassWeightSetting ClassWeightSetting::with_numeric_labels(
    std::span<const std::string> names) const {
  if (names.empty()) return *this;
  ClassWeightSetting numbered{.is_balanced = is_balanced};
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (by_label.contains(names[i])) {
      numbered.by_label[std::to_string(i + 1)] = by_label.at(names[i]);
    }
  }
  return numbered;
}

std::expected<void, std::string> validate_class_weights(const ClassWeightSetting& setting,
                                                        const LabelEncoding& labels,
                                                        std::span<const std::string> names) {
  if (setting.by_label.empty()) return {};

  std::set<std::string, KeyLess> known;
  for (const float label : labels.labels) known.insert(format_label(label, names));
  for (const auto& [label, class_weight] : setting.by_label) {
    if (!known.contains(label)) {
      return std::unexpected("--class-weight refers to label " + label +
                             ", which is not in the training data; expected one of " +
                             list_weightable_labels(labels, names));
    }
  }
  return {};
}

// Returns the factors of the loss for the positive and the negative rows of each output (score) of
// the model, or nothing if the user has set none. positive_shares[c] is the fraction of the rows
// that are positive for output c.
std::vector<ClassWeight> compute_class_weights(const ClassWeightSetting& setting,
                                               const LabelEncoding& labels,
                                               std::span<const double> positive_shares,
                                               std::uint64_t rows,
                                               std::span<const std::string> names) {
  if (setting.empty()) return {};
  assert(positive_shares.size() == labels.output_count());
  const auto find_given_weight = [&](float label) {
    const auto found = setting.by_label.find(format_label(label, names));
    return found == setting.by_label.end() ? 1.0F : found->second;
  };

  // A binary output weights both its positive and its negative rows. Among several classes, a row
  // gets only the class weight of the one output for which it is positive.
  const bool has_binary_outputs = labels.is_binary() || labels.is_multilabel;
  const std::size_t classes = has_binary_outputs ? 2 : labels.labels.size();
  std::vector<ClassWeight> class_weights(labels.output_count());
  for (std::size_t c = 0; c < class_weights.size(); ++c) {
    ClassWeight& class_weight = class_weights[c];
    if (setting.is_balanced) {
      class_weight.positive = balanced_weight(rows, classes, positive_shares[c]);
      if (has_binary_outputs) {
        class_weight.negative = balanced_weight(rows, classes, 1.0 - positive_shares[c]);
      }
    } else if (labels.is_binary()) {
      class_weight = {.positive = find_given_weight(labels.positive()),
                      .negative = find_given_weight(labels.negative())};
    } else {
      class_weight.positive = find_given_weight(labels.labels[c]);
    }
  }
  return class_weights;
}

}  // namespace hogwild::sgd
