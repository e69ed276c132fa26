#include "sgd/input/formats/svmlight.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <expected>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/rows/dataset/labels.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kQid = "qid:";

const char* skip_blanks(const char* at) {
  while (*at == ' ' || *at == '\t') ++at;
  return at;
}

/// Parses feature values, and reuses the previous result if the text is identical. All values of a
/// normalized binary row are equal, and comparing a long value is much faster than parsing it.
class ValueReader {
 public:
  /// Works like read_decimal(), but returns kNotANumber unless the number ends the token.
  [[gnu::always_inline]] Decimal read(const char* text, const char* end) {
    // Compare the first and the last 8 bytes of the previous value, including its terminator.
    // Together they cover a value of up to 15 bytes.
    if (load_digits(text) == load_digits(last_) && size_ < 16) {
      const std::size_t tail = std::max<std::size_t>(size_, 7) - 7;
      if (load_digits(text + tail) == load_digits(last_ + tail)) {
        return {.end = text + size_, .value = value_};
      }
    }

    const Decimal number = read_decimal(text, end);
    if (!ends_token(*number.end)) return {.state = DecimalState::kNotANumber};

    last_ = text;
    size_ = static_cast<std::size_t>(number.end - text);
    value_ = number.value;
    return number;
  }

 private:
  // The text, the length and the result of the previous value. The length 16 never matches.
  const char* last_ = "no value";
  std::size_t size_ = 16;
  float value_ = 0.0F;
};

/// A single-use parser for svmlight text. It reads up to 24 bytes of the padding after the text.
///
/// Each parsing method takes a position in the text. It returns the position after the input that
/// it consumed, or sets error_ and returns null.
class SvmlightParser {
 public:
  SvmlightParser(std::string_view text, const std::string& name)
      : text_(text),
        end_(text.data() + text.size()),
        feature_(text.size() / 4 + 1),  // an entry takes at least 4 bytes: "1:1 "
        value_(feature_.size()),
        rows_{.name = name} {}

  /// Parses all lines. Returns their rows, or the first error.
  Result<RowBatch> run() && {
    for (const char* at = text_.data(); at < end_;) {
      at = read_line(skip_blanks(at));
      if (at == nullptr) return std::unexpected(std::move(error_));
    }

    feature_.truncate(starts_.back());
    value_.truncate(starts_.back());
    rows_.rows = {Array<std::uint64_t>::copy_of(starts_), std::move(feature_), std::move(value_)};
    return std::move(rows_);
  }

 private:
  /// Parses one row, or skips a blank line or a comment.
  const char* read_line(const char* at) {
    if (const char* const next = skip_line_end(at)) {
      rows_.skip_lines(rows_.label.size(), 1);
      return next;
    }

    at = read_labels(at);
    if (at == nullptr) return nullptr;
    at = skip_qid(at);
    if (at == nullptr) return nullptr;
    return read_entries(at);
  }

  /// Returns the start of the next line if `at` is at a line ending or a comment, and null
  /// otherwise.
  [[gnu::noinline]] const char* skip_line_end(const char* at) const {
    if (at == end_) return at;
    if (*at == '\n') return at + 1;
    if (*at == '\r') {
      if (at + 1 == end_) return end_;
      return at[1] == '\n' ? at + 2 : nullptr;
    }

    if (*at != '#') return nullptr;
    const char* const found = std::find(at, end_, '\n');
    return found == end_ ? end_ : found + 1;
  }

  /// Starts a new row, and parses its labels, such as `1` or `3,17`. Consumes nothing if the line
  /// has no label.
  const char* read_labels(const char* at) {
    rows_.label.push_back(kNoLabel);
    const bool starts_with_entry = *std::find_if_not(at, end_, is_digit) == ':';
    if (starts_with_entry || std::string_view(at, end_).starts_with(kQid)) return at;

    const std::size_t first_extra = rows_.extra_labels.size();
    while (true) {
      at = read_label(at, first_extra);
      if (at == nullptr || ends_token(*at)) return at;
      if (*at != ',') {
        return fail_expecting(
            at, std::string("a space after the label") + (*at == ':' ? kWeightHint : ""));
      }
      ++at;
    }
  }

