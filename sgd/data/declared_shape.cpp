#include "sgd/data/declared_shape.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <ranges>
#include <utility>

#include "sgd/data/decimal.hpp"
#include "sgd/data/text.hpp"

namespace hogwild::sgd {

namespace {

std::expected<void, std::string> add_missing(const auto& features, TrainingSet& set) {
  std::vector<std::uint32_t> all;
  std::ranges::copy_if(features, std::back_inserter(all), [&](std::uint32_t feature) {
    return set.order.rank_of(feature) == FeatureOrder::kNoRank;
  });
  if (all.empty()) return {};
  all.insert(all.begin(), set.order.features().begin(), set.order.features().end());
  const std::string complaint = size_complaint(all.size(), set.labels.column_count());
  if (!complaint.empty()) return std::unexpected(complaint);
  set.order = FeatureOrder::of_features(all);
  set.mean_square.resize(all.size(), 0.0);
  set.rows.reshape(set.order.size());
  return {};
}

}  // namespace

std::string DeclaredShape::labels_text() const {
  std::string text;
  for (const float label : labels) text += (text.empty() ? "" : ",") + label_text(label);
  return text;
}

std::optional<std::vector<float>> DeclaredShape::parse_labels(std::string_view text) {
  std::vector<float> labels;
  if (text.empty()) return labels;
  for (bool is_more = true; is_more;) {
    is_more = text.contains(',');
    const std::string_view part = take_until(text, ',');
    const auto label = parse_number<float>(part.substr(part.starts_with('+') ? 1 : 0));
    if (!label || !std::isfinite(*label)) return std::nullopt;
    labels.push_back(*label);
  }
  std::ranges::sort(labels);
  const bool is_set = std::ranges::adjacent_find(labels) == labels.end();
  if (!is_set || labels.size() < 2 || labels.size() > kMostColumns) return std::nullopt;
  return labels;
}

std::vector<float> seen_labels(const TrainingSet& set) {
  const std::vector<std::uint64_t> counts = set.rows.labels().counts();
  std::vector<float> seen;
  for (std::size_t i = 0; i < set.labels.labels.size(); ++i) {
    if (counts[i] > 0) seen.push_back(set.labels.labels[i]);
  }
  return seen;
}

std::expected<void, std::string> declare(const DeclaredShape& shape, TrainingSet& set) {
  LabelEncoding labels = set.labels;
  if (!shape.labels.empty()) {
    labels.labels = shape.labels;
    for (const float label : seen_labels(set)) {
      if (std::ranges::binary_search(shape.labels, label)) continue;
      return std::unexpected(
          fmt::format("label {}; expected one of {}, as --labels or the model of --init has them",
                      label_text(label), shape.labels_text()));
    }
  }
  if (const std::uint32_t last = set.order.id_count();
      shape.features != 0 && last > shape.features) {
    return std::unexpected(fmt::format("feature {}, and --features is {}", last, shape.features));
  }
  const std::string complaint =
      size_complaint(std::max(shape.features, set.rows.feature_count()), labels.column_count());
  if (!complaint.empty()) return std::unexpected(complaint);
  if (labels != set.labels) set.relabel(std::move(labels));
  return add_missing(std::views::iota(0U, shape.features), set);
}

std::expected<void, std::string> add_features(std::span<const std::uint32_t> features,
                                              TrainingSet& set) {
  return add_missing(features, set);
}

}  // namespace hogwild::sgd
