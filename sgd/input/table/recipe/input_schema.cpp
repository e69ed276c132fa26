#include "sgd/input/table/recipe/input_schema.hpp"

#include <fmt/format.h>

#include "sgd/base/strings.hpp"

namespace hogwild::sgd {
namespace {

std::string format_schema(const InputSchema& schema) {
  if (schema.format == InputFormat::kTable) return "a table with named columns";
  if (schema.format == InputFormat::kText) return "lines of text";
  if (schema.array_columns > 0) {
    return "an array of " + format_count(schema.array_columns, "column");
  }
  if (schema.feature_count == 0) return "sparse rows";
  return fmt::format("sparse rows with ids up to {}", schema.feature_count);
}

std::string contrast_schemas(const InputSchema& trained, const InputSchema& given,
                             std::string_view advice) {
  return fmt::format("found {}, but the model expects {}; {}", format_schema(given),
                     format_schema(trained), advice);
}

/// Returns true if over three quarters of the entries of sparse rows are nonzero. Their highest id
/// is then almost certainly their number of columns.
bool is_full_table(const InputSchema& schema) {
  constexpr std::uint64_t kMinRows = 10;
  return schema.rows >= kMinRows && 4 * schema.nonzeros > 3 * schema.rows * schema.feature_count;
}

/// Implements the table in the comment of validate_input().
bool can_read(const InputSchema& trained, const InputSchema& given, bool is_converted) {
  if (given.format) return given.format == trained.format;
  if (trained.format) return given.array_columns == 0 && is_converted;
  if (given.array_columns == 0) {
    return trained.array_columns == 0 || given.feature_count <= trained.array_columns;
  }
  // Sparse rows do not show trailing columns that are always 0.
  return trained.array_columns == 0 ? given.array_columns >= trained.feature_count
                                    : given.array_columns == trained.array_columns;
}

}  // namespace

std::expected<void, std::string> validate_input(const InputSchema& trained,
                                                const InputSchema& given, bool is_converted) {
  if (can_read(trained, given, is_converted)) return {};

  std::string advice = "use the columns of the training data, in the same order";
  if (trained.format) {
    advice = fmt::format("use that format (--from {0}, or ?from={0} over HTTP)",
                         enum_name(kInputFormatNames, *trained.format));
    if (!given.format && given.array_columns == 0) {
      advice += ". If the file was written by hogwild data convert, pass its recipe with --recipe";
    }
  } else if (given.format) {
    advice =
        "use that format, or train with the --recipe that was used to convert the training data";
  }
  return std::unexpected(contrast_schemas(trained, given, advice));
}

std::optional<std::string> describe_input_assumption(const InputSchema& trained,
                                                     const InputSchema& given) {
  if (trained.format) return std::nullopt;
  if (trained.array_columns == 0 && given.array_columns > trained.feature_count) {
    return contrast_schemas(trained, given, "the model has no weights for the extra columns");
  }

  const std::uint32_t width =
      trained.array_columns > 0 ? trained.array_columns : trained.feature_count;
  if (given.array_columns == 0 && is_full_table(given) && width > 0 &&
      given.feature_count != width) {
    return contrast_schemas(trained, given, "check that the columns are the same");
  }
  return std::nullopt;
}

}  // namespace hogwild::sgd
