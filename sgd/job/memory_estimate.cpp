#include "sgd/job/memory_estimate.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the size of one copy of the --init model, which has at most the weights of the run.
std::uint64_t estimate_initial_model_bytes(const ModelShape& model) {
  constexpr std::uint64_t kBytesPerWeight = 24;
  return model.is_update ? kBytesPerWeight * model.layout.sum_count() : 0;
}

/// Returns the working memory to write or to read the categories of the recipe.
std::uint64_t estimate_recipe_bytes(const NameSizes& names) {
  // The text is in a copy of the recipe, in a JSON tree, and in the serialized JSON. The last takes
  // up to three times its size while it grows.
  constexpr std::uint64_t kCopies = 5;
  // Each category is a std::string (32 bytes) and a JSON value (24), with their heap blocks.
  constexpr std::uint64_t kBytesPerCategory = 96;
  return kCopies * names.category_bytes + kBytesPerCategory * names.category_count;
}

/// Returns the memory for the names while a snapshot of the run is encoded or decoded.
std::uint64_t estimate_snapshot_name_bytes(const NameSizes& names) {
  return names.hashed_bytes + names.category_bytes + estimate_recipe_bytes(names);
}

/// Returns the memory to write the pairs of a feature and a class, unless all pairs have weights.
std::uint64_t estimate_pattern_bytes(const SumsLayout& layout) {
  const std::uint64_t features = layout.features();
  const std::uint64_t weights = layout.sum_count();
  if (weights == features * layout.outputs()) return 0;

  // The LinearModel has its own WeightPattern. The file has that one, and the training state's.
  constexpr std::uint64_t kCopies = 3;
  return kCopies * (features * sizeof(std::uint32_t) + weights * sizeof(std::uint16_t));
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
  const std::uint64_t weights = model.layout.sum_count();

  // The FeatureInfo has the text of all names, and the file has the recipe.
  const std::uint64_t name_bytes = model.names.feature_bytes + estimate_recipe_bytes(model.names);
  return weights * (kBytesPerWeight + kBytesPerWeightAndThread * threads) +
         (model.has_recipe ? features * kBytesPerNamedFeature : 0) + name_bytes +
         estimate_pattern_bytes(model.layout);
}

std::uint64_t estimate_file_bytes(const ModelShape& model, OptionalFiles files) {
  const std::uint64_t features = model.layout.features();
  const std::uint64_t weights = model.layout.sum_count();

  // A checkpoint has four constants per feature. Per weight, it has the sum and up to four floats
  // of the refined model, and is made from a copy of the sums and of the weights.
  // The initial model of an update is serialized first, and then copied into it.
  const std::uint64_t checkpoint_bytes = sizeof(float) * (4 * features + 7 * weights) +
                                         2 * estimate_initial_model_bytes(model) +
                                         estimate_snapshot_name_bytes(model.names);

  // A line of the CSV file has an id and a weight. With a recipe, it also has an effect, and the
  // names of its feature and of its class.
  const std::uint64_t csv_bytes = (model.has_recipe ? 96 : 36) * weights +
                                  weights / features * model.names.feature_bytes +
                                  weights / model.layout.outputs() * model.names.class_bytes;
  return (files.has_checkpoints ? checkpoint_bytes : 0) + (files.has_weights_csv ? csv_bytes : 0);
}

// The RunConstants have four numbers per feature, and the UpdateRule has up to five. The replica
// has one per weight. The node also receives a snapshot, or sends one to the other members.
std::uint64_t estimate_joining_bytes(const ModelShape& model) {
  return sizeof(float) *
             (std::uint64_t{model.layout.features()} * (4 + 5) + model.layout.sum_count()) +
         estimate_initial_model_bytes(model) + estimate_snapshot_name_bytes(model.names);
}

}  // namespace hogwild::sgd
