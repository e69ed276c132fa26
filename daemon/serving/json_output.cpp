#include "daemon/serving/json_output.hpp"

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "http/util/json.hpp"

namespace hogwild::daemon {
namespace {

/// Appends `word` to the open array in `out`, and adds `offset` to the positions of its spans.
void append_word_part(const sgd::WordPart& word, std::size_t offset, std::string& out) {
  out += out.back() == '[' ? R"({"word":)" : R"(,{"word":)";
  http::append_quoted(out, word.word);
  out += R"(,"part":)";
  http::append_json(out, word.part);

  out += R"(,"spans":[)";
  for (const sgd::WordSpan& span : word.spans) {
    if (out.back() != '[') out += ',';
    http::append_json(out, std::array{offset + span.begin, offset + span.end});
  }
  out += "]}";
}

/// Writes the predictions of one model as JSON objects.
class PredictionWriter {
 public:
  PredictionWriter(const sgd::Predictor& predictor, std::span<const std::string> class_names,
                   const TrimmedLengths& trimmed)
      : model_(predictor.model()),
        terms_(predictor.contribution_names()),
        trimmed_(trimmed),
        has_names_(!class_names.empty()) {
    for (const float label : model_.labels) names_.push_back(sgd::format_label(label, class_names));
  }

  /// Appends the JSON object for one `row` to `out`. `index` is its position in the request.
  void append(const sgd::RowPrediction& row, std::size_t index, std::string& out) const {
    const double score = row.find_highest_score();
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
    if (row.texts) append_words(*row.texts, index, out);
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
      append_label(label, out);
    }
    if (model_.is_multilabel) out += ']';
  }

  void append_label(std::size_t label, std::string& out) const {
    if (has_names_) {
      http::append_quoted(out, names_[label]);
    } else {
      out += names_[label];
    }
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
  void append_contributions(const sgd::RowPrediction& row, std::string& out) const {
    out += R"(,"contributions":{)";
    for (std::size_t i = 0; i < terms_.size(); ++i) {
      http::append_key(out, terms_[i]);
      if (row.scores.size() == 1) {
        http::append_json(out, row.contributions[i]);
        continue;
      }

      out += '{';
      for (std::size_t rank = 0; rank < row.count_explained_outputs(); ++rank) {
        http::append_key(out, names_[row.find_reported(rank)]);
        http::append_json(out, row.find_contributions(rank)[i]);
      }
      out += '}';
    }
    out += '}';
  }

  /// Appends the words of the `texts` of the row at `index`. Stops early if `out` is too long,
  /// because each class repeats all spans of its words.
  void append_words(std::span<const sgd::TextParts> texts, std::size_t index,
                    std::string& out) const {
    out += R"(,"words":[)";
    for (const sgd::TextParts& text : texts) {
      if (out.size() > kMaxResponseBytes) return;
      out += out.back() == '[' ? R"({"label":)" : R"(,{"label":)";
      if (text.label) {
        append_label(*text.label, out);
      } else {
        out += "null";
      }

      const std::string& column = terms_[text.contribution];
      out += R"(,"column":)";
      http::append_quoted(out, column);

      const auto trimmed = trimmed_.find({index, column});
      const std::size_t offset = trimmed == trimmed_.end() ? 0 : trimmed->second;
      out += R"(,"parts":[)";
      for (const sgd::WordPart& word : text.words) append_word_part(word, offset, out);

      out += R"(],"rest":)";
      http::append_json(out, text.rest);
      out += '}';
    }
    out += ']';
  }

  const sgd::LinearModel& model_;
  std::span<const std::string> terms_;
  const TrimmedLengths& trimmed_;
  bool has_names_;
  std::vector<std::string> names_;  ///< Parallel to LinearModel::labels.
};

}  // namespace

std::expected<std::string, std::string> predict_as_json(const JsonInput& input,
                                                        const AnsweringModel& model,
                                                        const sgd::PredictionDetails& details,
                                                        const sgd::Predictor::Visitor& observe) {
  const PredictionWriter writer(model.predictor, model.class_names, input.trimmed);
  std::string out = R"({"predictions":[)";

  // Rows beyond the size limit are skipped, and then make the request fail.
  std::size_t written = 0;
  const auto append_row = [&](const sgd::RowPrediction& row) {
    if (out.size() > kMaxResponseBytes) return;
    if (written > 0) out += ',';
    writer.append(row, written, out);
    observe(row);
    if (out.size() <= kMaxResponseBytes) ++written;
  };
  model.predictor.for_each_prediction(input.rows, append_row, details);
  if (written < input.rows.row_count()) {
    return std::unexpected(fmt::format(
        "expected at most about {} rows, since a response is limited to {} bytes; got {}", written,
        kMaxResponseBytes, input.rows.row_count()));
  }

  out += R"(],"digest":)";
  http::append_quoted(out, model.digest);
  if (!input.warnings.empty()) out += R"(,"warnings":)" + http::format_json(input.warnings);
  out += "}\n";
  return out;
}

}  // namespace hogwild::daemon
