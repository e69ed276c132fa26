#include "sgd/input/table/csv/csv_reader.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/input/table/values/byte_vector.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kNotFound = std::string_view::npos;

bool is_line_end(char c) { return c == '\n' || c == '\r'; }

/// The number of bytes scanned at a time: one for each bit of a 64-bit mask.
constexpr std::size_t kBlockBytes = 64;

/// Marks some of kBlockBytes bytes. Bit i of each mask stands for byte i.
struct BlockMasks {
  std::uint64_t field_ends = 0;  ///< The delimiters and the line endings.
  std::uint64_t line_ends = 0;
  /// The other bytes that may call for trimming or unquoting, if they start or end a field.
  std::uint64_t unusual = 0;
};

/// Classifies the kBlockBytes bytes at `block`.
[[gnu::always_inline]] inline BlockMasks classify_block(const char* block, char delimiter) {
  BlockMasks masks;
#pragma GCC unroll 4
  for (std::size_t at = 0; at < kBlockBytes; at += sizeof(ByteVector)) {
    const ByteVector bytes = load_bytes(block + at);
    const ByteVector is_newline = (bytes == '\n') | (bytes == '\r');
    const ByteVector is_delimiter = bytes == static_cast<signed char>(delimiter);
    masks.line_ends |= gather_top_bits(is_newline) << at;
    masks.field_ends |= gather_top_bits(is_newline | is_delimiter) << at;
    // White space and the quote precede nearly all other ASCII characters, so one comparison finds
    // them. It is signed, to find bytes beyond ASCII too.
    masks.unusual |= gather_top_bits(bytes <= '"') << at;
  }
  masks.unusual &= ~masks.field_ends;
  return masks;
}

/// Returns the offset of the first delimiter or line ending at or after `from`, or the end of
/// `text`.
std::size_t find_field_end(std::string_view text, std::size_t from, char delimiter) {
  for (; from + kBlockBytes <= text.size(); from += kBlockBytes) {
    const std::uint64_t ends = classify_block(text.data() + from, delimiter).field_ends;
    if (ends != 0) return from + static_cast<std::size_t>(std::countr_zero(ends));
  }
  while (from < text.size() && text[from] != delimiter && !is_line_end(text[from])) ++from;
  return from;
}

/// Returns the offset of the quote that closes the field opened at `opening`, or kNotFound.
std::size_t find_closing_quote(std::string_view text, std::size_t opening, Quoting quoting) {
  // Each iteration skips one escape sequence of two characters.
  for (std::size_t at = opening + 1;; at += 2) {
    at = quoting == Quoting::kBackslash ? text.find_first_of("\"\\", at) : text.find('"', at);
    if (at == kNotFound) return kNotFound;
    if (text[at] == '"' && !text.substr(at + 1).starts_with('"')) return at;
  }
}

/// Works like find_closing_quote(), for the usual field that has neither escapes nor line breaks.
/// Returns kNotFound for any other field, and near the end of `text`.
std::size_t find_plain_closing_quote(std::string_view text, std::size_t opening) {
  for (std::size_t at = opening + 1; at + sizeof(ByteVector) < text.size();
       at += sizeof(ByteVector)) {
    const ByteVector bytes = load_bytes(&text[at]);
    const std::uint64_t stops = gather_top_bits((bytes == '"') | (bytes == '\\') | (bytes == '\n'));
    if (stops == 0) continue;

    const std::size_t stop = at + static_cast<std::size_t>(std::countr_zero(stops));
    return text[stop] == '"' && text[stop + 1] != '"' ? stop : kNotFound;
  }
  return kNotFound;
}

/// Returns the `content` of a quoted field with each escape sequence replaced by its character.
std::string unescape_field(std::string_view content, Quoting quoting) {
  std::string field;
  for (std::size_t i = 0; i < content.size(); ++i) {
    const bool is_backslash = quoting == Quoting::kBackslash && content[i] == '\\';
    const bool escapes_next = i + 1 < content.size() && (content[i] == '"' || is_backslash) &&
                              (content[i + 1] == '"' || content[i + 1] == content[i]);
    if (escapes_next) ++i;
    field += content[i];
  }
  return field;
}

std::size_t count_fields(std::string_view line, char delimiter) {
  return 1 + static_cast<std::size_t>(std::ranges::count(line, delimiter));
}

