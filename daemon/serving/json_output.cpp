#include "daemon/serving/json_output.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

/// Writes the predictions of one model as JSON objects.
class PredictionWriter {
 public:
  PredictionWriter(const sgd::Predictor& predictor, std::span<const std::string> class_names)
      : model_(predictor.model()),
        terms_(predictor.contribution_names()),
        has_names_(!class_names.empty()) {
    for (const float label : model_.labels) names_.push_back(sgd::format_label(label, class_names));
  }

  /// Appends the JSON object for one `row` to `out`.
  void append(const sgd::RowPrediction& row, std::string& out) const {
    const double score = std::ranges::max(row.scores);
    out += R"({"label":)";
    if (model_.is_regression()) {
      http::append_json(out, score);
    } else {
      append_labels(row.labels, out);
    }

    out += R"(,"score":)";
    http::append_json(out, score);
    if (row.scores.size() > 1) append_by_class(R"(,"scores":)", row, row.scores, out);
    append_by_class(R"(,"probabilities":)", row, row.probabilities, out);
    if (!row.contributions.empty()) append_contributions(row, out);
    out += '}';
  }

 private:
  /// Appends the predicted class, or an array of classes for a multilabel model.
  void append_labels(std::span<const std::uint32_t> labels, std::string& out) const {
    if (model_.is_multilabel) out += '[';
    std::string_view separator;
    for (const std::size_t label : labels) {
      out += separator;
      separator = ",";
      if (has_names_) {
        http::append_quoted(out, names_[label]);
      } else {
        out += names_[label];
      }
    }
    if (model_.is_multilabel) out += ']';
  }

  /// Appends `prefix` and an object with the `values` of the classes that `row` reports, or null.
  void append_by_class(std::string_view prefix, const sgd::RowPrediction& row,
                       std::span<const double> values, std::string& out) const {
    out += prefix;
    for (std::size_t rank = 0; rank < row.count_reported(values); ++rank) {
      const std::size_t label = row.find_reported(rank);
      out += rank == 0 ? '{' : ',';
      http::append_quoted(out, names_[label]);
      out += ':';
      http::append_json(out, values[label]);
    }
    out += values.empty() ? "null" : "}";
  }

  /// Appends each term's part of the score, by class if the model has several outputs.
  /// `row.contributions` has the shape [outputs, terms].
  void append_contributions(const sgd::RowPrediction& row, std::string& out) const {
    std::vector<double> by_class(model_.output_count());
    out += R"(,"contributions":{)";
    for (std::size_t i = 0; i < terms_.size(); ++i) {
      for (std::size_t c = 0; c < by_class.size(); ++c) {
        by_class[c] = row.contributions[c * terms_.size() + i];
      }

      http::append_key(out, terms_[i]);
      if (by_class.size() > 1) {
        append_by_class(/*prefix=*/"", row, by_class, out);
      } else {
        http::append_json(out, by_class[0]);
      }
    }
    out += '}';
  }

  const sgd::LinearModel& model_;
  std::span<const std::string> terms_;
  bool has_names_;
  std::vector<std::string> names_;  ///< Parallel to LinearModel::labels.
};

}  // namespace

std::expected<std::string, std::string> predict_as_json(const JsonInput& input,
                                                        const sgd::Predictor& predictor,
                                                        std::span<const std::string> class_names,
                                                        sgd::TopCount top) {
  const PredictionWriter writer(predictor, class_names);
  std::string out = R"({"predictions":[)";

  // Rows beyond the size limit are skipped, and then make the request fail.
  std::size_t written = 0;
  const auto append_row = [&](const sgd::RowPrediction& row) {
    if (out.size() > kMaxResponseBytes) return;
    if (written > 0) out += ',';
    writer.append(row, out);
    ++written;
  };
  predictor.for_each_prediction(input.rows, append_row, top);
  if (written < input.rows.row_count()) {
    return std::unexpected(fmt::format(
        "expected at most about {} rows, since a response is limited to {} bytes; got {}", written,
        kMaxResponseBytes, input.rows.row_count()));
  }

  out += ']';
  if (!input.warnings.empty()) out += R"(,"warnings":)" + http::format_json(input.warnings);
  out += "}\n";
  return out;
}

}  // namespace hogwild::daemon
