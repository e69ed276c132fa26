#include "daemon/node/api/predictions.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "sgd/data/formats/svmlight.hpp"

namespace hogwild::daemon {
namespace {

/// Bounds the response size: a row of two bytes can produce one score per class.
constexpr std::size_t kMaxScoresPerRequest = std::size_t{1} << 19U;

std::unexpected<http::ApiError> bad_request(std::string reason) {
  return std::unexpected(http::ApiError{http::ApiError::kInvalid, std::move(reason)});
}

/// Converts each record of the CSV or text `body` into a row.
sgd::Result<sgd::Dataset> convert_body(sgd::TextBuffer body, const sgd::RowConverter& converter) {
  const sgd::Recipe& recipe = converter.recipe();
  const auto chunk =
      sgd::make_table_chunk("body", std::move(body), {.format = recipe.format, .recipe = &recipe});
  if (!chunk) return std::unexpected(chunk.error());
  auto converted = converter.convert(*chunk);
  if (!converted) return std::unexpected(converted.error());
  if (converted->stats.rows == 0) return sgd::file_error("body", "no rows to predict");
  return std::move(converted->rows);
}

/// Parses `rows` with `converter`, or as svmlight text if `converter` is null, and predicts each
/// row.
http::PredictResult predict_rows(const std::string& rows, const sgd::RowConverter* converter,
                                 const sgd::Predictor& predictor) {
  if (rows.starts_with("--") && rows.contains("\r\nContent-Disposition: form-data")) {
    return bad_request(
        "the body is a multipart form, as curl -F sends it; use curl --data-binary @FILE");
  }
  if (const auto valid = sgd::validate_text_prefix(rows); !valid) {
    return bad_request("body: " + valid.error());
  }
  sgd::TextBuffer body = sgd::TextBuffer::copy_of(rows);
  const auto dataset = converter != nullptr ? convert_body(std::move(body), *converter)
                                            : sgd::parse_svmlight(body, "body");
  if (!dataset) {
    std::string reason = dataset.error().message();
    if (!rows.contains('\n')) {
      reason += "; the body has no line breaks, which curl -d removes: use curl --data-binary";
    }
    return bad_request(std::move(reason));
  }
  const std::size_t scores_per_row = predictor.model().output_count();
  if (dataset->row_count() * scores_per_row > kMaxScoresPerRequest) {
    return bad_request(fmt::format("expected {} rows at most, since each has {} scores; got {}",
                                   kMaxScoresPerRequest / scores_per_row, scores_per_row,
                                   dataset->row_count()));
  }
  std::string lines;
  const auto result = predictor.predict(*dataset, /*threads=*/1, sgd::make_string_sink(lines));
  if (!result) {
    return bad_request(result.error().message);
  }
  return lines;
}

}  // namespace

http::PredictResult CachedModel::predict(const http::PredictionQuery& query) {
  if (!model) {
    model = build();
    build = nullptr;
  }
  const bool uses_recipe = query.from != http::RowFormat::kSvmlight;
  if (uses_recipe) {
    if (model->recipe.empty()) {
      return bad_request("the model was not trained on CSV or text; expected svmlight lines");
    }
    if (!recipe) {
      auto parsed = sgd::parse_recipe(model->recipe, "recipe");
      if (!parsed) return bad_request(parsed.error().message());
      converter.emplace(recipe.emplace(std::move(*parsed)),
                        sgd::ConversionOptions{.use = sgd::TableUse::kPredict});
    }
    const bool is_csv = recipe->format == sgd::InputFormat::kCsv;
    if (is_csv != (query.from == http::RowFormat::kCsv)) {
      return bad_request(
          std::string("the model was trained on another input format; expected ?from=") +
          (is_csv ? "csv" : "text"));
    }
  }
  auto& predictor = predictors[(uses_recipe ? 2 : 0) + (query.with_probabilities ? 1 : 0)];
  if (!predictor) {
    if (query.with_probabilities) {
      if (auto valid = sgd::validate_probability_support(*model); !valid) {
        return bad_request(std::move(valid.error()));
      }
    }
    predictor.emplace(*model,
                      query.with_probabilities ? sgd::PredictionFormat::kProbabilities
                                               : sgd::PredictionFormat::kScores,
                      uses_recipe ? recipe->classes : model->class_names);
  }
  auto predictions = predict_rows(query.rows, uses_recipe ? &*converter : nullptr, *predictor);
  if (!predictions && !uses_recipe && !model->recipe.empty()) {
    predictions.error().detail += "; for CSV add ?from=csv, for plain text ?from=text";
  }
  return predictions;
}

}  // namespace hogwild::daemon
