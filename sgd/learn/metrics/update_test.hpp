#pragma once

#include "sgd/base/codec.hpp"
#include "sgd/learn/metrics/history.hpp"

namespace hogwild::sgd {

/// Summary metrics for a set of predictions. Metrics that do not apply to the task are NaN.
struct PredictionQuality {
  /// The mean loss. Class weights are ignored if the model predicts probabilities.
  double loss = kUnknown;
  double accuracy = kUnknown;
  double rmse = kUnknown;
};

/// The result of testing the --init model on the new rows, before it is trained on them.
struct UpdateTest {
  PredictionQuality model{};
  /// Metrics of the best constant prediction. The loss is unknown for hinge and Huber losses.
  PredictionQuality best_constant{};
  /// True if the predictions are implausible. Also true if outliers were clamped, because clamping
  /// may hide implausible values.
  bool is_suspicious = false;
  /// True if the update was rejected because training on the new rows would degrade the model. The
  /// model is then left unchanged.
  bool is_refused = false;
};

/// Encodes or decodes `test`, depending on the direction of `codec`.
inline void code(Codec& codec, UpdateTest& test) {
  for (PredictionQuality* const quality : {&test.model, &test.best_constant}) {
    codec.fixed(quality->loss, quality->accuracy, quality->rmse);
  }
  codec.flags(test.is_suspicious, test.is_refused);
}

}  // namespace hogwild::sgd