/// The outcome of reading the start of a file with one delimiter.
struct DelimiterTrial {
  bool is_valid = true;           ///< True if there was no syntax error.
  std::size_t width = 0;          ///< The number of fields in the first record that is not empty.
  std::size_t equal_records = 0;  ///< The number of records with that width.
  /// True if there are quotes, and all enclose whole fields of equally wide records. Quoted fields
  /// can contain any table, but only the true delimiter passes this test.
  bool explains_quotes = false;
};

/// Reads the first records of `head` with `dialect`, and reports how much they look like a table.
DelimiterTrial try_delimiter(std::string_view head, CsvDialect dialect) {
  constexpr std::size_t kComparedRecords = 20;
  CsvReader reader(head, dialect);
  DelimiterTrial trial;
  bool has_quotes = false;
  bool is_regular = true;
  for (std::size_t i = 0; i < kComparedRecords && reader.next(); ++i) {
    const bool is_blank = reader.is_blank();
    if (trial.width == 0 && !is_blank) trial.width = reader.fields().size();

    const bool has_equal_width = reader.fields().size() == trial.width;
    trial.equal_records += has_equal_width ? 1U : 0U;
    has_quotes |= reader.has_quoted_field();
    is_regular &= is_blank || (has_equal_width && !reader.has_bare_quote());
  }

  if (trial.width == 0 && reader.fields().size() > kMaxFieldsPerRow) trial.width = kMaxFieldsPerRow;
  trial.is_valid = reader.status().has_value();
  trial.explains_quotes = has_quotes && is_regular && trial.is_valid;
  return trial;
}

/// The outcome of reading the start of a file with one kind of quoting.
struct QuotingTrial {
  bool is_valid = true;  ///< There was no syntax error, and no stray quote has joined rows.
  bool has_equal_widths = true;
  std::size_t records = 0;
  std::size_t quoted_records = 0;
};

/// Reads `head` with `dialect`, and reports how well it fits. `is_whole` says that the file ends
/// with `head`.
QuotingTrial try_quoting(std::string_view head, CsvDialect dialect, bool is_whole) {
  const std::size_t whole = is_whole ? head.size() : find_whole_records(head, dialect);
  CsvReader reader(head.substr(0, whole), dialect);
  QuotingTrial trial;
  std::size_t width = 0;
  bool has_bare_quotes = false;
  std::uint64_t joined_lines = 0;  // Lines inside quotes that look like rows of the table.
  const auto add_quoted = [&](std::string_view record) {
    ++trial.quoted_records;
    if (has_lines_like_rows(record, dialect.delimiter, width)) {
      joined_lines += count_newlines(record);
    }
  };

  while (reader.next()) {
    if (reader.is_blank()) continue;
    if (trial.records == 0) width = reader.fields().size();
    ++trial.records;

    std::vector<std::string_view>& fields = reader.fields();
    while (fields.size() > width && fields.back().empty()) fields.pop_back();
    trial.has_equal_widths &= fields.size() == width;
    has_bare_quotes = has_bare_quotes || reader.has_bare_quote();
    if (reader.has_quoted_field()) add_quoted(reader.record());
  }
  // Any remaining text is a record whose quote is still open.
  if (whole < head.size()) add_quoted(head.substr(whole));

  // Decide whether stray quotes have joined rows. Lines that look like rows do not prove that,
  // since a quoted field may contain anything. The file must also break the rules of quoting, or
  // its only quoted record must be as long as a whole table.
  constexpr std::uint64_t kMinLinesOfTable = 100;
  const bool is_suspect = has_bare_quotes || !trial.has_equal_widths ||
                          (trial.quoted_records == 1 && joined_lines >= kMinLinesOfTable);
  trial.is_valid = reader.status() && !(joined_lines > 0 && is_suspect);
  return trial;
}

/// Returns true if a text reads better with backslashes as escapes than with standard quoting.
bool needs_backslashes(const QuotingTrial& standard, const QuotingTrial& backslash) {
  const bool repairs_widths = backslash.has_equal_widths && !standard.has_equal_widths;
  return backslash.is_valid && (!standard.is_valid || repairs_widths);
}

}  // namespace

