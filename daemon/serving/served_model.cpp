#include "daemon/serving/served_model.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <new>
#include <numeric>
#include <utility>
#include <vector>

#include "daemon/serving/json_input.hpp"
#include "daemon/serving/json_output.hpp"
#include "http/util/strings.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/input/table/features/key_checks.hpp"
#include "sgd/input/table/values/parse_values.hpp"
#include "sgd/model/explanation/weight_table.hpp"
#include "sgd/model/prediction_table.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::daemon {
namespace {

using http::ApiError;
using http::RowFormat;

/// Bounds the time of a request with ?top, which computes more scores than it returns.
constexpr std::size_t kMaxRankedScoresPerRequest = 16 * sgd::kMaxReportedScores;
/// Bounds the time of a request with ?words and ?top, which goes through the texts for each class.
constexpr std::size_t kMaxExplainedBytes = std::size_t{1} << 23U;
/// Bounds the memory of a CSV header: a column takes one byte to send, and over 1 KiB to read.
constexpr std::size_t kMaxExtraColumns = 16'384;
/// Bounds the memory of the converted rows, at 8 bytes per feature or repeated field.
constexpr std::size_t kMaxValuesPerRequest = std::size_t{1} << 22U;

/// Describes the columns that a request should have, for GET /v1/model.
std::vector<http::InputColumn> list_input_columns(const sgd::Recipe& recipe) {
  if (recipe.format == sgd::InputFormat::kText) return {{std::string(sgd::kTextKey), "text", {}}};

  std::vector<http::InputColumn> columns;
  for (const sgd::Column& column : recipe.columns) {
    const sgd::ColumnTraits& traits = column.traits();
    if (!traits.is_input()) continue;
    const bool has_mean = traits.has_numbers && column.scale() != nullptr;
    columns.push_back(
        {.name = column.name,
         .kind = std::string(traits.name),
         .mean = has_mean ? std::optional(column.scale()->mean) : std::nullopt,
         .example = column.format_example(),
         .categories = traits.lists_values ? column.list_levels() : std::vector<std::string>()});
  }
  return columns;
}

/// Parses `body` with `converter`, or as svmlight if there is none.
sgd::Result<sgd::ConvertedChunk> parse_request_rows(
    sgd::TextBuffer body, const std::optional<sgd::RowConverter>& converter, bool keeps_terms) {
  if (!converter) {
    auto rows = sgd::parse_svmlight_lines(body, "body");
    if (!rows) return std::unexpected(rows.error());
    return sgd::ConvertedChunk{std::move(*rows)};
  }

  const sgd::Recipe& recipe = converter->recipe();
  auto chunk =
      sgd::make_table_chunk("body", std::move(body), {.format = recipe.format, .recipe = &recipe});
  if (!chunk) return std::unexpected(chunk.error());

  const std::size_t max_columns = recipe.columns.size() + kMaxExtraColumns;
  if (chunk->file->width() > max_columns) {
    return sgd::file_error("body", fmt::format("expected at most {} columns; got {}", max_columns,
                                               chunk->file->width()));
  }
  return converter->convert(*chunk, /*names=*/nullptr, keeps_terms);
}

bool reads_text(const sgd::LinearModel& model) {
  return model.recipe && model.recipe->format == sgd::InputFormat::kText;
}

/// Returns `body` without a byte order mark and leading white space.
std::string_view skip_to_content(std::string_view body) {
  if (body.starts_with(sgd::kByteOrderMark)) body.remove_prefix(sgd::kByteOrderMark.size());
  return body.substr(std::min(body.find_first_not_of(" \t\r\n"), body.size()));
}

/// Returns true if `body` starts like a JSON array or object.
bool starts_like_json(std::string_view body) {
  const std::string_view content = skip_to_content(body);
  return content.starts_with('[') || content.starts_with('{');
}

/// Returns true if `body` starts and ends like JSON objects, or like an array of texts or objects.
/// Texts such as "[URGENT] call me" and "[1]" do not.
bool is_wrapped_in_json(std::string_view body) {
  std::string_view content = http::trim_ascii(skip_to_content(body));
  if (!starts_like_json(content) || !(content.ends_with(']') || content.ends_with('}'))) {
    return false;
  }

  while (starts_like_json(content)) content = skip_to_content(content).substr(1);
  return skip_to_content(content).starts_with('"');
}

/// Returns true if `body` starts with the name of a column of the training table.
bool starts_with_column_name(std::string_view body, const sgd::Recipe& recipe) {
  const auto is_first = [content = skip_to_content(body)](const std::string& name) {
    return !name.empty() && content.starts_with(name);
  };
  return is_first(recipe.label_column) ||
         std::ranges::any_of(recipe.columns, is_first, &sgd::Column::name);
}

/// Returns the format of a `body` whose request names none: JSON, or the format of the rows that
/// `model` was trained on.
RowFormat infer_row_format(std::string_view body, const sgd::LinearModel& model) {
  if (!model.recipe) return starts_like_json(body) ? RowFormat::kJson : RowFormat::kSvmlight;
  if (reads_text(model)) {
    return is_wrapped_in_json(body) ? RowFormat::kJson : RowFormat::kText;
  }

  // A header can start with a bracket too, as in "[Order Date],[Price]".
  const bool is_json = starts_like_json(body) && !starts_with_column_name(body, *model.recipe);
  return is_json ? RowFormat::kJson : RowFormat::kCsv;
}

sgd::PredictionDetails select_requested_details(const http::PredictionQuery& query) {
  return {.top = query.top, .has_contributions = query.with_contributions, .words = query.words};
}

/// Returns advice on how to send `body`, which could not be parsed, or an empty string.
std::string suggest_request(std::string_view body) {
  if (starts_like_json(body)) {
    return "; for JSON, send Content-Type: application/json, as curl --json does";
  }
  if (http::trim_ascii(body).empty() || body.contains('\n')) return {};
  return "; the body has no line breaks, possibly because curl -d removed them. Use curl "
         "--data-binary @FILE, or send JSON";
}

}  // namespace

