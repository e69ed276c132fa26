#include "daemon/load/joiner_options.hpp"

#include <fmt/format.h>

#include <utility>

#include "daemon/load/input.hpp"
#include "sgd/input/data_source.hpp"

namespace hogwild::daemon {

DataResult<LearnOptions> adopt_reading_options(const sgd::JobOptions& job, LearnOptions own,
                                               const JobInputs& inputs,
                                               const ReadHandlers& handlers) {
  // A node that joins a cluster must read its rows as the cluster's `job` does. Before completing
  // the node's `own` options, remember which table options its user gave.
  const sgd::Job given_by_user{.options = {.table = own.job.table}};

  // Take the job's options where the joiner has none, except for the recipe.
  sgd::JobOptions reading = job.reading_options();
  reading.table.recipe = nullptr;
  // A joiner with --recipe may have converted its rows to another format than the job's.
  if (!own.recipe.empty()) reading.table.format.reset();
  if (!own.test.empty()) reading.holdout.reset();
  own.job = own.job.or_else(reading);

  // The joiner needs the job's recipe only if it has none, and reads a table or text.
  if (own.job.table.recipe || !job.table.recipe || own.train.empty()) return own;
  const auto input = locate_input(own.train, own.job.table.format, sgd::DataSplit::kTrain,
                                  inputs.was_train_present, handlers);
  if (!input) return std::unexpected(input.error());
  const bool is_table_or_text = input->source.format.has_value();
  if (!is_table_or_text) return own;

  const sgd::Job with_job_recipe{.options = {.table = {.recipe = job.table.recipe}}};
  if (const auto conflict = sgd::find_conflict(given_by_user, with_job_recipe)) {
    return data_failure(
        kRefused, fmt::format("the job uses a different {0}; omit {0} to use the job's setting",
                              conflict->option));
  }
  own.job.table.recipe = job.table.recipe;
  return own;
}

}  // namespace hogwild::daemon
