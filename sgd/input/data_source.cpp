#include "sgd/input/data_source.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <set>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/formats/rcv1.hpp"
#include "sgd/input/formats/row_file.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/input/formats/svmlight_source.hpp"
#include "sgd/input/formats/synthetic.hpp"
#include "sgd/input/table/values/fasttext_lines.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/input_file.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

using Kind = DataSource::Kind;

constexpr std::string_view kSourceSyntax =
    "expected a path, -, synth:rcv1[?n=N&seed=S&part=train|test] or "
    "lyrl2004:DIR[?topic=T&part=train|test]";

/// Applies one `key=value` parameter to `source`, or returns why it is invalid.
std::expected<void, std::string> parse_setting(std::string_view key, std::string_view value,
                                               DataSource& source) {
  constexpr std::uint64_t kMaxRows = 100'000'000;
  const bool is_synthetic = source.kind == Kind::kSynthetic;
  const auto number = parse_number<std::uint64_t>(value);

  if (key == "part") {
    source.split = value == "test" ? DataSplit::kTest : DataSplit::kTrain;
    if (value == "test" || value == "train") return {};
    return std::unexpected("part must be train or test");
  }

  if (key == "n" && is_synthetic) {
    source.rows = number.value_or(0);
    if (source.rows >= 1 && source.rows <= kMaxRows) return {};
    return std::unexpected(fmt::format("n must be a number of rows from 1 to {}", kMaxRows));
  }

  if (key == "seed" && is_synthetic) {
    source.seed = number.value_or(0);
    if (number) return {};
    return std::unexpected("seed must be a whole number from 0 to 2^64 - 1");
  }

  if (key == "topic" && !is_synthetic) {
    source.topic = value;
    if (!value.empty()) return {};
    return std::unexpected(
        "topic must be a name such as CCAT; omit it to use all topics as labels");
  }

  return std::unexpected(fmt::format("\"{}\" is unknown; expected {} or part", key,
                                     is_synthetic ? "n, seed" : "topic"));
}

/// Parses `NAME?key=value&key=value…` into `source`, or returns why it is invalid.
std::expected<void, std::string> parse_settings(std::string_view text, DataSource& source) {
  // A directory ends at the last '?', so its name may contain a '?' if another one follows.
  const bool is_synthetic = source.kind == Kind::kSynthetic;
  source.path = text.substr(0, is_synthetic ? text.find('?') : text.rfind('?'));
  if (is_synthetic && source.path != "rcv1") {
    return std::unexpected("the only synthetic data set is synth:rcv1");
  }
  if (source.path.empty()) return std::unexpected(fmt::format("no directory; {}", kSourceSyntax));

  text.remove_prefix(std::min(source.path.size() + 1, text.size()));
  std::set<std::string_view> seen;
  while (!text.empty()) {
    std::string_view value = take_until(text, '&');
    const std::string_view key = take_until(value, '=');
    if (!seen.insert(key).second) return std::unexpected(fmt::format("\"{}\" is given twice", key));
    if (auto parsed = parse_setting(key, value, source); !parsed) return parsed;
  }

  constexpr std::uint64_t kDefaultTrainRows = 200'000;
  constexpr std::uint64_t kDefaultTestRows = 23'149;  // The size of the smaller split of RCV1.
  if (source.rows == 0) {
    source.rows = source.split == DataSplit::kTrain ? kDefaultTrainRows : kDefaultTestRows;
  }
  return {};
}

bool has_table_ending(const std::string& file) {
  return has_csv_ending(file) || has_json_ending(file);
}

/// Returns the start of the text in `file`, decompressed if necessary. Returns "" for a pipe,
/// because reading would consume its bytes.
std::string read_leading_text(const std::string& file) {
  constexpr std::size_t kPrefixBytes = 4096;
  const std::string prefix = read_file_prefix(file, kPrefixBytes);
  const std::optional<TextBuffer> text =
      looks_compressed(prefix) ? LineReader({.file = file, .is_whole = true}, kPrefixBytes).next()
                               : TextBuffer::copy_of(prefix);
  return text ? std::string(text->view()) : std::string();
}

