#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <map>
#include <memory>

#include "daemon/commands/commands.hpp"
#include "daemon/load/input.hpp"
#include "daemon/load/memory_budget.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/progress_display.hpp"
#include "daemon/options/feature_options.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "http/util/json.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/input/formats/row_file.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/input/table/recipe/input_schema.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::daemon {
namespace {

/// Checks that the rows of `batches` would have the same sample weights when read back from the
/// svmlight file `output`.
std::expected<void, std::string> validate_svmlight_weights(const sgd::Batches& batches,
                                                           const std::string& output) {
  const bool has_weights = std::ranges::any_of(batches, &sgd::RowBatch::has_weights);
  if (has_weights || sgd::RowSelection(batches).has_groups()) {
    return std::unexpected(
        fmt::format("the rows have {}, which the svmlight format cannot store; convert the data to "
                    "a row file (.hwd) instead",
                    has_weights ? "weights" : "groups"));
  }

  if (output != "-" && sgd::has_weight_file(output)) {
    return std::unexpected(
        fmt::format("{}{} would be read as sample weights for the new rows; remove that file, or "
                    "choose a different output name",
                    output, sgd::kWeightSuffix));
  }
  return {};
}

/// The counts that `data info` prints.
struct RowFacts {
  sgd::InputSchema schema;
  sgd::Fingerprint fingerprint;
  std::map<double, std::uint64_t> labels;  ///< The number of rows with each label.
  std::uint64_t unlabelled = 0;
  std::uint64_t extra_labels = 0;  ///< The labels of multilabel rows beyond each row's first.
  std::uint64_t empty = 0;         ///< The number of rows without features.
  std::uint64_t max_row_nonzeros = 0;

