// Finds and reads an input on storage that may fail, or whose files may change during the read.
//
// locate_input() parses a DATA argument, such as the value of --train, and records a stamp of each
// file: its size and its modification time. GuardedSource compares the stamps later to detect a
// change. Both retry a storage fault, but fail immediately on a user's mistake; see read_retry.hpp.
// For example, locating /mnt/rows.svm can go wrong in three ways:
//
//   the file is missing, and was never seen   The name is probably wrong, so the call fails.
//   the file is missing, but `was_present`    The mount has probably gone, so the call retries.
//   the storage reports an I/O error          The call retries.
//
// A fault can also be hidden. Parsing may look at the files to detect their format, and such a
// probe takes a fault for the answer "no". The thread records the fault, however, and
// run_noticing_faults() turns that record into an error.

#include "daemon/load/input.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

#include "daemon/os/permissions/output_access.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/mix64.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/table/readers/table_reader.hpp"
#include "sgd/input/table/stats/row_evidence.hpp"
#include "sgd/job/run_spec.hpp"
#include "sgd/rows/io/file_type.hpp"
#include "sgd/rows/io/storage_call.hpp"

namespace hogwild::daemon {
namespace {

using ErrorCause = sgd::DataError::Cause;

/// Returns `result`, but reports a missing file as a storage fault, which is retried, if the file
/// `was_present` earlier.
sgd::Result<void> blame_storage(sgd::Result<void> result, bool was_present) {
  if (!result && was_present && result.error().cause == ErrorCause::kInaccessible) {
    result.error().cause = ErrorCause::kUnreadable;
  }
  return result;
}

/// Runs `step`, and fails if a storage fault occurred, even if `step` did not report the fault.
sgd::Result<void> run_noticing_faults(const std::function<sgd::Result<void>()>& step) {
  sgd::take_storage_fault();  // Forgets any earlier fault.
  const sgd::Result<void> result = step();
  if (const auto fault = sgd::take_storage_fault()) return std::unexpected(*fault);
  return result;
}

/// Lists the local files of `input` with their sizes and times, so that later changes can be
/// noticed.
sgd::Result<void> stamp_files(LocatedInput& input) {
  using enum sgd::DataSource::Kind;
  const sgd::DataSource& source = input.source;
  input.files.clear();
  if (source.kind == kLyrl2004) record_input_file(source.path);
  if (source.kind == kSynthetic || source.kind == kLyrl2004 || sgd::is_bucket_url(source.path)) {
    return {};
  }

  std::vector<std::string> paths;
  for (const std::string& path : sgd::list_source_files(source.text)) {
    paths.push_back(path);
    if (source.kind == kSvmlight && sgd::has_weight_file(path)) {
      paths.push_back(path + std::string(sgd::kWeightSuffix));
    }
  }

  for (const std::string& path : paths) {
    auto stamp = sgd::stamp_file(path);
    if (!stamp) return std::unexpected(stamp.error());
    input.files.push_back(std::move(*stamp));

    const sgd::StorageCall call(path);
    record_input_file(path);
  }
  input.was_present = true;
  return {};
}

/// Fails if a local file of `input` is missing, or has changed since it was located.
sgd::Result<void> compare_stamps(const LocatedInput& input, bool ignores_time = false) {
  for (const sgd::FileStamp& file : input.files) {
    if (!file.is_regular) continue;
    const auto now = sgd::stamp_file(file.path);
    if (!now) return blame_storage(std::unexpected(now.error()), input.was_present);
    if (now->bytes != file.bytes || (!ignores_time && now->modified_ns != file.modified_ns)) {
      return sgd::changed_file_error(file.path);
    }
  }
  return {};
}

/// Returns a hash of evenly spaced blocks of `file`, including the first and the last. The samples
/// of all `file_count` files of an input have about kSampleBytes together.
///
/// For a compressed file, it hashes only the trailer, which usually has a checksum. The header may
/// have a name and a time, which differ between files of equal content.
sgd::Result<std::uint64_t> hash_sample(const sgd::FileStamp& file, std::size_t file_count) {
  constexpr std::uint64_t kSampleBytes = 4 << 20;
  constexpr std::uint64_t kBlockBytes = 16'384;
  constexpr std::uint64_t kTrailerBytes = 8;

  const bool is_compressed = sgd::is_compressed_file(file.path);
  std::vector<std::byte> block(std::min(file.bytes, is_compressed ? kTrailerBytes : kBlockBytes));
  const std::uint64_t steps =
      is_compressed ? 0 : std::min(file.bytes, kSampleBytes / file_count) / kBlockBytes;
  const std::uint64_t last_offset = file.bytes - block.size();

  const sgd::InputFile reader(file.path);
  std::uint64_t hash = 0;
  for (std::uint64_t i = 0; i <= steps; ++i) {
    const std::uint64_t offset = i == steps ? last_offset : last_offset * i / steps;
    if (const auto done = reader.read_at(offset, block); !done) {
      return std::unexpected(done.error());
    }
    hash = sgd::mix64(hash) + sgd::hash_chunk(block);
  }
  return hash;
}

/// Adds the rules of open_input() to the Source of any format.
class GuardedSource final : public sgd::Source {
 public:
  GuardedSource(LocatedInput input, ReadHandlers handlers)
      : input_(std::move(input)),
        handlers_(std::move(handlers)),
        is_repeatable_(input_.is_repeatable()) {}

