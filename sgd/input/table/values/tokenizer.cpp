#include "sgd/input/table/values/tokenizer.hpp"

#include <utf8proc.h>

#include <array>
#include <atomic>
#include <utility>

#include "sgd/base/decimal.hpp"
#include "sgd/input/table/values/byte_vector.hpp"

namespace hogwild::sgd {
namespace {

/// The Unicode blocks of the scripts that do not separate words by spaces.
constexpr std::pair<std::int32_t, std::int32_t> kUnspacedBlocks[] = {
    {0x0e00, 0x109f},    // Thai, Lao, Tibetan, Myanmar
    {0x1780, 0x17ff},    // Khmer
    {0x3005, 0x312f},    // iteration marks, hiragana, katakana, bopomofo
    {0x31f0, 0x9fff},    // katakana extensions, CJK ideographs
    {0xf900, 0xfaff},    // CJK compatibility ideographs
    {0xff66, 0xff9f},    // half-width katakana
    {0x20000, 0x3ffff},  // rare CJK ideographs
};

/// One decoded character of a text. It fits into an atomic word.
struct Character {
  enum class Role : std::uint16_t { kUnknown, kSeparator, kLetter, kMark, kUnspaced };
  Role role;
  std::uint16_t bytes;
  std::int32_t lower_code;  ///< The code point of its lower case.
};

/// Looks up the character that has `code`, and a length of `bytes`.
[[gnu::noinline]] Character classify_character(std::int32_t code, std::uint16_t bytes) {
  using enum Character::Role;
  constexpr std::int32_t kFinalSigma = 0x3c2;
  constexpr std::int32_t kSigma = 0x3c3;

  // The categories of letters, marks and numbers have consecutive values.
  const utf8proc_category_t category = utf8proc_category(code);
  const bool is_mark = category >= UTF8PROC_CATEGORY_MN && category <= UTF8PROC_CATEGORY_ME;
  const bool is_word_character =
      category >= UTF8PROC_CATEGORY_LU && category <= UTF8PROC_CATEGORY_NO;
  const auto contains_code = [code](auto block) {
    return code >= block.first && code <= block.second;
  };

  Character::Role role = kLetter;
  if (!is_word_character) {
    role = kSeparator;
  } else if (std::ranges::any_of(kUnspacedBlocks, contains_code)) {
    role = kUnspaced;
  } else if (is_mark) {
    role = kMark;
  }

  // Greek Σ has two lower cases. Use only σ, so that a word matches its upper-case form.
  const std::int32_t lower = code == kFinalSigma ? kSigma : utf8proc_tolower(code);
  return {.role = role, .bytes = bytes, .lower_code = lower};
}

/// Decodes the first UTF-8 character of `text`, and classifies it.
/// An invalid byte counts as a separator.
[[gnu::always_inline]] inline Character decode_character(std::string_view text) {
  constexpr std::size_t kCachedCodes = 0x10000;
  static std::array<std::atomic<Character>, kCachedCodes> known;

  std::int32_t code = 0;
  const auto length = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(text.data()),
                                       std::ssize(text), &code);
  if (length <= 0) return {.role = Character::Role::kSeparator, .bytes = 1, .lower_code = 0};
  const auto bytes = static_cast<std::uint16_t>(length);
  if (std::cmp_greater_equal(code, kCachedCodes)) return classify_character(code, bytes);