  /// Parses one label, and adds it to the current row. The second and later labels of that row are
  /// in rows_.extra_labels, from the position `first_extra` on. Returns the end of the label, or
  /// null after an error.
  const char* read_label(const char* at, std::size_t first_extra) {
    const Decimal label = read_decimal(at, end_);
    if (label.state == DecimalState::kNotANumber) {
      return fail_expecting(at, "a label (a number such as +1, -1 or 0)");
    }
    if (label.state == DecimalState::kTooLarge) {
      return fail(
          at, "label " + describe_token(at) + "; expected a number that a 32-bit float can hold");
    }

    // The first label may be a regression target that a float would blur, so parse it again as a
    // double. Short labels such as -1 skip this slower step.
    double& first_label = rows_.label.back();
    const bool is_first_label = std::isnan(first_label);  // A row starts without a label.
    if (is_first_label) {
      first_label = static_cast<double>(label.value);
      if (label.end - at > 2) std::from_chars(*at == '+' ? at + 1 : at, label.end, first_label);
      return label.end;
    }

    const ExtraLabel extra{.row = rows_.label.size() - 1, .label = label.value};
    const auto earlier_extras = std::span(rows_.extra_labels).subspan(first_extra);
    const bool is_duplicate = static_cast<float>(first_label) == label.value ||
                              std::ranges::count(earlier_extras, extra) > 0;
    if (is_duplicate) {
      return fail(at, "label " + describe_token(at) + " appears twice; expected it once per row");
    }
    rows_.extra_labels.push_back(extra);
    return label.end;
  }

  /// Skips an optional query id such as `qid:7`, which only ranking uses.
  const char* skip_qid(const char* at) {
    const char* const found = skip_blanks(at);
    if (!std::string_view(found, end_).starts_with(kQid)) return at;

    const char* const number = found + kQid.size();
    const char* const digits = *number == '-' ? number + 1 : number;
    at = std::find_if_not(digits, end_, is_digit);
    if (at == digits || !ends_token(*at)) {
      return fail_expecting(number, "a whole number after qid:");
    }
    return at;
  }

  /// Parses the id:value entries up to the end of the line, and completes the row. This is the
  /// inner loop of the parser, so it tries three ways to read an id, the fastest first. Returns the
  /// start of the next line, or null after an error.
  [[gnu::noinline]] const char* read_entries(const char* const first_entry) {
    std::uint32_t* const features = feature_.data() + starts_.back();
    float* const values = value_.data() + starts_.back();
    const char* next_line = nullptr;
    std::size_t count = 0;
    std::uint32_t id_digits = 1;  // digits in the previous id, a good guess for the next
    std::uint32_t previous_id = 0;
    std::uint32_t gap_bits = 0;  // the bitwise OR of the gaps between successive ids
    ValueReader reader;

    const char* at = first_entry;
    while (true) {
      // Guess that one space follows, and then an id that is as long as the previous id.
      std::uint32_t id = read_digits(at + 1, id_digits);
      const char* colon = at + 1 + id_digits;
      if (*at != ' ' || *colon != ':' || id == 0) [[unlikely]] {
        // The guess was wrong. Skip any blanks, and read an id of up to eight digits.
        at = skip_blanks(at);
        const DigitRun digits = read_digits(at);
        id = digits.value;
        colon = at + digits.count;
        if (*colon != ':' || digits.count == 0 || id == 0) {
          // This is the end of the line, a longer id, or an error.
          next_line = skip_line_end(at);
          if (next_line != nullptr) break;
          std::uint32_t long_id = 0;  // A separate variable lets `id` stay in a register.
          colon = read_long_id(at, long_id);
          if (colon == nullptr) return nullptr;
          id = long_id;
        }
        id_digits = static_cast<std::uint32_t>(std::min<std::ptrdiff_t>(colon - at, 8));
      }

      const Decimal number = reader.read(colon + 1, end_);
      if (number.state != DecimalState::kOk) [[unlikely]] {
        return fail_value(colon + 1, id);
      }

      gap_bits |= id - previous_id - 1;
      previous_id = id;
      features[count] = id - 1;  // Ids start at 1, and features at 0.
      values[count] = number.value;
      ++count;
      at = number.end;
    }

    // If an id did not exceed the previous id, their gap has wrapped around and set the top bit.
    const bool is_ascending = gap_bits >> 31U == 0;
    if (!is_ascending) {
      const bool is_valid = sort_entries(first_entry, features, values, count);
      if (!is_valid) return nullptr;
    }

    if (count > 0) rows_.feature_count = std::max(rows_.feature_count, features[count - 1] + 1);
    starts_.push_back(starts_.back() + count);
    return next_line;
  }

