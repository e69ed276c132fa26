#include "sgd/data/training/declared_schema.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {

std::string format_label_list(std::span<const float> labels) {
  std::string text;
  for (const float label : labels) text += (text.empty() ? "" : ",") + format_label(label);
  return text;
}

std::optional<std::vector<float>> parse_label_list(std::string_view text) {
  std::vector<float> labels;
  if (text.empty()) return labels;
  for (bool has_more = true; has_more;) {
    has_more = text.contains(',');
    const std::string_view token = take_until(text, ',');
    const auto label = parse_number<float>(token.substr(token.starts_with('+') ? 1 : 0));
    if (!label || !std::isfinite(*label)) return std::nullopt;
    labels.push_back(*label);
  }
  std::ranges::sort(labels);
  const bool is_unique = std::ranges::adjacent_find(labels) == labels.end();
  if (!is_unique || labels.size() < 2 || labels.size() > kMaxOutputs) return std::nullopt;
  return labels;
}

std::vector<float> find_present_labels(const TrainingSet& set) {
  const std::vector<std::uint64_t> counts = set.rows.labels().counts();
  std::vector<float> seen;
  for (std::size_t i = 0; i < set.labels.labels.size(); ++i) {
    if (counts[i] > 0) seen.push_back(set.labels.labels[i]);
  }
  return seen;
}

std::expected<void, std::string> declare_labels(const std::vector<float>& declared,
                                                TrainingSet& set) {
  LabelEncoding labels = set.labels;
  if (!declared.empty()) {
    labels.labels = declared;
    for (const float label : find_present_labels(set)) {
      if (std::ranges::binary_search(declared, label)) continue;
      return std::unexpected(
          fmt::format("label {}; expected one of {}, the labels of --labels or of the --init model",
                      format_label(label), format_label_list(declared)));
    }
  }
  const auto valid = validate_model_size(set.rows.feature_count(), labels.output_count());
  if (!valid) return valid;
  if (labels != set.labels) set.relabel(std::move(labels));
  return {};
}

std::expected<void, std::string> add_features(std::span<const std::uint32_t> features,
                                              TrainingSet& set) {
  std::vector<std::uint32_t> all;
  std::ranges::copy_if(features, std::back_inserter(all), [&](std::uint32_t feature) {
    return set.feature_index.to_index(feature) == FeatureIndex::kNoIndex;
  });
  if (all.empty()) return {};
  all.insert(all.begin(), set.feature_index.features().begin(), set.feature_index.features().end());
  const auto valid = validate_model_size(all.size(), set.labels.output_count());
  if (!valid) return valid;
  set.feature_index = FeatureIndex::from_features(all);
  set.mean_square.resize(all.size(), 0.0);
  set.rows.reshape(set.feature_index.size());
  return {};
}

}  // namespace hogwild::sgd
