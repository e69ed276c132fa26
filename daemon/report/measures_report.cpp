#include "daemon/report/measures_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

#include "sgd/data/labels.hpp"

namespace hogwild::daemon {
namespace {

/// Classes whose tables are printed; more do not fit a screen.
constexpr std::size_t kMostPrinted = 12;
/// Labels that are listed one by one in JSON.
constexpr std::size_t kMostListed = 1000;
/// Fewest letters of a label in a table.
constexpr std::size_t kLabelWidth = 9;

/// The label of each entry of Measures::labels: first the model's, then labels only the rows have.
std::vector<float> all_labels(const sgd::Measures& measures, std::span<const float> of_model) {
  std::vector<float> labels(of_model.begin(), of_model.end());
  labels.insert(labels.end(), measures.unseen.begin(), measures.unseen.end());
  return labels;
}

std::size_t most_frequent(const sgd::Measures& measures) {
  const auto most = std::ranges::max_element(measures.labels, {}, &sgd::LabelCounts::actual);
  return static_cast<std::size_t>(most - measures.labels.begin());
}

std::size_t width_of(std::span<const std::string> labels) {
  std::size_t width = kLabelWidth;
  for (const std::string& label : labels) width = std::max(width, label.size());
  return width;
}

std::string label_table(const sgd::Measures& measures, std::span<const std::string> labels) {
  const std::size_t width = width_of(labels);
  std::string text = fmt::format("{:>{}} {:>10} {:>10} {:>9} {:>9} {:>9}\n",
                                 measures.is_multilabel ? "label" : "class", width, "rows",
                                 "predicted", "precision", "recall", "F1");
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const sgd::LabelCounts& counts = measures.labels[i];
    text += fmt::format("{:>{}} {:>10} {:>10} {:>9.4f} {:>9.4f} {:>9.4f}\n", labels[i], width,
                        counts.actual, counts.predicted, sgd::precision_of(counts),
                        sgd::recall_of(counts), sgd::f1_of(counts));
  }
  return text;
}

/// Rows are the true labels, columns the predicted ones.
std::string confusion_table(const sgd::Measures& measures, std::span<const std::string> labels) {
  const std::size_t width = width_of(labels);
  std::string text = fmt::format("{:>{}}", "true/pred", width);
  for (const std::string& label : labels) text += fmt::format(" {:>{}}", label, width);
  text += '\n';
  for (std::size_t i = 0; i < labels.size(); ++i) {
    text += fmt::format("{:>{}}", labels[i], width);
    for (std::size_t j = 0; j < labels.size(); ++j) {
      text += fmt::format(" {:>{}}", measures.confusion[i * labels.size() + j], width);
    }
    text += '\n';
  }
  return text;
}

}  // namespace

std::optional<MeasuresReport> measures_report(const sgd::Measures& measures,
                                              std::span<const float> of_model) {
  if (measures.rows == 0) return std::nullopt;
  MeasuresReport report;
  report.rows = measures.rows;
  if (measures.is_numeric()) {
    report.rmse = measures.regression.rmse;
    report.mae = measures.regression.mae;
    report.r2 = measures.regression.r2;
    report.mean_rmse = measures.regression.mean_rmse;
    return report;
  }
  const std::vector<float> labels = all_labels(measures, of_model);
  auto& each = report.labels.emplace();
  for (std::size_t i = 0; i < std::min(measures.labels.size(), kMostListed); ++i) {
    const sgd::LabelCounts& counts = measures.labels[i];
    each.push_back({labels[i], counts.actual, counts.predicted, sgd::precision_of(counts),
                    sgd::recall_of(counts), sgd::f1_of(counts)});
  }
  if (!measures.is_multilabel) {
    report.majority_accuracy = measures.majority_accuracy();
    report.balanced_accuracy = measures.balanced_accuracy();
  }
  if (measures.is_binary()) {
    report.positive = each[1].label;
    report.precision = each[1].precision;
    report.recall = each[1].recall;
    report.f1 = each[1].f1;
    report.roc_auc = measures.roc_auc;
  }
  report.log_loss = measures.log_loss;
  report.macro_precision = measures.macro_precision();
  report.macro_recall = measures.macro_recall();
  report.macro_f1 = measures.macro_f1();
  report.micro_f1 = sgd::f1_of(measures.labels).micro;
  if (measures.confusion.empty()) return report;
  report.confusion.emplace();
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const auto row = std::span(measures.confusion).subspan(i * labels.size(), labels.size());
    report.confusion->emplace_back(row.begin(), row.end());
  }
  return report;
}

std::string measures_text(const sgd::Measures& measures, std::span<const float> of_model,
                          std::span<const std::string> names) {
  if (measures.rows == 0) return {};
  if (const sgd::RegressionScores& scores = measures.regression; measures.is_numeric()) {
    return fmt::format("RMSE {}, MAE {}, R2 {:.4f}; always predicting the mean has RMSE {}\n",
                       http::rounded_text(scores.rmse), http::rounded_text(scores.mae), scores.r2,
                       http::rounded_text(scores.mean_rmse));
  }
  std::vector<std::string> labels;
  for (const float label : all_labels(measures, of_model)) {
    labels.push_back(sgd::label_text(label, names));
  }
  std::string text;
  if (labels.size() <= kMostPrinted) text += label_table(measures, labels);
  if (measures.is_multilabel) {
    text += fmt::format("macro precision {:.4f}, macro recall {:.4f}", measures.macro_precision(),
                        measures.macro_recall());
  } else {
    if (labels.size() <= kMostPrinted) text += confusion_table(measures, labels);
    text += fmt::format("balanced accuracy {}; always predicting {} gives {}",
                        http::percent_text(measures.balanced_accuracy(), "%"),
                        labels[most_frequent(measures)],
                        http::percent_text(measures.majority_accuracy(), "%"));
    text += measures.is_binary() ? "; ROC AUC " + http::decimals(measures.roc_auc, 4)
                                 : fmt::format("; macro-F1 {:.4f}", measures.macro_f1());
  }
  if (std::isfinite(measures.log_loss))
    text += "; log loss " + http::decimals(measures.log_loss, 4);
  return text + "\n";
}

std::string evaluation_text(const http::HistoryRow& row, bool is_numeric, bool is_first,
                            std::optional<double> micro_f1) {
  using http::decimals;
  constexpr std::string_view kLine = "{:>9} {:>7} {:>12} {:>10} {:>11} {:>10} {:>9}\n";
  const auto [judged_by, judged] =
      is_numeric ? std::pair("test_rmse", http::rounded_text(row.test_rmse))
      : micro_f1 ? std::pair("micro_f1", decimals(micro_f1, 4))
                 : std::pair("accuracy", http::percent_text(row.test_accuracy, "%"));
  const std::string heading = fmt::format(kLine, "time_s", "epoch", "updates", "Mnnz/s",
                                          "train_loss", "test_loss", judged_by);
  return (is_first ? heading : "") +
         fmt::format(kLine, decimals(row.t_seconds, 4), decimals(row.epoch, 2), row.updates,
                     decimals(row.nonzeros_per_second.value_or(NAN) * 1e-6, 1),
                     decimals(row.train_loss, 5), decimals(row.test_loss, 5), judged);
}

}  // namespace hogwild::daemon
