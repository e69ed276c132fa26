#include "sgd/input/table/parquet/parquet_table.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <system_error>

#include "sgd/base/decimal.hpp"
#include "sgd/input/table/parquet/python_process.hpp"
#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/input/table/values/arrow_batch.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {

extern const char kParquetProgram[];

namespace {

/// Consumes the next field of `frame`, which is a decimal number. Zero bytes separate the fields.
std::uint64_t take_number_field(std::string_view& frame) {
  return parse_number<std::uint64_t>(take_until(frame, '\0')).value();
}

/// Consumes the two fields of `frame` that give the version of the files.
InputVersion take_version_fields(std::string_view& frame) {
  InputVersion version;
  version.hash = take_number_field(frame);
  version.changed_unix_ms = take_number_field(frame);
  return version;
}

/// Returns the error for the input `name` if starting Python has failed with the errno value
/// `error`.
std::unexpected<DataError> python_start_error(const std::string& name, int error) {
  auto failure =
      file_error(name, fmt::format("Parquet needs python3, which cannot be started: {}; install "
                                   "Python, and then run: python3 -m pip install 'pyarrow>=18'",
                                   std::generic_category().message(error)));

  // Other errors, such as running out of memory, may be transient.
  const bool is_python_unusable = error == ENOENT || error == EACCES || error == ENOEXEC;
  if (!is_python_unusable) failure.error().cause = DataError::Cause::kUnreadable;
  return failure;
}

/// Reads Parquet files through requests to a Python child process; see python/hogwild/_parquet.py.
class ParquetTable final : public TableReader {
 public:
  ParquetTable(const TableInput& input, bool keeps_index)
      : input_(input), keeps_index_(keeps_index) {}

  Result<std::vector<std::uint64_t>> open(SourceFindings& findings) override;
  Result<TableSample> sample(const RecipeOptions& options) override;
  Result<void> read(std::size_t segment, const Request& request, const Consumer& consume) override;
  Result<InputVersion> fetch_version() const override;

 private:
  /// A running child, and its response to "open".
  struct Reader {
    std::shared_ptr<PythonProcess> process{};
    std::string header{};  ///< An ArrowBatch without rows.
    std::string files{};   ///< The names, between zero bytes.
    InputVersion version{};
    std::vector<std::uint64_t> segment_bytes{};
    std::vector<std::string> warnings{};
  };

  [[nodiscard]] Result<Reader> start_reader(const std::string& files) const;
  [[nodiscard]] PythonProcess::Response send(std::string_view request) const;
  /// Returns the field of a request that says for each column whether it `is_needed`.
  [[nodiscard]] std::string select_columns(const auto& is_needed) const {
    std::string flags(1, '\0');
    for (const std::string& name : columns_.names) flags += is_needed(name) ? '1' : '0';
    return flags;
  }
  /// Returns the next chunk of `rows`, or nullopt at their end or after an error. `file` holds
  /// the file of the previous chunk, or null, so that the chunks of a file share its description.
  [[nodiscard]] std::optional<TableChunk> next_chunk(PythonProcess::Response& rows,
                                                     std::shared_ptr<TableFile>& file) const;

