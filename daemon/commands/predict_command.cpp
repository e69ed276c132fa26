#include <fmt/format.h>

#include <boost/json.hpp>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/load/input.hpp"
#include "daemon/log/console.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/log/progress_display.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "daemon/os/version.hpp"
#include "daemon/report/html_report.hpp"
#include "daemon/report/result_text.hpp"
#include "http/util/json.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/data_source.hpp"
#include "sgd/input/table/recipe/recipe.hpp"
#include "sgd/model/incomplete_model.hpp"
#include "sgd/model/positive_class.hpp"
#include "sgd/model/prediction_table.hpp"
#include "sgd/model/predictor.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_file.hpp"

namespace hogwild::daemon {
namespace {

/// The report's description of the input, apart from its metrics.
struct InputRemarks {
  std::vector<std::string> classes;  ///< The names of the labels in the metrics.
  std::vector<std::string> warnings{};
};

/// Returns the report on the `metrics` of the labelled rows.
NodeReport make_prediction_report(const PredictOptions& options, const sgd::Predictor& predictor,
                                  const sgd::Metrics& metrics, const InputRemarks& remarks) {
  const sgd::LinearModel& model = predictor.model();
  NodeReport report;
  // The report has the format of a training run, so that the same code can print and render it.
  report.node.state = "finished";
  report.version = version();
  report.task = sgd::name_task(model.loss, model.is_multilabel);
  report.link = sgd::to_string(sgd::traits(model.loss).link);
  report.settings = boost::json::object{{"loss", sgd::to_string(model.loss)},
                                        {"threshold", http::to_json(model.threshold)}};
  const bool has_class_weights = model.settings && !model.settings->class_weight.empty();
  if (model.threshold || has_class_weights) report.result.is_accuracy_misleading = true;

  report.result.metrics = make_metrics_report(metrics, model.ascending_labels(), remarks.classes);
  if (!report.result.metrics) return report;
  report.result.test_accuracy = if_finite(metrics.accuracy());
  report.result.test_rmse = report.result.metrics->rmse;

  // Add the most important features. Only a web page also shows charts of their effects.
  report.data = explain_model(model, {}, metrics);
  if (is_html_path(options.report)) explain_terms(model, {}, *report.data);
  report.data->classes = remarks.classes;
  report.data->warnings = remarks.warnings;
  report.data->model = options.model;
  report.data->test = options.data;
  return report;
}

/// Prints the metrics in `report` on standard error, for a person.
void print_prediction_metrics(const NodeReport& report, std::uint64_t unknown_labels) {
  http::Summary summary = summarize_result(report, {});
  if (unknown_labels > 0) {
    summary.push_back({"warning", fmt::format("found {}; unknown labels are counted as errors",
                                              sgd::format_count(unknown_labels, "unknown label"))});
  }
  print_summary(stderr, summary);
  print_prose(stderr, format_details(report));
}

/// Returns the line of JSON for --json and --report. `report` has the metrics of `labelled_rows`.
std::string format_prediction_json(const PredictOptions& options, const sgd::Predictor& predictor,
                                   const sgd::PredictionStats& stats, std::uint64_t labelled_rows,
                                   const NodeReport& report) {
  boost::json::object fields = {{"version", report.version},
                                {"model", options.model.string()},
                                {"data", options.data},
                                {"rows", stats.rows},
                                {"labelled_rows", labelled_rows},
                                {"accuracy", http::to_json(report.result.test_accuracy)},
                                {"unknown_labels", stats.unknown_labels},
                                {"metrics", http::to_json(report.result.metrics)}};
  if (options.contributions) {
    fields["contributions"] = http::to_json(predictor.contribution_names());
  }
  return http::format_json_value(fields) + "\n";
}

/// Prints the metrics of the labelled rows, and writes them to `file` unless that is null. Returns
/// the exit code.
int report_metrics(const PredictOptions& options, const sgd::Predictor& predictor,
                   sgd::PredictionStats stats, const InputRemarks& remarks, OutputFile* file) {
  const sgd::Metrics metrics =
      stats.labelled > 0 && stats.metrics.rows > 0
          ? sgd::compute_metrics(std::move(stats.metrics), predictor.model().positive_index(),
                                 options.threads)
          : sgd::Metrics();
  const NodeReport report = make_prediction_report(options, predictor, metrics, remarks);
  const std::string json = format_prediction_json(options, predictor, stats, metrics.rows, report);

  if (options.format == OutputFormat::kJson) {
    const bool is_printed_as_report = file != nullptr && is_standard_output(options.report);
    if (!is_printed_as_report) print_to(stdout, "{}", json);
  } else if (metrics.rows > 0 && !use_json_errors) {
    print_prediction_metrics(report, stats.unknown_labels);
  }
  const std::string label = options.table.label.value_or("");
  if (!label.empty() && metrics.rows == 0) {
    report_data_warning(fmt::format("--label: no row has a value in the column \"{}\"", label));
  }

  // Write --report, as a web page or as JSON.
  if (file == nullptr) return kDone;
  const bool is_page = is_html_path(options.report);
  if (is_page && metrics.rows == 0) {
    return report_error(
        "predict",
        "--report: an HTML report requires labels, but no row has one; use a .json file instead",
        kBadData);
  }
  const auto written = file->commit(is_page ? render_report(options.report, report) : json);
  return written ? kDone : report_error("predict", written.error(), kFailed);
}

/// Returns the kind of table that the ending of the --output `path` promises, if any.
std::optional<sgd::TableFormat> find_table_format(const std::filesystem::path& path) {
  const std::string ending =
      sgd::to_lower((path.extension() == ".gz" ? path.stem() : path).extension().string());
  if (ending == ".csv") return sgd::TableFormat::kCsv;
  return ending == ".tsv" ? std::optional(sgd::TableFormat::kTsv) : std::nullopt;
}

sgd::PredictionFormat select_prediction_format(const PredictOptions& options) {
  if (options.binary_scores) return sgd::PredictionFormat::kBinaryScores;
  if (options.probabilities || options.top) return sgd::PredictionFormat::kProbabilities;
  return options.scores ? sgd::PredictionFormat::kScores : sgd::PredictionFormat::kLabels;
}

sgd::PredictionDetails select_prediction_details(const PredictOptions& options) {
  return {.top = options.top,
          .has_contributions = options.contributions,
          .words = options.words.value_or(0)};
}

/// Predicts the rows of `located`, passes the output to `write`, and prints the warnings. If
/// `table` is set, the output is the input table in that format, with the predictions as additional
/// columns. Adds the warnings to `remarks`, and possibly the name of a class.
sgd::Result<sgd::PredictionStats> predict_input(const PredictOptions& options,
                                                const LocatedInput& located,
                                                const sgd::Predictor& predictor,
                                                const sgd::SharedRecipe& recipe,
                                                std::optional<sgd::TableFormat> table,
                                                const sgd::ByteSink& write, InputRemarks& remarks) {
  const sgd::DataSource& input = located.source;
  const sgd::LinearModel& model = predictor.model();
  // With --recipe, the user states that numeric rows come from `hogwild data convert`.
  const bool is_converted = !options.recipe.empty();

  // A file of unknown type is read as svmlight. Check first that the model accepts svmlight,
  // because text in another format would otherwise be reported as malformed.
  const sgd::InputSchema svmlight_schema{};
  if (const auto valid = sgd::validate_input(model.input(), svmlight_schema, is_converted);
      !valid && input.kind == sgd::DataSource::Kind::kSvmlight) {
    return sgd::file_error(input.name(), valid.error());
  }

  const sgd::PredictionDetails details = select_prediction_details(options);
  const auto source =
      open_input(located, {.recipe = recipe,
                           .fitting = {.csv = sgd::resolve_recipe_options(options.table).csv},
                           .use = sgd::TableUse::kPredict,
                           .keeps_records = table.has_value(),
                           .keeps_terms = details.needs_terms(),
                           .model_features = model.feature,
                           .kept_columns = options.kept_columns});
  if (!source) return std::unexpected(source.error());

  // Keep the input's byte order mark, which Excel needs to detect UTF-8.
  const bool is_table_file = table && find_table_format(options.output);
  if (is_table_file && sgd::read_file_prefix(options.data, 3) == sgd::kByteOrderMark) {
    static_cast<void>(write(sgd::kByteOrderMark));
  }

  ProgressDisplay display(choose_display(options.log));
  display.progress()->begin(sgd::JobStage::kPredicting);
  if (is_terminal(options.output)) display.finish();  // The predictions show the progress.
  const sgd::ReadOptions reading{options.threads, display.progress()};
  const sgd::PredictionOptions prediction{.table = table,
                                          .is_converted = is_converted,
                                          .reading = reading,
                                          .format = select_prediction_format(options),
                                          .details = details};
  auto stats = sgd::predict_source(**source, input.name(), predictor, prediction, write);
  display.finish();
  if (!stats) return stats;

  const sgd::SourceFindings& findings = (*source)->findings();
  for (const std::string& warning : findings.warnings) report_data_warning(warning);
  remarks.warnings = findings.warnings;
  // If the input has just one class that the model does not know, the metrics can show its name.
  if (findings.unknown_classes.size() == 1) {
    remarks.classes.push_back(findings.unknown_classes.front());
  }
  return stats;
}

/// Returns true if the lines of `predictor` are also a valid table, of one column.
bool writes_single_column(const sgd::Predictor& predictor, sgd::PredictionFormat format) {
  const sgd::LinearModel& model = predictor.model();
  for (std::size_t i = 0; i < model.labels.size(); ++i) {
    if (predictor.label_name(i).find_first_of(",\t\"") != std::string::npos) return false;
  }
  return model.is_regression() ||
         (!model.is_multilabel && format == sgd::PredictionFormat::kLabels);
}

/// Returns a hint if the model's file is named like a table, which suggests swapped arguments.
std::string describe_swapped_arguments(const PredictOptions& options) {
  const auto source = sgd::parse_data_source(options.model.string());
  const bool is_data = (source && source->format) || options.model.extension() == ".svm";
  return is_data ? "; the model comes first: hogwild predict MODEL DATA" : "";
}

/// Loads the model, and applies --positive and --threshold to it.
DataResult<sgd::LinearModel> load_prediction_model(const PredictOptions& options) {
  // The charts of a web page need the distributions of the columns, which are part of the state.
  const sgd::ModelFields fields =
      is_html_path(options.report) ? sgd::ModelFields::kAll : sgd::ModelFields::kWithoutState;
  auto model = read_with_retries([&] { return sgd::load_model(options.model.string(), fields); });
  if (!model) {
    return data_failure(to_exit_code(model.error()),
                        model.error().message() + describe_swapped_arguments(options));
  }
  record_input_file(options.model);

  if (const auto set = sgd::set_decision(options.positive, options.threshold, *model); !set) {
    return data_failure(kBadData, set.error());
  }
  if (!model->shortfall.empty()) {
    report_data_warning(options.model.string() + ": " + sgd::describe_incomplete_model(*model));
  }
  return std::move(*model);
}

/// Returns the recipe that converts the input to features. This is the model's recipe, with the
/// label column taken from --label. Returns null if the model has no recipe. Fails if --recipe
/// names a different one.
DataResult<sgd::SharedRecipe> make_prediction_recipe(const PredictOptions& options,
                                                     const sgd::LinearModel& model) {
  const auto recipe = model.recipe ? std::make_shared<sgd::Recipe>(*model.recipe) : nullptr;
  if (recipe && !options.recipe.empty()) {
    const auto given = read_with_retries([&] { return sgd::load_recipe(options.recipe.string()); });
    if (!given) return bad_data(given.error());
    if (sgd::hash_recipe(*given) != sgd::hash_recipe(model.recipe)) {
      return data_failure(kBadData, "--recipe: the model was trained with a different recipe");
    }
  }

  const std::string label = options.table.label.value_or("");
  if (!label.empty()) {
    if (!recipe || recipe->format != sgd::InputFormat::kTable) {
      return data_failure(kUsage, "--label: the model was not trained on CSV");
    }
    recipe->label_column = label;
  }
  return recipe;
}

/// Returns a message if the file at `path` seems to have a format that must be named or converted.
std::optional<std::string> describe_foreign_file(const std::string& path) {
  return sgd::describe_foreign_format(sgd::read_file_prefix(path, 4096));
}

/// Finds the rows to predict, and determines their format.
DataResult<LocatedInput> locate_prediction_input(const PredictOptions& options,
                                                 const sgd::SharedRecipe& recipe) {
  // With --recipe, the user states that the rows have been converted to numbers.
  const bool expects_text = recipe && recipe->format == sgd::InputFormat::kText &&
                            !options.table.format && options.recipe.empty();
  if (expects_text && may_be_lines_of_text(options.data)) {
    return locate_input(options.data, sgd::InputFormat::kText, sgd::DataSplit::kTest);
  }

  auto located = locate_input(options.data, options.table.format, sgd::DataSplit::kTest);
  if (!located || located->source.kind != sgd::DataSource::Kind::kSvmlight) return located;

  // Input of an unknown format counts as svmlight, which a model of a table accepts only with
  // --recipe. So assume a table instead, unless the file's name or its first line says otherwise.
  const bool may_be_converted =
      options.data != "-" && (!options.recipe.empty() || sgd::has_svmlight_ending(options.data));
  const bool expects_table = recipe && recipe->format == sgd::InputFormat::kTable;
  if (expects_table && !may_be_converted && !describe_foreign_file(located->source.path)) {
    return locate_input(options.data, sgd::InputFormat::kTable, sgd::DataSplit::kTest);
  }
  return located;
}

/// Checks that `model` can give --probabilities, --top, --keep, --contributions and --words for
/// `source`. Warns if class weights have shifted the probabilities.
DataResult<void> validate_prediction_extras(const PredictOptions& options,
                                            const sgd::LinearModel& model,
                                            const sgd::DataSource& source) {
  if (options.probabilities || options.top) {
    if (const auto valid = sgd::validate_probability_support(model); !valid) {
      const std::string prefix = options.top ? "--top: " : "";
      return data_failure(kBadData, prefix + options.model.string() + ": " + valid.error());
    }
    if (sgd::has_shifted_probabilities(model)) {
      report_data_warning(options.model.string() + ": " + sgd::kShiftedProbabilitiesWarning);
    }
  }

  if (!options.kept_columns.empty()) {
    if (!sgd::can_predict_table(model)) {
      return data_failure(
          kBadData,
          "--keep: the model was not trained on a table, so its input has no columns to keep");
    }
    if (!source.format) {
      return data_failure(kBadData,
                          "--keep: expected a table, but " + source.name() +
                              " is read as numeric rows; pass the original file, or add --from");
    }
  }

  if (options.contributions) {
    if (const auto valid = sgd::validate_contribution_support(model); !valid) {
      return data_failure(kBadData, options.model.string() + ": " + valid.error());
    }
  }
  if (options.words) {
    if (const auto valid = sgd::validate_word_support(model); !valid) {
      return data_failure(kBadData, "--words: " + options.model.string() + ": " + valid.error());
    }
  }
  if (select_prediction_details(options).needs_terms() && !source.format) {
    return data_failure(kBadData,
                        fmt::format("{}: expected a table or text, but {} is read as numeric rows; "
                                    "pass the original file, or add --from",
                                    options.words ? "--words" : "--contributions", source.name()));
  }
  return {};
}

/// Checks that --output suits what will be written: binary scores need a file or a pipe, and a file
/// that is named like a table must get a valid table.
DataResult<void> validate_prediction_output(const PredictOptions& options,
                                            const sgd::Predictor& predictor, bool writes_table) {
  const bool is_named_as_table = find_table_format(options.output).has_value();
  if (options.binary_scores && (is_named_as_table || is_terminal(options.output))) {
    return data_failure(kUsage,
                        "--binary-scores cannot be written to a terminal or a table; use a pipe, "
                        "or set --output to a file such as scores.out");
  }
  if (!is_named_as_table || writes_table) return {};

  const bool is_single_column = !select_prediction_details(options).needs_terms() &&
                                writes_single_column(predictor, select_prediction_format(options));
  if (is_single_column) return {};
  return data_failure(kUsage,
                      "--output: predictions can be written as a table only for CSV input; use a "
                      ".txt file instead");
}

/// Returns the message for an `error` in `source`. If the model has a `recipe`, but the source was
/// read as svmlight, the message names any other format that the source seems to have.
std::string explain_prediction_error(const sgd::DataError& error, const sgd::DataSource& source,
                                     const sgd::SharedRecipe& recipe) {
  if (source.kind != sgd::DataSource::Kind::kSvmlight || !recipe) return error.message();

  const auto foreign = describe_foreign_file(source.path);
  return foreign ? source.path + ": " + *foreign : error.message();
}

/// Reports `failure` as an error of `hogwild predict`, and returns the exit code.
int fail_prediction(const DataFailure& failure) {
  return report_error("predict", failure.message, failure.exit_code);
}

/// Writes the predictions for `located` to --output, and their metrics to `report` unless that is
/// null. Returns the exit code. REQUIRES: `model` accepts the format of the input.
int predict_and_report(const PredictOptions& options, const sgd::LinearModel& model,
                       const sgd::SharedRecipe& recipe, const LocatedInput& located,
                       OutputFile* report) {
  keep_memory_of_batches();
  const sgd::DataSource& source = located.source;
  const bool uses_recipe = source.format.has_value();  // Only tables and text have a format.
  InputRemarks remarks{.classes = uses_recipe ? recipe->classes : model.class_names};
  const sgd::Predictor predictor(model, remarks.classes);

  // If the input and the output are both tables, the output repeats the input's columns.
  std::optional<sgd::TableFormat> table;
  if (uses_recipe && sgd::can_predict_table(model)) table = find_table_format(options.output);
  if (!table && !options.kept_columns.empty()) table = sgd::TableFormat::kCsv;
  if (const auto valid = validate_prediction_output(options, predictor, table.has_value());
      !valid) {
    return fail_prediction(valid.error());
  }
  const auto output = OutputFile::open(options.output, OutputFile::CompressionMode::kByExtension);
  if (!output) return report_error("predict", output.error(), kFailed);

  // Keep the result of the last write, to tell an error in the output from one in the input.
  sgd::WriteResult written;
  const auto write = [&](std::string_view lines) {
    written = (*output)->write(lines);
    return written;
  };
  auto stats = predict_input(options, located, predictor, recipe, table, write, remarks);
  if (stats) written = (*output)->commit();
  if (!written) return report_error("predict", written.error(), kFailed);
  if (!stats) {
    return report_error("predict", explain_prediction_error(stats.error(), source, recipe),
                        to_exit_code(stats.error()));
  }

  return report_metrics(options, predictor, std::move(*stats), remarks, report);
}

}  // namespace

int run_predict(const PredictOptions& options) {
  const auto model = load_prediction_model(options);
  if (!model) return fail_prediction(model.error());
  const auto recipe = make_prediction_recipe(options, *model);
  if (!recipe) return fail_prediction(recipe.error());

  const auto located = locate_prediction_input(options, *recipe);
  if (!located) return fail_prediction(located.error());
  const sgd::DataSource& source = located->source;
  if (const auto valid = validate_prediction_extras(options, *model, source); !valid) {
    return fail_prediction(valid.error());
  }

  const auto report = OutputFile::open_optional(options.report);
  if (!report) return report_error("predict", report.error(), kFailed);

  // Check that a table or a text has the format of the training data. `is_converted` lets numeric
  // rows pass for now: predict_source() checks those as they are read.
  const auto accepted = sgd::validate_input(model->input(), {source.format}, /*is_converted=*/true);
  if (!accepted) return report_error("predict", source.path + ": " + accepted.error(), kBadData);

  return predict_and_report(options, *model, *recipe, *located, report->get());
}

}  // namespace hogwild::daemon
