#include "daemon/load/joiner_options.hpp"

#include <fmt/format.h>

#include <utility>

#include "daemon/load/input.hpp"
#include "sgd/input/data_source.hpp"

namespace hogwild::daemon {

DataResult<LearnOptions> adopt_reading_options(const sgd::JobOptions& job, LearnOptions own,
                                               const JobInputs& inputs,
                                               const ReadHandlers& handlers) {
  const sgd::Job required{.options = {.table = own.job.table}};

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
  if (!input->source.format) return own;

  const sgd::Job given{.options = {.table = {.recipe = job.table.recipe}}};
  if (const auto conflict = sgd::find_conflict(required, given)) {
    return data_failure(kRefused,
                        fmt::format("the job has another {0}; omit {0}", conflict->option));
  }
  own.job.table.recipe = job.table.recipe;
  return own;
}

}  // namespace hogwild::daemon
