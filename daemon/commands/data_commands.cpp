#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <cstdio>
#include <map>
#include <memory>

#include "daemon/commands/commands.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/load_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "http/util/json.hpp"
#include "sgd/data/dataset/labels.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/data/formats/cache_file.hpp"
#include "sgd/data/formats/svmlight.hpp"
#include "sgd/data/io/line_reader.hpp"
#include "sgd/data/load.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

/// Checks that the rows of `dataset` would have the same weights when read back from the svmlight
/// file `output`.
std::expected<void, std::string> validate_svmlight_weights(const sgd::Dataset& dataset,
                                                           const std::string& output) {
  if (!dataset.weight.empty()) {
    return std::unexpected(
        "the rows have weights, which svmlight text cannot hold; convert them to a cache (.hwd)");
  }
  if (output != "-" && sgd::has_weight_file(output)) {
    return std::unexpected(
        fmt::format("{}{} would give weights to the new rows; remove it, or choose another output",
                    output, sgd::kWeightSuffix));
  }
  return {};
}

/// Prints the output of `data info`. Reads only the labels and row offsets, not the entries.
int print_info(const sgd::Dataset& dataset, bool as_json) {
  std::map<double, std::uint64_t> labels;
  std::uint64_t unlabelled = 0;
  for (const double label : dataset.label) {
    if (label == label) {
      ++labels[label];
    } else {
      ++unlabelled;
    }
  }
  for (const auto& extra : dataset.extra_labels) ++labels[double{extra.label}];
  std::uint64_t empty = 0;
  std::uint64_t max_row_nonzeros = 0;
  for (std::size_t row = 0; row < dataset.row_count(); ++row) {
    const std::uint64_t size = dataset.rows.starts()[row + 1] - dataset.rows.starts()[row];
    empty += size == 0 ? 1U : 0U;
    max_row_nonzeros = std::max(max_row_nonzeros, size);
  }
  const auto rows = dataset.row_count();
  const std::uint64_t nonzeros = dataset.rows.starts().back();
  boost::json::object info = {
      {"name", dataset.name},
      {"rows", rows},
      {"nonzeros", nonzeros},
      {"features", dataset.feature_count},
      {"labels", labels.size()},
      {"positive", labels.size() == 2 ? boost::json::value(labels.rbegin()->second) : nullptr},
      {"nonzeros_per_row", static_cast<double>(nonzeros) / static_cast<double>(rows)},
      {"nonzeros_max", max_row_nonzeros},
      {"empty_rows", empty},
      {"unlabelled_rows", unlabelled},
      {"multilabel_rows_further_labels", dataset.extra_labels.size()},
      {"bytes", 8 * (rows + 1 + nonzeros)},
      {"fingerprint", fmt::format("{:016x}", dataset.fingerprint)},
  };
  if (as_json) {
    boost::json::object counts;
    for (const auto& [label, count] : labels) {
      if (counts.size() == 1000) break;
      const auto rounded = static_cast<float>(label);
      counts[double{rounded} == label ? sgd::format_label(rounded) : fmt::to_string(label)] = count;
    }
    info["label_counts"] = std::move(counts);
    print_to(stdout, "{}\n", http::format_json_value(info));
    return kDone;
  }
  for (const auto& [key, value] : info) {
    print_to(stdout, "{} {}\n", std::string_view(key),
             value.is_string() ? std::string(value.get_string())
             : value.is_null() ? "-"
                               : http::format_json_value(value));
  }
  return kDone;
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
    const Options& options, const sgd::DataSource& source) {
  if (!source.format || !options.learn.recipe.empty()) return nullptr;
  if (std::error_code error;
      is_regular_file(options.model, error) && sgd::load_model(options.model)) {
    return std::unexpected(
        fmt::format("--model would replace the trained model {}; use --recipe to convert with it, "
                    "or another name",
                    options.model.string()));
  }
  return OutputFile::open_optional(options.model);
}

/// Prints the notes from fitting the recipe, and writes the recipe to `fit` unless that is null.
/// The caller commits `fit` after the rows, so that a failure leaves both old files in place.
std::expected<void, std::string> write_recipe(const sgd::RecipeContext& recipe_context,
                                              OutputFile* fit) {
  for (const std::string& note : recipe_context.notes) print_prose(stderr, note);
  if (recipe_context.recipe && sgd::has_too_many_classes(recipe_context.recipe->classes.size(),
                                                         recipe_context.recipe->document_count)) {
    print_prose(
        stderr,
        "most rows have a unique label; for regression, the labels must be plain numbers such as "
        "1234.50");
  }
  if (fit == nullptr) return {};
  if (auto written = fit->write(sgd::format_recipe(*recipe_context.recipe)); !written)
    return written;
  print_classes(*recipe_context.recipe);
  return {};
}

