#include "sgd/input/table/values/label_list.hpp"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <set>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {
namespace {

/// NumPy separates elements by blanks, and wraps long arrays.
constexpr std::string_view kListSeparators = ", \t\r\n";

/// Returns the content of the string `quoted`, which has JSON's or Python's quotes.
std::string unquote_label(std::string_view quoted) {
  const std::string_view content = quoted.substr(1, quoted.size() - 2);
  if (!content.contains('\\')) return std::string(content);

  boost::system::error_code error;
  const boost::json::value parsed = boost::json::parse(quoted, error);
  if (!error) return std::string(parsed.get_string());

  // Python escapes quotes and backslashes. Its other escapes stay as they are written.
  std::string label;
  for (std::size_t i = 0; i < content.size(); ++i) {
    if (content[i] == '\\' && std::string_view(R"(\'")").contains(content[i + 1])) ++i;
    label += content[i];
  }
  return label;
}

/// Removes the quoted string from the start of `text`, and returns its content. Returns nullopt if
/// the quote is not closed.
std::optional<std::string> take_quoted_label(std::string_view& text) {
  std::size_t end = 1;
  while (end < text.size() && text[end] != text.front()) end += text[end] == '\\' ? 2U : 1U;
  if (end >= text.size()) return std::nullopt;

  std::string label = unquote_label(text.substr(0, end + 1));
  text.remove_prefix(end + 1);
  return label;
}

/// Removes the number, boolean or null from the start of `text`, and returns it. A null is empty.
/// Returns nullopt for any other word, so that names such as [UNK] are not lists.
std::optional<std::string> take_bare_label(std::string_view& text, char decimal_separator) {
  const std::string_view word = text.substr(0, text.find_first_of(", \t\r\n)"));
  text.remove_prefix(word.size());
  if (word == "null" || word == "None" || word == "nan") return "";

  const bool is_boolean = to_key(word) == "true" || to_key(word) == "false";
  if (!is_boolean && !parse_number<double>(word)) return std::nullopt;
  std::string label(word);
  std::ranges::replace(label, '.', decimal_separator);
  return label;
}

/// Removes one element of a list from the start of `text`, and returns it.
std::optional<std::string> take_list_element(std::string_view& text, char decimal_separator) {
  const bool is_numpy_scalar = text.starts_with("np.") && text.contains('(');
  if (is_numpy_scalar) text.remove_prefix(text.find('(') + 1);

  const bool is_quoted = text.starts_with('"') || text.starts_with('\'');
  auto label = is_quoted ? take_quoted_label(text) : take_bare_label(text, decimal_separator);
  if (is_numpy_scalar && text.starts_with(')')) text.remove_prefix(1);

  const bool is_at_separator = text.empty() || kListSeparators.contains(text.front());
  return is_at_separator ? std::move(label) : std::nullopt;
}

/// Keeps only the first of the `labels` that have the same to_key().
void drop_repeated_labels(std::vector<std::string>& labels) {
  if (labels.size() < 2) return;
  std::set<std::string, KeyLess> seen;
  std::erase_if(labels, [&](const std::string& label) { return !seen.insert(label).second; });
}

}  // namespace

std::optional<std::vector<std::string>> split_label_list(std::string_view text,
                                                         char decimal_separator) {
  if (!text.starts_with('[') || !text.ends_with(']')) return std::nullopt;
  text = text.substr(1, text.size() - 2);

  std::vector<std::string> labels;
  while (true) {
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kListSeparators)));
    if (text.empty()) break;

    const std::optional<std::string> element = take_list_element(text, decimal_separator);
    if (!element) return std::nullopt;
    const std::string_view label = trim(*element);
    if (!label.empty()) labels.emplace_back(label);
  }

  drop_repeated_labels(labels);
  return labels;
}

bool has_several_labels(std::string_view text) {
  const auto labels = split_label_list(text);
  return labels && labels->size() > 1;
}

std::string join_label_list(std::span<const std::string_view> labels, bool are_numbers) {
  std::string list = "[";
  for (const std::string_view label : labels) {
    if (list.size() > 1) list += ',';
    list += are_numbers ? std::string(label) : boost::json::serialize(label);
  }
  return list + ']';
}

}  // namespace hogwild::sgd