  /// Opens the wrapped source, with retries, and takes over its list of segments.
  sgd::Result<void> open(const sgd::SourceOptions& options) {
    const auto open_once = [&]() -> sgd::Result<void> {
      auto opened = sgd::open_source(input_.source, options);
      if (!opened) return std::unexpected(opened.error());
      source_ = std::move(*opened);
      if (auto same = compare_files(); !same) return same;
      return options.is_divided ? sample_files() : sgd::Result<void>();
    };
    const auto done = make_retry().run([&] { return diagnose(run_noticing_faults(open_once)); });
    if (!done) return done;

    input_.was_present = true;
    may_accept_touched_files_ = options.is_divided;
    if (sgd::is_bucket_url(input_.source.path)) bucket_version_ = findings().version;
    for (const std::uint64_t bytes : source_->segment_bytes()) add_segment(bytes);
    return {};
  }

  sgd::SourceFindings& findings() override { return source_->findings(); }

  sgd::Result<void> validate_header() override {
    const auto attempt = [this] { return source_->validate_header(); };
    return make_retry().run([&] { return diagnose(run_noticing_faults(attempt)); });
  }

  /// Reads `segment`, and starts over after a storage fault.
  /// `sink` still gets each batch only once.
  sgd::Result<void> read(std::size_t segment, const sgd::ReadOptions& options,
                         const sgd::BatchSink& sink) override {
    ReadRetry retry = make_retry(options.is_cancelled);
    std::uint32_t delivered = 0;  // The number of batches that the sink has taken.
    return retry.run([&] { return attempt_read(segment, options, sink, retry, delivered); });
  }

  sgd::Result<bool> confirm() override {
    return judge_unchanged_files([this] { return source_->confirm(); });
  }

  sgd::SharedEvidence collect_evidence(std::span<const std::uint32_t> segments) override {
    return source_->collect_evidence(segments);
  }

  sgd::Result<bool> review(std::span<const sgd::SharedEvidence> rounds) override {
    // A node that has joined late may review before it has read any row.
    const auto accept = [this] { return accept_touched_files(); };
    const auto unchanged = make_retry().run(
        [&] { return blame_storage(run_noticing_faults(accept), input_.was_present); });
    if (!unchanged) return std::unexpected(unchanged.error());
    return judge_unchanged_files([&] { return source_->review(rounds); });
  }

  sgd::DataError no_rows_error(const std::string& name) const override {
    const auto same = compare_files();
    return same ? source_->no_rows_error(name) : same.error();
  }

 private:
  /// Returns the result of `judge`, which may read the sample again, unless the files have changed.
  sgd::Result<bool> judge_unchanged_files(const std::function<sgd::Result<bool>()>& judge) {
    return make_retry().run([&]() -> sgd::Result<bool> {
      if (const auto same = compare_files(); !same) return std::unexpected(same.error());
      const sgd::Result<bool> is_confirmed = judge();
      if (is_confirmed) return is_confirmed;
      return std::unexpected(diagnose(std::unexpected(is_confirmed.error())).error());
    });
  }

  /// Returns the retry policy for one operation.
  /// A pipe cannot be read again, so it gets no retries.
  [[nodiscard]] ReadRetry make_retry(const sgd::CancelCheck& is_cancelled = {}) const {
    if (!is_repeatable_) return ReadRetry(handlers_, /*is_cancelled=*/[] { return true; });
    return ReadRetry(handlers_, is_cancelled);
  }

