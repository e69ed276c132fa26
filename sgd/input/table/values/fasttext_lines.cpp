#include "sgd/input/table/values/fasttext_lines.hpp"

#include <algorithm>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/values/label_list.hpp"

namespace hogwild::sgd {
namespace {

/// The characters between the words of a line: fastText's, the no-break space and the ideographic
/// space. The last two look like a space, and would silently join a label with the text.
constexpr std::array<std::string_view, 7> kFastTextBlanks{" ",  "\t",     "\v",    "\f",
                                                          "\r", "\u00a0", "\u3000"};

/// Returns the start of `text` up to its first blank.
std::string_view find_first_word(std::string_view text) {
  std::string_view rest = text;
  const auto is_next = [&](std::string_view blank) { return rest.starts_with(blank); };
  while (!rest.empty() && std::ranges::none_of(kFastTextBlanks, is_next)) rest.remove_prefix(1);
  return text.substr(0, text.size() - rest.size());
}

/// Returns the position of the first word of `line` that is a label, or npos.
std::size_t find_fasttext_label(std::string_view line) {
  // A search for the prefix's first character is the fastest, because texts have few underscores.
  for (std::size_t at = line.find('_'); at != std::string_view::npos; at = line.find('_', at + 1)) {
    if (!line.substr(at).starts_with(kFastTextPrefix)) continue;
    const auto precedes = [&](std::string_view blank) {
      return line.substr(0, at).ends_with(blank);
    };
    if (at == 0 || std::ranges::any_of(kFastTextBlanks, precedes)) return at;
  }
  return std::string_view::npos;
}

/// Removes the byte order mark with which each of several concatenated files may start.
std::string_view skip_byte_order_mark(std::string_view line) {
  return line.substr(line.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
}

}  // namespace

bool starts_like_fasttext(std::string_view head) {
  while (!head.empty()) {
    const std::string_view line = trim(skip_byte_order_mark(take_line(head)));
    const std::size_t label = find_fasttext_label(line);
    const std::size_t tab = line.find('\t');
    if (tab != std::string_view::npos) return label <= tab + 1;
    if (label != std::string_view::npos) return true;
  }
  return false;
}

std::array<std::string_view, 2> FastTextSplitter::split(std::string_view line) {
  labels_.clear();
  line = skip_byte_order_mark(line);

  // Take the labels out of the line. Usually they come first, so that the rest is the text.
  std::string earlier_text;
  for (std::size_t at = find_fasttext_label(line); at != std::string_view::npos;
       at = find_fasttext_label(line)) {
    if (!trim(line.substr(0, at)).empty()) earlier_text += line.substr(0, at);
    line.remove_prefix(at + kFastTextPrefix.size());

    const std::string_view label = find_first_word(line);
    if (!label.empty()) labels_.push_back(label);
    line.remove_prefix(label.size());
  }
  const std::string_view text = earlier_text.empty() ? line : store(earlier_text.append(line));

  if (labels_.size() > 1) return {store(join_label_list(labels_)), trim(text)};
  return {labels_.empty() ? std::string_view() : labels_.front(), trim(text)};
}

std::string_view FastTextSplitter::store(std::string text) {
  return fields_.emplace_front(std::move(text));
}

}  // namespace hogwild::sgd