  // Relaxed: all threads store the same value, and it refers to no other memory.
  std::atomic<Character>& entry = known[static_cast<std::size_t>(code)];
  Character character = entry.load(std::memory_order_relaxed);
  if (character.role == Character::Role::kUnknown) {
    character = classify_character(code, bytes);
    entry.store(character, std::memory_order_relaxed);
  }
  return character;
}

/// Consumes one non-ASCII character of a word, and writes its lower case to `out`. Returns false
/// if `text` does not start with one. `is_first` says whether the word would start with it.
bool take_letter(std::string_view& text, char*& out, bool is_first) {
  using enum Character::Role;
  const Character next = decode_character(text);
  if (next.role != kLetter && (next.role != kMark || is_first)) return false;

  out += utf8proc_encode_char(next.lower_code, reinterpret_cast<utf8proc_uint8_t*>(out));
  text.remove_prefix(next.bytes);
  return true;
}

bool starts_with_non_ascii(std::string_view text) {
  return !text.empty() && static_cast<unsigned char>(text.front()) > 0x7f;
}

/// Compares `bytes` with the ASCII characters from `first` to `last`.
ByteVector match_range(ByteVector bytes, signed char first, signed char last) {
  return (bytes >= first) & (bytes <= last);
}

/// Converts `bytes` to lower case. Returns a bit for each ASCII letter, digit or underscore.
[[gnu::always_inline]] inline std::uint64_t lower_and_match_letters(ByteVector& bytes) {
  bytes |= match_range(bytes, 'A', 'Z') & ('a' - 'A');
  return gather_top_bits(match_range(bytes, 'a', 'z') | match_range(bytes, '0', '9') |
                         (bytes == '_'));
}

/// Consumes the ASCII letters, digits and underscores at the start of `text`, writes their lower
/// case to `out`, and returns their number. It may write 16 more bytes.
[[gnu::always_inline]] inline std::size_t take_ascii_letters(std::string_view& text, char*& out) {
  std::size_t length = 0;
  while (true) {
    // Load a vector, with zeros after the end of the text.
    ByteVector bytes{};
    if (text.size() >= sizeof bytes) [[likely]] {
      bytes = load_bytes(text.data());
    } else {
      text.copy(reinterpret_cast<char*>(&bytes), sizeof bytes);
    }

    // Store all bytes, but advance only past the letters.
    const auto count = static_cast<std::size_t>(std::countr_one(lower_and_match_letters(bytes)));
    std::memcpy(out, &bytes, sizeof bytes);
    out += count;
    text.remove_prefix(count);
    length += count;
    if (count != sizeof bytes) return length;
  }
}

/// Consumes the word at the start of `text`, and writes its lower case to `out`. Returns its length
/// in characters, which is 0 if `text` does not start with a word. It may write 16 more bytes.
[[gnu::always_inline]] inline std::size_t take_lower_case_word(std::string_view& text, char*& out) {
  std::size_t length = take_ascii_letters(text, out);

  if (starts_with_non_ascii(text)) [[unlikely]] {
    // Pass copies to take_letter(), so that `text` and `out` can stay in registers for ASCII words.
    std::string_view rest = text;
    char* end = out;
    while (starts_with_non_ascii(rest) && take_letter(rest, end, /*is_first=*/length == 0)) {
      ++length;
      if (!starts_with_non_ascii(rest)) length += take_ascii_letters(rest, end);
    }
    text = rest;
    out = end;
  }
  return length;
}

/// The number of bytes that take_ascii_blocks() examines at a time, with one mask bit per byte.
constexpr unsigned kAsciiBlockBytes = 64;

/// Consumes whole words and separators for as long as `text` starts with a block of ASCII, and
/// writes the words as Tokenizer::split() does. It may write kAsciiBlockBytes more bytes.
///
/// Documents have irregular runs of blanks and punctuation, on which a loop over the bytes often
/// mispredicts. This function finds all words of a block in a bit mask instead.
[[gnu::always_inline]] inline void take_ascii_blocks(std::string_view& text, char*& out,
                                                     std::vector<const char*>& starts,
                                                     bool keeps_digits) {
  while (!text.empty()) {
    // Pad the last block with zeros, which are separators.
    std::array<char, 2UZ * kAsciiBlockBytes> lower;
    const char* block = text.data();
    if (text.size() < kAsciiBlockBytes) {
      std::fill_n(lower.begin(), kAsciiBlockBytes, '\0');
      std::memcpy(lower.data(), text.data(), text.size());
      block = lower.data();
    }

    // Bit i of `letters` is set if byte i is part of a word, and `digits` marks the digits.
    std::uint64_t letters = 0;
    std::uint64_t digits = 0;
#pragma GCC unroll 4
    for (unsigned at = 0; at < kAsciiBlockBytes; at += sizeof(ByteVector)) {
      ByteVector bytes = load_bytes(block + at);
      if (gather_top_bits(bytes) != 0) return;
      letters |= lower_and_match_letters(bytes) << at;
      digits |= gather_top_bits(match_range(bytes, '0', '9')) << at;
      std::memcpy(&lower[at], &bytes, sizeof bytes);
    }

    // The last word may continue after the block, so leave it. Then drop the single letters.
    const auto unfinished = static_cast<unsigned>(std::countl_one(letters));
    if (unfinished == kAsciiBlockBytes) return;
    letters &= ~std::uint64_t{0} >> unfinished;
    letters &= letters << 1U | letters >> 1U | (keeps_digits ? digits : 0);
    text.remove_prefix(std::min<std::size_t>(kAsciiBlockBytes - unfinished, text.size()));

    // Each word has one bit in `firsts`, and one in `ends` for the byte that follows it.
    std::uint64_t ends = ~letters & letters << 1U;
    for (std::uint64_t firsts = letters & ~(letters << 1U); firsts != 0; firsts &= firsts - 1) {
      const int first = std::countr_zero(firsts);
      const int length = std::countr_zero(ends) - first;
      // A copy of a fixed size needs no branch, and one vector holds nearly every word.
      std::memcpy(out, lower.data() + first, sizeof(ByteVector));
      if (std::cmp_greater(length, sizeof(ByteVector))) [[unlikely]] {
        std::memcpy(out, lower.data() + first, kAsciiBlockBytes);
      }
      out += length;
      *out++ = ' ';
      starts.push_back(out);
      ends &= ends - 1;
    }
  }
}

}  // namespace

