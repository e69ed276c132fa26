#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "sgd/data/load_error.hpp"
#include "sgd/data/row_sink.hpp"

namespace hogwild::sgd {

/// Reads a file with a weight per line, plain or packed. svmlight text has no place for weights, so
/// they are in a file beside it: PATH.weight, as XGBoost expects it.
/// Returns nothing if there is no such file. Errors: the first line that is not a number.
[[nodiscard]] std::expected<std::vector<float>, DataError> load_row_weights(
    const std::string& path);

/// Passes rows on with the weights that they have. Rows beyond the last weight get none.
/// Threads: take() from several, if the next sink allows it.
class WeighingSink : public RowSink {
 public:
  /// REQUIRES: `weights` and `next` outlive this object.
  WeighingSink(std::span<const float> weights, RowSink& next) : weights_(weights), next_(next) {}

  void take(Dataset part, std::uint64_t first_row) override;

 private:
  std::span<const float> weights_;
  RowSink& next_;
};

}  // namespace hogwild::sgd
