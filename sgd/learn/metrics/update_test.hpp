#pragma once

#include "sgd/base/codec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// The main figures of some predictions. A figure that the task does not have is NaN.
struct PredictionQuality {
  double loss = kUnknown;  ///< The mean loss; for probabilities, without class weights.
  double accuracy = kUnknown;
  double rmse = kUnknown;
};

/// The result of testing the --init model on the new rows, before it is trained on them.
struct UpdateTest {
  PredictionQuality model{};
  PredictionQuality best_constant{};  ///< Its loss is unknown for the hinges and for Huber's loss.
  bool is_suspicious = false;  ///< True if the predictions are absurd, or may hide absurd values.
  bool is_refused = false;  ///< True if the rows would damage the model, which is then left as is.
};

/// Encodes or decodes `test`, depending on the direction of `codec`.
inline void code(Codec& codec, UpdateTest& test) {
  for (PredictionQuality* const quality : {&test.model, &test.best_constant}) {
    codec.fixed(quality->loss, quality->accuracy, quality->rmse);
  }
  codec.flags(test.is_suspicious, test.is_refused);
}

}  // namespace hogwild::sgd
