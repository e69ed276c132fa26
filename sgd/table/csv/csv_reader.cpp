#include "sgd/table/csv/csv_reader.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kNotFound = std::string_view::npos;

bool is_line_end(char c) { return c == '\n' || c == '\r'; }

constexpr std::size_t kBlockBytes = 64;

/// Returns a mask whose bit i is set if block[i] is `delimiter`, LF or CR, for kBlockBytes bytes.
std::uint64_t find_field_ends(const char* block, char delimiter) {
  static_assert(std::endian::native == std::endian::little);
  // The compiler vectorizes this loop. One multiplication then gathers eight flags into a byte.
  std::array<std::uint8_t, kBlockBytes> flags;
  for (std::size_t i = 0; i < kBlockBytes; ++i) {
    flags[i] = static_cast<std::uint8_t>((block[i] == delimiter) | (block[i] == '\n') |
                                         (block[i] == '\r'));
  }
  std::uint64_t mask = 0;
  for (const std::uint64_t word : std::bit_cast<std::array<std::uint64_t, 8>>(flags)) {
    mask = mask >> 8U | ((word * 0x0102040810204080U) & 0xff00000000000000U);
  }
  return mask;
}

/// Returns the offset of the first delimiter or line ending at or after `from`, or the end of
/// `text`.
std::size_t find_field_end(std::string_view text, std::size_t from, char delimiter) {
  for (; from + kBlockBytes <= text.size(); from += kBlockBytes) {
    const std::uint64_t ends = find_field_ends(text.data() + from, delimiter);
    if (ends != 0) return from + static_cast<std::size_t>(std::countr_zero(ends));
  }
  while (from < text.size() && text[from] != delimiter && !is_line_end(text[from])) ++from;
  return from;
}

/// Returns the offset of the quote that closes the field opened at `opening`, or kNotFound.
std::size_t find_closing_quote(std::string_view text, std::size_t opening, Quoting quoting) {
  for (std::size_t at = opening + 1;; at += 2) {
    at = quoting == Quoting::kBackslash ? text.find_first_of("\"\\", at) : text.find('"', at);
    if (at == kNotFound) return kNotFound;
    if (text[at] == '"' && !text.substr(at + 1).starts_with('"')) return at;
  }
}

std::string unescape_field(std::string_view content, Quoting quoting) {
  std::string field;
  for (std::size_t i = 0; i < content.size(); ++i) {
    const bool is_backslash = quoting == Quoting::kBackslash && content[i] == '\\';
    const bool escapes_next = i + 1 < content.size() && (content[i] == '"' || is_backslash) &&
                              (content[i + 1] == '"' || content[i + 1] == content[i]);
    field += content[escapes_next ? ++i : i];
  }
  return field;
}

std::size_t count_fields(std::string_view line, char delimiter) {
  return 1 + static_cast<std::size_t>(std::ranges::count(line, delimiter));
}

/// The outcome of reading the start of a file with one kind of quoting.
struct QuotingTrial {
  bool is_valid = true;  ///< There was no syntax error, and no stray quote has joined rows.
  bool has_equal_widths = true;
  std::size_t records = 0;
  std::size_t quoted_records = 0;
};

QuotingTrial try_quoting(std::string_view head, CsvDialect dialect, bool is_whole) {
  const std::size_t whole = is_whole ? head.size() : find_whole_records(head, dialect);
  CsvReader reader(head.substr(0, whole), dialect);
  QuotingTrial trial;
  std::size_t width = 0;
  bool has_bare_quotes = false;
  std::uint64_t joined_lines = 0;
  const auto add_quoted = [&](std::string_view record) {
    ++trial.quoted_records;
    if (has_lines_like_rows(record, dialect.delimiter, width)) {
      joined_lines += count_newlines(record);
    }
  };
  while (reader.next()) {
    if (reader.record().empty()) continue;
    if (trial.records++ == 0) width = reader.fields().size();
    std::vector<std::string_view>& fields = reader.fields();
    while (fields.size() > width && fields.back().empty()) fields.pop_back();
    trial.has_equal_widths &= fields.size() == width;
    has_bare_quotes = has_bare_quotes || reader.has_bare_quote();
    if (reader.has_quoted_field()) add_quoted(reader.record());
  }
  if (whole < head.size()) add_quoted(head.substr(whole));
  // A quoted field may contain anything, so lines that look like rows prove nothing by themselves.
  // The file must also break the rules of quoting, or its only quotes must enclose a whole table.
  constexpr std::uint64_t kMinLinesOfTable = 100;
  const bool is_suspect = has_bare_quotes || !trial.has_equal_widths ||
                          (trial.quoted_records == 1 && joined_lines >= kMinLinesOfTable);
  trial.is_valid = reader.status() && !(joined_lines > 0 && is_suspect);
  return trial;
}

}  // namespace

