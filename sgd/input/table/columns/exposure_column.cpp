#include "sgd/input/table/columns/exposure_column.hpp"

#include <fmt/format.h>

#include <limits>

#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/columns/weight_column.hpp"

namespace hogwild::sgd {
namespace {

class ExposureEncoder final : public ColumnEncoder {
 public:
  explicit ExposureEncoder(const std::string& name) : name_(name) {}

  /// Turns each count into a rate: divides the label by the exposure, and multiplies the sample
  /// weight by the exposure. Stops at the first invalid row.
  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    constexpr double kMaxFloat = std::numeric_limits<float>::max();
    const std::span<const double> numbers = read_plain_numbers(input);
    const std::span<float> sample_weights = block.scale_sample_weights();
    const std::span<double> exposures = block.scale_exposures();

    for (std::size_t row = 0; row < numbers.size(); ++row) {
      const double exposure = numbers[row];
      const bool is_valid = exposure >= 0.0 && exposure <= kMaxFloat;  // False for NaN.
      if (!is_valid) {
        input.fail(row, fmt::format(
                            R"(found the exposure {} in column "{}"; expected a number, 0 or more)",
                            quote_value(input.format_text(row)), name_));
        return;
      }

      double& label = block.labels()[row];
      const bool would_rate_overflow = label > kMaxFloat * exposure;
      if (would_rate_overflow) {
        input.fail(row, fmt::format("found the count {} with the exposure {}; expected a larger "
                                    "exposure, or a count of 0",
                                    label, exposure));
        return;
      }

      // A negative count stays as it is, for validate_targets() to quote.
      if (label > 0.0) label /= exposure;
      sample_weights[row] *= static_cast<float>(exposure);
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
