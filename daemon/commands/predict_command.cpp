#include <fmt/format.h>

#include <boost/json.hpp>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "daemon/commands/commands.hpp"
#include "daemon/host/exit_code.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "daemon/host/messages.hpp"
#include "daemon/host/output_file.hpp"
#include "daemon/host/version.hpp"
#include "daemon/report/measures_report.hpp"
#include "http/json.hpp"
#include "sgd/data/input.hpp"
#include "sgd/data/recipe.hpp"
#include "sgd/data/source.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/text_blocks.hpp"
#include "sgd/model/prediction_table.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {
namespace {

/// Prints the measures of predicted classes on standard error, and adds them to `report`.
void measure_classes(sgd::PredictionTally&& tally, const sgd::Predictor& predictor,
                     std::span<const std::string> classes, boost::json::object& report) {
  report.insert({{"labelled_rows", 0},
                 {"accuracy", nullptr},
                 {"unknown_labels", tally.unknown_labels},
                 {"measures", nullptr}});
  if (tally.labelled == 0) return;
  const sgd::Measures measures = std::move(tally.measures).finish();
  const std::uint64_t rows = measures.is_multilabel ? tally.rows : tally.labelled;
  const double accuracy = static_cast<double>(tally.correct) / static_cast<double>(rows);
  say(stderr, "accuracy {:.4f}% ({}/{})", 100.0 * accuracy, tally.correct, rows);
  if (measures.is_multilabel) {
    const sgd::F1Scores f1 = sgd::f1_of(measures.labels);
    say(stderr, ", micro-F1 {:.4f}, macro-F1 {:.4f}", f1.micro, f1.macro);
  }
  if (tally.unknown_labels > 0) {
    say(stderr, "; {} labels are unknown to the model and count as wrong", tally.unknown_labels);
  }
  const std::vector<float> labels = predictor.ascending_labels();
  say(stderr, "\n{}", measures_text(measures, labels, classes));
  report["labelled_rows"] = rows;
  report["accuracy"] = accuracy;
  report["measures"] = http::to_json(measures_report(measures, labels));
}

/// The same for predicted numbers.
void measure_numbers(const sgd::RegressionTally& tally, boost::json::object& report) {
  const sgd::Measures measures{.rows = tally.rows(), .regression = tally.scores()};
  say(stderr, "{}", measures_text(measures, {}));
  report["labelled_rows"] = measures.rows;
  report["measures"] = http::to_json(measures_report(measures, {}));
}

sgd::PredictionForm form_of(const Options& options) {
  if (options.learn.probabilities) return sgd::PredictionForm::kProbabilities;
  return options.scores ? sgd::PredictionForm::kScores : sgd::PredictionForm::kLabels;
}

using sgd::Predicted;

Predicted unusable(const sgd::DataError& error) {
  return std::unexpected(sgd::PredictionFailure{.is_of_data = true, .message = error.message()});
}

/// Files of svmlight text are predicted as they are read; other sources are loaded first.
Predicted predict(const sgd::DataSource& source, sgd::RawReading& raw, bool is_table,
                  const sgd::Predictor& predictor, unsigned threads, const sgd::ByteSink& write) {
  if (source.kind == sgd::DataSource::Kind::kText) {
    sgd::PredictionTally sum;
    for (const std::string& path : sgd::files_of(source.path)) {
      auto tally = predictor.predict(sgd::TextBlocks(path), threads, write);
      if (!tally) return tally;
      sum += std::move(*tally);
    }
    if (sum.rows == 0) return unusable(sgd::no_rows(source.path));
    return sum;
  }
  auto room = room_for_rows(source);
  if (!room) return std::unexpected(sgd::PredictionFailure{.message = std::move(room.error())});
  const auto dataset = sgd::load_data(source, threads, {.raw = &raw, .room = *room});
  if (!dataset) return unusable(dataset.error());
  if (!is_table) return predictor.predict(*dataset, threads, write);
  sgd::PredictionTable table(predictor, *raw.recipe, *raw.text);
  return predictor.predict(*dataset, threads,
                           [&](std::string_view lines) { return write(table.join(lines)); });
}

/// Whether the predictions are to be columns of the table that they are for.
bool writes_table(const Options& options, const sgd::DataSource& data,
                  const sgd::LinearModel& model, const sgd::Recipe& recipe) {
  const auto output = sgd::parse_data_source(options.output.string());
  return recipe.form == sgd::RawForm::kCsv && output && output->raw && !model.is_multilabel &&
         data.kind == sgd::DataSource::Kind::kRaw;
}

}  // namespace