/// Returns true if `text` starts with a line such as `1 3:0.5 7:1`.
bool starts_like_svmlight(std::string_view text) {
  std::string_view line = trim(take_until(text, '\n'));
  const std::string_view label = take_until(line, ' ');
  std::string_view value = take_until(line, ' ');
  const std::string_view id = take_until(value, ':');
  return label.find_first_not_of("+-.,0123456789") == std::string_view::npos &&
         parse_number<std::uint64_t>(id) && parse_number<double>(value) &&
         std::ranges::count(line, ':') >= std::ranges::count(line, ' ') + (line.empty() ? 0 : 1);
}

/// Returns true if `files` hold a table. A stray file beside the shards must not decide that,
/// because an error would then blame the shards.
bool are_table_files(const std::vector<std::string>& files) {
  const auto is_named_as_table = [](const std::string& file) {
    return has_table_ending(file) || file.ends_with(".parquet");
  };
  const bool has_table_names =
      2 * std::ranges::count_if(files, is_named_as_table) >= std::ssize(files);
  if (has_table_names || is_named_as_table(files.front())) return true;

  const std::string& largest = *std::ranges::max_element(files, {}, regular_file_size);
  return is_named_as_table(largest) || starts_like_json_object(read_leading_text(largest));
}

/// Returns true if `files` are in fastText's format. As for a table, the largest file decides.
bool are_fasttext_files(const std::vector<std::string>& files) {
  const std::string& largest = *std::ranges::max_element(files, {}, regular_file_size);
  const std::string start = read_leading_text(largest);
  return !has_svmlight_ending(largest) && !starts_like_svmlight(start) &&
         starts_like_fasttext(start);
}

/// Detects the kind of the files at `path` from their names and first bytes. `format` is the format
/// that the user has stated, if any. Fails for the files of RCV1-v2.
std::expected<DataSource, std::string> file_source(const std::string& path,
                                                   std::optional<InputFormat> format) {
  if (auto arrays = parse_npy_paths(path)) {
    return DataSource{.kind = Kind::kNpy, .text = path, .path = arrays->values, .arrays = *arrays};
  }

  const std::vector<std::string> files = list_files(path);
  for (const std::string& file : files) {
    if (auto advice = advise_on_lyrl2004_file(file)) return std::unexpected(std::move(*advice));
  }
  if (is_parquet(files.front()) || (!format && are_table_files(files))) {
    format = InputFormat::kTable;
  }

  const std::string prefix = read_file_prefix(path, 4);
  const bool is_row_file =
      looks_like_row_file(prefix) || (!prefix.empty() && path.ends_with(".hwd"));
  if (!format && !is_row_file && are_fasttext_files(files)) format = InputFormat::kText;

  Kind kind = Kind::kSvmlight;
  if (is_row_file) {
    kind = Kind::kRowFile;
  } else if (format) {
    kind = Kind::kTableOrText;
  }
  return DataSource{.kind = kind, .text = path, .path = path, .format = format};
}

}  // namespace

std::string DataSource::name() const {
  const char* const split_name = split == DataSplit::kTrain ? "train" : "test";
  if (kind == Kind::kSynthetic) {
    return fmt::format("synth:rcv1?n={}&seed={}&part={}", rows, seed, split_name);
  }
  if (kind == Kind::kNpy) return text;
  if (kind != Kind::kLyrl2004) return path;
  return fmt::format("lyrl2004:{}?{}part={}", path, topic.empty() ? "" : "topic=" + topic + "&",
                     split_name);
}

std::expected<DataSource, std::string> parse_data_source(std::string_view text,
                                                         std::optional<InputFormat> format,
                                                         DataSplit default_split) {
  const auto fail = [&](std::string_view reason) {
    return std::unexpected(fmt::format("\"{}\": {}", text, reason));
  };
  if (text.empty()) return fail(kSourceSyntax);
  if (text.contains('\0')) return fail("a path cannot contain a zero byte");

  const bool is_synthetic = text.starts_with("synth:");
  if (!is_synthetic && !text.starts_with("lyrl2004:")) {
    return file_source(std::string(text), format);
  }

  DataSource source{.kind = is_synthetic ? Kind::kSynthetic : Kind::kLyrl2004,
                    .text = std::string(text),
                    .split = default_split};
  const auto parsed = parse_settings(text.substr(text.find(':') + 1), source);
  if (!parsed) return fail(parsed.error());
  return source;
}