  /// Parses an id that the fast path rejected, because it has over eight digits or is invalid.
  [[gnu::noinline]] const char* read_long_id(const char* at, std::uint32_t& id) {
    const char* const colon = std::find_if_not(at, end_, is_digit);
    if (colon == at) return fail_expecting(at, "a feature (id:value) or the end of the line");
    if (*colon != ':') return fail_expecting(colon, "a colon after a feature id");

    id = parse_number<std::uint32_t>({at, colon}).value_or(kMaxFeatures + 1);
    if (id >= 1 && id <= kMaxFeatures) return colon;
    if (fail_if_foreign()) return nullptr;

    std::string reason =
        "feature id " + describe_token(at) + "; expected an id from 1 to 2147483647";
    if (id == 0) {
      reason += "; add 1 to each id, or pass zero_based=False to scikit-learn's dump_svmlight_file";
      if (std::isnan(rows_.label.back())) reason += kWeightHint;
    }
    return fail(at, std::move(reason));
  }

  /// Reports why the value at `at`, which belongs to the feature `id`, is invalid.
  [[gnu::noinline]] const char* fail_value(const char* at, std::uint32_t id) {
    const std::string feature = "feature " + std::to_string(id);
    const Decimal read = read_decimal(at, end_);
    if (read.state == DecimalState::kTooLarge) {
      return fail(at, "value " + describe_token(at) + " of " + feature +
                          " is too large; expected one that is finite in a 32-bit float");
    }
    if (read.state == DecimalState::kNotANumber) {
      return fail_expecting(at, "a finite number as the value of " + feature);
    }
    return fail_expecting(read.end, "a space after the value of " + feature);
  }

  /// Sorts the `count` entries that were parsed from `at` by feature. Sets error_ and returns false
  /// if a feature occurs twice.
  [[gnu::noinline]] bool sort_entries(const char* at, std::uint32_t* features, float* values,
                                      std::size_t count) {
    if (count > 0xffffffffU) {
      fail(at, "more than 2^32 features");
      return false;
    }

    // A sort key has a feature in its upper half, and its position in the line in the lower half.
    keys_.resize(count);
    for (std::size_t i = 0; i < count; ++i) keys_[i] = (std::uint64_t{features[i]} << 32U) | i;
    std::sort(keys_.begin(), keys_.end());

    // Equal features are now adjacent. Report the repetition that comes first in the line.
    std::size_t first_repeat = count;
    for (std::size_t i = 1; i < count; ++i) {
      if (keys_[i] >> 32U != keys_[i - 1] >> 32U) continue;
      first_repeat = std::min<std::size_t>(first_repeat, static_cast<std::uint32_t>(keys_[i]));
    }
    if (first_repeat < count) {
      fail_duplicate(at, first_repeat, features[first_repeat]);
      return false;
    }

    unsorted_.assign(values, values + count);
    for (std::size_t i = 0; i < count; ++i) {
      features[i] = static_cast<std::uint32_t>(keys_[i] >> 32U);
      values[i] = unsorted_[static_cast<std::uint32_t>(keys_[i])];
    }
    return true;
  }

  /// Reports that the entry number `position`, counted from `at`, repeats the 0-based `feature`.
  void fail_duplicate(const char* at, std::size_t position, std::uint32_t feature) {
    for (std::size_t i = 0; i < position; ++i) at = std::find_if(skip_blanks(at), end_, ends_token);
    fail(skip_blanks(at), "feature " + std::to_string(feature + 1) +
                              " appears twice in this row; expected each id once" +
                              (std::isnan(rows_.label.back()) ? kWeightHint : ""));
  }

