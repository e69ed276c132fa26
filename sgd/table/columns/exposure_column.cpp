#include "sgd/table/columns/exposure_column.hpp"

#include <fmt/format.h>

#include <limits>

#include "sgd/base/text_buffer.hpp"
#include "sgd/table/columns/weight_column.hpp"

namespace hogwild::sgd {
namespace {

class ExposureEncoder final : public ColumnEncoder {
 public:
  explicit ExposureEncoder(const std::string& name) : name_(name) {}

  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    constexpr double kMax = std::numeric_limits<float>::max();
    const std::span<const double> numbers = read_plain_numbers(input);
    const std::span<float> weights = block.scale_weights();
    const std::span<double> exposures = block.scale_exposures();
    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double exposure = numbers[row];
      if (!(exposure >= 0.0 && exposure <= kMax)) {
        return input.fail(
            row,
            fmt::format(R"(found the exposure {} in column "{}"; expected a number, 0 or more)",
                        quote_value(input.format_text(row)), name_));
      }
      double& label = block.labels()[row];
      if (label > kMax * exposure) {
        return input.fail(row, fmt::format("found the count {} at the exposure {}; expected a "
                                           "larger exposure, or the count 0",
                                           label, exposure));
      }
      // A negative count stays as it is, for validate_targets() to quote.
      if (label > 0.0) label /= exposure;
      weights[row] *= static_cast<float>(exposure);
      exposures[row] *= exposure;
    }
  }

 private:
  const std::string& name_;
};

}  // namespace

std::unique_ptr<ColumnEncoder> ExposureColumn::make_encoder(const EncoderSetup& setup) {
  return std::make_unique<ExposureEncoder>(setup.name);
}

}  // namespace hogwild::sgd