/// Writes a cache file. Builds it directly in the output file, since it may not fit in memory.
int write_cache(const sgd::DataSource& source, const Options& options,
                sgd::RecipeContext& recipe_context, OutputFile* fit, OutputFile& output) {
  std::expected<sgd::TrainingSet, sgd::DataError> set;
  const auto file =
      source.kind == sgd::DataSource::Kind::kCache ? std::nullopt : output.descriptor();
  auto spill = make_spill_policy(source, std::filesystem::absolute(options.output).parent_path());
  if (!spill) return report_error("data convert", spill.error(), kFailed);
  {
    LoadDisplay display;
    // Leave the label kind open, so that the cache suits both classification and regression.
    set = sgd::load_training(source, options.learn.threads,
                             {.progress = display.progress(),
                              .recipe_context = &recipe_context,
                              .spill = *spill,
                              .kind = {},
                              .file = file});
  }
  if (!set) return report_error("data convert", set.error().message(), kBadData);
  if (!set->scale.is_exact) {
    return report_error("data convert",
                        source.text +
                            ": the values span too wide a range for a cache, which stores "
                            "them scaled; train on the text file instead",
                        kBadData);
  }
  auto written = write_recipe(recipe_context, fit);
  if (!written) return report_error("data", written.error(), kFailed);
  if (file) {
    sgd::complete_cache(*set, options.learn.threads, *file);
  } else {
    written = sgd::write_cache(*set, options.learn.threads,
                               [&output](std::string_view bytes) { return output.write(bytes); });
  }
  if (written) written = output.commit();
  if (written && fit != nullptr) written = fit->commit();
  return written ? kDone : report_error("data convert", written.error(), kFailed);
}

}  // namespace

int run_data(const Options& options) {
  sgd::RecipeContext recipe_context{.options = options.learn.recipe_options,
                                    .use = sgd::TableUse::kTrainShare};
  std::optional<sgd::InputFormat> format = options.learn.from;
  if (!options.learn.recipe.empty()) {
    auto recipe = sgd::load_recipe(options.learn.recipe.string());
    if (!recipe) return report_error("data", recipe.error().message(), kBadData);
    format = format.value_or((*recipe)->format);
    recipe_context.recipe = **recipe;
  }
  const auto source = sgd::parse_data_source(options.data, format);
  if (!source) return report_error("data", source.error(), kUsage);
  const bool has_output = options.command != kDataInfoCommand;
  const auto output = OutputFile::open(has_output ? options.output : std::filesystem::path(),
                                       OutputFile::CompressionMode::kByExtension);
  if (!output) return report_error("data", output.error(), kFailed);
  const auto fit = open_recipe_output(options, *source);
  if (!fit) return report_error("data", fit.error(), kFailed);
  if (options.output.extension() == ".hwd") {
    return write_cache(*source, options, recipe_context, fit->get(), **output);
  }
  auto spill = has_output ? make_spill_policy(*source) : sgd::SpillPolicy{};
  if (!spill) return report_error("data", spill.error(), kFailed);
  const auto dataset = [&] {
    LoadDisplay display;
    return sgd::load_data(
        *source, options.learn.threads,
        {display.progress(), &recipe_context, *spill, /*has_entries=*/has_output});
  }();
  if (!dataset) return report_error("data", dataset.error().message(), kBadData);
  if (const auto written = write_recipe(recipe_context, fit->get()); !written) {
    return report_error("data", written.error(), kFailed);
  }
  if (!has_output) return print_info(*dataset, options.format == OutputFormat::kJson);
  if (const auto valid = validate_svmlight_weights(*dataset, (*output)->path()); !valid) {
    return report_error("data", valid.error(), kFailed);
  }
  auto written = sgd::write_svmlight(*dataset, options.learn.threads,
                                     [&](std::string_view text) { return (*output)->write(text); });
  if (written) written = (*output)->commit();
  if (written && *fit) written = (*fit)->commit();
  return written ? kDone : report_error("data", written.error(), kFailed);
}

}  // namespace hogwild::daemon
