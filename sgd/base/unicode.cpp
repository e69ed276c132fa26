#include "sgd/base/unicode.hpp"

#include <utf8proc.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the number of ASCII characters at the start of `text`.
std::size_t count_leading_ascii(std::string_view text) {
  constexpr std::uint64_t kHighBits = 0x8080808080808080U;
  std::size_t count = 0;
  for (std::array<std::uint64_t, 4> words{}; count + sizeof words <= text.size();
       count += sizeof words) {
    std::memcpy(words.data(), text.data() + count, sizeof words);
    if (((words[0] | words[1] | words[2] | words[3]) & kHighBits) != 0) break;
  }
  while (count < text.size() && static_cast<signed char>(text[count]) >= 0) ++count;
  return count;
}

/// Returns the number of bytes in the first character of `text`, or 0 if that is not UTF-8.
std::size_t measure_character(std::string_view text) {
  utf8proc_int32_t code = 0;
  const utf8proc_ssize_t bytes =
      utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                       static_cast<utf8proc_ssize_t>(text.size()), &code);
  return bytes > 0 ? static_cast<std::size_t>(bytes) : 0;
}

}  // namespace

std::string fold_text(std::string_view text) {
  if (count_leading_ascii(text) == text.size()) return to_lower(text);

  // These are the options of utf8proc_NFKC_Casefold(), which itself needs a terminated string.
  constexpr auto kOptions = static_cast<utf8proc_option_t>(
      UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE);
  utf8proc_uint8_t* folded = nullptr;
  const utf8proc_ssize_t size =
      utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                   static_cast<utf8proc_ssize_t>(text.size()), &folded, kOptions);
  const std::unique_ptr<utf8proc_uint8_t, decltype(&std::free)> owner(folded, &std::free);
  if (size < 0) return std::string(text);
  return {reinterpret_cast<const char*>(folded), static_cast<std::size_t>(size)};
}

Result<void> validate_utf8(std::string_view text, const std::string& file,
                           std::uint64_t first_line) {
  for (std::string_view rest = text; !rest.empty();) {
    const bool is_ascii = static_cast<signed char>(rest.front()) >= 0;
    const std::size_t valid_bytes = is_ascii ? count_leading_ascii(rest) : measure_character(rest);
    if (valid_bytes == 0) {
      return error_at(
          file, find_position(text.substr(0, text.size() - rest.size()), first_line),
          "the text is not UTF-8; save it as UTF-8 (\"CSV UTF-8\" in a spreadsheet), or "
          "convert it from its encoding: iconv -f ENCODING -t UTF-8 OLD >NEW");
    }
    rest.remove_prefix(valid_bytes);
  }
  return {};
}

std::string_view truncate_utf8(std::string_view text, std::size_t max_bytes) {
  if (text.size() <= max_bytes) return text;

  std::size_t end = 0;
  while (true) {
    const std::size_t next = end + std::max<std::size_t>(1, measure_character(text.substr(end)));
    if (next > max_bytes) return text.substr(0, end);
    end = next;
  }
}

}  // namespace hogwild::sgd
