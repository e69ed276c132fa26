#include "daemon/load/saved_reading.hpp"

#include "sgd/job/data_summary.hpp"

namespace hogwild::daemon {

SavedReading::SavedReading(const sgd::RunSpec& spec)
    : recipe_(spec.recipe),
      table_(spec.job.options.table),
      rows_(spec.constants.rows),
      fingerprint_(spec.job.rows ? spec.job.rows->train.value_or(0) : 0),
      files_id_(spec.constants.files_id) {}

std::optional<SavedReading> SavedReading::of(const sgd::RunSpec& spec) {
  const bool has_fitted_recipe = spec.recipe && !spec.job.options.table.recipe;
  if (!has_fitted_recipe || spec.settings.is_sharded) return std::nullopt;
  return SavedReading(spec);
}

bool SavedReading::has_options(const sgd::JobOptions& options) const {
  return options.table == table_ && !options.is_sharded.value_or(false);
}

bool SavedReading::may_be_refitted(const sgd::LocalData& data) const {
  const bool has_same_size = is_divided() || (data.summary && data.summary->rows() == rows_);
  return data.files_id == files_id_ && has_same_size && data.recipe &&
         sgd::hash_recipe(data.recipe) != sgd::hash_recipe(recipe_);
}

bool SavedReading::matches(const sgd::LocalData& data) const {
  if (is_divided()) return data.files_id == files_id_;
  return data.summary && data.summary->fingerprint == fingerprint_;
}

}  // namespace hogwild::daemon
