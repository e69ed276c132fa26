#include "sgd/input/table/columns/embedding_column.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>

#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// The spread of a dimension is at least its range over this number. Normal values stay within that
/// range, but a dimension that is rarely nonzero would otherwise give huge features.
constexpr double kMaxRangeInSpreads = 10.0;
/// A dimension with less than this share of the median spread holds only rounding errors. Neural
/// networks have such dead dimensions, and their noise differs between machines.
constexpr double kMaxDeadSpreadShare = 1e-6;

/// Returns the spread of each of `dimensions`. A constant dimension gets the median of the others.
std::vector<double> measure_spreads(std::span<const NumberStats> dimensions) {
  std::vector<double> spreads;
  for (const NumberStats& numbers : dimensions) {
    spreads.push_back(std::max(numbers.deviation(), numbers.range.width() / kMaxRangeInSpreads));
  }

  std::vector<double> positive = spreads;
  std::erase(positive, 0.0);
  std::ranges::sort(positive);
  const double median = positive.empty() ? 1.0 : positive[(positive.size() - 1) / 2];
  std::ranges::replace_if(
      spreads, [=](double spread) { return spread < kMaxDeadSpreadShare * median; }, median);
  return spreads;
}

class EmbeddingEncoder final : public ColumnEncoder {
 public:
  EmbeddingEncoder(const EmbeddingColumn& column, const EncoderSetup& setup)
      : column_(column), setup_(setup) {}

  void encode(ColumnInput& input, FeatureBlock& block, NameProposals& /*names*/) const override {
    const std::uint32_t first = setup_.features.listed;
    const std::uint32_t missing = first + column_.length;
    std::vector<std::span<FeatureEntry>> lanes(column_.length);
    for (std::span<FeatureEntry>& lane : lanes) lane = block.add_lane(first);

    std::vector<double> list;
    for (std::size_t row = 0; row < input.size(); ++row) {
      if (!read(input, row, list)) {
        lanes[0][row] = {missing, 1.0F};
        if (setup_.is_unseen(missing)) input.count(&UnexpectedValues::novel_missing, row);
        continue;
      }

      if (!standardize(input, row, list)) continue;
      for (std::uint32_t i = 0; i < column_.length; ++i) {
        lanes[i][row] = {first + i, static_cast<float>(list[i])};
      }
    }
  }

  void observe(ColumnInput& input, FeatureBlock& /*block*/, ColumnValues& values) const override {
    values.dimensions.resize(column_.length);
    std::vector<double> list;
    for (std::size_t row = 0; row < input.size(); ++row) {
      if (!read(input, row, list) || !input.is_trained(row)) continue;
      for (std::size_t i = 0; i < list.size(); ++i) {
        values.dimensions[i].merge({.count = 1, .mean = list[i], .range = {list[i], list[i]}});
      }
    }
  }

 private:
  /// Reads the numbers of `row` into `list`. Returns false if it is missing, or after an error.
  bool read(ColumnInput& input, std::size_t row, std::vector<double>& list) const {
    if (!input.values().read_numbers(row, list)) {
      const std::string text = input.format_text(row);
      if (!text.empty() && !input.check_missing(text)) fail(input, row, quote_value(text));
      return false;
    }
    if (list.size() != column_.length) {
      fail(input, row, fmt::format("a list of length {}", list.size()));
      return false;
    }

    // Rounding to a float gives a binary float and its shortest text the same features.
    for (double& number : list) {
      if (!(std::abs(number) <= std::numeric_limits<float>::max())) {
        fail(input, row, "a list with a missing or infinite number");
        return false;
      }
      number = static_cast<float>(number);
    }
    return true;
  }

  /// Turns the numbers in `list` into features. Returns false after an error.
  bool standardize(ColumnInput& input, std::size_t row, std::span<double> list) const {
    double squared_distance = 0.0;  // The mean over the training rows is at most 1.
    double squared_norm = 0.0;
    for (std::uint32_t i = 0; i < list.size(); ++i) {
      const double centred = (list[i] - column_.means[i]) / column_.divisors[i];
      list[i] = column_.is_centred ? centred : list[i] / column_.divisors[i];
      squared_distance += centred * centred;
      squared_norm += list[i] * list[i];
    }

    // No list of the sample is further from the mean than kMaxRangeInSpreads.
    const bool is_far = squared_distance > kMaxRangeInSpreads * kMaxRangeInSpreads;
    if (is_far && !is_training(input.use())) input.count(&UnexpectedValues::novel, row);
    if (squared_norm <= std::numeric_limits<float>::max()) return true;
    fail(input, row, "numbers that are too large to scale");
    return false;
  }

  void fail(ColumnInput& input, std::size_t row, const std::string& found) const {
    std::string reason =
        fmt::format(R"(found {} in the embedding "{}"; expected a list of {} numbers, or null)",
                    found, setup_.name, column_.length);
    if (input.use() == TableUse::kFit) {
      reason += fmt::format("; use --columns '{}=ignored' to leave the column out", setup_.name);
    }
    input.fail(row, std::move(reason));
  }

  const EmbeddingColumn& column_;
  const EncoderSetup setup_;
};

}  // namespace

std::unique_ptr<ColumnEncoder> EmbeddingColumn::make_encoder(const EncoderSetup& setup) const {
  return std::make_unique<EmbeddingEncoder>(*this, setup);
}

void EmbeddingColumn::fit(const ColumnSample& sample, std::uint64_t /*documents*/) {
  std::vector<NumberStats> dimensions = sample.dimensions;
  dimensions.resize(length);

  means.clear();
  for (const NumberStats& numbers : dimensions) means.push_back(numbers.mean);
  divisors = measure_spreads(dimensions);
  for (double& divisor : divisors) divisor *= std::sqrt(length);
}

void EmbeddingColumn::archive(Archive& archive) {
  const auto is_finite = [](double number) { return std::isfinite(number); };
  const auto is_positive = [](double number) { return std::isfinite(number) && number > 0.0; };

  archive.field("length", length);
  archive.check(length >= 1 && length <= kMaxEmbeddingLength);
  archive.field("means", means);
  archive.check(means.size() == length && std::ranges::all_of(means, is_finite));
  archive.field("divisors", divisors);
  archive.check(divisors.size() == length && std::ranges::all_of(divisors, is_positive));
  archive.field("is_centred", is_centred);
}

void EmbeddingColumn::describe_features(const std::string& name, const ColumnFeatures& first,
                                        std::span<FeatureDescription> features) const {
  for (std::uint32_t i = 0; i < length; ++i) {
    features[first.listed + i] = {fmt::format("{}[{}]", name, i), FeatureRole::kDimension};
  }
  features[first.listed + length] = {name + '=', FeatureRole::kIndicator};
}

std::string EmbeddingColumn::describe_novel(const std::string& name, const ColumnStats& stats) {
  return describe_values(name, stats.unexpected.novel, stats.rows,
                         "are very different from the embeddings in the training data") +
         "; check that they were computed and normalized in the same way";
}

}  // namespace hogwild::sgd
