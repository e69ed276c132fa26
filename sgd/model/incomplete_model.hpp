#pragma once

#include <string>

#include "sgd/base/text_buffer.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::sgd {

/// Returns the warning of a command that has loaded `model`. REQUIRES: the model has a shortfall.
[[nodiscard]] inline std::string describe_incomplete_model(const LinearModel& model) {
  return "the training of this model was incomplete: " +
         quote_value(model.shortfall, /*max_length=*/200);
}

}  // namespace hogwild::sgd
