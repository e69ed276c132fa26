#include "sgd/input/table/readers/text_table.hpp"

#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "sgd/input/table/readers/json_sample.hpp"
#include "sgd/input/table/readers/record_boundary.hpp"
#include "sgd/rows/io/input_sizes.hpp"

namespace hogwild::sgd {
namespace {

/// The reader of CSV, JSON Lines and text. A segment is a whole file, or a range of bytes of one.
class TextTable final : public TableReader {
 public:
  TextTable(const TableInput& input, const TableHints& hints, bool is_divided,
            unsigned sample_threads)
      : input_(input), hints_(hints), is_divided_(is_divided), sample_threads_(sample_threads) {}

  Result<std::vector<std::uint64_t>> open(SourceFindings& /*findings*/) override {
    std::vector<std::string> paths;
    for (const TableInput::File& file : input_.files) paths.push_back(file.path);

    std::vector<std::uint64_t> sizes;
    std::size_t files = 0;
    for (TextSegment& text : list_text_segments(paths, is_divided_)) {
      if (text.first == 0) ++files;
      sizes.push_back(text.bytes);
      segments_.push_back({std::move(text), files - 1});
    }
    return sizes;
  }

  Result<TableSample> sample(const RecipeOptions& options) override {
    Result<TableSample> sample = sample_table(input_, hints_, {.threads = sample_threads_});
    if (!sample || !sample->chunks.front().file->is_json) return sample;

    const Result<void> completed = complete_json_sample(input_, hints_, options, *sample);
    if (!completed) return std::unexpected(completed.error());
    return sample;
  }

  Result<void> read(std::size_t index, const Request& request, const Consumer& consume) override {
    Segment& segment = segments_[index];
    const Recipe& recipe = request.recipe;

    // A whole file detects its own syntax, and needs the first file only in case it has no header.
    // A range of a file needs the syntax from the file's start, and must be aligned to records.
    const auto known_syntax = segment.text.is_whole ? find_first_header(segment.file, recipe)
                                                    : inspect(segment.file, recipe);
    if (!known_syntax) return std::unexpected(known_syntax.error());
    const auto text =
        segment.text.is_whole ? segment.text : align_to_records(segment.text, **known_syntax);
    if (!text) return std::unexpected(text.error());

    ProgressMeter* const progress = request.options.progress;
    TableFileReader reader =
        text->is_whole
            ? open_file(segment.file, recipe, known_syntax->get(), progress)
            : TableFileReader(*known_syntax, *text, get_input_sizes().chunk_bytes, progress);
    if (!reader.status()) return reader.status();

    // Let `consume` pull the chunks. Then keep the notes on the syntax, for list_guesses() to
    // report.
    const Result<void> done = reader.finish(consume([&] { return reader.next(); }, *text));
    const std::lock_guard lock(mutex_);
    segment.notes = reader.file()->notes;
    segment.has_columns = !reader.file()->names.empty();
    return done;
  }

  // A note that several files share appears once.
  std::vector<std::string> list_guesses() const override {
    std::set<std::string> seen;
    std::vector<std::string> lines;
    for (const Segment& segment : segments_) {
      const std::string& name = input_.files[segment.file].name;
      for (const std::string& note : segment.notes) {
        if (seen.insert(note).second) lines.push_back(name + ": " + note);
      }
    }
    return lines;
  }

  bool has_columns() const override {
    return std::ranges::any_of(segments_, &Segment::has_columns);
  }

 private:
  using SharedFile = std::shared_ptr<const TableFile>;

  struct Segment {
    TextSegment text;
    std::size_t file;  ///< An index of input_.files.
    // From the last read().
    std::vector<std::string> notes{};
    bool has_columns = false;
  };

  [[nodiscard]] TableFileReader open_file(std::size_t file, const Recipe& recipe,
                                          const TableFile* first, ProgressMeter* progress) const {
    return {input_.files[file],
            {hints_.format, hints_.csv, &recipe, hints_.label_column},
            first,
            input_.files.size() > 1,
            progress};
  }

  /// Returns the first file before `file` that has columns, or null. If `file` has no header, it
  /// takes its column names from there.
  Result<SharedFile> find_first_header(std::size_t file, const Recipe& recipe) {
    for (std::size_t earlier = 0; earlier < file; ++earlier) {
      const auto stamp = stamp_file(input_.files[earlier].path);
      if (!stamp) return std::unexpected(stamp.error());
      if (!stamp->is_regular || stamp->bytes == 0) continue;
      if (auto found = inspect(earlier, recipe); !found || !(*found)->names.empty()) return found;
    }
    return nullptr;
  }

  /// Returns the syntax and the column names of `file`, and caches them for its other segments.
  Result<SharedFile> inspect(std::size_t file, const Recipe& recipe) {
    {
      const std::lock_guard lock(mutex_);
      if (inspected_.contains(file)) return inspected_.at(file);
    }

    const auto first = find_first_header(file, recipe);
    if (!first) return first;
    const TableFileReader head = open_file(file, recipe, first->get(), /*progress=*/nullptr);
    if (!head.status()) return std::unexpected(head.status().error());

    const std::lock_guard lock(mutex_);
    inspected_[file] = head.file();
    return head.file();
  }

  const TableInput& input_;
  const TableHints hints_;
  const bool is_divided_;
  const unsigned sample_threads_;

  std::mutex mutex_;  ///< Guards the changes that read() makes to the members below.
  std::vector<Segment> segments_;
  std::map<std::size_t, SharedFile> inspected_;
};

}  // namespace

std::unique_ptr<TableReader> make_text_reader(const TableInput& input, const TableHints& hints,
                                              bool is_divided, unsigned sample_threads) {
  return std::make_unique<TextTable>(input, hints, is_divided, sample_threads);
}

}  // namespace hogwild::sgd