http::ModelSummary describe_interface(const sgd::LinearModel& model) {
  const sgd::SharedRecipe& recipe = model.recipe;
  http::ModelSummary summary;
  summary.task = sgd::name_task(model.loss, model.is_multilabel);
  summary.loss = sgd::to_string(model.loss);
  summary.link = sgd::to_string(sgd::traits(model.loss).link);
  summary.has_probabilities = sgd::validate_probability_support(model).has_value();

  const std::vector<std::string>& names = recipe != nullptr ? recipe->classes : model.class_names;
  for (const float label : model.ascending_labels()) {
    summary.classes.push_back(sgd::format_label(label, names));
  }
  const bool is_binary_classifier = !model.is_regression() && model.output_count() == 1;
  if (is_binary_classifier) {
    summary.positive_class = sgd::format_label(model.labels.front(), names);
  }
  summary.threshold = model.threshold;

  // Only a model for CSV or text has a recipe, which converts that input to features.
  summary.input_format = "svmlight";
  if (recipe == nullptr) return summary;
  summary.input_format = sgd::enum_name(sgd::kInputFormatNames, recipe->format);
  summary.columns = list_input_columns(*recipe);
  if (recipe->decimal_separator == ',') summary.has_decimal_comma = true;
  if (!recipe->label_column.empty()) summary.label_column = recipe->label_column;
  return summary;
}

http::ModelSummary describe_model_file(const sgd::LinearModel& model,
                                       const std::filesystem::path& path, std::string digest) {
  http::ModelSummary summary = describe_interface(model);
  summary.file = path.filename().string();
  summary.digest = std::move(digest);
  if (model.rows > 0) summary.rows = model.rows;
  summary.features = model.feature.size();
  summary.nonzero_weights = model.nonzero_weights();
  summary.norm = std::sqrt(
      std::inner_product(model.weight.begin(), model.weight.end(), model.weight.begin(), 0.0));
  return summary;
}

