#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sgd/input/table/columns/column_parts.hpp"

namespace hogwild::sgd {

/// A column of lists that each contain `length` numbers, called *dimensions*. It produces the
/// feature (x − mean)/divisor for each dimension, followed by an indicator for a missing list.
///
/// Each divisor is about √length standard deviations. This scales the whole list to a norm of about
/// 1, like a text or a single number, so that its hundreds of features do not dominate the other
/// columns.
///
/// See Column for the documentation of the methods.
struct EmbeddingColumn {
  static constexpr ColumnTraits kTraits{.name = "embedding", .reads_lists = true};

  std::uint32_t length = 0;  ///< The number of dimensions, from 1 to kMaxEmbeddingLength.
  // The mean and the divisor of each dimension, set by fit().
  std::vector<double> means{};
  std::vector<double> divisors{};
  /// True if `means` is subtracted from the values. False for a model without an intercept.
  bool is_centred = true;

  [[nodiscard]] std::unique_ptr<ColumnEncoder> make_encoder(const EncoderSetup& setup) const;
  void fit(const ColumnSample& sample, std::uint64_t documents);
  void fit_scale(const NumberStats& /*numbers*/, bool has_intercept) { is_centred = has_intercept; }
  void archive(Archive& archive);

  [[nodiscard]] FeatureCounts count_features() const { return {.listed = length + 1}; }
  [[nodiscard]] FeatureScale find_dimension_scale(std::uint32_t dimension) const {
    return {is_centred ? means[dimension] : 0.0, divisors[dimension]};
  }
  void describe_features(const std::string& name, const ColumnFeatures& first,
                         std::span<FeatureDescription> features) const;
  [[nodiscard]] static std::string describe_novel(const std::string& name,
                                                  const ColumnStats& stats);

  friend bool operator==(const EmbeddingColumn&, const EmbeddingColumn&) = default;
};

}  // namespace hogwild::sgd