bool CsvReader::next() {
  if (at_ >= text_.size() || !status_) return false;
  fields_.clear();
  starts_.clear();
  has_quoted_field_ = false;
  line_ = next_line_++;
  const std::size_t first = at_;
  for (;; ++at_) {
    read_plain_fields();
    starts_.push_back(at_);
    const std::size_t content = skip_spaces(at_);
    const bool starts_with_quote = content < text_.size() && text_[content] == '"';
    if (starts_with_quote && dialect_.quoting != Quoting::kNone) {
      if (!read_quoted(content)) return false;
    } else {
      at_ = find_field_end(text_, content, dialect_.delimiter);
      std::string_view field = trim({text_.data() + content, at_ - content});
      // Without quoting, "a" is still the same value as in a file with quoting.
      if (starts_with_quote && field.find('"', 1) == field.size() - 1) {
        field = trim(field.substr(1, field.size() - 2));
      }
      fields_.push_back(field);
    }
    if (at_ == text_.size() || text_[at_] != dialect_.delimiter) break;
  }
  record_ = text_.substr(first, at_ - first);
  if (at_ < text_.size()) at_ += text_.substr(at_).starts_with("\r\n") ? 2U : 1U;
  return true;
}

// Reads fields for as long as they end in a delimiter and need neither trimming nor unquoting,
// which is nearly every field. Finding the ends a block at a time avoids a mispredicted branch per
// field.
inline void CsvReader::read_plain_fields() {
  const char* const text = text_.data();
  const char delimiter = dialect_.delimiter;
  const auto is_after = [](char c, char limit) { return static_cast<signed char>(c) > limit; };
  std::size_t start = at_;
  if (start < text_.size() && text[start] == '"') return;
  for (std::size_t block = start; block + kBlockBytes <= text_.size(); block += kBlockBytes) {
    for (std::uint64_t ends = find_field_ends(text + block, delimiter); ends != 0;
         ends &= ends - 1) {
      const std::size_t end = block + static_cast<std::size_t>(std::countr_zero(ends));
      const bool is_empty = end == start;
      const bool has_plain_start = is_after(text[start], '"');
      const bool has_plain_end = is_after(text[end - (is_empty ? 0 : 1)], ' ');
      const bool is_plain = has_plain_start & has_plain_end;
      if (text[end] != delimiter || !(is_plain | is_empty)) {
        at_ = start;
        return;
      }
      starts_.emplace_back(std::size_t{start});
      fields_.emplace_back(text + start, end - start);
      start = end + 1;
    }
  }
  at_ = start;
}

inline std::size_t CsvReader::skip_spaces(std::size_t from) const {
  while (from < text_.size() && text_[from] == ' ' && dialect_.delimiter != ' ') ++from;
  return from;
}

bool CsvReader::read_quoted(std::size_t opening) {
  has_quoted_field_ = true;
  const std::size_t closing = find_closing_quote(text_, opening, dialect_.quoting);
  if (closing == kNotFound) {
    status_ = error_at({}, position_at(opening),
                       "unterminated quoted field; expected a closing quote, or --quoting none");
    return false;
  }
  std::string_view field = text_.substr(opening + 1, closing - opening - 1);
  next_line_ += count_newlines(field);
  if (field.contains('"') || (dialect_.quoting == Quoting::kBackslash && field.contains('\\'))) {
    field = unescaped_.emplace_back(unescape_field(field, dialect_.quoting));
  }
  fields_.push_back(trim(field));
  at_ = skip_spaces(closing + 1);
  if (at_ == text_.size() || text_[at_] == dialect_.delimiter || is_line_end(text_[at_])) {
    return true;
  }
  status_ = error_at({}, position_at(at_),
                     "text after the closing quote; expected a delimiter or the end of the line, "
                     "or --quoting none or backslash");
  return false;
}

TextPosition CsvReader::position(std::size_t index) const {
  return position_at(starts_[std::min(index, starts_.size() - 1)]);
}

TextPosition CsvReader::position_at(std::size_t offset) const {
  return find_position(text_.substr(starts_.front(), offset - starts_.front()), line_);
}