ServedModel::ServedModel(sgd::LinearModel model, std::string digest)
    : model_(std::move(model)), digest_(std::move(digest)) {
  if (model_.recipe) {
    converter_.emplace(*model_.recipe,
                       sgd::ConversionOptions{.use = sgd::TableUse::kPredict,
                                              .model_features = model_.feature,
                                              .keeps_records = sgd::can_predict_table(model_),
                                              .max_values = kMaxValuesPerRequest});
  }
}

http::PredictResult ServedModel::predict(const http::PredictionQuery& query,
                                         InputCounters& counters, AnswerCounters& answers) const {
  if (query.with_probabilities) {
    if (auto valid = sgd::validate_probability_support(model_); !valid) {
      return api_error(ApiError::kInvalid, valid.error());
    }
  }
  if (query.with_contributions) {
    if (auto valid = sgd::validate_contribution_support(model_); !valid) {
      return api_error(ApiError::kInvalid, valid.error());
    }
  }
  if (query.words > 0) {
    if (auto valid = sgd::validate_word_support(model_); !valid) {
      return api_error(ApiError::kInvalid, valid.error());
    }
    const std::size_t classes = std::min(query.top.value_or(1), model_.labels.size());
    if (classes * query.rows.size() > kMaxExplainedBytes) {
      return api_error(ApiError::kInvalid,
                       fmt::format("expected at most {} bytes to show the words of {} classes; got "
                                   "{}. Lower ?top, or send fewer rows",
                                   kMaxExplainedBytes / classes, classes, query.rows.size()));
    }
  }

  if (query.rows.starts_with("--") && query.rows.contains("\r\nContent-Disposition: form-data")) {
    return api_error(
        ApiError::kInvalid,
        "the body is a multipart form, as sent by curl -F; use curl --data-binary @FILE");
  }

  const RowFormat from = query.from.value_or(infer_row_format(query.rows, model_));
  try {
    AnswerTally tally(model_);
    const auto observe = [&tally](const sgd::RowPrediction& row) { tally.add(row); };
    Answer answer = from == RowFormat::kJson ? predict_json(query, counters, observe)
                                             : predict_lines(query, from, counters, observe);
    if (!answer) {
      const bool may_be_text = !query.from && from == RowFormat::kJson && reads_text(model_);
      return api_error(
          ApiError::kInvalid,
          answer.error() + (may_be_text ? "; if the body is text, add ?from=text" : ""));
    }
    answers.add(tally);
    return http::PredictedRows{from, std::move(*answer), digest_};
  } catch (const std::bad_alloc&) {  // One request must not end the process.
    return api_error(ApiError::kUnavailable, "out of memory; send fewer rows per request");
  }
}

http::ExportResult ServedModel::weight_table() const {
  const std::lock_guard lock(weight_table_mutex_);
  if (http::SharedBytes table = weight_table_.lock()) return table;

  try {
    auto table = std::make_shared<const std::string>(
        sgd::to_weights_csv(model_, sgd::make_feature_info(model_)));
    weight_table_ = table;
    return table;
  } catch (const std::bad_alloc&) {
    return api_error(
        ApiError::kUnavailable,
        "there is not enough memory to build the weight table; use hogwild export instead");
  }
}

// Answers a request whose body is JSON.
ServedModel::Answer ServedModel::predict_json(const http::PredictionQuery& query,
                                              InputCounters& counters,
                                              const sgd::Predictor::Visitor& observe) const {
  auto rows = sgd::parse_json_request(query.rows);
  if (!rows) {
    // A colon after a quote ends a key, so such a body was meant as JSON.
    const bool may_be_csv =
        !query.from && model_.recipe && !reads_text(model_) && !query.rows.contains("\":");
    return std::unexpected(rows.error() +
                           (may_be_csv ? "; if the body is CSV, add ?from=csv" : ""));
  }
  if (const auto valid = validate_row_count(rows->rows.size(), query); !valid) {
    return std::unexpected(valid.error());
  }

  const sgd::PredictionDetails details = select_requested_details(query);
  auto input = model_.recipe ? convert_json_records(std::move(*rows), *converter_,
                                                    details.needs_terms(), query.audience)
                             : convert_json_features(*rows, model_.input());
  if (!input) return std::unexpected(input.error());
  if (sgd::has_shifted_probabilities(model_)) {
    input->warnings.emplace_back(sgd::kShiftedProbabilitiesWarning);
  }

  counters.add_rows(input->rows.row_count());
  if (model_.recipe) counters.add_values(*model_.recipe, input->stats);
  return predict_as_json(*input, {predictor_, class_names(), digest_}, details, observe);
}

