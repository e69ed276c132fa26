#include "sgd/learn/losses/loss.hpp"

namespace hogwild::sgd {

Derivatives<double> evaluate_loss(Loss loss, double target, double score) {
  return visit_loss(loss, [&](auto typed) { return typed.evaluate(target, score); });
}

}  // namespace hogwild::sgd