bool CsvReader::has_bare_quote() const {
  return std::ranges::any_of(starts_, [this](std::size_t start) {
    const std::string_view field =
        trim(text_.substr(start, find_field_end(text_, start, dialect_.delimiter) - start));
    return !field.starts_with('"') && field.contains('"');
  });
}

std::size_t find_whole_records(std::string_view text, CsvDialect dialect) {
  if (dialect.quoting == Quoting::kNone) return text.size();
  std::size_t record_start = 0;
  std::size_t unquoted_from = 0;
  for (std::size_t at = text.find('"'); at != kNotFound; at = text.find('"', at + 1)) {
    std::size_t start = at;
    while (start > 0 && text[start - 1] == ' ' && dialect.delimiter != ' ') --start;
    if (start > 0 && text[start - 1] != dialect.delimiter && !is_line_end(text[start - 1])) {
      continue;
    }
    const std::size_t newline = text.substr(unquoted_from, at - unquoted_from).rfind('\n');
    if (newline != kNotFound) record_start = unquoted_from + newline + 1;
    at = unquoted_from = find_closing_quote(text, at, dialect.quoting);
    if (at == kNotFound) return record_start;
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
  constexpr std::size_t kComparedRecords = 20;
  char best = preferred == '\0' ? ',' : preferred;
  std::tuple<bool, std::size_t, bool, bool, std::size_t> best_score{};
  for (const char delimiter : {preferred, '\t', ';', '|', ','}) {
    if (delimiter == '\0') continue;
    // Either quoting may be the wrong one, and fail early.
    for (const Quoting quoting : {Quoting::kStandard, Quoting::kNone}) {
      CsvReader reader(head, {delimiter, quoting});
      std::size_t width = 0;
      std::size_t equal_records = 0;
      bool has_quotes = false;
      bool is_regular = true;
      for (std::size_t i = 0; i < kComparedRecords && reader.next(); ++i) {
        if (width == 0 && !reader.record().empty()) width = reader.fields().size();
        equal_records += reader.fields().size() == width ? 1U : 0U;
        has_quotes |= reader.has_quoted_field();
        is_regular &= reader.record().empty() ||
                      (reader.fields().size() == width && !reader.has_bare_quote());
      }
      // Quoted fields can contain any table, but only the true delimiter explains their quotes.
      const bool explains_quotes = has_quotes && is_regular && reader.status();
      const std::tuple score(explains_quotes, equal_records, delimiter == preferred,
                             quoting == Quoting::kStandard, width);
      if (width > 1 && score > best_score) std::tie(best, best_score) = std::tie(delimiter, score);
      if (reader.status()) break;
    }
  }
  return best;
}

CsvDialect detect_quoting(std::string_view head, char delimiter, bool is_whole) {
  const auto trial = [&](Quoting quoting) {
    return try_quoting(head, {delimiter, quoting}, is_whole);
  };
  const QuotingTrial standard = trial(Quoting::kStandard);
  if (standard.is_valid) {
    // Most files with tabs have no quoting at all, whereas writers of CSV quote where they must.
    if (delimiter == '\t' && standard.quoted_records == 0) return {delimiter, Quoting::kNone, true};
    return {delimiter, Quoting::kStandard, standard.quoted_records <= 1 + standard.records / 10,
            trial(Quoting::kNone).has_equal_widths};
  }
  if (head.contains("\\\"") && trial(Quoting::kBackslash).is_valid) {
    return {delimiter, Quoting::kBackslash};
  }
  if (trial(Quoting::kNone).has_equal_widths) return {delimiter, Quoting::kNone};
  return {delimiter, Quoting::kStandard, true};  // Reading the records reports what is wrong.
}

std::string escape_formula(std::string_view name) {
  // Skipping apostrophes tells an escaped name from one that already looked like it.
  const std::size_t first = name.find_first_not_of("' \t\r\n");
  const bool is_formula = first != kNotFound && std::string_view("=+-@").contains(name[first]) &&
                          name.find_first_not_of("+-") != kNotFound &&
                          !parse_number<double>(name.substr(name.starts_with('+') ? 1 : 0));
  return std::string(is_formula ? "'" : "").append(name);
}

void append_field(std::string_view field, std::string& out, char delimiter) {
  const auto needs_quotes = [delimiter](char c) {
    return c == delimiter || c == ',' || c == ';' || c == '|' || c == '\t' || c == '"' ||
           is_line_end(c);
  };
  if (std::ranges::none_of(field, needs_quotes)) {
    out += field;
    return;
  }
  out += '"';
  for (const char c : field) out.append(c == '"' ? 2 : 1, c);
  out += '"';
}

}  // namespace hogwild::sgd