// Answers a request whose body is CSV, text or svmlight.
ServedModel::Answer ServedModel::predict_lines(const http::PredictionQuery& query, RowFormat from,
                                               InputCounters& counters,
                                               const sgd::Predictor::Visitor& observe) const {
  // Check that the model accepts the format of the body. A schema without a format means svmlight.
  const sgd::InputSchema trained = model_.input();
  sgd::InputSchema given;
  if (from == RowFormat::kCsv) given.format = sgd::InputFormat::kTable;
  if (from == RowFormat::kText) given.format = sgd::InputFormat::kText;
  if (const auto valid = sgd::validate_input(trained, given); !valid) {
    return std::unexpected(valid.error() + suggest_request(query.rows));
  }
  if (const auto valid = sgd::validate_text_prefix(query.rows); !valid) {
    return std::unexpected("body: " + valid.error());
  }
  if (from == RowFormat::kCsv && skip_to_content(query.rows).empty()) {
    return std::unexpected("body: no rows to predict");
  }

  const sgd::PredictionDetails details = select_requested_details(query);
  const auto input =
      parse_request_rows(sgd::TextBuffer::copy_of(query.rows), converter_, details.needs_terms());
  if (!input) return std::unexpected(input.error().message() + suggest_request(query.rows));
  if (input->rows.row_count() == 0) {
    return std::unexpected("body: no rows to predict" + suggest_request(query.rows));
  }
  if (const auto valid = validate_row_count(input->rows.row_count(), query); !valid) {
    return std::unexpected(valid.error());
  }

  // By default, a table gets a column with the predicted label. Other output also has the scores.
  using enum sgd::PredictionFormat;
  const sgd::PredictionFormat default_format = sgd::can_predict_table(model_) ? kLabels : kScores;
  auto lines = sgd::predict_batch(input->rows, predictor_,
                                  query.with_probabilities ? kProbabilities : default_format,
                                  details, kMaxResponseBytes, observe);
  if (!lines) return std::unexpected(lines.error().message());
  if (lines->size() > kMaxResponseBytes) {
    return std::unexpected(fmt::format("a response is limited to {} bytes; send fewer rows at once",
                                       kMaxResponseBytes));
  }

  counters.add_rows(input->rows.row_count());
  if (model_.recipe) counters.add_values(*model_.recipe, input->stats);
  return std::move(*lines);
}

// Limits the size of a response, and the time for the scores that ?top computes but leaves out.
std::expected<void, std::string> ServedModel::validate_row_count(
    std::size_t rows, const http::PredictionQuery& query) const {
  const std::size_t reported = predictor_.count_reported_scores(select_requested_details(query));
  const std::size_t scores_per_row = std::max(
      reported, predictor_.count_reported_scores({.has_contributions = query.with_contributions}));
  const std::size_t max_rows =
      std::min(sgd::kMaxReportedScores / reported, kMaxRankedScoresPerRequest / scores_per_row);
  if (rows <= max_rows) return {};
  return std::unexpected(fmt::format("expected at most {} rows, since each has {} scores; got {}",
                                     max_rows, scores_per_row, rows));
}

std::span<const std::string> ServedModel::class_names() const {
  return model_.recipe ? model_.recipe->classes : model_.class_names;
}

}  // namespace hogwild::daemon
