#include "sgd/input/table/values/text_words.hpp"

#include <utf8proc.h>

#include <algorithm>
#include <utility>

#include "sgd/base/unicode.hpp"

namespace hogwild::sgd {
namespace {

/// Bounds the output for a word, which is repeated for each explained class.
constexpr std::size_t kMaxWordNameBytes = 100;

/// A range of the code points of a text.
struct CharacterRange {
  std::uint32_t begin;
  std::uint32_t end;
};

/// The size of a grapheme, which is a character with its marks, as a reader sees it.
struct Grapheme {
  std::size_t bytes = 0;
  std::uint32_t characters = 0;
};

/// Returns the size of the first grapheme of `text`. An invalid byte counts as a character.
Grapheme measure_first_grapheme(std::string_view text) {
  constexpr std::int32_t kReplacementCharacter = 0xfffd;
  Grapheme grapheme;
  std::int32_t previous = 0;
  std::int32_t state = 0;
  while (grapheme.bytes < text.size()) {
    const std::string_view rest = text.substr(grapheme.bytes);
    std::int32_t code = 0;
    const utf8proc_ssize_t length = utf8proc_iterate(
        reinterpret_cast<const utf8proc_uint8_t*>(rest.data()), std::ssize(rest), &code);
    if (length <= 0) code = kReplacementCharacter;
    if (grapheme.bytes > 0 && utf8proc_grapheme_break_stateful(previous, code, &state)) break;

    grapheme.bytes += length > 0 ? static_cast<std::size_t>(length) : 1;
    ++grapheme.characters;
    previous = code;
  }
  return grapheme;
}

/// Returns, for each byte of the folded `text`, the code points of `text` from which it comes.
/// Folding can change the length of a grapheme, as from ß to ss, but keeps the graphemes in order.
std::vector<CharacterRange> trace_folded_bytes(std::string_view text, TermHasher& hasher) {
  std::vector<CharacterRange> origins;
  origins.reserve(text.size());
  std::uint32_t begin = 0;
  while (!text.empty()) {
    const Grapheme grapheme = measure_first_grapheme(text);
    const std::size_t folded_bytes = hasher.fold(text.substr(0, grapheme.bytes)).size();
    origins.insert(origins.end(), folded_bytes, {begin, begin + grapheme.characters});
    begin += grapheme.characters;
    text.remove_prefix(grapheme.bytes);
  }
  return origins;
}

}  // namespace

void TextWords::read(std::string_view text) {
  numbers_.clear();
  names_.clear();
  terms_.clear();
  spans_.clear();
  single_words_.clear();

  const auto visit_word = [this](std::uint32_t bucket, const LocatedTerm& located) {
    const WordSpan span = add_word(located.term, located.source);
    if (located.word_count == 1) single_words_.push_back(span);
    terms_.push_back({bucket, span.word});
  };
  const auto visit_piece = [this](std::uint32_t bucket, const LocatedPiece& piece) {
    terms_.push_back({bucket, assign_piece(piece)});
  };
  folded_ = hasher_.fold(text);
  hasher_.for_each_located(folded_, visit_word, visit_piece);

  convert_spans_to_characters(text);
  std::ranges::sort(terms_, {}, &Term::bucket);
  std::ranges::sort(spans_, {},
                    [](const WordSpan& span) { return std::pair(span.word, span.begin); });
}

std::span<const WordSpan> TextWords::find_spans(std::uint32_t word) const {
  return std::ranges::equal_range(spans_, word, {}, &WordSpan::word);
}

/// Records that the word `name` occurs at `source`, which is a part of `folded_`.
WordSpan TextWords::add_word(std::string_view name, std::string_view source) {
  const auto next_number = static_cast<std::uint32_t>(names_.size());
  const auto [entry, is_new] = numbers_.try_emplace(std::string(name), next_number);
  if (is_new) {
    names_.emplace_back(truncate_utf8(name, kMaxWordNameBytes));
    if (names_.back().size() < name.size()) names_.back() += "…";
  }

  const std::uint32_t begin = find_offset(source.data());
  spans_.push_back({entry->second, begin, begin + static_cast<std::uint32_t>(source.size())});
  return spans_.back();
}

/// Returns the word for which the character n-gram `piece` counts.
std::uint32_t TextWords::assign_piece(const LocatedPiece& piece) {
  const std::uint32_t begin = find_offset(piece.source.data());
  const std::size_t end = begin + piece.source.size();

  // Try the first word that ends after the middle of the piece, and then the word before that.
  const auto next =
      std::ranges::upper_bound(single_words_, begin + piece.middle, {}, &WordSpan::end);
  if (next != single_words_.end() && next->begin < end) return next->word;
  if (next != single_words_.begin() && std::prev(next)->end > begin) return std::prev(next)->word;

  // There is no word between these blanks. An earlier piece may have added them as a word already.
  if (!spans_.empty() && spans_.back().begin == begin) return spans_.back().word;
  return add_word(piece.word, piece.source).word;
}

std::uint32_t TextWords::find_offset(const char* position) const {
  return static_cast<std::uint32_t>(position - folded_.data());
}

/// Converts `spans_` from the bytes of `folded_` to the code points of the original `text`.
void TextWords::convert_spans_to_characters(std::string_view text) {
  folded_ = {};  // Tracing reuses the buffer of the hasher.
  const auto is_ascii = [](unsigned char byte) { return byte < 0x80; };
  if (std::ranges::all_of(text, is_ascii)) return;

  const std::vector<CharacterRange> origins = trace_folded_bytes(text, hasher_);
  if (origins.empty()) return;

  // The whole text may fold differently from its graphemes, if a soft hyphen precedes an accent.
  const std::size_t last = origins.size() - 1;
  for (WordSpan& span : spans_) {
    span.begin = origins[std::min<std::size_t>(span.begin, last)].begin;
    span.end = origins[std::min<std::size_t>(span.end - 1, last)].end;
  }
}

}  // namespace hogwild::sgd
