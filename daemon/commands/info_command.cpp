#include <fmt/format.h>
#include <fmt/ranges.h>

#include <boost/json.hpp>

#include "daemon/commands/commands.hpp"
#include "daemon/load/data_failure.hpp"
#include "daemon/load/read_retry.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/options/feature_options.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/messages.hpp"
#include "daemon/report/result_text.hpp"
#include "daemon/serving/served_model.hpp"
#include "http/api/text_views.hpp"
#include "http/util/json.hpp"
#include "http/util/strings.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {
namespace {

/// Joins the first of `names`, so that even a very wide model fits on a screen.
std::string list_first_names(std::span<const std::string> names) {
  constexpr std::size_t kMaxNames = 20;
  const auto shown = names.first(std::min(names.size(), kMaxNames));
  const std::string text = http::to_printable(fmt::to_string(fmt::join(shown, ", ")));
  return shown.size() == names.size()
             ? text
             : fmt::format("{} and {} more", text, names.size() - shown.size());
}

/// Says what `model` predicts, such as `"churned": one of no, yes; with probabilities`.
std::string describe_output(const http::ModelSummary& model, sgd::Loss loss) {
  const std::string target =
      model.label_column ? fmt::format("\"{}\": ", http::to_printable(*model.label_column)) : "";
  const bool is_count = sgd::traits(loss).targets == sgd::LabelKind::kCounts;
  if (model.classes.empty()) return target + (is_count ? "a count" : "a number");
  return fmt::format("{}{} of {}{}", target, model.task == "multilabel" ? "any" : "one",
                     list_first_names(model.classes),
                     model.has_probabilities ? "; with probabilities" : "");
}

/// Says which input `model` expects. The columns of a table are grouped by their kind.
std::string describe_expected_input(const sgd::LinearModel& model,
                                    const http::ModelSummary& interface) {
  if (!model.recipe) {
    if (model.array_columns > 0) {
      return "an array with " + sgd::format_count(model.array_columns, "column");
    }
    return fmt::format("svmlight rows with feature ids 1 to {}", model.feature_count);
  }
  if (model.recipe->format == sgd::InputFormat::kText) return "lines of text";

  std::string text = "a table with these columns";
  for (const std::string_view kind : sgd::kColumnKindNames) {
    std::vector<std::string> names;
    for (const http::InputColumn& column : interface.columns) {
      if (column.kind == kind) names.push_back(column.name);
    }
    if (!names.empty()) text += fmt::format("; {}: {}", kind, list_first_names(names));
  }
  return text;
}

/// Returns the options with which the features of `model` were made, unless they are the defaults.
std::vector<std::string> list_recipe_options(const sgd::LinearModel& model) {
  if (!model.recipe) return {};
  const sgd::Recipe& recipe = *model.recipe;
  std::vector<std::string> options = list_feature_options(recipe);

  // Columns that only training reads, such as sample weights, are not listed as input.
  for (const sgd::Column& column : recipe.columns) {
    const sgd::ColumnTraits& traits = column.traits();
    if (traits.presence == sgd::ColumnTraits::Presence::kWhileFitting) {
      options.push_back("--columns " +
                        http::shell_quote(fmt::format("{}={}", column.name, traits.name)));
    }
  }
  return options;
}

/// Says on how many rows and with which objective `model` was trained.
std::string describe_training(const sgd::LinearModel& model) {
  const bool has_seen_all_rows = model.rows > 0 && model.shortfall.empty();
  std::string text = has_seen_all_rows ? fmt::format("on {} rows, ", model.rows) : "";
  text += fmt::format("with the {} loss", sgd::to_string(model.loss));
  if (!model.settings) return text;

  const sgd::ObjectiveSettings& settings = *model.settings;
  text += fmt::format(", lambda {:.3g}{}", settings.lambda,
                      settings.is_lambda_automatic ? " (automatic)" : "");
  if (settings.score_factor != 1.0) {
    text += fmt::format(", score factor {:.3g}", settings.score_factor);
  }
  if (settings.l1 > 0) text += fmt::format(", l1 {}", settings.l1);
  if (!settings.class_weight.empty()) {
    text += ", class weights " + http::to_printable(settings.class_weight);
  }
  return text;
}

/// Returns the labelled lines that `hogwild info` prints.
http::Summary summarize_model(const sgd::LinearModel& model, const http::ModelSummary& interface) {
  http::Summary summary{{"predicts", describe_output(interface, model.loss)}};
  if (model.max_rate) {
    summary.push_back({"bound", fmt::format("the predicted rate is at most {}", *model.max_rate)});
  }
  if (interface.positive_class) {
    std::string text = fmt::format("\"{}\"", http::to_printable(*interface.positive_class));
    if (model.threshold) text += fmt::format(", if its probability exceeds {}", *model.threshold);
    if (model.is_positive_guessed) {
      text += " (guessed); if you use --threshold, you must also pass --positive";
    }
    summary.push_back({"positive", text});
  } else if (model.threshold) {
    summary.push_back(
        {"threshold",
         fmt::format("a label is predicted if its probability exceeds {}", *model.threshold)});
  }
  summary.push_back({"input", describe_expected_input(model, interface)});

  if (!model.shortfall.empty()) {
    summary.push_back({"outcome", http::format_outcome("incomplete", model.shortfall)});
  }
  summary.push_back({"trained", describe_training(model)});
  if (const auto options = list_recipe_options(model); !options.empty()) {
    // The tab keeps the options on one line, ready to paste; see wrap_text().
    summary.push_back(
        {"options", '\t' + http::to_printable(fmt::to_string(fmt::join(options, " ")))});
  }

  summary.push_back({"weights", fmt::format("{} nonzero; digest {}", model.nonzero_weights(),
                                            *interface.digest)});
  summary.push_back({"state", model.has_training_state()
                                  ? "kept for --init. The state can reveal training rows, so run "
                                    "hogwild export before you share the model"
                                  : "none; --init would have to approximate the earlier rows"});
  return summary;
}

/// Returns the output of `hogwild info --json`: the fields of GET /v1/model that apply to a file,
/// and the settings of the training.
boost::json::object to_model_json(const sgd::LinearModel& model,
                                  const http::ModelSummary& interface) {
  boost::json::object fields = http::to_json(interface).as_object();
  for (const char* server_field : {"state_digest", "updates", "loaded_at", "reload_error"}) {
    fields.erase(server_field);
  }

  fields["objective"] = nullptr;
  if (const auto& settings = model.settings) {
    fields["objective"] = {{"lambda", settings->lambda},
                           {"is_lambda_automatic", settings->is_lambda_automatic},
                           {"score_factor", settings->score_factor},
                           {"l1", settings->l1},
                           {"class_weight", settings->class_weight}};
  }
  fields["shortfall"] = nullptr;
  if (!model.shortfall.empty()) fields["shortfall"] = http::to_printable(model.shortfall);
  fields["options"] = http::to_json(list_recipe_options(model));
  fields["has_training_state"] = model.has_training_state();
  return fields;
}

}  // namespace

int run_info(const InfoOptions& options) {
  std::string digest;
  const auto model = read_with_retries(
      [&] { return sgd::load_model(options.model.string(), sgd::ModelFields::kAll, &digest); });
  if (!model) return report_error("info", model.error().message(), to_exit_code(model.error()));

  const http::ModelSummary interface = describe_model_file(*model, options.model, digest);
  if (options.format == OutputFormat::kJson) {
    print_to(stdout, "{}\n", http::format_json_value(to_model_json(*model, interface)));
  } else {
    print_summary(stdout, summarize_model(*model, interface));
  }
  return kDone;
}

}  // namespace hogwild::daemon
