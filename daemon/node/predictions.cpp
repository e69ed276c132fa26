#include "daemon/node/predictions.hpp"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "sgd/data/svmlight.hpp"

namespace hogwild::daemon {
namespace {

/// Of one request. Rows may be two bytes long, and each has a score per class.
constexpr std::size_t kMostScores = std::size_t{1} << 19U;

std::unexpected<http::Problem> bad_request(std::string reason) {
  return std::unexpected(http::Problem{http::Problem::kInvalid, std::move(reason)});
}

/// `recipe` is for raw rows; null: they are svmlight text.
http::Predictions predictions_of(const std::string& rows, const sgd::Recipe* recipe,
                                 const sgd::Predictor& predictor) {
  if (rows.starts_with("--") && rows.contains("\r\nContent-Disposition: form-data")) {
    return bad_request("the body is a form, as curl -F sends it; use curl --data-binary @FILE");
  }
  if (const auto complaint = sgd::text_complaint(rows); !complaint.empty()) {
    return bad_request("body: " + complaint);
  }
  const sgd::Text body = sgd::Text::copy_of(rows);
  const auto dataset = recipe != nullptr ? sgd::transform(*recipe, body, "body", /*threads=*/1)
                                         : sgd::parse_svmlight(body, "body");
  if (!dataset) {
    std::string reason = dataset.error().message();
    if (!rows.contains('\n')) {
      reason += "; the body is one line, as curl -d makes of a file: use curl --data-binary";
    }
    return bad_request(std::move(reason));
  }
  const std::size_t scores_per_row = predictor.model().column_count();
  if (dataset->row_count() * scores_per_row > kMostScores) {
    return bad_request(fmt::format("expected {} rows at most, since each has {} scores; got {}",
                               kMostScores / scores_per_row, scores_per_row, dataset->row_count()));
  }
  std::string lines;
  const auto tally = predictor.predict(*dataset, /*threads=*/1, sgd::appending_to(lines));
  if (!tally) {
    return bad_request(tally.error().message);
  }
  return lines;
}

}  // namespace

http::Predictions ReadyModel::predict(const http::PredictionQuery& query) {
  if (!model) {
    model = make();
    make = nullptr;
  }
  const bool is_raw = query.from != http::RowForm::kSvmlight;
  if (is_raw) {
    if (model->recipe.empty()) {
      return bad_request("the model was not trained on raw data; expected svmlight lines");
    }
    if (!recipe) {
      auto parsed = sgd::parse_recipe(model->recipe, "recipe");
      if (!parsed) return bad_request(parsed.error().message());
      recipe = std::move(*parsed);
    }
    const bool is_csv = recipe->form == sgd::RawForm::kCsv;
    if (is_csv != (query.from == http::RowForm::kCsv)) {
      return bad_request(std::string("the model was trained on other data; expected ?from=") +
                    (is_csv ? "csv" : "text"));
    }
  }
  auto& predictor = predictors[(is_raw ? 2 : 0) + (query.with_probabilities ? 1 : 0)];
  if (!predictor) {
    if (query.with_probabilities) {
      if (auto complaint = sgd::probability_complaint(*model); !complaint.empty()) {
        return bad_request(std::move(complaint));
      }
    }
    predictor.emplace(*model,
                      query.with_probabilities ? sgd::PredictionForm::kProbabilities
                                               : sgd::PredictionForm::kScores,
                      is_raw ? recipe->classes : std::vector<std::string>());
  }
  auto predictions = predictions_of(query.rows, is_raw ? &*recipe : nullptr, *predictor);
  if (!predictions && !is_raw && !model->recipe.empty()) {
    predictions.error().detail += "; for CSV add ?from=csv, for plain text ?from=text";
  }
  return predictions;
}

}  // namespace hogwild::daemon
