#include "sgd/rows/dataset/spelling.hpp"

#include <utf8proc.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <memory>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/unicode.hpp"

namespace hogwild::sgd {
namespace {

/// What folding does to one character.
enum class Folding : std::uint8_t {
  kNotAsked,
  kKeeps,
  kChanges,
  kSpellsOut,  ///< The character is a sign that becomes letters or digits, as ™ and ³ do.
  kAttaches,   ///< The character may combine with the characters before it, as an accent does.
};

/// The first character of a text.
struct FoldedCharacter {
  std::size_t bytes;
  Folding folding;
};

bool is_ascii_byte(char byte) { return static_cast<signed char>(byte) >= 0; }

bool is_ascii_capital(char byte) { return byte >= 'A' && byte <= 'Z'; }

bool is_ascii_small(char byte) { return byte >= 'a' && byte <= 'z'; }

/// Returns the number of bytes before the first that is not ASCII.
[[gnu::always_inline]] inline std::size_t count_leading_ascii(std::string_view text) {
  constexpr std::uint64_t kTopBits = 0x8080808080808080U;
  std::size_t count = 0;
  for (std::uint64_t word = 0; count + sizeof word <= text.size(); count += sizeof word) {
    std::memcpy(&word, text.data() + count, sizeof word);  // assumes a little-endian host
    word &= kTopBits;
    if (word != 0) return count + (static_cast<std::size_t>(std::countr_zero(word)) / 8);
  }
  while (count < text.size() && is_ascii_byte(text[count])) ++count;
  return count;
}

/// Decodes the first character of `text` into `code`. Returns its length, or less than 1 if there
/// is no valid character.
utf8proc_ssize_t decode_first(std::string_view text, std::int32_t& code) {
  return utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), std::ssize(text),
                          &code);
}

/// Returns true if the single, valid `character` is a symbol, a superscript, a subscript or a
/// number such as ½.
bool is_sign_character(std::string_view character) {
  std::int32_t code = 0;
  decode_first(character, code);
  const utf8proc_property_t& property = *utf8proc_get_property(code);
  const bool is_symbol =
      property.category >= UTF8PROC_CATEGORY_SM && property.category <= UTF8PROC_CATEGORY_SO;
  return is_symbol || property.category == UTF8PROC_CATEGORY_NO ||
         property.decomp_type == UTF8PROC_DECOMP_TYPE_SUPER ||
         property.decomp_type == UTF8PROC_DECOMP_TYPE_SUB;
}

/// Asks utf8proc what folding does to the single, valid `character`.
[[gnu::noinline]] Folding find_folding(std::string_view character) {
  // Besides marks, only the vowels and final consonants of Hangul compose with what precedes them.
  constexpr std::int32_t kFirstHangulVowel = 0x1160;
  constexpr std::int32_t kLastHangulFinal = 0x11ff;

  // A character that is dropped lets its neighbours combine.
  const std::string folded = fold_text(character);
  std::int32_t code = 0;
  if (decode_first(folded, code) <= 0) return Folding::kAttaches;

  const utf8proc_category_t category = utf8proc_category(code);
  const bool is_mark = category >= UTF8PROC_CATEGORY_MN && category <= UTF8PROC_CATEGORY_ME;
  if (is_mark || (code >= kFirstHangulVowel && code <= kLastHangulFinal)) return Folding::kAttaches;
  if (folded == character) return Folding::kKeeps;

  const auto is_letter_or_digit = [](char byte) { return is_ascii_small(byte) || is_digit(byte); };
  const bool is_spelled_out =
      is_sign_character(character) && std::ranges::any_of(folded, is_letter_or_digit);
  return is_spelled_out ? Folding::kSpellsOut : Folding::kChanges;
}

/// Classifies the first character of `text`. ASCII characters and invalid bytes count as kept.
[[gnu::always_inline]] inline FoldedCharacter inspect_character(std::string_view text) {
  constexpr std::size_t kCodePoints = 0x110000;
  static std::array<std::atomic<Folding>, kCodePoints> known;

  std::int32_t code = 0;
  const utf8proc_ssize_t length =
      text.empty() || is_ascii_byte(text.front()) ? 0 : decode_first(text, code);
  if (length <= 0) return {.bytes = 1, .folding = Folding::kKeeps};
  const auto bytes = static_cast<std::size_t>(length);

  // Relaxed: all threads store the same value, and it refers to no other memory.
  std::atomic<Folding>& entry = known[static_cast<std::size_t>(code)];
  Folding folding = entry.load(std::memory_order_relaxed);
  if (folding == Folding::kNotAsked) {
    folding = find_folding(text.substr(0, bytes));
    entry.store(folding, std::memory_order_relaxed);
  }
  return {.bytes = bytes, .folding = folding};
}

/// Lets a map with string keys be searched with a view.
struct ClusterHash {
  using is_transparent = void;
  using is_avalanching = void;
  std::size_t operator()(std::string_view cluster) const { return hash_chunk(cluster); }
};

/// Returns the folded form of `cluster`, a character with those that attach to it. The result is
/// valid until the thread calls this function again.
std::string_view fold_cluster(std::string_view cluster) {
  constexpr std::size_t kMaxCachedClusters = 1U << 14U;
  thread_local boost::unordered_flat_map<std::string, std::string, ClusterHash, std::equal_to<>>
      cache;
  if (const auto found = cache.find(cluster); found != cache.end()) return found->second;
  if (cache.size() == kMaxCachedClusters) cache.clear();

  // Unicode folds İ to an i with a second dot, which would separate İyi from iyi.
  constexpr std::string_view kDottedI = "i\u0307";
  std::string folded = fold_text(cluster);
  if (folded.starts_with(kDottedI)) folded.replace(0, kDottedI.size(), "i");
  return cache.emplace(cluster, std::move(folded)).first->second;
}

