#include "daemon/report/result_text.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/log/console.hpp"
#include "daemon/report/cross_validation.hpp"
#include "http/api/text_views.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/job/stages/stop_rule.hpp"

namespace hogwild::daemon {
namespace {

using http::format_fixed;
using http::format_percent;
using http::format_rounded;
using http::to_display;

constexpr std::size_t kSummaryLabelColumns = 10;
constexpr std::size_t kSummaryTextColumns = 80 - kSummaryLabelColumns;

std::string name_class(const NodeReport& report, double label) {
  std::span<const std::string> class_names;
  if (report.data) class_names = report.data->classes;
  return sgd::format_label(static_cast<float>(label), class_names);
}

/// Formats a loss, which in a regression can have any magnitude.
std::string format_loss(std::optional<double> loss) {
  if (!loss || (*loss >= 0.001 && *loss < 10)) return format_fixed(loss, 5);
  return *loss >= 10 && *loss < 1e10 ? format_rounded(loss) : fmt::format("{:.4e}", *loss);
}

/// Joins as many of the first `names` as fit into `columns`.
/// Cuts off a first name that is too long.
std::string join_to_fit(std::span<const std::string> names, std::size_t columns) {
  std::string text = fmt::format("{:.{}}", names.front(), columns - 1);
  if (text.size() < names.front().size()) return text + "…";
  for (const std::string& name : names.subspan(1)) {
    if (text.size() + 2 + name.size() > columns) break;
    text += ", " + name;
  }
  return text;
}

// ── The rows of the summary ──

/// Returns the result of --cv in `report`. Its metrics are unset if there was none.
CrossValidationReport find_folds(const NodeReport& report) {
  return http::from_json<CrossValidationReport>(http::get_member(report.train, "cross_validation"));
}

/// Returns the row on how well each class is found, if `metrics` call for one.
std::optional<http::SummaryRow> describe_classes(const NodeReport& report,
                                                 const http::MetricsReport& metrics) {
  if (metrics.positive) {
    return http::SummaryRow{
        '"' + name_class(report, *metrics.positive) + '"',
        fmt::format("precision {}, recall {}, average precision {}; ROC AUC {}",
                    format_fixed(metrics.precision, 3), format_fixed(metrics.recall, 3),
                    format_fixed(metrics.average_precision, 3), format_fixed(metrics.roc_auc, 3))};
  }
  if (metrics.labels && !metrics.majority_accuracy) {
    return http::SummaryRow{
        "labels", fmt::format("micro-F1 {}, macro-F1 {}", format_fixed(metrics.micro_f1, 4),
                              format_fixed(metrics.macro_f1, 4))};
  }
  if (!metrics.balanced_accuracy || !report.result.is_accuracy_misleading) return std::nullopt;
  return http::SummaryRow{"classes", fmt::format("balanced accuracy {}, macro-F1 {}",
                                                 format_percent(metrics.balanced_accuracy),
                                                 format_fixed(metrics.macro_f1, 4))};
}

/// Adds the main test metric to `summary`, together with the baseline of a constant prediction. The
/// metric is the deviance for counts, the RMSE for other numbers, or the accuracy.
/// REQUIRES: the result has metrics.
void add_test_metrics(const NodeReport& report, http::Summary& summary) {
  const http::MetricsReport& metrics = *report.result.metrics;
  const bool is_weighted = metrics.weight != static_cast<double>(metrics.rows);
  const std::string rows =
      sgd::format_count(metrics.rows, is_weighted ? "weighted test row" : "test row");

  if (metrics.deviance) {
    summary.push_back(
        {"deviance",
         fmt::format("{} on {} (always the mean: {}); RMSE {}", format_rounded(metrics.deviance),
                     rows, format_rounded(metrics.null_deviance), format_rounded(metrics.rmse))});
    return;
  }
  if (metrics.rmse) {
    summary.push_back(
        {"RMSE",
         fmt::format("{} on {} (always the mean: {}); R2 {}", format_rounded(metrics.rmse), rows,
                     format_rounded(metrics.null_rmse), format_fixed(metrics.r2, 4))});
    return;
  }

  // A multilabel model has no largest class to compare with.
  std::string text = fmt::format("{} on {}", format_percent(report.result.test_accuracy), rows);
  if (metrics.majority_accuracy) {
    text += fmt::format(" (always \"{}\": {})", name_class(report, metrics.majority.value_or(0)),
                        format_percent(metrics.majority_accuracy));
  }
  summary.push_back({"accuracy", text});

  const bool has_log_loss = metrics.log_loss >= 0.0;  // False if it is unset or NaN.
  if (has_log_loss) {
    summary.push_back(
        {"log loss", fmt::format("{} (best constant: {})", format_fixed(metrics.log_loss, 4),
                                 format_fixed(metrics.null_log_loss, 4))});
  }
}

/// Compares the --init model with the best constant, using the metrics that `predict` prints.
std::string describe_update_test(const NodeReport& report) {
  const http::ResultInfo& result = report.result;
  if (result.init_rmse) {
    const std::string rmse =
        fmt::format("RMSE {} on the new rows (always the mean: {})",
                    format_rounded(result.init_rmse), format_rounded(result.init_baseline_rmse));
    if (report.link != "log" || !result.init_baseline_loss) return rmse;
    // Under the log link, the deviance is twice the loss.
    return fmt::format("{}; deviance {} (always the mean: {})", rmse,
                       format_rounded(2 * *result.init_loss),
                       format_rounded(2 * *result.init_baseline_loss));
  }

  // Class weights also distort the log loss, so then no constant is a fair comparison.
  const bool has_class_weights = !http::get_member(report.settings, "class-weight").is_null();
  const auto compare = [&](const std::string& baseline) {
    return has_class_weights ? "" : fmt::format(" (best constant: {})", baseline);
  };
  const std::string log_loss = "log loss " + format_fixed(result.init_loss, 4);
  const std::string constant_log_loss = compare(format_fixed(result.init_baseline_loss, 4));
  if (result.init_baseline_loss && report.result.is_accuracy_misleading) {
    return log_loss + " on the new rows" + constant_log_loss;
  }

  std::string text =
      fmt::format("accuracy {} on the new rows", format_percent(result.init_accuracy));
  if (result.init_baseline_accuracy) text += compare(format_percent(result.init_baseline_accuracy));
  if (result.init_baseline_loss) text += "; " + log_loss + constant_log_loss;
  return text;
}

/// Describes one metric of a cross-validation beside its baseline, which is called `constant`.
std::string describe_fold_scores(const FoldScores& scores, std::string_view constant,
                                 std::string (*format_score)(double)) {
  std::string text =
      fmt::format("{} on {} folds", format_score(scores.pooled), scores.folds.size());
  if (scores.baseline) text += fmt::format(" ({}: {})", constant, format_score(*scores.baseline));
  return text + "; std. dev. " + format_score(scores.stddev);
}

/// Adds the main metric and the log loss of a cross-validation to `summary`, if there was one.
void add_fold_metrics(const CrossValidationReport& folds, http::Summary& summary) {
  const auto as_number = [](double score) { return format_rounded(score); };
  const auto as_percent = [](double score) { return format_percent(score); };
  const auto as_loss = [](double score) { return format_fixed(score, 4); };

  if (folds.deviance) {
    summary.push_back(
        {"deviance", describe_fold_scores(*folds.deviance, "always the mean", as_number)});
  } else if (folds.rmse) {
    const std::string r2 = folds.metrics ? "; R2 " + format_fixed(folds.metrics->r2, 4) : "";
    summary.push_back(
        {"RMSE", describe_fold_scores(*folds.rmse, "always the mean", as_number) + r2});
  } else if (folds.accuracy) {
    summary.push_back(
        {"accuracy", describe_fold_scores(*folds.accuracy, "best constant", as_percent)});
  }
  if (folds.log_loss) {
    summary.push_back(
        {"log loss", describe_fold_scores(*folds.log_loss, "best constant", as_loss)});
  }
}

/// Starts `summary` with the quality of the model: on the test rows, in a cross-validation, and
/// of the --init model. If none of these was measured, a row says so.
void add_quality(const NodeReport& report, http::Summary& summary) {
  const std::string metric(report.link == "log" ? "deviance"
                                                : http::primary_metric_name(report.task));
  // The row on the classes follows the other rows of its test, unless the accuracy would mislead.
  const auto add_classes = [&](const std::optional<http::MetricsReport>& metrics,
                               std::ptrdiff_t first_row) {
    const auto row = metrics ? describe_classes(report, *metrics) : std::nullopt;
    if (!row) return;
    summary.insert(
        report.result.is_accuracy_misleading ? summary.begin() + first_row : summary.end(), *row);
  };
  if (report.result.metrics) add_test_metrics(report, summary);
  add_classes(report.result.metrics, /*first_row=*/0);

  const CrossValidationReport folds = find_folds(report);
  const std::ptrdiff_t test_rows = std::ssize(summary);
  add_fold_metrics(folds, summary);
  add_classes(folds.metrics, test_rows);

  if (report.result.init_loss) {
    summary.push_back({"old model", "had " + describe_update_test(report)});
  }
  if (summary.empty()) {
    summary.push_back(
        {metric, std::string(report.has_test_data() ? "not measured" : http::kNoTestData)});
  }
}

/// Names the leading columns of a table, or else the leading words of two classes. Returns nothing
/// for the words of more classes, since any two of these classes would be arbitrary.
std::optional<std::string> list_leading_effects(std::span<const http::FeatureEffect> effects) {
  // Group the names by the class that they favour. Whole columns come first, and have no class.
  std::vector<std::pair<std::string, std::vector<std::string>>> groups;
  for (const http::FeatureEffect& effect : effects) {
    if (groups.empty() || groups.back().first != effect.label) groups.push_back({effect.label, {}});
    groups.back().second.push_back(effect.name);
  }

  if (groups[0].first.empty() || groups.size() == 1) {
    return join_to_fit(groups[0].second, kSummaryTextColumns);
  }

  if (groups.size() > 2) return std::nullopt;

  // Each class gets half of the line. A long class name makes the line wrap.
  const auto describe_class = [&groups](std::size_t index) {
    constexpr std::size_t kHalf = kSummaryTextColumns / 2 - 1;
    const auto& [label, words] = groups[index];
    const std::string suffix = fmt::format(" for \"{}\"", label);
    return join_to_fit(words, kHalf - std::min(suffix.size(), kHalf / 2)) + suffix;
  };
  return describe_class(0) + "; " + describe_class(1);
}

/// Returns the number of decimals to show for a duration of `seconds`.
int count_time_decimals(double seconds) {
  if (seconds < 1) return 3;
  return seconds < 10 ? 2 : 1;
}

/// Formats the total time of a job, and its parts in their order.
std::string describe_time(const http::ResultInfo& result) {
  const double total = result.reading_seconds.value_or(0) + result.folds_seconds.value_or(0) +
                       *result.elapsed_seconds + result.finishing_seconds.value_or(0);
  const int digits = count_time_decimals(total);
  const auto format = [digits](std::optional<double> seconds) {
    return format_fixed(seconds, digits, " s");
  };

  std::string text = fmt::format("{}: reading {}", format(total), format(result.reading_seconds));
  if (result.folds_seconds) text += ", folds " + format(result.folds_seconds);
  text += ", Hogwild! " + format(result.sgd_seconds);
  if (result.exact_passes == 0) {
    text += fmt::format(" for {} epochs", format_fixed(result.epochs, 2));
  } else {
    text += fmt::format(", {} exact {} {}", result.exact_passes,
                        result.exact_passes == 1 ? "pass" : "passes", format(result.exact_seconds));
  }
  if (result.finishing_seconds) text += ", finishing " + format(result.finishing_seconds);
  return text;
}

/// Says where the model was saved, and how many nodes have confirmed that they have the same bits.
std::string describe_model(const http::ResultInfo& result, const std::string& path) {
  if (result.outcome_reason == sgd::Outcome{sgd::Shortfall::kUpdateRefused}.reason()) {
    return "unchanged";
  }

  std::string place = path;
  if (place.empty()) {
    place = result.nodes > 0 ? "not saved on this node" : "not saved; use --model FILE to save it";
  }
  if (result.nodes < 2) return place;

  const std::string nodes = result.nodes == 2 ? "both" : fmt::format("all {}", result.nodes);
  return fmt::format("{}, identical on {} nodes ({:.8})", place, nodes, to_display(result.digest));
}

/// Adds a row to `summary` for each unusual thing about the end of the run.
void add_problems(const NodeReport& report, http::Summary& summary) {
  const http::ResultInfo& result = report.result;
  const bool has_init_model = !http::get_member(report.settings, "init").is_null();
  const bool has_stopped_early =
      result.stop_reason && result.stop_reason != to_string(sgd::StopReason::kEpochs);
  if (has_stopped_early && !has_init_model) {  // A run with --init has no epochs.
    summary.push_back({"stopped", fmt::format("{}, after {} epochs", *result.stop_reason,
                                              format_fixed(result.epochs, 2))});
  }

  if (!result.lost.empty()) {
    std::string text = sgd::format_short_list(result.lost);
    if (result.may_differ) text += fmt::format("; {}", kMayDifferWarning);
    summary.push_back({"lost", text});
  }
  if (result.outcome_reason) {
    summary.push_back({"outcome", http::format_outcome(result.outcome, result.outcome_reason)});
  }

  if (result.advice) summary.push_back({result.diverged ? "FAILED" : "advice", *result.advice});
  if (report.data && report.data->leak_warning) {
    summary.push_back({"warning", *report.data->leak_warning});
  }
}

// ── Details ──

/// Formats the results by class and the confusion matrix, unless they would not fit on a screen.
std::string format_class_tables(const NodeReport& report, const http::MetricsReport& metrics) {
  constexpr std::size_t kMaxClasses = 12;
  if (!metrics.labels || metrics.labels->size() > kMaxClasses) return {};

  std::vector<std::string> names;
  std::size_t width = std::string_view("true/pred").size();
  for (const http::LabelReport& label : *metrics.labels) {
    names.push_back(name_class(report, label.label));
    width = std::max(width, names.back().size());
  }

  constexpr std::string_view kLine = "{:>{}} {:>10} {:>10} {:>9} {:>9} {:>9}\n";
  const bool is_multilabel = !metrics.majority_accuracy;
  std::string text = fmt::format(kLine, is_multilabel ? "label" : "class", width, "rows",
                                 "predicted", "precision", "recall", "F1");
  for (const http::LabelReport& label : *metrics.labels) {
    text += fmt::format(kLine, name_class(report, label.label), width, to_display(label.rows),
                        to_display(label.predicted), format_fixed(label.precision, 4),
                        format_fixed(label.recall, 4), format_fixed(label.f1, 4));
  }

  // The confusion matrix has a line for each true class, and a column for each predicted class.
  if (!metrics.confusion || metrics.confusion->size() != names.size()) return text;
  text += fmt::format("{0:>{1}} {2:>{1}}\n", "true/pred", width, fmt::join(names, " "));
  for (std::size_t i = 0; i < names.size(); ++i) {
    text += fmt::format("{:>{}}", names[i], width);
    for (const auto count : (*metrics.confusion)[i]) {
      text += fmt::format(" {:>{}}", to_display(count), width);
    }
    text += '\n';
  }
  return text;
}

std::string format_other_metrics(const http::MetricsReport& metrics) {
  if (metrics.rmse) return fmt::format("MAE {}\n", format_rounded(metrics.mae));
  if (metrics.balanced_accuracy) {
    return fmt::format("balanced accuracy {}, macro-F1 {}\n",
                       format_percent(metrics.balanced_accuracy),
                       format_fixed(metrics.macro_f1, 4));
  }
  return fmt::format("macro precision {}, macro recall {}\n",
                     format_fixed(metrics.macro_precision, 4),
                     format_fixed(metrics.macro_recall, 4));
}

/// Formats a row of a summary, with its label in a separate column.
std::string format_labelled_row(const http::SummaryRow& row) {
  return fmt::format("{:{}}{}{}", row.label, kSummaryLabelColumns - 1,
                     row.text.starts_with('\t') ? "" : " ", row.text);
}

}  // namespace

http::Summary summarize_result(const NodeReport& report, const ResultPaths& paths) {
  const http::ResultInfo& result = report.result;
  http::Summary summary;
  add_quality(report, summary);
  if (!report.run) return summary;

  if (report.run->is_task_unclear) {
    const char* const doubt =
        report.run->labels > 0
            ? "classification is a guess; if the labels are quantities, use --loss squared"
            : "regression is a guess; if the labels are classes, use --loss logistic";
    summary.insert(summary.begin(), {"task", doubt});
  }
  if (report.data && !report.data->effects.empty()) {
    if (auto effects = list_leading_effects(report.data->effects)) {
      summary.push_back({"relies on", std::move(*effects)});
    }
  }
  if (result.elapsed_seconds) summary.push_back({"time", describe_time(result)});
  if (result.digest) summary.push_back({"model", describe_model(result, paths.model)});
  if (!paths.report.empty()) summary.push_back({"report", paths.report});

  if (!result.outcome) {
    summary.push_back({"outcome", fmt::format("none: {} {} before the end", report.node.name,
                                              report.node.state)});
  }
  add_problems(report, summary);
  return summary;
}

http::SummaryRow describe_link(const std::string& name, const std::string& link) {
  return {"link", link.ends_with(name) ? link : name + "  " + link};
}

void print_summary_row(std::FILE* stream, const http::SummaryRow& row) {
  print_prose(stream, format_labelled_row(row), kSummaryLabelColumns);
}

void print_summary(std::FILE* stream, const http::Summary& summary) {
  for (const http::SummaryRow& row : summary) {
    if (&row == &summary.front()) {
      print_highlighted(stream, format_labelled_row(row), kSummaryLabelColumns);
    } else {
      print_summary_row(stream, row);
    }
  }
  std::fflush(stream);
}

std::string format_details(const NodeReport& report) {
  const http::ResultInfo& result = report.result;
  std::string text = result.convergence ? *result.convergence + '\n' : "";
  if (result.objective) {
    text += fmt::format("objective {}, train {}, {} nonzero weights\n",
                        format_rounded(result.objective),
                        result.train_rmse ? "RMSE " + format_rounded(result.train_rmse)
                                          : "accuracy " + format_percent(result.train_accuracy),
                        to_display(result.nonzero_weights));
  }

  if (const auto metrics = result.metrics ? result.metrics : find_folds(report).metrics) {
    text += format_class_tables(report, *metrics) + format_other_metrics(*metrics);
  }

  if (!report.data) return text;
  std::vector<sgd::FeatureImportance> effects;
  for (const auto& [name, label, effect] : report.data->effects) {
    effects.push_back({name, label, effect});
  }
  return text + sgd::format_feature_importance(effects, report.is_regression());
}

std::string EvaluationTable::format(std::span<const http::HistoryRow> rows) {
  constexpr std::string_view kLine = "{:>9} {:>7} {:>12} {:>8} {:>10} {:>10} {:>9} {:>6}\n";
  std::string text;
  for (const http::HistoryRow& row : rows) {
    const bool needs_header = !previous_;
    if (needs_header) {
      text += fmt::format(kLine, "seconds", "epoch", "rows", "rows/s", "train_loss", "test_loss",
                          is_regression_ ? "test_rmse" : "accuracy", "passes");
    }
    const http::HistoryRow before = previous_.value_or(http::HistoryRow());
    previous_ = row;

    // Compute the rows per second since the previous line. `updates` counts the rows trained on.
    std::string rate = "-";
    if (row.updates > before.updates) {
      const auto new_updates = static_cast<double>(row.updates - before.updates);
      rate = http::format_si(new_updates / (row.t_seconds - before.t_seconds));
      std::erase(rate, ' ');  // Each column must be one word.
    }

    text += fmt::format(
        kLine, format_fixed(row.t_seconds, 4), format_fixed(row.epoch, 2), row.updates, rate,
        format_loss(row.train_loss), format_loss(row.test_loss),
        is_regression_ ? format_rounded(row.test_rmse) : format_percent(row.test_accuracy, "%"),
        row.exact_passes);
  }
  return text;
}

std::string format_quality(const http::HistoryRow& row) {
  if (row.test_rmse) return "RMSE " + format_rounded(row.test_rmse);
  return row.test_accuracy ? "accuracy " + format_percent(row.test_accuracy)
                           : "loss " + format_loss(row.train_loss);
}

}  // namespace hogwild::daemon