  /// Counts the rows of `batch`. Threads hash their batches in parallel, and then wait for their
  /// `turn`, so that the batches are added one at a time, in the order of the input.
  void add(const sgd::RowBatch& batch, const sgd::OrderedTicket& turn) {
    const sgd::RowVector<std::uint64_t> hashes = sgd::hash_rows(batch);
    if (!turn.wait()) return;

    fingerprint.add(hashes);
    schema.add(batch);
    extra_labels += batch.extra_labels.size();
    for (std::size_t row = 0; row < batch.row_count(); ++row) {
      batch.for_each_label(row, [this](double label) { ++labels[label]; });
      unlabelled += std::isnan(batch.label[row]) ? 1U : 0U;
      const std::uint64_t size = batch.rows.nonzero_count(row);
      empty += size == 0 ? 1U : 0U;
      max_row_nonzeros = std::max(max_row_nonzeros, size);
    }
  }
};

/// Streams all rows of `source` and counts them. Starts over if the source does not confirm the
/// rows that it has delivered; see sgd::stream_rows().
sgd::Result<RowFacts> count_rows(sgd::Source& source, const std::string& name, unsigned threads,
                                 sgd::ProgressMeter* progress) {
  for (;;) {
    progress->begin(sgd::JobStage::kLoading);
    RowFacts facts;
    const auto is_confirmed =
        sgd::stream_rows(source, name, {threads, progress},
                         [&](const sgd::RowBatch& batch, const sgd::OrderedTicket& turn) {
                           facts.add(batch, turn);
                           return sgd::Result<void>();
                         });
    if (!is_confirmed) return std::unexpected(is_confirmed.error());
    if (*is_confirmed) return facts;
  }
}

/// Returns the row counts of the smallest labels as a JSON object that is keyed by label.
boost::json::object label_counts_to_json(const std::map<double, std::uint64_t>& labels) {
  constexpr std::size_t kMaxListedLabels = 1000;
  boost::json::object counts;
  for (const auto& [label, count] : labels) {
    if (counts.size() == kMaxListedLabels) break;
    const auto rounded = static_cast<float>(label);
    const bool fits_float = double{rounded} == label;
    counts[fits_float ? sgd::format_label(rounded) : fmt::to_string(label)] = count;
  }
  return counts;
}

/// Formats a value of `data info` as text: a string without quotes, and null as a dash.
std::string format_row_fact(const boost::json::value& value) {
  if (value.is_string()) return std::string(value.get_string());
  if (value.is_null()) return "-";
  return http::format_json_value(value);
}

/// Prints the `facts` about the data set `name`, as JSON or as `KEY VALUE` lines.
void print_info(const std::string& name, const RowFacts& facts, bool as_json) {
  const auto& labels = facts.labels;
  const std::uint64_t rows = facts.schema.rows;
  const std::uint64_t nonzeros = facts.schema.nonzeros;
  // In sparse form, there are rows + 1 offsets of 8 bytes, and an index and a value of 4 bytes each
  // per nonzero.
  const std::uint64_t sparse_bytes = 8 * (rows + 1 + nonzeros);

  boost::json::object info = {
      {"name", name},
      {"rows", rows},
      {"nonzeros", nonzeros},
      {"features", facts.schema.feature_count},
      {"labels", labels.size()},
      {"nonzeros_per_row", static_cast<double>(nonzeros) / static_cast<double>(rows)},
      {"nonzeros_max", facts.max_row_nonzeros},
      {"empty_rows", facts.empty},
      {"unlabelled_rows", facts.unlabelled},
      {"multilabel_rows_further_labels", facts.extra_labels},
      {"bytes", sparse_bytes},
      {"fingerprint", fmt::format("{:016x}", facts.fingerprint.value())},
  };

  if (as_json) {
    info["label_counts"] = label_counts_to_json(labels);
    print_to(stdout, "{}\n", http::format_json_value(info));
    return;
  }
  for (const auto& [key, value] : info) {
    print_to(stdout, "{} {}\n", std::string_view(key), format_row_fact(value));
  }
}

/// Prints the number assigned to each class, if the labels were names.
void print_classes(const sgd::Recipe& recipe) {
  constexpr std::size_t kMaxPrintedClasses = 20;
  const std::size_t count = std::min(recipe.classes.size(), kMaxPrintedClasses);
  for (std::size_t i = 0; i < count; ++i) {
    print_to(stderr, "class {} is {}\n", i + 1, recipe.classes[i]);
  }
  if (count < recipe.classes.size()) {
    print_to(stderr, "and {} more, listed in the recipe\n", recipe.classes.size() - count);
  }
}

/// Opens --model for the recipe that will be fitted to `source`. Returns null if there is none.
std::expected<std::unique_ptr<OutputFile>, std::string> open_recipe_output(
    const DataOptions& options, const sgd::DataSource& source) {
  if (source.kind != sgd::DataSource::Kind::kTableOrText || !options.recipe.empty()) {
    return nullptr;
  }

  std::error_code error;
  const bool has_trained_model =
      is_regular_file(options.model, error) && sgd::load_model(options.model);
  if (has_trained_model) {
    return std::unexpected(
        fmt::format("--model would replace the trained model {}; use --recipe to convert with that "
                    "model, or choose a different name",
                    options.model.string()));
  }
  return OutputFile::open_optional(options.model);
}

/// Prints on standard error how the input was interpreted, and then the warnings about it.
void print_findings(const sgd::SourceFindings& findings, ProgressDisplay& display) {
  const auto paused = display.pause();
  for (const std::string& line : findings.summary) {
    if (display.progress()->claim_note(line)) print_prose(stderr, line);
  }
  if (!findings.summary.empty() && findings.recipe->has_auto_features) {
    print_prose(stderr, describe_chosen_features(*findings.recipe));
  }

  for (const std::string& line : findings.warnings) print_prose(stderr, line);
  const sgd::SharedRecipe& recipe = findings.recipe;
  if (recipe && sgd::has_too_many_classes(recipe->classes.size(), recipe->document_count)) {
    print_prose(stderr,
                "most rows have a unique label; for regression, the labels must be plain numbers "
                "such as 1234.50");
  }
}

/// Writes `batches` to `output`, as a binary row file (.hwd) or as svmlight text. Unless
/// `recipe_output` is null, also writes the recipe that has converted the columns to features,
/// and prints its classes. The files are committed last, so a failed write leaves the old files
/// in place.
sgd::WriteResult write_rows(const sgd::Batches& batches, const sgd::SourceFindings& findings,
                            const DataOptions& options, OutputFile& output,
                            OutputFile* recipe_output, ProgressDisplay& display) {
  if (recipe_output != nullptr) {
    if (auto written = recipe_output->write(sgd::format_recipe(*findings.recipe)); !written) {
      return written;
    }
    const auto paused = display.pause();
    print_classes(*findings.recipe);
  }

  // Rows on a terminal show their own progress.
  if (options.output == "-" && terminal_width(STDOUT_FILENO)) display.finish();
  sgd::ProgressMeter& progress = *display.progress();
  progress.begin(sgd::JobStage::kWriting);

  sgd::WriteResult written;
  if (options.output.extension() == ".hwd") {
    const sgd::RowFileImage image(batches, findings.names);
    progress.add_work(image.file_bytes());
    written = image.write(options.threads, [&](std::string_view bytes) {
      progress.advance(bytes.size());
      return output.write(bytes);
    });
  } else {
    if (auto valid = validate_svmlight_weights(batches, output.path()); !valid) return valid;
    progress.add_work(batches.size());
    written = sgd::write_svmlight(batches, options.threads, [&](std::string_view batch) {
      progress.advance(1);
      return output.write(batch);
    });
  }
  if (!written) return written;

  if (auto committed = output.commit(); !committed) return committed;
  if (recipe_output != nullptr) return recipe_output->commit();
  return {};
}

/// Does the work of run_data(), and shows it on `display`.
DataResult<void> describe_or_convert(const DataOptions& options, ProgressDisplay& display) {
  const unsigned threads = options.threads;
  const bool writes_row_file = options.output.extension() == ".hwd";

  // Rows that do not fit into memory go to a temporary file. The disk that takes a row file is the
  // most likely one to have room for them.
  const sgd::StorageLimits limits = find_storage_limits(
      display.progress(), writes_row_file ? std::filesystem::absolute(options.output).parent_path()
                                          : temporary_directory());

  // A recipe converts tables and text to features. It comes from --recipe, or is newly fitted.
  // kTrainShare checks the rows as strictly as for training, but leaves a given recipe unchanged.
  sgd::SourceOptions reading{.fitting = sgd::resolve_recipe_options(options.table),
                             .use = sgd::TableUse::kTrainShare,
                             .finds_names = writes_row_file,
                             .threads = threads,
                             .storage = limits,
                             .progress = display.progress()};
  std::optional<sgd::InputFormat> format = options.table.format;
  if (!options.recipe.empty()) {
    auto recipe = read_with_retries([&] { return sgd::load_recipe(options.recipe.string()); });
    if (!recipe) return bad_data(recipe.error());
    record_input_file(options.recipe);
    format = format.value_or((*recipe)->format);
    reading.recipe = *recipe;
  }

  const auto located = locate_input(options.data, format, sgd::DataSplit::kTrain);
  if (!located) return std::unexpected(located.error());
  const sgd::DataSource& input = located->source;

  // Open the outputs before the rows are read, so that a wrong path is reported early.
  const bool has_output = options.command != kDataInfoCommand;
  const auto output = OutputFile::open(has_output ? options.output : std::filesystem::path(),
                                       OutputFile::CompressionMode::kByExtension);
  if (!output) return data_failure(kFailed, output.error());
  const auto recipe_output = open_recipe_output(options, input);
  if (!recipe_output) return data_failure(kFailed, recipe_output.error());

  const auto source = open_input(*located, reading);
  if (!source) return bad_data(source.error());

  // `data info` only counts the rows, so it need not keep them.
  if (!has_output) {
    const auto facts = count_rows(**source, input.path, threads, display.progress());
    display.finish();
    if (!facts) return bad_data(facts.error());
    print_findings((*source)->findings(), display);
    print_info(input.name(), *facts, options.format == OutputFormat::kJson);
    return {};
  }

  // `data convert` reads all rows, and then writes them.
  const auto batches = sgd::read_all_rows(**source, input.path, sgd::RowStore(limits),
                                          {threads, display.progress()});
  if (!batches) return bad_data(batches.error());
  print_findings((*source)->findings(), display);
  const auto written =
      write_rows(*batches, (*source)->findings(), options, **output, recipe_output->get(), display);
  if (!written) return data_failure(kFailed, written.error());
  return {};
}

}  // namespace

// Runs `hogwild data info`, which describes a data set, or `data convert`, which writes a data set
// as svmlight text or as a binary row file (.hwd).
int run_data(const DataOptions& options) {
  ProgressDisplay display(choose_display(options.log));
  const DataResult<void> done = describe_or_convert(options, display);
  display.finish();
  return done ? kDone : report_error("data", done.error().message, done.error().exit_code);
}

}  // namespace hogwild::daemon
