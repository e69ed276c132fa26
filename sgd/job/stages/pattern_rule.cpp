#include "sgd/job/stages/pattern_rule.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <numeric>
#include <utility>
#include <vector>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/earlier_rows.hpp"
#include "sgd/job/refinement.hpp"
#include "sgd/model/initial_model.hpp"
#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// Models with fewer pairs stay full. They need under 100 MB, and keep the faster kernels.
constexpr std::uint64_t kMinPairsToOmit = 1'000'000;

/// The rows that one pattern of the --init model has for the features of a run.
class InheritedRows {
 public:
  /// Row i of `pattern` belongs to features[i]. `pattern` must outlive this object.
  InheritedRows(const RunSpec& spec, const std::vector<std::uint32_t>& features,
                const WeightPattern& pattern)
      : pattern_(&pattern),
        outputs_(spec.initial->model.output_count()),
        rows_(spec.constants.feature_ids.size(), FeatureIndex::kNoIndex) {
    const auto indices = find_indices_in_run(features, spec);
    for (std::uint32_t i = 0; i < indices.size(); ++i) {
      if (indices[i] != FeatureIndex::kNoIndex) rows_[indices[i]] = i;
    }
  }

  /// Returns the row of the run's feature `index`, which is empty if the feature is new.
  [[nodiscard]] WeightPattern::Row find(std::size_t index) const {
    if (rows_[index] == FeatureIndex::kNoIndex) return {};
    return pattern_->row(rows_[index], outputs_);
  }

 private:
  const WeightPattern* pattern_;
  std::size_t outputs_;
  std::vector<std::uint32_t> rows_;
};

/// Raises the `shares` of the classes that --class-weight lists with a high weight, because the
/// model predicts them as if they were that frequent. Invalid class weights are reported later.
void raise_weighted_shares(const RunSpec& spec, std::span<double> shares) {
  const ClassWeightSetting& setting = spec.settings.class_weight;
  if (setting.by_label.empty() ||
      !validate_class_weights(setting, spec.constants.labels, list_class_names(spec.recipe))) {
    return;
  }

  const std::vector<ClassWeight> weights = spec.class_weights();
  double total = 0.0;
  for (std::size_t c = 0; c < shares.size(); ++c) total += shares[c] * double{weights[c].positive};
  if (total == 0.0) return;
  for (std::size_t c = 0; c < shares.size(); ++c) {
    shares[c] *= std::max(1.0, double{weights[c].positive} / total);
  }
}

/// Returns each output's share of the sample weight. In an update, a class also keeps the share
/// that it had in the earlier rows, because the model still predicts it that often.
std::vector<double> measure_class_shares(const RunSpec& spec, const ClassPairs& pairs) {
  const LabelEncoding& labels = spec.constants.labels;
  std::vector<double> shares(labels.output_count());
  const auto raise = [&](double label, double share) {
    const std::size_t output = labels.find_output(static_cast<float>(label));
    if (output < shares.size()) shares[output] = std::max(shares[output], share);
  };

  double total = 0.0;
  for (const auto [label, weight] : pairs.classes) total += weight;
  for (const auto [label, weight] : pairs.classes) raise(label, weight / total);

  if (spec.initial && spec.initial->model.state) {
    const DataProfile& earlier = spec.initial->model.state->profile;
    for (std::size_t i = 0; i < earlier.labels.size(); ++i) {
      raise(earlier.labels[i], earlier.label_shares[i]);
    }
  }
  raise_weighted_shares(spec, shares);
  return shares;
}

/// Applies the rule to one feature after another.
class PatternBuilder {
 public:
  /// Both arguments must outlive this object.
  PatternBuilder(const RunSpec& spec, const ClassPairs& pairs)
      : constants_(&spec.constants),
        pairs_(pairs.pairs),
        shares_(measure_class_shares(spec, pairs)),
        by_share_(shares_.size()) {
    std::iota(by_share_.begin(), by_share_.end(), std::uint16_t{0});
    std::ranges::stable_sort(by_share_, std::greater(), [&](std::size_t c) { return shares_[c]; });

    if (!spec.initial) return;
    const LinearModel& model = spec.initial->model;
    inherited_.emplace_back(spec, model.feature, model.pattern);
    if (model.state) inherited_.emplace_back(spec, model.state->features, model.state->pattern);
  }

  /// Returns true if the --init model has all weights of the feature `index`.
  [[nodiscard]] bool inherits_full_row(std::size_t index) const {
    return std::ranges::any_of(inherited_, [&](const InheritedRows& rows) {
      return rows.find(index).size == shares_.size();
    });
  }