bool CsvReader::next() {
  if (at_ >= text_.size() || !status_) return false;

  fields_.clear();
  starts_.clear();
  has_quoted_field_ = false;
  line_ = next_line_++;

  record_start_ = at_;
  while (!read_plain_fields()) {
    // The fast path has stopped at a field that needs more care.
    starts_.push_back(at_);
    const std::size_t content = skip_spaces(at_);
    const bool starts_with_quote = content < text_.size() && text_[content] == '"';
    if (starts_with_quote && dialect_.quoting != Quoting::kNone) {
      if (!read_quoted(content)) return false;
    } else {
      read_unquoted(content, starts_with_quote);
    }

    if (fields_.size() > kMaxFieldsPerRow) {
      status_ = error_at({}, {.line = line_}, describe_excess_fields());
      return false;
    }

    const bool is_last_field = at_ == text_.size() || text_[at_] != dialect_.delimiter;
    if (is_last_field) break;
    ++at_;
  }
  record_ = text_.substr(record_start_, at_ - record_start_);
  if (dialect_.delimiter == ' ' && fields_.size() != dialect_.width) drop_padding();

  // Skip the line ending.
  if (at_ < text_.size()) at_ += text_.substr(at_).starts_with("\r\n") ? 2U : 1U;
  return true;
}

/// Reads the field from the offset `start` to the next delimiter or line ending.
inline void CsvReader::read_unquoted(std::size_t start, bool starts_with_quote) {
  at_ = find_field_end(text_, start, dialect_.delimiter);
  std::string_view field = trim({text_.data() + start, at_ - start});

  // Even with Quoting::kNone, "a" must be the same value as in a file with quoting.
  const bool is_enclosed = starts_with_quote && field.find('"', 1) == field.size() - 1;
  if (is_enclosed) field = trim(field.substr(1, field.size() - 2));
  fields_.push_back(field);
}

// Reads fields for as long as they need neither trimming nor unquoting, which is nearly every
// field. Returns true at the end of the record. Finding the ends a block at a time avoids a
// mispredicted branch per field.
inline bool CsvReader::read_plain_fields() {
  const char* const text = text_.data();
  std::size_t start = at_;
  if (start < text_.size() && text[start] == '"') return false;

  // Each field takes at least a byte, so stopping here lets next() enforce the limit on fields.
  const std::size_t stop = std::min(text_.size(), start + kMaxFieldsPerRow - fields_.size());
  BlockMasks previous{.field_ends = std::uint64_t{1} << (kBlockBytes - 1)};
  for (std::size_t block = start; block + kBlockBytes <= stop; block += kBlockBytes) {
    const BlockMasks masks = classify_block(text + block, dialect_.delimiter);

    // Find the first byte at which a field turns out to start or to end with an unusual byte.
    const auto mark_following = [&](std::uint64_t BlockMasks::* mask) {
      return masks.*mask << 1U | previous.*mask >> (kBlockBytes - 1);
    };
    const std::uint64_t irregular = (masks.unusual & mark_following(&BlockMasks::field_ends)) |
                                    (masks.field_ends & mark_following(&BlockMasks::unusual));
    const std::uint64_t before_irregular = ~irregular & (irregular - 1);
    const std::uint64_t up_to_line_end = masks.line_ends ^ (masks.line_ends - 1);

    // Visit the set bits, lowest first. Each marks the end of a plain field of this record.
    for (std::uint64_t ends = masks.field_ends & before_irregular & up_to_line_end; ends != 0;
         ends &= ends - 1) {
      const std::size_t end = block + static_cast<std::size_t>(std::countr_zero(ends));
      starts_.emplace_back(std::size_t{start});
      fields_.emplace_back(text + start, end - start);
      start = end + 1;
    }

    if ((masks.line_ends & before_irregular) != 0) {
      at_ = start - 1;
      return true;
    }
    if (irregular != 0) break;
    previous = masks;
  }
  at_ = start;
  return false;
}

/// Removes the empty fields between the spaces that align a record. A quoted empty field stays.
void CsvReader::drop_padding() {
  std::size_t count = 0;
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    if (fields_[i].empty() && !text_.substr(starts_[i]).starts_with('"')) continue;
    fields_[count] = fields_[i];
    starts_[count] = starts_[i];
    ++count;
  }
  fields_.resize(std::max<std::size_t>(count, 1));
  starts_.resize(fields_.size());
}

inline std::size_t CsvReader::skip_spaces(std::size_t from) const {
  while (from < text_.size() && text_[from] == ' ' && dialect_.delimiter != ' ') ++from;
  return from;
}

/// Returns the value between the quotes at the offsets `opening` and `closing`.
inline std::string_view CsvReader::unquote(std::size_t opening, std::size_t closing) {
  const std::string_view field = text_.substr(opening + 1, closing - opening - 1);
  if (field.contains('"') || (dialect_.quoting == Quoting::kBackslash && field.contains('\\'))) {
    return unescaped_.emplace_back(unescape_field(field, dialect_.quoting));
  }
  return field;
}

