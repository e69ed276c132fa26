#include "sgd/job/memory_estimate.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the size of one copy of the --init model, which has at most the weights of the run.
std::uint64_t estimate_initial_model_bytes(const ModelShape& model) {
  constexpr std::uint64_t kBytesPerWeight = 24;
  return model.is_update ? kBytesPerWeight * model.layout.sum_count() : 0;
}

}  // namespace

// test_a_member_that_passes_the_memory_check_finishes checks these constants on real processes.
std::uint64_t estimate_learner_bytes(const ModelShape& model, std::uint64_t threads) {
  // The peak comes while the model is written: the Solution (16 bytes), the LinearModel with its
  // state (24), and the file (20). The rest is for gaps in the heap.
  constexpr std::uint64_t kBytesPerWeight = 72;
  // A thread has a LocalModel during SGD, and up to two vectors of doubles during a pass.
  constexpr std::uint64_t kBytesPerWeightAndThread = 16;
  // The reports need a FeatureInfo (64 bytes), and rank the features (16). The RowMoments are in
  // the final record, in the model and in the file (12).
  constexpr std::uint64_t kBytesPerNamedFeature = 92;

  const std::uint64_t features = model.layout.features();
  const std::uint64_t weights = features * model.layout.outputs();
  return weights * (kBytesPerWeight + kBytesPerWeightAndThread * threads) +
         (model.has_recipe ? features * kBytesPerNamedFeature : 0);
}

std::uint64_t estimate_file_bytes(const ModelShape& model, OptionalFiles files) {
  const std::uint64_t features = model.layout.features();
  const std::uint64_t weights = features * model.layout.outputs();

  // A checkpoint has four constants per feature. Per weight, it has the sum and up to four floats
  // of the finished model, and is made from a copy of the sums and of the weights.
  // The initial model of an update is serialized first, and then copied into it.
  const std::uint64_t checkpoint_bytes =
      sizeof(float) * (4 * features + 7 * weights) + 2 * estimate_initial_model_bytes(model);

  // A line of the CSV file has an id and a weight. With a recipe, it also has a name and an effect.
  const std::uint64_t csv_bytes = (model.has_recipe ? 96 : 36) * weights;
  return (files.has_checkpoints ? checkpoint_bytes : 0) + (files.has_weights_csv ? csv_bytes : 0);
}

// The RunConstants have four numbers per feature, and the UpdateRule has up to five. The replica
// has one per weight.
std::uint64_t estimate_joining_bytes(const ModelShape& model) {
  return sizeof(float) * model.layout.features() * (4 + 5 + model.layout.outputs()) +
         estimate_initial_model_bytes(model);
}

}  // namespace hogwild::sgd