  /// Reads `segment` once from its start; read() repeats this after a storage fault. `delivered`
  /// counts the batches that `sink` has taken in all attempts so far.
  sgd::Result<void> attempt_read(std::size_t segment, const sgd::ReadOptions& options,
                                 const sgd::BatchSink& sink, ReadRetry& retry,
                                 std::uint32_t& delivered) {
    // If the caller verifies the rows by their fingerprint, the times of the files do not matter.
    if (!options.is_verified) {
      const auto unchanged = run_noticing_faults([this] { return accept_touched_files(); });
      if (!unchanged) return blame_storage(unchanged, input_.was_present);
    }

    // Equal files give equal batches, so skip the batches that earlier attempts have delivered.
    const std::uint32_t first_new = delivered;
    const auto deliver = [&](sgd::RowBatch batch, const sgd::OrderedTicket& ticket) {
      if (ticket.position() < first_new) return sgd::Result<void>();
      sgd::Result<void> taken = sink(std::move(batch), ticket);
      // Batches arrive on several threads. wait() lets them advance the count in their order.
      if (taken && ticket.wait()) {
        delivered = ticket.position() + 1;
        retry.note_progress();
      }
      return taken;
    };

    const auto done = run_noticing_faults([&] { return source_->read(segment, options, deliver); });
    if (options.is_cancelled && options.is_cancelled()) return done;
    return diagnose(done, options.is_verified);
  }

  /// Returns `result` with its true cause: a file that vanishes or changes can look invalid.
  [[nodiscard]] sgd::Result<void> diagnose(sgd::Result<void> result,
                                           bool is_verified = false) const {
    result = blame_storage(std::move(result), input_.was_present);
    if (result || result.error().cause == ErrorCause::kUnreadable) return result;
    const sgd::Result<void> same = compare_files(/*ignores_time=*/is_verified);
    return same ? result : same;
  }

  /// Fails if a file is missing, or has changed.
  [[nodiscard]] sgd::Result<void> compare_files(bool ignores_time = false) const {
    const std::lock_guard lock(mutex_);
    if (auto same = compare_stamps(input_, ignores_time); !same) return same;

    // An input in a bucket has one version for all of its objects.
    if (!bucket_version_) return {};
    const auto now = source_->fetch_version();
    if (!now) return blame_storage(std::unexpected(now.error()), input_.was_present);
    if (now->hash != bucket_version_->hash ||
        (!ignores_time && now->changed_unix_ms != bucket_version_->changed_unix_ms)) {
      return sgd::changed_file_error(input_.source.path);
    }
    return {};
  }

  /// Sets the version of a divided input from samples of its files, for the nodes to compare.
  /// Usually only one node reads a segment, so different files of equal sizes would otherwise go
  /// unnoticed.
  sgd::Result<void> sample_files() {
    sample_hashes_.clear();
    sgd::InputVersion version;
    for (const sgd::FileStamp& file : input_.files) {
      const auto hash = hash_sample(file, input_.files.size());
      if (!hash) return std::unexpected(hash.error());
      sample_hashes_.push_back(*hash);
      version.hash = sgd::mix64(version.hash) + *hash;
      version.changed_unix_ms = std::max(version.changed_unix_ms, file.changed_unix_ms);
    }
    if (!findings().version) findings().version = version;
    return {};
  }

  /// Records the new modification times of files that were touched or copied again between open()
  /// and the first read, while the node waited for its peers. Fails if their sizes or the hashes of
  /// their sampled blocks differ. No row has been read yet, so this check suffices, as it does for
  /// the copies that other nodes have.
  sgd::Result<void> accept_touched_files() {
    const std::lock_guard lock(mutex_);
    if (!may_accept_touched_files_) return {};

    for (std::size_t i = 0; i < input_.files.size(); ++i) {
      sgd::FileStamp& file = input_.files[i];
      const auto now = sgd::stamp_file(file.path);
      if (!now) return std::unexpected(now.error());
      if (!now->is_regular || now->modified_ns == file.modified_ns) continue;

      const auto hash = hash_sample(*now, input_.files.size());
      if (!hash) return std::unexpected(hash.error());
      if (now->bytes != file.bytes || *hash != sample_hashes_[i]) {
        return sgd::changed_file_error(file.path);
      }
      file = *now;
    }

    if (bucket_version_) {
      const auto now = source_->fetch_version();
      if (!now) return std::unexpected(now.error());
      if (now->hash != bucket_version_->hash) return sgd::changed_file_error(input_.source.path);
      bucket_version_ = *now;
    }

    may_accept_touched_files_ = false;
    return {};
  }

