#include "sgd/input/table/features/kept_values.hpp"

#include <bit>

namespace hogwild::sgd {
namespace {

/// Returns true if only one byte lies between `run` and `value`.
bool continues_run(std::string_view run, std::string_view value) {
  // An absent value has a null pointer, which allows no arithmetic.
  const auto address = [](std::string_view text) {
    return std::bit_cast<std::uintptr_t>(text.data());
  };
  return address(value) == address(run) + run.size() + 1;
}

}  // namespace

void KeptValues::add_rows(std::span<const ValueArray> columns,
                          std::span<const std::uint32_t> rows) {
  std::vector<TextFormatter> formatters(columns.size());
  std::vector<std::span<const std::string_view>> texts;
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    texts.push_back(formatters[i].format(columns[i], file_->decimal_separator));
    for (const std::uint32_t row : rows) bytes += texts[i][row].size() + 1;
  }

  // Make room for the whole batch at once.
  const std::size_t first_index = offsets_.size();
  std::size_t end = text_.size();
  text_.resize(end + bytes);
  offsets_.resize(first_index + (rows.size() * columns.size()));
  char* const text = text_.data();
  std::size_t* offset = offsets_.data() + first_index;

  // The fields of CSV usually lie side by side, and are then copied together with their delimiters.
  std::string_view run;
  std::size_t run_start = end;
  for (const std::uint32_t row : rows) {
    for (const std::span<const std::string_view> column : texts) {
      const std::string_view value = column[row];
      if (!continues_run(run, value)) {
        run.copy(text + run_start, run.size());
        run = value;
        run_start = end;
      }
      run = {run.data(), end + value.size() - run_start};
      end += value.size() + 1;
      *offset++ = end;
    }
  }
  run.copy(text + run_start, run.size());
  for (const std::size_t next : std::span(offsets_).subspan(first_index)) text[next - 1] = '\0';
}

void KeptValues::append_row(std::size_t row, char delimiter, std::string& out) const {
  const std::size_t start = out.size();
  out += view_row(row);

  // Replace the zero byte after each value. The values themselves may also contain zero bytes.
  const std::size_t width = names().size();
  const std::size_t row_offset = offsets_[row * width];
  char* const copy = out.data() + start;
  for (const std::size_t end : std::span(offsets_).subspan((row * width) + 1, width)) {
    copy[end - row_offset - 1] = delimiter;
  }
}

}  // namespace hogwild::sgd
