#include "daemon/load/saved_reading.hpp"

#include <algorithm>

#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/input/table/recipe/zone_rules.hpp"
#include "sgd/input/table/values/fasttext_lines.hpp"
#include "sgd/input/table/values/label_list.hpp"
#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

SavedReading::SavedReading(const sgd::RunSpec& spec)
    : recipe_(spec.job.options.table.recipe ? nullptr : spec.recipe),
      table_(spec.job.options.table),
      rows_(spec.constants.rows),
      identity_(spec.job.rows.value_or(sgd::RowIdentity())),
      test_fingerprint_(spec.constants.test_fingerprint),
      files_id_(spec.constants.files_id),
      shards_(spec.constants.shards) {}

std::optional<SavedReading> SavedReading::of(const sgd::RunSpec& spec) {
  const bool has_fitted_recipe = spec.recipe && !spec.job.options.table.recipe;
  const bool has_ignored_split = spec.settings.is_split && spec.constants.files_id == 0;
  if (!has_fitted_recipe && !has_ignored_split) return std::nullopt;
  return SavedReading(spec);
}

bool SavedReading::has_options(const sgd::JobOptions& options) const {
  return (!recipe_ || options.table == table_) && !options.is_sharded.value_or(false);
}

bool SavedReading::has_literal_classes() const {
  if (!recipe_ || recipe_->has_tags || recipe_->is_fasttext) return false;
  return std::ranges::any_of(recipe_->classes, [](const std::string& name) {
    return sgd::has_several_labels(name) || name.starts_with(sgd::kFastTextPrefix);
  });
}

bool SavedReading::may_be_refitted(const sgd::LocalData& data) const {
  if (!is_divided() && data.files_id != 0) return true;
  if (!recipe_) return false;

  const std::string hash = is_divided() ? identity_.recipe.value_or("") : sgd::hash_recipe(recipe_);
  const bool has_same_size = is_divided() || (data.summary && data.summary->rows() == rows_);
  return data.files_id == files_id_ && has_same_size && data.recipe &&
         (sgd::hash_recipe(data.recipe) != hash ||
          !sgd::have_same_zone_rules(data.recipe, recipe_));
}

bool SavedReading::matches(const sgd::LocalData& data) const {
  if (is_divided()) return data.files_id == files_id_;
  return data.summary && data.summary->fingerprint == identity_.train;
}

bool SavedReading::has_shard(const sgd::LocalData& data) const {
  return data.shard && std::ranges::binary_search(shards_, *data.shard);
}

sgd::RowIdentity SavedReading::identify(std::uint64_t test_fingerprint) const {
  sgd::RowIdentity identity = identity_;
  if (test_fingerprint == 0 || test_fingerprint != test_fingerprint_) {
    identity.test = test_fingerprint;
  }
  return identity;
}

}  // namespace hogwild::daemon
