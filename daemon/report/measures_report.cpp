#include "daemon/report/measures_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <cmath>

#include "http/json_text.hpp"
#include "http/text.hpp"
#include "sgd/data/labels.hpp"

namespace hogwild::daemon {
namespace {

namespace json = boost::json;

/// Classes whose tables are printed; more do not fit a screen.
constexpr std::size_t kMostPrinted = 12;
/// Labels that are listed one by one in JSON.
constexpr std::size_t kMostListed = 1000;
/// Fewest letters of a label in a table.
constexpr std::size_t kLabelWidth = 9;

/// A label as JSON has numbers: whole ones without a point.
json::value label_value(float label) {
  const auto whole = static_cast<std::int64_t>(label);
  return static_cast<float>(whole) == label ? json::value(whole) : json::value(label);
}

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

json::object measures_json(const sgd::Measures& measures, std::span<const float> of_model) {
  if (measures.is_numeric()) {
    return {{"rows", measures.rows},
            {"rmse", measures.regression.rmse},
            {"mae", measures.regression.mae},
            {"r2", measures.regression.r2},
            {"mean_rmse", measures.regression.mean_rmse}};
  }
  const std::vector<float> labels = all_labels(measures, of_model);
  json::object object;
  object["rows"] = measures.rows;
  if (!measures.is_multilabel) {
    object["majority_accuracy"] = measures.majority_accuracy();
    object["balanced_accuracy"] = measures.balanced_accuracy();
  }
  if (measures.is_binary()) {
    const sgd::LabelCounts& positive = measures.labels[1];
    object["positive"] = label_value(labels[1]);
    object["precision"] = sgd::precision_of(positive);
    object["recall"] = sgd::recall_of(positive);
    object["f1"] = sgd::f1_of(positive);
    object["roc_auc"] = measures.roc_auc;
  }
  object["log_loss"] = measures.log_loss;
  object["macro_precision"] = measures.macro_precision();
  object["macro_recall"] = measures.macro_recall();
  object["macro_f1"] = measures.macro_f1();
  object["micro_f1"] = sgd::f1_of(measures.labels).micro;
  json::array each;
  for (std::size_t i = 0; i < std::min(measures.labels.size(), kMostListed); ++i) {
    const sgd::LabelCounts& counts = measures.labels[i];
    each.push_back(json::object{{"label", label_value(labels[i])},
                                {"rows", counts.actual},
                                {"predicted", counts.predicted},
                                {"precision", sgd::precision_of(counts)},
                                {"recall", sgd::recall_of(counts)},
                                {"f1", sgd::f1_of(counts)}});
  }
  object["labels"] = std::move(each);
  if (!measures.confusion.empty()) {
    json::array table;
    for (std::size_t i = 0; i < labels.size(); ++i) {
      const auto row = std::span(measures.confusion).subspan(i * labels.size(), labels.size());
      table.push_back(json::array(row.begin(), row.end()));
    }
    object["confusion"] = std::move(table);
  }
  return object;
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

std::string evaluation_text(const json::value& row, bool is_numeric, bool is_first) {
  using http::decimals;
  constexpr std::string_view kLine = "{:>9} {:>7} {:>12} {:>10} {:>11} {:>10} {:>9}\n";
  std::string_view judged_by = "accuracy";
  std::string judged = http::percent_text(http::number(row, {"test_accuracy"}), "%");
  if (is_numeric) {
    judged_by = "test_rmse";
    if (const auto rmse = http::number(row, {"test_rmse"})) judged = http::rounded_text(*rmse);
  } else if (const auto f1 = http::number(row, {"micro_f1"})) {
    judged_by = "micro_f1";
    judged = decimals(f1, 4);
  }
  const std::string heading = fmt::format(kLine, "time_s", "epoch", "updates", "Mnnz/s",
                                          "train_loss", "test_loss", judged_by);
  return (is_first ? heading : "") +
         fmt::format(kLine, decimals(row, {"t_seconds"}, 4), decimals(row, {"epoch"}, 2),
                     http::word(row, {"updates"}), decimals(row, {"nonzeros_per_second"}, 1, 1e-6),
                     decimals(row, {"train_loss"}, 5), decimals(row, {"test_loss"}, 5), judged);
}

}  // namespace hogwild::daemon
