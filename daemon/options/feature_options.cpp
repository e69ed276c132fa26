#include "daemon/options/feature_options.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

/// Returns `item` as one element of an option that takes a list.
std::string escape_list_item(std::string_view item) {
  std::string escaped;
  for (const char c : item) {
    if (c == ',') escaped += '\\';
    escaped += c;
  }
  return escaped;
}

}  // namespace

// Returns the command-line options that reproduce the features of `recipe`, without the defaults.
std::vector<std::string> list_feature_options(const sgd::Recipe& recipe) {
  std::vector<std::string> options;
  if (recipe.has_splines) options.emplace_back("--splines");
  for (const sgd::Cross& cross : recipe.crosses) {
    const std::string value = escape_list_item(cross.format(recipe.columns));
    // A value that begins with a dash could be taken for an option, unless it is attached by `=`.
    const char* const flag = value.starts_with('-') ? "--cross=" : "--cross ";
    options.push_back(flag + http::shell_quote(value));
  }

  const sgd::Recipe defaults;
  const bool has_text = recipe.has_text();
  if (has_text && recipe.has_char_ngrams) options.emplace_back("--char-ngrams");
  if (has_text && recipe.ngrams != defaults.ngrams) {
    options.push_back(fmt::format("--ngrams {}", recipe.ngrams));
  }
  if (recipe.hash_bits != defaults.hash_bits) {
    options.push_back(fmt::format("--hash {}", recipe.hash_bits));
  }
  return options;
}

std::string describe_chosen_features(const sgd::Recipe& recipe) {
  const std::vector<std::string> options = list_feature_options(recipe);
  if (options.empty()) return "chosen features: none";
  return fmt::format("chosen features:\t{}", fmt::join(options, " "));
}

}  // namespace hogwild::daemon
