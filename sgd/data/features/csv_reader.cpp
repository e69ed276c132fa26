#include "sgd/data/features/csv_reader.hpp"

#include <algorithm>
#include <array>
#include <cassert>
#include <utility>

namespace hogwild::sgd {

CsvReader::CsvReader(std::string_view text, std::string name, char delimiter)
    : text_(text), name_(std::move(name)), delimiter_(delimiter) {
  assert(delimiter != '"' && delimiter != '\n' && delimiter != '\r');
  const std::string_view line = text_.substr(0, text_.find_first_of("\r\n"));
  const bool is_quoted = line.starts_with('"') && line.ends_with('"') && line.size() > 1;
  const std::string_view first = is_quoted ? line.substr(1, line.size() - 2) : line;
  if (first.starts_with("sep=") && first.size() == 5 && first.back() != '"' && line != text_) {
    delimiter_ = first.back();
    at_ = line.size();
    skip_line_end();
  }
  // Spreadsheets may end a table with lines that contain only delimiters.
  const char empty[] = {delimiter_, ' ', '\r', '\n'};
  const std::size_t last = text_.find_last_not_of({empty, sizeof empty});
  if (last == std::string_view::npos || last < at_) return;
  text_ = text_.substr(0, text_.find_first_of("\r\n", last + 1));
}

bool CsvReader::next(TableRecord& record) {
  record.fields.clear();
  record.positions.clear();
  while (at_ < text_.size() && is_at_line_end()) skip_line_end();
  if (at_ == text_.size()) return false;
  for (;;) {
    record.positions.push_back(position());
    read_field(record.fields.emplace_back());
    if (at_ == text_.size() || text_[at_] != delimiter_) break;
    ++at_;
  }
  if (at_ < text_.size()) skip_line_end();
  return status_.has_value();
}

/// Reads one field, and stops at a delimiter, a line ending or the end of the text.
void CsvReader::read_field(std::string& field) {
  const std::size_t first = at_;
  skip_blanks();
  if (at_ < text_.size() && text_[at_] == '"') return read_quoted(field);
  while (at_ < text_.size() && text_[at_] != delimiter_ && !is_at_line_end()) ++at_;
  field.assign(text_.substr(first, at_ - first));
}

void CsvReader::read_quoted(std::string& field) {
  const TextPosition opening = position();
  ++at_;
  for (;;) {
    if (at_ == text_.size()) {
      return fail(opening, "unterminated quoted field; expected a closing quote");
    }
    if (is_at_line_end()) {
      const std::size_t first = at_;
      skip_line_end();
      field += text_.substr(first, at_ - first);
      continue;
    }
    const char c = text_[at_++];
    if (c == '"') {
      if (at_ == text_.size() || text_[at_] != '"') break;
      ++at_;
    }
    field += c;
  }
  skip_blanks();
  if (at_ == text_.size() || text_[at_] == delimiter_ || is_at_line_end()) return;
  fail(position(), "text after the closing quote; expected a delimiter or the end of the line");
}

void CsvReader::skip_blanks() {
  while (at_ < text_.size() && text_[at_] == ' ' && delimiter_ != ' ') ++at_;
}

void CsvReader::skip_line_end() {
  at_ += text_.substr(at_).starts_with("\r\n") ? 2 : 1;
  ++line_;
  line_start_ = at_;
}

void CsvReader::fail(TextPosition position, std::string reason) {
  if (status_) status_ = error_at(name_, position, std::move(reason));
  at_ = text_.size();
}

void append_field(std::string_view field, std::string& out) {
  if (field.find_first_of(",;|\"\r\n\t") == std::string_view::npos) {
    out += field;
    return;
  }
  out += '"';
  for (const char c : field) out += c == '"' ? "\"\"" : std::string(1, c);
  out += '"';
}

char detect_delimiter(std::string_view text, char preferred) {
  constexpr std::string_view kCandidates = ",;\t|";
  std::array<std::size_t, kCandidates.size()> counts{};
  bool is_quoted = false;
  for (const char c : text) {
    if (c == '"') is_quoted = !is_quoted;
    if (is_quoted) continue;
    if (c == preferred) return preferred;
    if (c == '\n' || c == '\r') break;
    if (const std::size_t at = kCandidates.find(c); at != std::string_view::npos) ++counts[at];
  }
  const auto max_count = std::ranges::max_element(counts);
  const char most_frequent = kCandidates[static_cast<std::size_t>(max_count - counts.begin())];
  return *max_count == 0 && preferred != '\0' ? preferred : most_frequent;
}

}  // namespace hogwild::sgd
