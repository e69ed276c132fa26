#include "sgd/input/table/columns/weight_column.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/columns/number_scale.hpp"
#include "sgd/input/table/values/parse_values.hpp"

namespace hogwild::sgd {
namespace {

class WeightEncoder final : public ColumnEncoder {
 public:
  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    constexpr auto kMax = static_cast<double>(std::numeric_limits<float>::max());
    const std::span<const double> numbers = read_plain_numbers(input);
    const std::span<float> sample_weights = block.scale_sample_weights();

    for (std::size_t row = 0; row < numbers.size(); ++row) {
      if (std::isnan(numbers[row])) {
        input.fail(
            row, "found the weight " + quote_value(input.format_text(row)) + "; expected a number");
        return;
      }
      sample_weights[row] *= static_cast<float>(std::clamp(numbers[row], -kMax, kMax));
    }
  }
};

}  // namespace

std::unique_ptr<ColumnEncoder> WeightColumn::make_encoder(const EncoderSetup& /*setup*/) {
  return std::make_unique<WeightEncoder>();
}

std::span<const double> read_plain_numbers(ColumnInput& input) {
  if (input.values().has_plain_numbers()) return input.values().numbers;

  const std::span<const std::string_view> texts = input.texts();
  const std::span<double> numbers = input.make_numbers();
  for (std::size_t row = 0; row < texts.size(); ++row) {
    numbers[row] =
        parse_formatted_number(texts[row], input.decimal_separator()).value_or(kMissingNumber);
  }
  return numbers;
}

}  // namespace hogwild::sgd
