#include "sgd/data/parquet/parquet_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cassert>
#include <cerrno>
#include <cstring>
#include <system_error>

#include "sgd/base/decimal.hpp"

namespace hogwild::sgd {

extern const char kParquetProgram[];

namespace {

std::uint64_t take_number_field(std::string_view& frame) {
  return parse_number<std::uint64_t>(take_until(frame, '\0')).value();
}

}  // namespace

Result<ParquetTable::Reader> ParquetTable::start_reader(const std::string& files) const {
  Reader reader{std::make_shared<PythonProcess>(input_.name)};
  if (const int error = reader.process->start(kParquetProgram); error != 0) {
    auto failure = file_error(
        input_.name, fmt::format("Parquet needs python3, which cannot be started: {}; install "
                                 "Python, and then: python3 -m pip install 'pyarrow>=18'",
                                 std::generic_category().message(error)));
    if (error != ENOENT && error != EACCES && error != ENOEXEC)
      failure.error().cause = DataError::Cause::kUnreadable;
    return failure;
  }
  PythonProcess::Response response = reader.process->request("open" + ('\0' + files));
  const auto header = response.next();
  const auto names = response.next();
  const auto layout = response.next();
  while (const auto warning = response.next()) reader.warnings.emplace_back(warning->view());
  if (!response.status()) return std::unexpected(response.status().error());

  reader.header = header.value().view();
  reader.files = names.value().view();
  std::string_view fields = layout.value().view();
  reader.version = {take_number_field(fields), take_number_field(fields)};
  while (!fields.empty()) reader.segment_bytes.push_back(take_number_field(fields));
  return reader;
}

PythonProcess::Response ParquetTable::send(std::string_view request) const {
  const std::lock_guard lock(mutex_);
  if (reader_.process->has_ended()) {
    auto next = start_reader(reader_.files);
    if (next && (next->version.hash != reader_.version.hash || next->header != reader_.header ||
                 next->segment_bytes != reader_.segment_bytes))
      next = changed_file_error(input_.name);
    if (!next) return PythonProcess::Response(next.error());
    reader_ = std::move(*next);
  }
  return reader_.process->request(request);
}

Result<std::vector<std::uint64_t>> ParquetTable::open(SourceFindings& findings) {
  std::string files;
  for (const TableInput::File& file : input_.files) files += '\0' + file.path;
  auto reader = start_reader(files.substr(1));
  if (!reader) return std::unexpected(reader.error());
  reader_ = std::move(*reader);

  TextBuffer header;  // The parser needs its padding.
  header.append(reader_.header);
  auto columns = inspect_table({}, header.view(), /*is_whole=*/true,
                               {.csv = {.delimiter = ',', .quoting = Quoting::kStandard}});
  if (!columns) return file_error(input_.name, columns.error().reason);
  columns_ = std::move(*columns);
  columns_.is_one_of_several = true;
  std::ranges::copy(reader_.warnings, std::back_inserter(findings.warnings));
  findings.version = reader_.version;
  return reader_.segment_bytes;
}

Result<InputVersion> ParquetTable::fetch_version() const {
  PythonProcess::Response response = send("version");
  const auto version = response.next();
  if (!response.status()) return std::unexpected(response.status().error());
  std::string_view fields = version.value().view();
  return InputVersion{take_number_field(fields), take_number_field(fields)};
}

Result<TableSample> ParquetTable::sample(std::vector<DeclaredColumn>& declared) const {
  std::string request = "sample";
  for (const std::string& name : columns_.names) {
    const auto found = std::ranges::find(declared, name, &DeclaredColumn::name);
    request += '\0' + (found == declared.end() ? "" : enum_name(kColumnKindNames, found->kind));
  }
  PythonProcess::Response response = send(request);
  const auto kinds = response.next();
  TableSample sample;
  while (auto chunk = next_chunk(response)) sample.chunks.push_back(std::move(*chunk));
  if (!response.status()) return std::unexpected(response.status().error());

  std::string_view fields = kinds.value().view();
  sample.is_complete = take_number_field(fields) != 0;
  for (const std::string& name : columns_.names) {
    const auto kind = std::ranges::find(kColumnKindNames, take_until(fields, '\0'));
    if (kind != kColumnKindNames.end() && !name.empty())
      declared.push_back({name, static_cast<ColumnKind>(kind - kColumnKindNames.begin())});
  }
  return sample;
}

PythonProcess::Response ParquetTable::read(std::size_t segment, const Recipe& recipe,
                                           bool needs_all_text, unsigned threads) const {
  std::vector<std::string> kinds(columns_.names.size(), needs_all_text ? "" : "ignored");
  const auto select = [&](const std::string& name, std::string kind) {
    if (const std::size_t field = columns_.find_field(name); field != kNoField)
      kinds[field] = std::move(kind);
  };
  select(recipe.label_column, "");
  for (const RecipeColumn& column : recipe.columns) {
    if (column.kind == ColumnKind::kNumeric && !column.type.is_duration && !needs_all_text) {
      select(column.name, "double");
    } else if (column.kind != ColumnKind::kIgnored) {
      select(column.name, enum_name(kColumnKindNames, column.kind));
    } else if (column.is_empty) {
      select(column.name, "");
    }
  }
  std::string request = fmt::format("read{0}{1}{0}{2}", '\0', segment, threads);
  for (const std::string& kind : kinds) request += '\0' + kind;
  return send(request);
}

std::optional<TableChunk> ParquetTable::next_chunk(PythonProcess::Response& rows) const {
  const auto place = rows.next();
  const auto doubles = rows.next();
  auto text = rows.next();
  if (!text) return std::nullopt;
  std::string_view fields = place.value().view();
  const auto file = std::make_shared<TableFile>(columns_);
  file->name = take_until(fields, '\0');
  add_partition_columns(*file);
  TableChunk chunk{.file = file,
                   .text = std::move(*text),
                   .first_line = take_number_field(fields),
                   .line_count = take_number_field(fields)};
  chunk.numbers.resize(file->names.size());
  const std::size_t size = chunk.line_count * sizeof(double);
  for (std::string_view bytes = doubles.value().view(); !fields.empty();
       bytes.remove_prefix(size)) {
    assert(bytes.size() >= size);
    std::vector<double>& numbers = chunk.numbers.at(take_number_field(fields));
    numbers.resize(chunk.line_count);
    std::memcpy(numbers.data(), bytes.data(), size);
  }
  return chunk;
}

}  // namespace hogwild::sgd
