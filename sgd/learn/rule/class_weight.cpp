#include "sgd/learn/rule/class_weight.hpp"

#include <algorithm>
#include <cassert>
#include <set>

#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kBalanced = "balanced";

float balanced_weight(std::uint64_t rows, std::uint64_t classes, double share) {
  if (share <= 0.0) share = 1.0 / static_cast<double>(rows);
  return static_cast<float>(std::min(1.0 / (static_cast<double>(classes) * share), 1e30));
}

}  // namespace

std::string ClassWeightSetting::to_string() const {
  if (is_balanced) return std::string(kBalanced);
  std::string text;
  for (const auto& [label, weight] : by_label) {
    if (!text.empty()) text += ',';
    text += label;
    text += '=';
    text += format_label(weight);
  }
  return text;
}

std::expected<void, std::string> ClassWeightSetting::add(std::string_view text) {
  decltype(by_label) added;
  if (text == kBalanced ? !by_label.empty() : is_balanced) {
    return std::unexpected("balanced cannot be combined with LABEL=WEIGHT; use only one of them");
  }
  if (text == kBalanced) {
    is_balanced = true;
    return {};
  }
  for (bool has_more = true; has_more;) {
    has_more = text.contains(',');
    const std::string_view item = take_until(text, ',');
    const std::size_t equals = item.rfind('=');
    const float weight = parse_number<float>(item.substr(equals + 1)).value_or(0);
    if (equals == std::string_view::npos || equals == 0 || !(weight > 0 && weight <= kMaxWeight)) {
      return std::unexpected(
          "expected balanced, or LABEL=WEIGHT such as -1=1,1=5 or yes=5 with weights above 0, at "
          "most 1e6");
    }
    std::string label(item.substr(0, equals));
    if (const auto number = parse_numeric_class(label)) label = format_label(*number);
    if (by_label.contains(label) || !added.emplace(label, weight).second) {
      return std::unexpected("label " + label + " has more than one weight; list each label once");
    }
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
  for (const auto& [label, weight] : setting.by_label) {
    if (known.contains(label)) continue;
    std::string text =
        "--class-weight names the label " + label + ", which no training row has; expected one of ";
    constexpr std::size_t kMaxListedLabels = 8;
    for (std::size_t i = 0; i < std::min(kMaxListedLabels, labels.labels.size()); ++i) {
      text += (i > 0 ? ", " : "") + format_label(labels.labels[i], names);
    }
    return std::unexpected(text + (labels.labels.size() > kMaxListedLabels ? ", …" : ""));
  }
  return {};
}

std::vector<ClassWeight> compute_class_weights(const ClassWeightSetting& setting,
                                               const LabelEncoding& labels,
                                               std::span<const double> positive_shares,
                                               std::uint64_t rows,
                                               std::span<const std::string> names) {
  if (setting.empty()) return {};
  assert(positive_shares.size() == labels.output_count());
  const auto find_weight = [&](float label) {
    const auto found = setting.by_label.find(format_label(label, names));
    return found == setting.by_label.end() ? 1.0F : found->second;
  };
  std::vector<ClassWeight> weights(labels.output_count());
  for (std::size_t c = 0; c < weights.size(); ++c) {
    ClassWeight& weight = weights[c];
    const bool is_pair = labels.is_binary() || labels.is_multilabel;
    if (setting.is_balanced) {
      weight.positive =
          balanced_weight(rows, is_pair ? 2 : labels.labels.size(), positive_shares[c]);
      if (is_pair) weight.negative = balanced_weight(rows, 2, 1.0 - positive_shares[c]);
    } else if (labels.is_binary()) {
      weight = {find_weight(labels.positive()), find_weight(labels.negative())};
    } else {
      weight.positive = find_weight(labels.labels[c]);
    }
  }
  return weights;
}

}  // namespace hogwild::sgd
