#include "sgd/data/raw_records.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/data/file_form.hpp"
#include "sgd/data/near_names.hpp"
#include "sgd/data/raw_values.hpp"

namespace hogwild::sgd {
namespace {

using Reader = std::variant<LineReader, CsvReader>;

Reader make_reader(RawForm form, char delimiter, const Text& text, const std::string& name) {
  if (form == RawForm::kText) return LineReader(text.view());
  return CsvReader(text.view(), name, delimiter);
}

/// Whether there are letters beyond ASCII, and not one of them is UTF-8: German text as old
/// programs write it. Text with a few damaged letters is not meant.
bool is_of_one_byte_letters(std::string_view text) {
  bool has_others = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    if (byte < 0x80) continue;
    const bool is_utf8 = byte >= 0xc2 && byte <= 0xf4 && i + 1 < text.size() &&
                         (static_cast<unsigned char>(text[i + 1]) & 0xc0U) == 0x80U;
    if (is_utf8) return false;
    has_others = true;
  }
  return has_others;
}

}  // namespace

std::expected<bool, DataError> LineReader::next(RawRecord& record) {
  record.fields.clear();
  record.places.clear();
  while (at_ < text_.size()) {
    const std::size_t newline = std::min(text_.find('\n', at_), text_.size());
    std::string_view line = text_.substr(at_, newline - at_);
    at_ = std::min(newline + 1, text_.size());
    ++line_;
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.empty()) continue;
    const std::size_t tab = line.find('\t');
    if (tab != std::string_view::npos) {
      record.fields.emplace_back(line.substr(0, tab));
      record.places.push_back({line_, 1});
      line.remove_prefix(tab + 1);
    }
    record.fields.emplace_back(line);
    record.places.push_back({line_, tab == std::string_view::npos ? 1 : tab + 2});
    return true;
  }
  return false;
}

RawRecords::RawRecords(RawForm form, char delimiter, const Text& text, std::string name)
    : name_(std::move(name)),
      text_(text.view()),
      reader_(make_reader(form, delimiter, text, name_)) {}

std::expected<std::vector<std::string>, DataError> RawRecords::read_header() {
  if (auto form = foreign_form(text_); !form.empty()) {
    return bad_file(name_, std::move(form));
  }
  RawRecord header;
  const auto read = next(header);
  if (!read) return std::unexpected(read.error());
  if (!*read) {
    return bad_file(name_, "the file is empty; expected a header and rows");
  }
  if (is_of_one_byte_letters(text_)) {
    return bad_file(name_,
                    "the text is not UTF-8 but probably Windows-1252; save it as \"CSV UTF-8\", or "
                    "convert it: iconv -f WINDOWS-1252 -t UTF-8 OLD.csv >NEW.csv");
  }
  for (std::size_t i = 0; i < header.fields.size(); ++i) {
    const auto before = header.fields.begin() + static_cast<std::ptrdiff_t>(i);
    if (!before->empty() && std::find(header.fields.begin(), before, *before) != before) {
      return std::unexpected(fault(header.places[i], "a column \"" + header.fields[i] +
                                                         "\" a second time; expected each once"));
    }
  }
  header_ = header.fields;
  return std::move(header.fields);
}

std::expected<bool, DataError> RawRecords::next(RawRecord& record) {
  std::expected<bool, DataError> read;
  do {
    read = std::visit([&](auto& reader) { return reader.next(record); }, reader_);
    if (!read || !*read || std::holds_alternative<LineReader>(reader_)) return read;
    for (std::string& field : record.fields) {
      if (const auto text = trimmed(field); text.size() < field.size()) field = std::string(text);
    }
  } while (is_header(record));
  if (header_.empty()) return read;
  if (auto fits = fit_to_header(record); !fits) return std::unexpected(std::move(fits.error()));
  return read;
}

/// Of two columns or more: one alone may have its name as a value. The second file may begin with a
/// byte order mark.
bool RawRecords::is_header(const RawRecord& record) const {
  if (header_.size() < 2 || record.fields.size() != header_.size()) return false;
  std::string_view first = record.fields.front();
  if (first.starts_with(kByteOrderMark)) first.remove_prefix(kByteOrderMark.size());
  return first == header_.front() &&
         std::equal(header_.begin() + 1, header_.end(), record.fields.begin() + 1);
}

/// Spreadsheets leave out empty fields at the end of a record, or write more of them.
Checked RawRecords::fit_to_header(RawRecord& record) const {
  std::vector<std::string>& fields = record.fields;
  while (fields.size() > header_.size() && fields.back().empty()) fields.pop_back();
  const std::size_t count = fields.size();
  const auto is_unnamed = [](const std::string& name) { return name.empty(); };
  if (count > header_.size() || !std::all_of(header_.begin() + static_cast<std::ptrdiff_t>(count),
                                             header_.end(), is_unnamed)) {
    const TextPlace place = record.places[std::min(count - 1, header_.size())];
    return std::unexpected(fault(place, std::to_string(count) + " fields; expected " +
                                            std::to_string(header_.size()) + ", as in the header"));
  }
  fields.resize(header_.size());
  record.places.resize(header_.size(), record.places.back());
  return {};
}

DataError RawRecords::fault(TextPlace place, std::string reason) const {
  return {.file = name_, .line = place.line, .column = place.column, .reason = std::move(reason)};
}

DataError RawRecords::no_records() const {
  const bool is_csv = std::holds_alternative<CsvReader>(reader_);
  return {.file = name_,
          .reason = std::string("no rows; expected ") +
                    (is_csv ? "records behind the header" : "lines of LABEL<TAB>TEXT, or of TEXT")};
}

std::optional<float> raw_label(std::string_view text, char mark) {
  // "5 %" and "$5" are names of classes.
  if (text.find_first_not_of("+-0123456789.,eE") != std::string_view::npos) return std::nullopt;
  const auto number = raw_number(text, mark);
  if (!number || std::abs(*number) >= 0x1p24) return std::nullopt;
  return static_cast<float>(*number);
}

std::string misfit_text(std::string_view value, const RecipeColumn& column) {
  const bool is_date = column.kind == ColumnKind::kDate;
  return "found " + shown(value) + " in the " + (is_date ? "date" : "numeric") + " column \"" +
         column.name + "\"; expected a " + (is_date ? "date" : "number") + ", or nothing";
}

std::string_view label_of_line(const RawRecord& record) {
  return record.fields.size() == 2 ? std::string_view(record.fields[0]) : std::string_view();
}

std::string names_of(const std::vector<std::string>& header, std::string_view wanted) {
  std::string text;
  for (const std::string& name :
       wanted.empty() ? header : near_names(wanted, header, header.size())) {
    if (!name.empty()) text += (text.empty() ? "" : ", ") + name;
  }
  const auto nameless = static_cast<std::size_t>(std::ranges::count(header, std::string()));
  if (header.size() - nameless <= std::max<std::size_t>(1, nameless)) {
    text += "; if that is a title, delete the lines above the column names";
  }
  return text;
}

}  // namespace hogwild::sgd