  LocatedInput input_;
  const ReadHandlers handlers_;
  const bool is_repeatable_;
  std::unique_ptr<sgd::Source> source_;
  std::vector<std::uint64_t> sample_hashes_;  ///< For each file of a divided input.

  mutable std::mutex mutex_;  ///< Guards `input_.files` and the members below, after open().
  std::optional<sgd::InputVersion> bucket_version_;
  bool may_accept_touched_files_ = false;
};

}  // namespace

bool LocatedInput::is_repeatable() const {
  return std::ranges::all_of(
      files, [](const sgd::FileStamp& file) { return file.is_regular && file.path != "-"; });
}

bool LocatedInput::can_divide() const {
  if (files.empty()) return sgd::is_bucket_url(source.path);
  // Cutting large files adds at most as many segments again.
  return files.size() <= sgd::kMaxSegments / 2 && is_repeatable();
}

bool is_input_present(const std::string& text) {
  const auto is_present = [](const std::string& file) {
    return sgd::stamp_file(file) &&
           (!sgd::has_weight_file(file) || sgd::stamp_file(file + std::string(sgd::kWeightSuffix)));
  };
  return !text.empty() && std::ranges::all_of(sgd::list_source_files(text), is_present);
}

bool may_be_lines_of_text(const std::string& text) {
  const auto source = sgd::parse_data_source(text);
  if (!source || source->kind != sgd::DataSource::Kind::kTableOrText) {
    return sgd::has_unknown_format(text);
  }

  if (source->format == sgd::InputFormat::kText) return true;

  // A label, a tab and a text are also a table, so such files are often named like one.
  const std::filesystem::path name = sgd::to_lower(sgd::list_files(source->path).front());
  return name.extension() == ".tsv" || name.stem().extension() == ".tsv";
}

DataResult<LocatedInput> locate_input(const std::string& text,
                                      std::optional<sgd::InputFormat> format, sgd::DataSplit split,
                                      bool was_present, const ReadHandlers& handlers) {
  // A malformed `text` is no storage fault, and bypasses the retries through `usage_error`.
  LocatedInput input{.source = {}, .was_present = was_present};
  std::optional<std::string> usage_error;
  const auto locate = [&]() -> sgd::Result<void> {
    auto source = sgd::parse_data_source(text, format, split);
    if (!source) {
      usage_error = source.error();
      return {};
    }
    input.source = std::move(*source);
    return blame_storage(stamp_files(input), was_present);
  };

  bool is_retry = false;
  const auto done = ReadRetry(handlers).run([&] {
    sgd::Result<void> found = run_noticing_faults(locate);
    // The storage may have recovered in the middle of this attempt, after parsing had to guess the
    // format without seeing the files. So repeat a retry that has succeeded.
    if (is_retry && found) found = run_noticing_faults(locate);
    is_retry = true;
    return found;
  });

  if (usage_error) return data_failure(kUsage, *usage_error);
  if (!done) return bad_data(done.error());
  return input;
}

sgd::Result<std::unique_ptr<sgd::Source>> open_input(LocatedInput input,
                                                     const sgd::SourceOptions& options,
                                                     ReadHandlers handlers) {
  auto source = std::make_unique<GuardedSource>(std::move(input), std::move(handlers));
  if (const auto opened = source->open(options); !opened) return std::unexpected(opened.error());
  return source;
}

sgd::Result<sgd::TableSample> sample_input(const LocatedInput& input,
                                           const sgd::SourceOptions& options,
                                           const ReadHandlers& handlers) {
  if (!input.source.format) return sgd::changed_file_error(input.source.path);

  sgd::Result<sgd::TableSample> sample;
  const auto attempt = [&]() -> sgd::Result<void> {
    sample = sgd::read_table_sample(input.source.path, *input.source.format, options);
    if (auto same = compare_stamps(input); !same) return same;
    if (!sample) return std::unexpected(sample.error());
    return {};
  };
  const auto done = ReadRetry(handlers).run(
      [&] { return blame_storage(run_noticing_faults(attempt), input.was_present); });
  if (!done) return std::unexpected(done.error());
  return sample;
}

}  // namespace hogwild::daemon