/// Reads the field whose opening quote is at the offset `opening`. On a syntax error, sets status_
/// and returns false.
bool CsvReader::read_quoted(std::size_t opening) {
  has_quoted_field_ = true;
  std::size_t closing = find_plain_closing_quote(text_, opening);
  if (closing != kNotFound) {
    fields_.push_back(trim(text_.substr(opening + 1, closing - opening - 1)));
  } else {
    closing = find_closing_quote(text_, opening, dialect_.quoting);
    if (closing == kNotFound) {
      status_ = error_at({}, position_at(opening),
                         "unterminated quoted field; add a closing quote, or use --quoting none");
      return false;
    }
    next_line_ += count_newlines(text_.substr(opening, closing - opening));
    fields_.push_back(trim(unquote(opening, closing)));
  }

  // Only spaces may stand between the closing quote and the end of the field.
  at_ = skip_spaces(closing + 1);
  if (at_ == text_.size() || text_[at_] == dialect_.delimiter || is_line_end(text_[at_])) {
    return true;
  }
  status_ = error_at({}, position_at(at_),
                     "text after the closing quote; expected a delimiter or the end of the line. "
                     "Try --quoting none or --quoting backslash");
  return false;
}

std::string_view CsvReader::read_untrimmed(std::size_t index) {
  if (index >= starts_.size()) return fields_[index];  // The caller has added this field.

  const std::size_t start = starts_[index];
  const std::size_t content = skip_spaces(start);
  if (!text_.substr(content).starts_with('"')) {
    return text_.substr(start, find_field_end(text_, start, dialect_.delimiter) - start);
  }
  if (dialect_.quoting == Quoting::kNone) return fields_[index];
  return unquote(content, find_closing_quote(text_, content, dialect_.quoting));
}

TextPosition CsvReader::position(std::size_t index) const {
  return position_at(starts_[std::min(index, starts_.size() - 1)]);
}

TextPosition CsvReader::position_at(std::size_t offset) const {
  return find_position(text_.substr(record_start_, offset - record_start_), line_);
}

bool CsvReader::has_bare_quote() const {
  return std::ranges::any_of(starts_, [this](std::size_t start) {
    const std::string_view field =
        trim(text_.substr(start, find_field_end(text_, start, dialect_.delimiter) - start));
    return !field.starts_with('"') && field.contains('"');
  });
}

// Returns the length of the prefix of `text` that has only complete records. The text consists of
// whole lines, so only a quoted field that is still open can leave a record incomplete.
std::size_t find_whole_records(std::string_view text, CsvDialect dialect) {
  if (dialect.quoting == Quoting::kNone) return text.size();

  // Jump from one quoted field to the next, and track the start of the record that has the field.
  std::size_t record_start = 0;
  std::size_t unquoted_from = 0;
  for (std::size_t at = text.find('"'); at != kNotFound; at = text.find('"', at + 1)) {
    std::size_t start = at;
    while (start > 0 && text[start - 1] == ' ' && dialect.delimiter != ' ') --start;
    const bool opens_field =
        start == 0 || text[start - 1] == dialect.delimiter || is_line_end(text[start - 1]);
    if (!opens_field) continue;

    const std::size_t newline = text.substr(unquoted_from, at - unquoted_from).rfind('\n');
    if (newline != kNotFound) record_start = unquoted_from + newline + 1;

    at = find_closing_quote(text, at, dialect.quoting);
    if (at == kNotFound) return record_start;
    unquoted_from = at;
  }
  return text.size();
}

bool has_lines_like_rows(std::string_view record, char delimiter, std::size_t field_count) {
  if (!record.contains('\n')) return false;

  std::size_t lines = 0;
  std::size_t rows = 0;
  while (!record.empty()) {
    const std::string_view line = take_line(record);
    if (line.empty()) continue;
    ++lines;
    rows += count_fields(line, delimiter) == field_count ? 1U : 0U;
  }
  return rows >= 2 && 2 * rows > lines;
}