/// Returns `text` in Unicode's NFC form. Text that is not UTF-8 is returned unchanged.
std::string compose_accents(std::string_view text) {
  constexpr auto kOptions = static_cast<utf8proc_option_t>(UTF8PROC_STABLE | UTF8PROC_COMPOSE);
  utf8proc_uint8_t* composed = nullptr;
  const utf8proc_ssize_t size = utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                             std::ssize(text), &composed, kOptions);
  const std::unique_ptr<utf8proc_uint8_t, decltype(&std::free)> owner(composed, &std::free);
  if (size < 0) return std::string(text);
  return {reinterpret_cast<const char*>(composed), static_cast<std::size_t>(size)};
}

std::ptrdiff_t count_characters(std::string_view text) {
  // Every character has one byte that is not of the form 10xxxxxx.
  return std::ranges::count_if(
      text, [](char byte) { return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80U; });
}

/// Returns true if `value` has a capital inside a word that starts no further word, as aX, AaBb and
/// AAbb have. McDonald, iPhone and COVID have none.
bool has_irregular_capital(std::string_view value) {
  const auto is_letter = [](char byte) { return is_ascii_capital(byte) || is_ascii_small(byte); };
  const auto is_small_at = [value](std::size_t at) {
    return at < value.size() && (is_ascii_small(value[at]) || !is_ascii_byte(value[at]));
  };

  bool has_small = false;  // Both refer to the current run of letters.
  bool has_odd_capital = false;
  for (std::size_t i = 0; i < value.size(); ++i) {
    if (!is_letter(value[i])) has_small = has_odd_capital = false;
    has_small |= is_ascii_small(value[i]);
    if (is_ascii_capital(value[i]) && i > 0 && is_letter(value[i - 1])) {
      const bool starts_word =
          is_ascii_small(value[i - 1]) && is_small_at(i + 1) && is_small_at(i + 2);
      has_odd_capital |= !starts_word;
    }
    if (has_small && has_odd_capital) return true;
  }
  return false;
}

/// Returns true if `value` is a code by its characters, whatever its length.
bool is_spelled_like_code(std::string_view value) {
  return !value.contains(' ') &&
         (std::ranges::any_of(value, is_digit) || has_irregular_capital(value));
}

}  // namespace

std::string_view fold_spelling(std::string_view text, std::string& buffer, SpellingRules rules) {
  // Sorting the marks of a cluster takes quadratic time. Real text has at most 30 (UAX #15).
  constexpr std::size_t kMaxClusterBytes = 128;

  buffer.clear();
  std::size_t copied = 0;  // The text before this offset is in the buffer.
  std::size_t start = 0;   // The start of the current cluster.
  std::size_t end = 0;
  while (end < text.size()) {
    if (is_ascii_byte(text[end])) {
      end += count_leading_ascii(text.substr(end));
      start = end - 1;
      continue;
    }

    FoldedCharacter next = inspect_character(text.substr(end));
    if (next.folding != Folding::kAttaches) start = end;
    end += next.bytes;
    if (next.folding == Folding::kKeeps) continue;
    if (next.folding == Folding::kSpellsOut && rules >= SpellingRules::kKeepsCodes) {
      start = end;  // A mark that follows, such as the selector of an emoji, is folded alone.
      continue;
    }

    // Replace the whole cluster.
    next = inspect_character(text.substr(end));
    while (next.folding == Folding::kAttaches && end - start < kMaxClusterBytes) {
      end += next.bytes;
      next = inspect_character(text.substr(end));
    }
    const std::string_view cluster = text.substr(start, end - start);
    if (const std::string_view folded = fold_cluster(cluster); folded != cluster) {
      buffer.append(text.substr(copied, start - copied)).append(folded);
      copied = end;
    }
    start = end;
  }
  if (copied == 0) return text;
  return buffer.append(text.substr(copied));
}

std::string_view fold_case(std::string_view value, std::string& buffer, SpellingRules rules) {
  const bool is_plain = count_leading_ascii(value) == value.size();
  if (is_plain && std::ranges::none_of(value, is_ascii_capital)) return value;

  if (is_plain || fold_spelling(value, buffer, rules).data() == value.data()) buffer = value;
  for (char& byte : buffer) byte = is_ascii_capital(byte) ? static_cast<char>(byte | 0x20) : byte;
  return buffer;
}

std::string_view fold_value(std::string_view value, std::string& buffer, SpellingRules rules) {
  constexpr std::ptrdiff_t kMaxCodeCharacters = 2;
  constexpr std::array<std::string_view, 7> kShortAnswers{"no", "ok", "ja", "si", "sí", "sì", "да"};
  if (rules == SpellingRules::kNone) return value;

  const bool is_code = rules == SpellingRules::kKeepsCase ||
                       (rules == SpellingRules::kKeepsCodes && is_spelled_like_code(value));
  if (!is_code) {
    const std::string_view folded = fold_case(value, buffer, rules);
    if (folded == value || count_characters(folded) > kMaxCodeCharacters ||
        std::ranges::contains(kShortAnswers, folded)) {
      return folded;
    }
  }

  if (count_leading_ascii(value) == value.size()) return value;
  buffer = compose_accents(value);
  return buffer;
}

}  // namespace hogwild::sgd