  /// Records an error at the position `at`, and returns null.
  const char* fail(const char* at, std::string reason) {
    error_ = error_at(rows_.name, find_position({text_.data(), at}), std::move(reason)).error();
    return nullptr;
  }

  /// Records an error and returns true if the text is in another well-known format.
  bool fail_if_foreign() {
    const auto foreign = describe_foreign_format(text_);
    if (foreign) error_ = file_error(rows_.name, *foreign).error();
    return foreign.has_value();
  }

  /// Records the syntax error that `wanted` was expected at `at`, and returns null. If the text is
  /// in another well-known format, the error names that format instead.
  const char* fail_expecting(const char* at, const std::string& wanted) {
    if (fail_if_foreign()) return nullptr;
    fail(at, "found " + describe_token(at) + "; expected " + wanted);
    error_.cause = DataError::Cause::kSvmlightSyntax;
    return nullptr;
  }

  /// Returns a description of the token at `at`, for an error message.
  [[nodiscard]] std::string describe_token(const char* at) const {
    if (at == end_) return "the end of the file";
    if (*at != '#' && skip_line_end(at) != nullptr) return "the end of the line";
    if (*at == ' ' || *at == '\t') return "a blank";
    return quote_value({at, std::find_if(at + 1, end_, ends_token)},
                       /*max_length=*/24);
  }

  // Fixed after construction.
  std::string_view text_;
  const char* end_;
  // The output so far.
  Array<std::uint32_t> feature_;
  Array<float> value_;
  std::vector<std::uint64_t> starts_{0};
  RowBatch rows_;
  DataError error_;
  // Scratch space, reused between rows.
  std::vector<std::uint64_t> keys_;
  std::vector<float> unsorted_;
};

/// Appends `label` in its shortest form. A label that is exactly a float within the range of
/// classes is printed as a float, which gives 0.1 instead of 0.10000000149011612.
void append_label(double label, std::string& out) {
  constexpr auto kFormat = std::chars_format::general;
  const auto rounded = static_cast<float>(label);
  if (static_cast<double>(rounded) == label && std::abs(rounded) <= kMaxClassLabel) {
    append_number(rounded, out, kFormat);
  } else {
    append_number(label, out, kFormat);
  }
}

/// Appends `row` of `batch` as one line of the form `label,label id:value id:value`.
void append_line(const RowBatch& batch, std::size_t row, std::string& out) {
  constexpr auto kFormat = std::chars_format::general;
  const bool has_label = !std::isnan(batch.label[row]);
  if (has_label) append_label(batch.label[row], out);
  for (const ExtraLabel& extra : batch.find_extra_labels(row)) {
    out += ',';
    append_number(extra.label, out, kFormat);
  }

  batch.rows.for_each_nonzero(row, [&](std::uint32_t feature, float value) {
    out += ' ';
    append_number(feature + 1, out);
    out += ':';
    append_number(value, out, kFormat);
  });

  const bool is_blank = !has_label && batch.rows.nonzero_count(row) == 0;
  out += is_blank ? " 1:0\n" : "\n";  // a blank line would be skipped
}

}  // namespace

Result<RowBatch> parse_svmlight_lines(const TextBuffer& text, const std::string& name) {
  return SvmlightParser(text.view(), name).run();
}

WriteResult write_svmlight(std::span<const RowBatch> batches, unsigned threads,
                           const ByteSink& write) {
  // By convention, the label 1 is written as +1 if the label -1 occurs too.
  const bool has_signs = std::ranges::any_of(
      batches, [](const RowBatch& batch) { return std::ranges::count(batch.label, -1.0) > 0; });

  // Format the batches in parallel, and write them in order.
  const auto write_batch = [&](std::size_t index, std::size_t /*last*/, OrderedTicket& ticket) {
    const RowBatch& batch = batches[index];
    std::string text;
    for (std::size_t row = 0; row < batch.row_count(); ++row) {
      if (has_signs && batch.label[row] == 1.0) text += '+';
      append_line(batch, row, text);
    }
    if (!ticket.wait()) return WriteResult();
    return write(text);
  };
  return parallel_for_ranges_ordered(batches.size(), /*step=*/1, threads, write_batch);
}

}  // namespace hogwild::sgd