/// Writes the words of `text` to words_, in lower case and each followed by a space, and records
/// their positions in starts_. Unless `sources` is null, appends to it where `text` has each word.
void Tokenizer::split(std::string_view text, Sources* sources) {
  // In the worst case, a script without spaces, each character is written twice and with a space.
  // The functions for ASCII may write up to a block more.
  words_.resize(std::max(words_.size(), 3 * text.size() + kAsciiBlockBytes));
  char* out = words_.data();
  starts_.assign(1, out);
  paired_characters_.clear();

  std::size_t next_attempt = text.size();  // Blocks are tried once only this much text is left.
  while (!text.empty()) {
    if (text.size() <= next_attempt && sources == nullptr) {
      take_ascii_blocks(text, out, starts_, keeps_digits_);
      if (text.empty()) break;
      next_attempt = text.size() - std::min<std::size_t>(text.size(), kAsciiBlockBytes);
    }

    // Copy the next word, but discard it if it is too short.
    const char* const source_start = text.data();
    char* const word_start = out;
    const std::size_t length = take_lower_case_word(text, out);
    const bool is_kept_digit = length == 1 && keeps_digits_ && is_digit(*word_start);
    if (length < 2 && !is_kept_digit) {
      out = word_start;
    } else {
      *out++ = ' ';
      starts_.push_back(out);
      if (sources != nullptr) sources->emplace_back(source_start, text.data());
    }

    // The word ends at a separator, which is skipped, or at a script without spaces, such as
    // Chinese, whose pairs of characters become words.
    if (starts_with_non_ascii(text)) [[unlikely]] {
      // Pass copies, so that `text` and `out` can stay in registers for ASCII text.
      std::string_view rest = text;
      char* end = out;
      split_into_pairs(rest, end, sources);
      const bool is_separator = rest.size() == text.size();
      text = is_separator ? text.substr(decode_character(text).bytes) : rest;
      out = end;
    } else if (!text.empty()) {
      text.remove_prefix(1);
    }
  }
}

// Consumes the leading characters of `text` that belong to a script without spaces, such as
// Chinese, and writes their pairs to `out` as words. The single characters go to
// paired_characters_, because for_each_ngram() visits them too.
void Tokenizer::split_into_pairs(std::string_view& text, char*& out, Sources* sources) {
  const auto write_word = [&](std::string_view word) {
    out = std::ranges::copy(word, out).out;
    *out++ = ' ';
    starts_.push_back(out);
    if (sources != nullptr) sources->push_back(word);
  };

  // Each character forms a word with the previous character, so ABC gives AB and BC.
  std::string_view previous;
  std::size_t length = 0;
  while (starts_with_non_ascii(text)) {
    const Character next = decode_character(text);
    if (next.role != Character::Role::kUnspaced) break;

    if (length > 0) write_word({previous.data(), previous.size() + next.bytes});
    previous = text.substr(0, next.bytes);
    paired_characters_.push_back(previous);
    text.remove_prefix(next.bytes);
    ++length;
  }

  // A character that stands alone is a word itself, and not part of a pair.
  if (length == 1) {
    write_word(previous);
    paired_characters_.pop_back();
  }
}

// Moves the next word of `text` to word_, as " word ", so that character n-grams show where a word
// starts and ends. Returns false if no word is left.
bool CharacterTokenizer::take_word(std::string_view& text) {
  const auto starts_with_blank = [&] { return is_blank(text.front()); };
  while (!text.empty() && starts_with_blank()) text.remove_prefix(1);
  if (text.empty()) return false;

  // The word starts with a space.
  word_.resize(std::max(word_.size(), 2 * text.size() + 2));  // Lower case may take more bytes.
  char* out = word_.data();
  starts_.assign(1, out);
  *out++ = ' ';

  // Copy the characters up to the next blank in lower case, and record where each starts.
  while (!text.empty() && !starts_with_blank()) {
    starts_.push_back(out);
    if (!starts_with_non_ascii(text)) {
      const char c = text.front();
      *out++ = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
      text.remove_prefix(1);
    } else if (!take_letter(text, out, /*is_first=*/false)) {
      // take_letter() has declined the character, such as a symbol, so copy it unchanged.
      const std::size_t bytes = text.copy(out, decode_character(text).bytes);
      out += bytes;
      text.remove_prefix(bytes);
    }
  }

  // The word also ends with a space. The last element of starts_ marks the end of that space.
  *out = ' ';
  starts_.push_back(out);
  starts_.push_back(out + 1);
  return true;
}

}  // namespace hogwild::sgd
