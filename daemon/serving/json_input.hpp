#pragma once

// Converts the rows of a JSON request to features. There is no separate feature extraction for
// JSON: rows are either passed to the JSON Lines reader or converted to svmlight text. A row
// therefore produces the same prediction in JSON as in a file.

#include <cstddef>
#include <expected>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "http/api/backend.hpp"
#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/input/table/json/json_rows.hpp"
#include "sgd/input/table/recipe/input_schema.hpp"
#include "sgd/rows/dataset/row_batch.hpp"

namespace hogwild::daemon {

/// The number of characters that were trimmed from the start of a string, by its row and its key.
/// Strings that start without padding are not listed.
using TrimmedLengths = std::map<std::pair<std::size_t, std::string>, std::size_t>;

/// The features of the rows of a JSON request, in the same order.
struct JsonInput {
  sgd::RowBatch rows{};
  /// Sentences about ignored keys, absent columns, and values that are unlike the training data.
  std::vector<std::string> warnings{};
  sgd::TableStats stats{};   ///< Empty unless a recipe has converted the rows.
  TrimmedLengths trimmed{};  ///< Empty unless the rows have RowBatch::texts.
};

/// Converts `rows` for a model that was trained on CSV or text, whose recipe `converter` applies.
///
/// A row is an object keyed by column name; for text it may also be a string. Null and an absent
/// key are an empty field. Unknown keys are ignored. Returns a message if a value is invalid, or if
/// there are keys and the model knows none of them. `keeps_terms` is passed to
/// RowConverter::convert(). The warnings quote the training data only for a trusted `audience`.
[[nodiscard]] std::expected<JsonInput, std::string> convert_json_records(
    sgd::JsonRows rows, const sgd::RowConverter& converter, bool keeps_terms = false,
    http::Audience audience = http::Audience::kPublic);

/// Converts `rows` for a model that was trained on numeric features with the schema `trained`.
///
/// A row is an object keyed by one-based feature id, or an array with a value for every id. Null
/// and an absent key are 0. Keys that are not ids are treated as in convert_json_records().
[[nodiscard]] std::expected<JsonInput, std::string> convert_json_features(
    const sgd::JsonRows& rows, const sgd::InputSchema& trained);

}  // namespace hogwild::daemon