char detect_delimiter(std::string_view head, char preferred) {
  char best = preferred == '\0' ? ',' : preferred;
  std::tuple<bool, std::size_t, bool, bool, std::size_t> best_score{};
  for (const char delimiter : {preferred, '\t', ';', '|', ','}) {
    if (delimiter == '\0') continue;

    // The quoting is not known yet. If standard quoting gives a syntax error, also try without.
    for (const Quoting quoting : {Quoting::kStandard, Quoting::kNone}) {
      const DelimiterTrial trial = try_delimiter(head, {delimiter, quoting});
      // The criteria, in the order of their importance.
      const std::tuple score(trial.explains_quotes, trial.equal_records, delimiter == preferred,
                             quoting == Quoting::kStandard, trial.width);
      if (trial.width > 1 && score > best_score) {
        best = delimiter;
        best_score = score;
      }
      if (trial.is_valid) break;
    }
  }
  return best;
}

// Parses `head`, the start of a file, with each style of quoting until one fits. The two flags of
// doubt in the result make RecordCursor watch for stray quotes that join several rows into one.
CsvDialect detect_quoting(std::string_view head, char delimiter, bool is_whole) {
  const auto trial = [&](Quoting quoting) {
    return try_quoting(head, {delimiter, quoting}, is_whole);
  };

  const QuotingTrial standard = trial(Quoting::kStandard);
  if (head.contains("\\\"") && needs_backslashes(standard, trial(Quoting::kBackslash))) {
    return {delimiter, Quoting::kBackslash};
  }
  if (standard.is_valid) {
    // Most files with tabs have no quoting at all, whereas writers of CSV quote where they must.
    if (delimiter == '\t' && standard.quoted_records == 0) {
      return {.delimiter = delimiter, .quoting = Quoting::kNone, .is_quoting_uncertain = true};
    }
    const bool has_few_quotes = standard.quoted_records <= 1 + standard.records / 10;
    return {.delimiter = delimiter,
            .quoting = Quoting::kStandard,
            .is_quoting_uncertain = has_few_quotes,
            .is_also_valid_unquoted = trial(Quoting::kNone).has_equal_widths,
            .may_have_backslashes = true};
  }

  if (trial(Quoting::kNone).has_equal_widths) return {delimiter, Quoting::kNone};

  // No quoting fits. Reading the records will report what is wrong.
  return {.delimiter = delimiter, .quoting = Quoting::kStandard, .is_quoting_uncertain = true};
}

CsvDialect detect_late_backslashes(std::string_view text, CsvDialect dialect, bool is_whole) {
  if (!text.contains("\\\"")) return dialect;

  const CsvDialect escaped{
      .delimiter = dialect.delimiter, .quoting = Quoting::kBackslash, .width = dialect.width};
  const QuotingTrial backslash = try_quoting(text, escaped, is_whole);
  if (needs_backslashes(try_quoting(text, dialect, is_whole), backslash)) return escaped;
  dialect.may_have_backslashes = backslash.is_valid;
  return dialect;
}

std::string escape_formula(std::string_view name) {
  // A formula that already has apostrophes in front gets one more, so that escaping is reversible.
  const std::size_t first = name.find_first_not_of("' \t\r\n");
  const bool is_formula = first != kNotFound && std::string_view("=+-@").contains(name[first]) &&
                          name.find_first_not_of("+-") != kNotFound &&
                          !parse_number<double>(name.substr(name.starts_with('+') ? 1 : 0));
  return std::string(is_formula ? "'" : "").append(name);
}

bool needs_quotes(std::string_view field, char delimiter) {
  // `c` is a single byte or a ByteVector.
  const auto match_special = [own = static_cast<signed char>(delimiter)](auto c) {
    return (c == own) | (c == ',') | (c == ';') | (c == '|') | (c == '\t') | (c == '"') |
           (c == '\n') | (c == '\r');
  };
  if (field.size() < sizeof(ByteVector)) {
    return std::ranges::any_of(
        field, [&](char c) { return match_special(static_cast<signed char>(c)) != 0; });
  }

  // The last vector may overlap the one before it.
  const std::size_t last = field.size() - sizeof(ByteVector);
  for (std::size_t at = 0; at < field.size(); at += sizeof(ByteVector)) {
    if (gather_top_bits(match_special(load_bytes(&field[std::min(at, last)]))) != 0) return true;
  }
  return false;
}

void append_field(std::string_view field, std::string& out, char delimiter) {
  if (!needs_quotes(field, delimiter)) {
    out += field;
    return;
  }

  out += '"';
  for (std::size_t quote = field.find('"'); quote != kNotFound; quote = field.find('"')) {
    out += field.substr(0, quote + 1);
    out += '"';
    field.remove_prefix(quote + 1);
  }
  out += field;
  out += '"';
}

}  // namespace hogwild::sgd