void inherit_topic(std::string_view train, DataSource& test) {
  if (test.kind != Kind::kLyrl2004 || !test.topic.empty() || !train.starts_with("lyrl2004:")) {
    return;
  }
  if (const auto source = parse_data_source(train)) test.topic = source->topic;
}

bool is_table_by_name(const std::string& text, std::optional<InputFormat> format) {
  const bool may_be_arrays = text.contains(',') || text.ends_with(".npy");
  const bool is_built_in = text.starts_with("synth:") || text.starts_with("lyrl2004:");
  if (text.empty() || may_be_arrays || is_built_in) return false;

  const std::string first = list_files(text).front();
  return format || has_table_ending(first) || first.ends_with(".parquet");
}

bool has_unknown_format(const std::string& text) {
  const auto source = parse_data_source(text);
  if (!source || source->kind != Kind::kSvmlight) return false;
  const std::string first = list_files(source->path).front();
  if (has_svmlight_ending(first)) return false;

  // Reading from a pipe would consume its bytes.
  if (first == "-" || regular_file_size(first) == 0) return true;
  const std::string start = read_leading_text(first);
  return !starts_like_svmlight(start) && !describe_foreign_format(start);
}

bool needs_table_format(const std::string& train, const std::string& test) {
  const auto is_unknown = [](const std::string& text) {
    return !is_table_by_name(text, std::nullopt) && has_unknown_format(text);
  };
  return is_unknown(train) || (is_table_by_name(train, std::nullopt) && is_unknown(test));
}

std::vector<std::string> list_source_files(const std::string& text) {
  // parse_npy_paths() reads files, which may hang before a node has started its timeouts. Avoid
  // that call unless `text` may be a comma-separated list of NumPy files.
  if (!text.empty() && !text.contains(',')) return list_files(text);

  const NpyPaths paths = parse_npy_paths(text).value_or(NpyPaths{.values = text});
  std::vector<std::string> files;
  for (const std::string& path : {paths.values, paths.labels, paths.weights}) {
    if (!path.empty()) std::ranges::move(list_files(path), std::back_inserter(files));
  }
  return files;
}

Result<std::unique_ptr<Source>> open_source(const DataSource& input, const SourceOptions& options) {
  switch (input.kind) {
    case Kind::kSvmlight:
      return open_svmlight(list_files(input.path), options.is_divided, parse_svmlight_lines,
                           options.storage);
    case Kind::kTableOrText:
      return open_table(input.path, *input.format, options);
    case Kind::kRowFile:
      return open_row_file(input.path, options.is_divided);
    case Kind::kNpy:
      return open_npy_files(input.arrays, options.is_divided);
    case Kind::kSynthetic:
      return open_synthetic_rcv1(input.rows, input.seed, input.split);
    case Kind::kLyrl2004:
      return open_lyrl2004(input.path, input.split, input.topic);
  }
  std::unreachable();
}

std::string explain_error(const DataError& error, const DataSource& source) {
  if (source.kind == Kind::kNpy && source.arrays.labels.empty() &&
      error.cause == DataError::Cause::kMissingLabel) {
    return fmt::format("{0}: no labels; add the label file after a comma: {0},y.npy", source.path);
  }

  // Every line is valid text, so a file in another format only fails because it has no labels.
  if (source.format == InputFormat::kText && error.cause == DataError::Cause::kMissingLabel) {
    const auto foreign =
        describe_foreign_format(read_leading_text(list_files(source.path).front()));
    if (foreign) return error.message() + "; " + *foreign;
  }

  if (source.kind != Kind::kSvmlight) return error.message();
  if (error.cause == DataError::Cause::kMissingLabel) return error.message() + kWeightHint;

  // A syntax error in the first line suggests that the file is in another format.
  const bool fails_at_start = error.line == 1 && error.cause == DataError::Cause::kSvmlightSyntax;
  if (!fails_at_start) return error.message();
  return error.message() +
         ". If the file is a table, add --from csv (and --header=false --label NUMBER if it has no "
         "header). If it is plain text, add --from text";
}

}  // namespace hogwild::sgd