int run_predict(const Options& options) {
  const auto model = sgd::load_model(options.model.string());
  if (!model) return complain("predict", model.error().message(), kBadData);
  sgd::RawReading raw;
  if (!model->recipe.empty()) {
    auto recipe = sgd::parse_recipe(model->recipe, options.model.string());
    if (!recipe) return complain("predict", recipe.error().message(), kBadData);
    raw.recipe = std::move(*recipe);
  }
  const std::string& label = options.learn.raw.label_column;
  if (!label.empty()) {
    if (!raw.recipe || raw.recipe->form != sgd::RawForm::kCsv) {
      return complain("predict", "--label: the model was not trained on a table", kUsage);
    }
    raw.recipe->label_column = label;
  }
  // A pipe has no name that shows its form. For a model of tables, assume a table.
  const bool is_piped_table =
      options.data == "-" && raw.recipe && raw.recipe->form == sgd::RawForm::kCsv;
  const auto source = sgd::parse_data_source(
      options.data, is_piped_table && !options.learn.from ? sgd::RawForm::kCsv : options.learn.from,
      sgd::DataPart::kTest);
  if (!source) return complain("predict", source.error(), kUsage);
  if (options.learn.probabilities) {
    if (auto complaint = sgd::probability_complaint(*model); !complaint.empty()) {
      return complain("predict", options.model.string() + ": " + complaint, kBadData);
    }
  }
  const auto report = OutputFile::open_if_named(options.report);
  if (!report) return complain("predict", report.error(), kFailed);
  std::vector<std::string> classes;
  bool is_table = false;
  if (source->raw && raw.recipe) {
    classes = raw.recipe->classes;
    is_table = writes_table(options, *source, *model, *raw.recipe);
    raw.text.emplace();
  } else if (source->raw) {
    return complain("predict",
                    options.model.string() +
                        ": the model was not trained on raw data; expected svmlight text, or a "
                        "model trained on CSV, on text or with --recipe",
                    kBadData);
  }
  const sgd::Predictor predictor(*model, form_of(options), classes,
                                 is_table ? sgd::PredictionTable::kSeparator : '\0');
  const auto output = OutputFile::open(options.output, OutputFile::Form::kByName);
  if (!output) return complain("predict", output.error(), kFailed);
  const sgd::ByteSink write = [&output](std::string_view lines) { return (*output)->write(lines); };
  // Excel knows UTF-8 by this mark.
  if (is_table && sgd::mappable_beginning(options.data, 3) == sgd::kByteOrderMark) {
    static_cast<void>(write(sgd::kByteOrderMark));
  }
  auto tally = predict(*source, raw, is_table, predictor, options.learn.threads, write);
  if (!tally) {
    const bool may_be_raw = tally.error().is_of_data && !source->raw && raw.recipe;
    return complain(
        "predict",
        tally.error().message +
            (may_be_raw ? "; for a table add --from csv, for lines of text --from text" : ""),
        tally.error().is_of_data ? kBadData : kFailed);
  }
  if (const auto written = (*output)->commit(); !written) {
    return complain("predict", written.error(), kFailed);
  }
  if (raw.text) {
    for (const auto& warning : sgd::unknown_categories(*model, *raw.recipe, *raw.text)) {
      say(stderr, "{}\n", warning);
    }
  }
  boost::json::object facts = {{"version", std::string(version())},
                               {"model", options.model.string()},
                               {"data", options.data},
                               {"rows", tally->rows}};
  if (model->is_numeric()) {
    measure_numbers(tally->regression, facts);
  } else {
    measure_classes(std::move(*tally), predictor, classes, facts);
  }
  if (!label.empty() && facts["labelled_rows"].to_number<std::uint64_t>() == 0) {
    say(stderr, "--label: no row has a value in a column \"{}\"\n", label);
  }
  if (*report == nullptr) return kDone;
  const auto reported = (*report)->commit(http::json_text(facts) + "\n");
  return reported ? kDone : complain("predict", reported.error(), kFailed);
}

}  // namespace hogwild::daemon
