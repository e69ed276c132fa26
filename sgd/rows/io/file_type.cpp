#include "sgd/rows/io/file_type.hpp"

#include <algorithm>
#include <tuple>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

/// Skips white space. If `token` follows, consumes it and returns true.
bool take_token(std::string_view& text, char token) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t\r\n")));
  if (!text.starts_with(token)) return false;
  text.remove_prefix(1);
  return true;
}

/// Returns `path` in lower case, and without the ending of a compression format.
std::string strip_compression_ending(std::string_view path) {
  std::string name = to_lower(path);
  for (const std::string_view ending : {".gz", ".bz2", ".xz", ".zst", ".zstd"}) {
    if (name.ends_with(ending)) name.resize(name.size() - ending.size());
  }
  return name;
}

/// Returns true for a line such as `1 0.5 'tag|words good:2 film`: a label, optionally a weight, a
/// base and a tag, and then a bar.
bool is_vowpal_wabbit_line(std::string_view line) {
  constexpr std::ptrdiff_t kMaxSpacesBeforeBar = 4;
  if (!line.contains('|') || line.contains('\t')) return false;

  std::string_view head = take_until(line, '|');
  const std::ptrdiff_t spaces = std::ranges::count(head, ' ');
  if (spaces == 0 || spaces > kMaxSpacesBeforeBar || line.empty()) return false;

  if (head.starts_with('+')) head.remove_prefix(1);
  const std::string_view label = take_until(head, ' ');
  return parse_number<double>(label).has_value();
}

/// Returns true for a line such as `1 0:17:0.5 1:40:1`: a label, and several FIELD:ID:VALUE.
bool is_libffm_line(std::string_view line) {
  std::size_t entries = 0;
  for (std::size_t end = line.find_first_of(" \t"); end != std::string_view::npos;) {
    line = trim(line.substr(end));
    if (line.empty()) break;
    end = line.find_first_of(" \t");

    std::string_view entry = line.substr(0, end);
    const auto field = parse_number<std::uint64_t>(take_until(entry, ':'));
    const auto id = parse_number<std::uint64_t>(take_until(entry, ':'));
    if (!field || !id || !parse_number<double>(entry)) return false;
    ++entries;
  }
  return entries > 1;
}

}  // namespace

bool has_csv_ending(std::string_view path) {
  const std::string name = strip_compression_ending(path);
  return name.ends_with(".csv") || name.ends_with(".tsv");
}

bool has_svmlight_ending(std::string_view path) {
  const std::string name = strip_compression_ending(path);
  return name.ends_with("svm") || name.ends_with("svmlight");
}

bool has_json_ending(std::string_view path) {
  const std::string name = strip_compression_ending(path);
  return name.ends_with(".jsonl") || name.ends_with(".ndjson") || name.ends_with(".json");
}

bool starts_like_json_object(std::string_view text) {
  if (!take_token(text, '{')) return false;
  if (!take_token(text, '"')) return take_token(text, '}');
  std::ignore = take_until(text, '"');
  return take_token(text, ':');
}

bool starts_like_json_array(std::string_view text) {
  return take_token(text, '[') && starts_like_json_object(text);
}

std::optional<std::string> describe_foreign_format(std::string_view text) {
  if (starts_like_json_array(text)) {
    return "the file is a single JSON array; expected one object on each line. Convert it with: jq "
           "-c '.[]' OLD.json >NEW.jsonl";
  }
  if (starts_like_json_object(text)) {
    return "the file looks like JSON Lines; add --from jsonl";
  }

  const std::string_view line = take_line(text);
  if (line.starts_with("__label__")) {
    return "the file appears to be in fastText format; add --from text";
  }
  if (is_libffm_line(line)) {
    // The ids of libffm start at 0, and hashing may repeat an id within a row. The tab before the
    // command keeps it on one line when the message is wrapped.
    return "the file appears to be in libffm format; convert it to svmlight text:\t"
           R"(awk '{split("",v);for(i=2;i<=NF;i++){split($i,p,":");v[p[2]+1]+=p[3]})"
           R"(s=$1;for(k in v)s=s" "k":"v[k];print(s)}' OLD >NEW)";
  }

  if (!is_vowpal_wabbit_line(line)) return std::nullopt;
  return "the file appears to be in Vowpal Wabbit format, which is not supported; convert it to "
         "CSV with one column per namespace, or to svmlight text if its features are numbered";
}

}  // namespace hogwild::sgd
