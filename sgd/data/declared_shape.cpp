#include "sgd/data/declared_shape.hpp"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <utility>

#include "sgd/data/text.hpp"

namespace hogwild::sgd {
namespace {

std::optional<std::string> undeclared_label(const DeclaredShape& shape, const TrainingSet& set) {
  if (shape.labels.empty()) return std::nullopt;
  for (const float label : seen_labels(set)) {
    if (std::ranges::binary_search(shape.labels, label)) continue;
    return "label " + label_text(label) + "; expected one of " + shape.labels_text() +
           ", as --labels or the model of --init has them";
  }
  return std::nullopt;
}

std::optional<std::string> undeclared_feature(const DeclaredShape& shape, const TrainingSet& set) {
  if (shape.features == 0 || set.order.size() == 0) return std::nullopt;
  const std::uint32_t last = std::ranges::max(set.order.features());
  if (last < shape.features) return std::nullopt;
  return "feature " + std::to_string(last + 1) + ", and --features is " +
         std::to_string(shape.features);
}

/// `order` and after it, by id, all other features below `count`.
std::vector<std::uint32_t> all_features(const FeatureOrder& order, std::uint32_t count) {
  std::vector<std::uint32_t> all(order.features().begin(), order.features().end());
  all.reserve(count);
  for (std::uint32_t feature = 0; feature < count; ++feature) {
    if (order.rank_of(feature) == FeatureOrder::kNoRank) all.push_back(feature);
  }
  return all;
}

}  // namespace

std::string DeclaredShape::labels_text() const {
  std::string text;
  for (const float label : labels) {
    if (!text.empty()) text += ',';
    append_label(label, text);
  }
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
  const LabelEncoding& labels = set.labels;
  if (labels.is_numeric()) return {};
  std::vector<bool> is_seen(labels.labels.size());
  for (const float sign : set.rows.signs()) is_seen[sign > 0 ? 1 : 0] = true;
  for (const std::uint32_t column : set.rows.labels().positive()) is_seen[column] = true;
  std::vector<float> seen;
  for (std::size_t i = 0; i < is_seen.size(); ++i) {
    if (is_seen[i]) seen.push_back(labels.labels[i]);
  }
  return seen;
}

std::expected<void, std::string> read_labels_as(LabelKind kind, TrainingSet& set) {
  const bool are_numbers = kind == LabelKind::kNumbers;
  if (set.labels.is_numeric() == are_numbers) return {};
  if (!are_numbers) {
    return std::unexpected("its labels are numbers, too many for classes; expected --loss squared");
  }
  if (set.labels.is_multilabel) {
    return std::unexpected("rows have several labels; expected one number each");
  }
  set.rows.reshape(labels_anew(set.rows.labels(), set.labels, LabelEncoding::numbers()),
                   set.rows.feature_count());
  set.labels = LabelEncoding::numbers();
  return {};
}

std::expected<void, std::string> declare(const DeclaredShape& shape, TrainingSet& set) {
  if (auto complaint = undeclared_label(shape, set)) return std::unexpected(std::move(*complaint));
  if (auto complaint = undeclared_feature(shape, set))
    return std::unexpected(std::move(*complaint));
  LabelEncoding labels = set.labels;
  if (!shape.labels.empty()) labels.labels = shape.labels;
  const std::uint32_t features = std::max(shape.features, set.rows.feature_count());
  if (auto complaint = size_complaint(features, labels.column_count()); !complaint.empty()) {
    return std::unexpected(std::move(complaint));
  }
  if (features > set.order.size()) {
    set.order = FeatureOrder::of_features(all_features(set.order, features));
    set.mean_square.resize(features, 0.0);
  }
  if (labels == set.labels) {
    set.rows.reshape(features);
  } else {
    set.rows.reshape(labels_anew(set.rows.labels(), set.labels, labels), features);
    set.labels = std::move(labels);
  }
  return {};
}

std::expected<void, std::string> add_features(std::span<const std::uint32_t> features,
                                              TrainingSet& set) {
  const auto own = set.order.features();
  std::vector<std::uint32_t> all(own.begin(), own.end());
  std::ranges::copy_if(features, std::back_inserter(all), [&](std::uint32_t feature) {
    return set.order.rank_of(feature) == FeatureOrder::kNoRank;
  });
  if (all.size() == own.size()) return {};
  if (auto complaint = size_complaint(all.size(), set.labels.column_count()); !complaint.empty()) {
    return std::unexpected(std::move(complaint));
  }
  set.order = FeatureOrder::of_features(all);
  set.mean_square.resize(all.size(), 0.0);
  set.rows.reshape(static_cast<std::uint32_t>(all.size()));
  return {};
}

}  // namespace hogwild::sgd
