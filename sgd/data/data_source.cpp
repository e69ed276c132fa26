#include "sgd/data/data_source.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "sgd/data/input.hpp"
#include "sgd/data/synthetic.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kSynthetic = "synth:";
constexpr std::string_view kLyrl2004 = "lyrl2004:";
constexpr std::string_view kSourceForms =
    "expected a path, -, synth:rcv1[?n=N&seed=S&part=train|test] or "
    "lyrl2004:DIR[?topic=T&part=train|test]";

std::string quote(std::string_view text) {
  std::string quoted = "\"";
  quoted += text;
  quoted += '"';
  return quoted;
}

std::expected<DataPart, std::string> parse_part(std::string_view value) {
  if (value == "train") return DataPart::kTrain;
  if (value == "test") return DataPart::kTest;
  return std::unexpected("part must be train or test");
}

/// Takes one `key=value` into `source`; what is wrong with it otherwise.
std::expected<void, std::string> take_setting(std::string_view key, std::string_view value,
                                              SyntheticSource& source) {
  if (key == "n") {
    source.rows = parse_number<std::uint64_t>(value);
    if (source.rows && *source.rows >= 1 && *source.rows <= kMaxSyntheticRows) return {};
    return std::unexpected("n must be a number of rows from 1 to " +
                           std::to_string(kMaxSyntheticRows));
  }
  if (key == "seed") {
    const auto seed = parse_number<std::uint64_t>(value);
    if (!seed) return std::unexpected("seed must be a whole number from 0 to 2^64 - 1");
    source.seed = *seed;
    return {};
  }
  if (key == "part") {
    const auto part = parse_part(value);
    if (!part) return std::unexpected(part.error());
    source.part = *part;
    return {};
  }
  return std::unexpected(quote(key) + " is unknown; expected n, seed or part");
}

std::expected<void, std::string> take_setting(std::string_view key, std::string_view value,
                                              Lyrl2004Source& source) {
  if (key == "topic") {
    source.topic = value;
    if (!value.empty()) return {};
    return std::unexpected(
        "topic must be the name of one, such as CCAT; without it every topic is "
        "a label");
  }
  if (key == "part") {
    const auto part = parse_part(value);
    if (!part) return std::unexpected(part.error());
    source.part = *part;
    return {};
  }
  return std::unexpected(quote(key) + " is unknown; expected topic or part");
}

/// Takes `key=value&key=value…` into `source`.
template <class Source>
std::expected<Source, std::string> take_settings(std::string_view settings, Source source) {
  std::vector<std::string_view> seen;
  while (!settings.empty()) {
    const std::size_t end = settings.find('&');
    const std::string_view setting = settings.substr(0, end);
    const std::size_t equals = setting.find('=');
    const std::string_view value =
        equals == std::string_view::npos ? std::string_view{} : setting.substr(equals + 1);
    seen.push_back(setting.substr(0, equals));
    if (std::count(seen.begin(), seen.end(), seen.back()) > 1) {
      return std::unexpected(quote(seen.back()) + " is given twice");
    }
    auto taken = take_setting(seen.back(), value, source);
    if (!taken) return std::unexpected(std::move(taken.error()));
    settings.remove_prefix(end == std::string_view::npos ? settings.size() : end + 1);
  }
  return source;
}

std::expected<SyntheticSource, std::string> parse_synthetic(std::string_view text) {
  const std::size_t question = text.find('?');
  if (text.substr(0, question) != "rcv1") {
    return std::unexpected("the only synthetic set is synth:rcv1");
  }
  if (question == std::string_view::npos) return SyntheticSource{};
  return take_settings(text.substr(question + 1), SyntheticSource{});
}

/// A directory whose name has a question mark needs one more behind it.
std::expected<Lyrl2004Source, std::string> parse_lyrl2004(std::string_view text) {
  const std::size_t question = text.rfind('?');
  Lyrl2004Source source{.directory = std::string(text.substr(0, question))};
  if (source.directory.empty())
    return std::unexpected("no directory; " + std::string(kSourceForms));
  if (question == std::string_view::npos) return source;
  return take_settings(text.substr(question + 1), std::move(source));
}

std::optional<RawForm> raw_form_of(std::string_view path) {
  for (const std::string_view packed : {".gz", ".bz2", ".zst"}) {
    if (path.ends_with(packed)) path.remove_suffix(packed.size());
  }
  if (path.ends_with(".csv") || path.ends_with(".tsv")) return RawForm::kCsv;
  return std::nullopt;
}

using namespace std::string_view_literals;

constexpr std::string_view kWorkbook =
    "the file is a workbook; open it and save the sheet as \"CSV UTF-8\"";
constexpr std::string_view kUtf16 =
    "the text is UTF-16; convert it: iconv -f UTF-16 -t UTF-8 OLD >NEW";

constexpr std::array<std::pair<std::string_view, std::string_view>, 5> kForeign{{
    {"PK\x03\x04"sv, kWorkbook},        // Excel since 2007, LibreOffice
    {"\xd0\xcf\x11\xe0"sv, kWorkbook},  // Excel before
    {"\xff\xfe"sv, kUtf16},
    {"\xfe\xff"sv, kUtf16},
    {"PAR1"sv, "the file is Parquet; write the table as CSV"},
}};

}  // namespace

std::expected<DataSource, std::string> parse_data_source(std::string_view text,
                                                         std::optional<RawForm> raw) {
  const auto refuse = [&](const std::string& reason) {
    return std::unexpected(quote(text) + ": " + reason);
  };
  if (text.empty()) return refuse(std::string(kSourceForms));
  if (text.find('\0') != std::string_view::npos) return refuse("a path has no zero byte");
  if (text.starts_with(kLyrl2004)) {
    auto lyrl2004 = parse_lyrl2004(text.substr(kLyrl2004.size()));
    if (!lyrl2004) return refuse(lyrl2004.error());
    return DataSource{.where = std::move(*lyrl2004), .text = std::string(text)};
  }
  if (!text.starts_with(kSynthetic)) {
    return DataSource{.where = FileSource{std::string(text), raw ? raw : raw_form_of(text)},
                      .text = std::string(text)};
  }
  auto synthetic = parse_synthetic(text.substr(kSynthetic.size()));
  if (!synthetic) return refuse(synthetic.error());
  return DataSource{.where = *synthetic, .text = std::string(text)};
}

std::string foreign_form(std::string_view beginning) {
  for (const auto& [first_bytes, what] : kForeign) {
    if (beginning.starts_with(first_bytes)) return std::string(what);
  }
  return {};
}

std::string foreign_form_of(const std::string& path) {
  return foreign_form(mappable_beginning(path, 4));
}

std::string explained(const DataError& error, const DataSource& source) {
  const bool is_first_label = error.line == 1 && error.column == 1;
  if (source.is_raw() || !is_first_label) return error.message();
  if (auto form = foreign_form_of(error.file); !form.empty()) return error.file + ": " + form;
  return error.message() + "; for a table add --from csv, for lines of text --from text";
}

}  // namespace hogwild::sgd
