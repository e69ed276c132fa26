#include "sgd/model/zero_pairs.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <span>
#include <utility>

#include "sgd/rows/training/feature_index.hpp"

namespace hogwild::sgd {
namespace {

/// Smaller arrays keep their zeros. The versions 9 and 10 had the same limit for masks.
constexpr std::size_t kMinLargeSize = 500'000;

template <class Number>
bool is_mostly_zero(const std::vector<Number>& numbers) {
  return 2 * std::ranges::count(numbers, Number{0}) > std::ssize(numbers);
}

SparseArray to_sparse_array(std::span<const float> numbers) {
  SparseArray sparse{.size = numbers.size()};
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    if (numbers[i] == 0.0F) continue;
    sparse.positions.push_back(static_cast<std::uint32_t>(i));
    sparse.values.push_back(numbers[i]);
  }
  return sparse;
}

/// Returns the elements of `sparse` at the ascending `positions`, which include all of its own.
std::vector<float> gather_elements(SparseArray sparse, std::span<const std::uint32_t> positions) {
  std::uint32_t index = 0;
  for (std::uint32_t& position : sparse.positions) {
    while (positions[index] != position) ++index;
    position = index;
  }
  sparse.size = positions.size();
  return sparse.to_floats();
}

/// Returns the pattern of the ascending `positions`, in an array that has a row of `outputs`
/// elements for each of the `features`. The first row begins at the position `first`.
WeightPattern make_pattern_at(std::span<const std::uint32_t> positions, std::size_t first,
                              std::size_t features, std::size_t outputs) {
  WeightPattern::Lists lists;
  lists.outputs.reserve(positions.size());
  auto next = positions.begin();
  for (std::size_t feature = 0; feature < features; ++feature) {
    const std::size_t row_start = first + (feature * outputs);
    for (; next != positions.end() && *next < row_start + outputs; ++next) {
      lists.outputs.push_back(static_cast<std::uint16_t>(*next - row_start));
    }
    lists.end_row();
  }
  return WeightPattern(std::move(lists));
}

/// Returns the ascending positions of the parameters that `state` needs even if its arrays are 0
/// there: the intercepts, the head, and the nonzero weights, from which --init derives the slopes.
std::vector<std::uint32_t> list_needed_parameters(const LinearModel& model,
                                                  const TrainingState& state) {
  const std::size_t outputs = model.output_count();
  const auto indices = FeatureIndex::make_compact(model.feature).to_indices(state.features);

  // Row 0 holds the intercepts, and row j + 1 the weights of feature j.
  std::vector<std::uint32_t> positions;
  for (std::size_t row = 0; row <= indices.size(); ++row) {
    const auto row_start = static_cast<std::uint32_t>(row * outputs);
    if (row == 0 || row_start < state.expansion.head_size) {
      for (std::uint32_t c = 0; c < outputs; ++c) positions.push_back(row_start + c);
    } else if (indices[row - 1] != FeatureIndex::kNoIndex) {
      model.row(indices[row - 1]).for_each([&](std::size_t position, std::uint32_t c) {
        if (model.weight[position] != 0.0) positions.push_back(row_start + c);
      });
    }
  }
  return positions;
}

}  // namespace

std::optional<NonzeroWeights> drop_zero_weights(const LinearModel& model) {
  const bool is_large = model.feature.size() * model.output_count() >= kMinLargeSize;
  if (!is_large || model.output_count() == 1 || !is_mostly_zero(model.weight)) return std::nullopt;

  WeightPattern::Lists lists;
  std::vector<double> weight;
  for (std::size_t i = 0; i < model.feature.size(); ++i) {
    model.row(i).for_each([&](std::size_t position, std::uint32_t output) {
      if (model.weight[position] == 0.0) return;
      lists.outputs.push_back(static_cast<std::uint16_t>(output));
      weight.push_back(model.weight[position]);
    });
    lists.end_row();
  }
  return NonzeroWeights{.pattern = WeightPattern(std::move(lists)), .weight = std::move(weight)};
}

bool unmask_weights(SparseArray masked, LinearModel& model) {
  if (masked.size != model.feature.size() * model.output_count()) return false;
  model.pattern = make_pattern_at(masked.positions, 0, model.feature.size(), model.output_count());
  model.weight = std::move(masked.values);
  return true;
}

bool is_state_mostly_zero(const LinearModel& model, const MaskedExpansion& masked) {
  const TrainingState& state = *model.state;
  const std::size_t parameters = (state.features.size() + 1) * model.output_count();
  if (!state.pattern.is_full() || model.output_count() == 1 || parameters < kMinLargeSize) {
    return false;
  }

  const auto& [slopes, spreads, centres] = masked;
  const LossExpansion& expansion = state.expansion;
  return (slopes || expansion.slopes.empty() || is_mostly_zero(expansion.slopes)) &&
         (spreads || is_mostly_zero(expansion.spreads)) &&
         (centres || is_mostly_zero(expansion.centres));
}

bool drop_zero_pairs(const LinearModel& model, MaskedExpansion masked, TrainingState& state) {
  const std::size_t outputs = model.output_count();
  const std::size_t parameters = (state.features.size() + 1) * outputs;
  const std::array arrays{&state.expansion.slopes, &state.expansion.spreads,
                          &state.expansion.centres};
  for (std::size_t k = 0; k < arrays.size(); ++k) {
    if (!masked[k] && !arrays[k]->empty()) masked[k] = to_sparse_array(*arrays[k]);
    if (masked[k] && masked[k]->size != parameters) return false;
  }
  if (!std::in_range<std::uint32_t>(parameters)) return false;

  std::vector<std::uint32_t> kept = list_needed_parameters(model, state);
  for (const std::optional<SparseArray>& array : masked) {
    if (!array) continue;
    std::vector<std::uint32_t> united;
    std::ranges::set_union(kept, array->positions, std::back_inserter(united));
    kept = std::move(united);
  }

  for (std::size_t k = 0; k < arrays.size(); ++k) {
    if (masked[k]) *arrays[k] = gather_elements(std::move(*masked[k]), kept);
  }
  state.pattern =
      make_pattern_at(std::span(kept).subspan(outputs), outputs, state.features.size(), outputs);
  return true;
}

}  // namespace hogwild::sgd