  /// Returns the ascending outputs for which the feature `index` gets a weight.
  [[nodiscard]] std::vector<std::uint16_t> list_outputs(std::size_t index) const {
    constexpr double kMinExpectedRows = 0.25;
    std::vector<std::uint16_t> outputs;

    double rows = 0.0;
    const std::uint32_t id = constants_->feature_ids[index];
    for (const auto& pair : std::ranges::equal_range(pairs_, id, {}, &ClassPairs::Pair::feature)) {
      rows += pair.rows;
      const std::size_t output = constants_->labels.find_output(pair.label);
      if (output < shares_.size()) outputs.push_back(static_cast<std::uint16_t>(output));
    }
    for (const std::uint16_t output : by_share_) {
      if (rows * shares_[output] < kMinExpectedRows) break;
      outputs.push_back(output);
    }
    for (const InheritedRows& earlier : inherited_) {
      earlier.find(index).for_each([&](std::size_t /*position*/, std::uint32_t output) {
        outputs.push_back(static_cast<std::uint16_t>(output));
      });
    }
    std::ranges::sort(outputs);
    outputs.erase(std::ranges::unique(outputs).begin(), outputs.end());

    // A centred feature has a value in every row.
    if (4 * outputs.size() > shares_.size() || constants_->subtracted_mean(index) != 0.0) {
      outputs.resize(shares_.size());
      std::iota(outputs.begin(), outputs.end(), std::uint16_t{0});
    }
    return outputs;
  }

 private:
  const RunConstants* constants_;
  std::span<const ClassPairs::Pair> pairs_;
  std::vector<double> shares_;
  std::vector<std::uint16_t> by_share_;  ///< The outputs, by descending share.
  std::vector<InheritedRows> inherited_;
};

/// Returns true if the `summaries` and the --init model have at least `count` distinct features.
bool has_enough_features(std::span<const DataSummary* const> summaries, const LocalData& data,
                         std::uint64_t count) {
  std::vector<std::uint32_t> ids;
  for (const DataSummary* summary : summaries) {
    if (summary->columns.features.size() >= count) return true;
    for (const FeatureSize& feature : summary->columns.features) ids.push_back(feature.id);
  }
  if (data.initial) {
    const LinearModel& model = data.initial->model;
    const std::vector<std::uint32_t>& earlier = model.state ? model.state->features : model.feature;
    if (earlier.size() >= count) return true;
    std::ranges::copy(to_present_ids(earlier, model, data.recipe), std::back_inserter(ids));
  }

  std::ranges::sort(ids);
  return ids.size() - std::ranges::unique(ids).size() >= count;
}

}  // namespace

bool needs_class_pairs(const RunSettings& settings, const LocalData& data,
                       std::span<const DataSummary* const> summaries) {
  // The new rows of an update may lack some classes of the model.
  std::size_t classes = count_exclusive_classes(summaries, data.label_kind(settings));
  if (classes == 0 || (data.initial && data.initial->model.is_multilabel)) return false;
  classes = std::max(classes, settings.labels.size());
  if (data.initial) classes = std::max(classes, data.initial->model.labels.size());

  if (classes <= kManyClasses) return false;
  return has_enough_features(summaries, data, (kMinPairsToOmit + classes - 1) / classes);
}

WeightPattern choose_pattern(const RunSpec& spec, const ClassPairs& pairs) {
  if (!allows_partial_pattern(spec)) return {};
  const std::size_t outputs = spec.constants.labels.output_count();
  const PatternBuilder builder(spec, pairs);

  // Features that occur only in held-out rows get no weight, and do not count towards the limit.
  WeightPattern::Lists lists;
  std::uint64_t all_pairs = 0;
  std::uint64_t inherited_pairs = 0;
  for (std::size_t j = 0; j < spec.constants.feature_ids.size(); ++j) {
    const std::vector<std::uint16_t> row = builder.list_outputs(j);
    if (lists.outputs.size() + row.size() > kMaxCells) return {};
    lists.outputs.insert(lists.outputs.end(), row.begin(), row.end());
    lists.end_row();
    if (!row.empty()) all_pairs += outputs;
    if (builder.inherits_full_row(j)) inherited_pairs += outputs;
  }

  // The full rows of an --init model do not count here. A model that grows by updates would
  // otherwise stay full forever.
  const bool omits_most =
      2 * (lists.outputs.size() - inherited_pairs) < all_pairs - inherited_pairs;
  if (all_pairs < kMinPairsToOmit || !omits_most) return {};
  return WeightPattern(std::move(lists));
}

}  // namespace hogwild::sgd