  const TableInput& input_;
  const bool keeps_index_;    ///< True if a stored model needs the unnamed index of Dask.
  mutable std::mutex mutex_;  ///< Guards `reader_`.
  mutable Reader reader_;
  std::vector<std::uint64_t> segment_bytes_;
  TableFile columns_;  ///< The columns of all files together, without partition columns.
};

/// Starts the Python process that decodes Parquet, and lets it open `files`, a list of paths that
/// zero bytes separate. Returns the process together with its description of the files.
Result<ParquetTable::Reader> ParquetTable::start_reader(const std::string& files) const {
  Reader reader{std::make_shared<PythonProcess>(input_.name)};
  if (const int error = reader.process->start(kParquetProgram); error != 0) {
    return python_start_error(input_.name, error);
  }

  const InputSizes& sizes = get_input_sizes();
  const std::string size_field =
      fmt::format("{} {} {} {}", sizes.chunk_bytes, sizes.max_complete_bytes, sizes.sample_places,
                  sizes.bytes_per_place);

  // The response has three fixed frames, and then one frame for each warning.
  PythonProcess::Response response = reader.process->request(
      fmt::format("open{0}{1:d}{0}{2}{0}{3}", '\0', keeps_index_, size_field, files));
  const auto header = response.next();
  const auto names = response.next();
  const auto layout = response.next();
  while (const auto warning = response.next()) reader.warnings.emplace_back(warning->view());
  if (!response.status()) return std::unexpected(response.status().error());

  reader.header = header.value().view();
  reader.files = names.value().view();

  // The layout has a fingerprint of the files (`version`), by which later changes are detected, and
  // the size of each segment, a part of the input that can be read on its own.
  std::string_view fields = layout.value().view();
  reader.version = take_version_fields(fields);
  while (!fields.empty()) reader.segment_bytes.push_back(take_number_field(fields));
  return reader;
}

/// Sends `request` to the child. If the child has died, starts a new child first, which must find
/// the files unchanged.
PythonProcess::Response ParquetTable::send(std::string_view request) const {
  const std::lock_guard lock(mutex_);
  if (reader_.process->has_ended()) {
    auto restarted = start_reader(reader_.files);
    if (!restarted) return PythonProcess::Response(restarted.error());

    const bool has_same_files = restarted->version.hash == reader_.version.hash &&
                                restarted->header == reader_.header &&
                                restarted->segment_bytes == reader_.segment_bytes;
    if (!has_same_files) return PythonProcess::Response(changed_file_error(input_.name).error());
    reader_ = std::move(*restarted);
  }
  return reader_.process->request(request);
}

/// Starts the Python process that decodes the Parquet files, and gets the column names from it.
/// Adds its warnings and its fingerprint of the files (`version`) to `findings`. Returns the size
/// in bytes of each segment, a part of the input that read() can deliver on its own.
Result<std::vector<std::uint64_t>> ParquetTable::open(SourceFindings& findings) {
  // Join the paths with zero bytes. substr(1) drops the separator before the first path.
  std::string files;
  for (const TableInput::File& file : input_.files) files += '\0' + file.path;
  auto reader = start_reader(files.substr(1));
  if (!reader) return std::unexpected(reader.error());
  reader_ = std::move(*reader);

  // The header is a batch without rows. It gives columns_, the description that next_chunk() copies
  // for each file and completes with the name of that file.
  const auto header = ArrowBatch::parse(reader_.header);
  if (!header) return file_error(input_.name, header.error());
  columns_ = describe_binary_table(/*name=*/{}, *header, /*hints=*/{});
  if (columns_.names.empty()) {
    return std::unexpected(
        empty_table_error(input_.name, InputFormat::kTable, /*has_header=*/false));
  }
  columns_.is_one_of_several = true;  // Makes messages about a row always name its file.

  std::ranges::copy(reader_.warnings, std::back_inserter(findings.warnings));
  findings.version = reader_.version;
  segment_bytes_ = reader_.segment_bytes;  // read() reports its progress from this copy.
  return segment_bytes_;
}

Result<InputVersion> ParquetTable::fetch_version() const {
  PythonProcess::Response response = send("version");
  const auto version = response.next();
  if (!response.status()) return std::unexpected(response.status().error());
  std::string_view fields = version.value().view();
  return take_version_fields(fields);
}

Result<TableSample> ParquetTable::sample(const RecipeOptions& given) {
  const RecipeOptions options = respell_columns(given, columns_.names);
  const auto is_needed = [&](const std::string& name) {
    if (columns_.nested_names.contains(name) && !options.names_column(name)) return false;
    const DeclaredColumn* const declared = options.find_declaration(name);
    return declared == nullptr || declared->kind != ColumnKind::kIgnored;
  };
  PythonProcess::Response response = send("sample" + select_columns(is_needed));

  // The first frame says whether the sample is complete, and how many rows the table has. The
  // chunks follow.
  const auto extent = response.next();
  TableSample sample;
  std::shared_ptr<TableFile> file;
  while (auto chunk = next_chunk(response, file)) sample.chunks.push_back(std::move(*chunk));
  if (!response.status()) return std::unexpected(response.status().error());

  std::string_view fields = extent.value().view();
  sample.is_complete = take_number_field(fields) == 1;
  const std::uint64_t all_rows = take_number_field(fields);
  std::uint64_t rows = 0;
  for (const TableChunk& chunk : sample.chunks) rows += chunk.line_count;
  if (rows > 0 && rows < all_rows) {
    sample.share = static_cast<double>(rows) / static_cast<double>(all_rows);
  }
  return sample;
}

Result<void> ParquetTable::read(std::size_t segment, const Request& request,
                                const Consumer& consume) {
  NameIndex wanted;
  if (request.columns != nullptr) {
    for (const std::string& name : *request.columns) wanted.emplace(name, 0);
  }
  const auto is_needed = [&](const std::string& name) {
    return request.columns == nullptr || !wanted.respell(name).empty();
  };
  PythonProcess::Response rows =
      send(fmt::format("read{}{}{}", '\0', segment, select_columns(is_needed)));

  // The position within a segment is unknown. Its bytes count before its rows arrive, so that
  // read_all_rows() does not overestimate the size of all rows.
  advance_stage(request.options.progress, segment_bytes_[segment]);
  std::shared_ptr<TableFile> file;
  const Result<void> done = consume([&] { return next_chunk(rows, file); }, /*origin=*/{});
  return done ? rows.status() : done;
}

std::optional<TableChunk> ParquetTable::next_chunk(PythonProcess::Response& rows,
                                                   std::shared_ptr<TableFile>& file) const {
  // A chunk has two frames: its place (file name, first row and row count), and an ArrowBatch.
  const auto place = rows.next();
  auto batch = rows.next();
  if (!batch) return std::nullopt;

  std::string_view fields = place.value().view();
  const std::string_view name = take_until(fields, '\0');
  if (!file || file->name != name) {
    file = std::make_shared<TableFile>(columns_);
    file->name = name;
    add_partition_columns(*file);
  }

  const std::uint64_t first_row = take_number_field(fields);
  const std::uint64_t row_count = take_number_field(fields);
  return TableChunk{
      .file = file, .text = std::move(*batch), .first_line = first_row, .line_count = row_count};
}

}  // namespace

std::unique_ptr<TableReader> make_parquet_reader(const TableInput& input, const Recipe* recipe) {
  const auto is_index = [](const Column& column) { return column.name == "__null_dask_index__"; };
  const bool keeps_index = recipe != nullptr && std::ranges::any_of(recipe->columns, is_index);
  return std::make_unique<ParquetTable>(input, keeps_index);
}

}  // namespace hogwild::sgd
