#include "daemon/commands/local/shared_inputs.hpp"

#include <malloc.h>

#include <chrono>
#include <cstdio>
#include <memory>

#include "daemon/log/console.hpp"
#include "daemon/log/progress_display.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "sgd/job/options/settings.hpp"

namespace hogwild::daemon {

namespace {

/// Returns true if the job has --split, and each node can open all of its files.
bool can_nodes_divide_rows(const LearnOptions& learn) {
  if (!learn.settings().is_split) return false;

  // If a file is missing, the loader reports it.
  const auto train = locate_input(learn.train, learn.job.table.format, sgd::DataSplit::kTrain);
  if (!train || !train->can_divide()) return false;
  if (learn.test.empty() || learn.job.holdout) return true;
  const auto test = locate_input(learn.test, learn.job.table.format, sgd::DataSplit::kTest);
  return test && test->is_repeatable();
}

}  // namespace

DataResult<JobInputs> load_shared_inputs(NodeOptions& options, LocalNodes nodes) {
  const auto start = std::chrono::steady_clock::now();
  const auto watchdog = start_memory_watchdog();
  ProgressDisplay display(
      {.prints_lines = options.log.level > 0, .notes = options.log.level > 0 ? stdout : nullptr});
  auto inputs = load_job_inputs(options.learn);
  if (!inputs) return std::unexpected(inputs.error());
  if (can_nodes_divide_rows(options.learn)) {
    inputs->local_node_count = nodes.count;
    return inputs;
  }

  RowLoader loader(
      options.learn, *inputs,
      {.progress = display.progress(), .files = options.optional_files(), .local_nodes = nodes});
  const auto spec = loader.open();
  if (!spec) return std::unexpected(spec.error());
  display.finish();

  const auto data = std::make_shared<TrainingData>(loader.take_data());
  data->reading_s = std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();

  // Print the notes on the data, or at log level 0 only the warnings among them. Then clear both
  // lists, so that the nodes do not repeat them.
  for (const SensitiveText& note :
       options.log.level > 0 ? data->notes.lines : data->notes.warnings) {
    print_prose(stdout, note.text);
  }
  data->notes.shown_warnings = data->notes.warnings;
  data->notes.lines = data->notes.warnings = {};

  ::malloc_trim(0);  // Each node would otherwise inherit the loader's free buffers.
  return JobInputs{.initial = inputs->initial, .loaded = data};
}

}  // namespace hogwild::daemon
