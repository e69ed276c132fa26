#include "sgd/data/features/table_loader.hpp"

#include <fmt/format.h>

#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/data/dataset/dataset_builder.hpp"
#include "sgd/data/features/recipe_fitter.hpp"

namespace hogwild::sgd {
namespace {

/// A new kind of a column changes its scale, and new classes change the set of rows. No table needs
/// more passes than this, unless it changes while it is read.
constexpr int kMaxPasses = 6;

/// The result of one pass over all records of a table.
struct TablePass {
  FedTable fed{};
  TableStats stats{};
  std::vector<std::string> notes{};
};

/// Converts all chunks of `input` in parallel, and passes their rows to `sink`.
Result<TablePass> convert_table(const TableInput& input, const Recipe& recipe,
                                const CsvOptions& csv, const ConversionOptions& conversion,
                                const TableFeedOptions& options, RowSink& sink) {
  const RowConverter converter(recipe, conversion);
  TableStream stream(input, {recipe.format, csv, &recipe}, options.progress);
  TablePass pass;
  FeatureNames* const names = options.finds_names ? &pass.fed.names.emplace(recipe) : nullptr;
  const auto feed = [&](const TableChunk& chunk, OrderedTicket& ticket) -> Result<void> {
    auto converted = converter.convert(chunk, names);
    if (!converted) return std::unexpected(converted.error());
    if (!ticket.wait()) return {};
    const std::uint64_t first_row = pass.stats.rows;
    pass.stats.merge(std::move(converted->stats));
    if (names != nullptr) names->add(converted->names);
    ticket.release();
    if (options.progress != nullptr) options.progress->rows += converted->rows.row_count();
    sink.take(std::move(converted->rows), first_row);
    return {};
  };
  Result<void> fed = parallel_for_ordered(
      options.threads, [&] { return stream.next(); }, feed);
  // Corrupt compressed data yields garbage before a checksum fails, so look for that cause.
  constexpr int kMaxChunksAfterError = 256;
  const bool may_be_corrupt = !fed && is_compressed_file(fed.error().file);
  for (int i = 0; may_be_corrupt && i < kMaxChunksAfterError && stream.next();) ++i;
  if (!stream.status() &&
      (fed || (may_be_corrupt && stream.status().error().file == fed.error().file))) {
    fed = stream.status();
  }
  if (!fed) return std::unexpected(fed.error());
  if (pass.stats.rows == 0 && pass.stats.unlabeled.count == 0)
    return std::unexpected(stream.no_rows_error());
  if (pass.stats.rows == 0) {
    return file_error(input.name,
                      recipe.format == InputFormat::kText
                          ? "no row has a label; expected lines of LABEL<TAB>TEXT"
                          : fmt::format(R"(no row has a label; expected values in the column "{}")",
                                        recipe.label_column));
  }
  pass.fed.files = stream.files();
  pass.notes = stream.notes();
  return pass;
}

/// Fits context.recipe on `input`, and returns the first pass whose rows agree with it.
Result<TablePass> fit_and_convert(TableInput& input, RecipeContext& context,
                                  const TableFeedOptions& options, const SinkFactory& make_sink) {
  if (auto copied = input.make_seekable(options.create_file); !copied)
    return std::unexpected(copied.error());
  const CsvOptions& csv = context.options.csv;
  RecipeFitter fitter(context.options, input.name);
  if (const auto sample = sample_table(input, {context.options.format, csv}); !sample) {
    return std::unexpected(sample.error());
  } else if (auto fitted = fitter.fit(*sample, options.threads); !fitted) {
    return std::unexpected(fitted.error());
  }
  const LabelKind given_kind = context.options.label_kind;
  for (int passes = 1; passes <= kMaxPasses; ++passes) {
    context.options.label_kind = fitter.recipe().classes.empty() ? given_kind : LabelKind::kClasses;
    auto pass = convert_table(input, fitter.recipe(), csv, fitter.conversion_options(), options,
                              make_sink());
    if (!pass) return pass;
    const Result<bool> is_confirmed = fitter.confirm(pass->stats);
    if (!is_confirmed) return std::unexpected(is_confirmed.error());
    if (!*is_confirmed) {
      if (options.progress != nullptr) options.progress->rows -= pass->stats.rows;
      // Reading the sample again saves its memory during the pass.
      const auto sample = sample_table(input, {context.options.format, csv});
      if (!sample) return std::unexpected(sample.error());
      if (auto listed = fitter.relist_values(*sample, options.threads); !listed)
        return std::unexpected(listed.error());
      continue;
    }
    context.recipe = fitter.recipe();
    std::ranges::move(fitter.summary(), std::back_inserter(context.notes));
    context.first_warning = context.notes.size();
    std::ranges::move(fitter.warnings(), std::back_inserter(context.notes));
    return pass;
  }
  return file_error(input.name,
                    "the rows differ each time they are read; the files must not change");
}

/// Returns the error for a class that a test set has, but a model of two classes has not. It nearly
/// always means that the files spell a label differently.
Result<void> reject_third_class(const Recipe& recipe, const TableStats& stats) {
  if (recipe.classes.size() != 2 || stats.labels.empty()) return {};
  const Occurrences& first = stats.labels.begin()->second;
  return first.error(
      fmt::format("found the label {}; expected {} or {}, the classes of the training data",
                  quote_value(first.value), recipe.classes[0], recipe.classes[1]));
}

void add_pass_notes(const TablePass& pass, const std::string& name, RecipeContext& context) {
  std::vector<std::string>& notes = context.notes;
  const Recipe& recipe = *context.recipe;
  const bool is_test = context.use == TableUse::kTest;
  notes.insert(notes.end(), pass.notes.begin(), pass.notes.end());
  for (const std::string& note : describe_invalid_values(recipe, pass.stats)) {
    notes.push_back(is_test ? name + ": " + note : note);
  }
  if (is_test) {
    for (const std::string& note : describe_novel_values(recipe, pass.stats))
      notes.push_back(name + ": " + note);
  }
  for (std::size_t i = 0; !is_test && i < pass.stats.numbers.size(); ++i) {
    const RecipeColumn& column = recipe.columns[i];
    const NumberStats& numbers = pass.stats.numbers[i];
    if (!column.is_number() || column.deviation > 0.0 || numbers.count == 0) continue;
    if (numbers.range == NumberRange{column.mean, column.mean}) continue;
    notes.push_back(fmt::format(
        R"(column "{}" is not used, because it was constant when the model was first trained; train a new model on all files to use it)",
        column.name));
  }
  const Occurrences& unlabeled = pass.stats.unlabeled;
  const bool has_no_labels = !context.options.needs_labels && unlabeled.count == pass.stats.rows;
  if (unlabeled.count == 0 || has_no_labels) return;
  notes.push_back(fmt::format("{}: rows without a label{}: {}, the first is in {}", name,
                              context.options.needs_labels ? " are left out" : "", unlabeled.count,
                              unlabeled.format_place()));
}

}  // namespace

Result<FedTable> feed_table(const std::string& path, InputFormat format, RecipeContext& context,
                            const TableFeedOptions& options, const SinkFactory& make_sink) {
  if (const auto trained = context.expected_input()) {
    if (auto valid = validate_input(*trained, {format}); !valid)
      return file_error(path, valid.error());
  }
  context.options.format = format;
  TableInput input(path);
  const bool is_given = context.recipe.has_value();
  if (is_given && !context.recipe->classes.empty())
    context.options.label_kind = LabelKind::kClasses;
  auto pass = is_given ? convert_table(
                             input, *context.recipe, context.options.csv,
                             {.use = context.use, .skips_unlabeled = context.options.needs_labels},
                             options, make_sink())
                       : fit_and_convert(input, context, options, make_sink);
  if (!pass) return std::unexpected(pass.error());
  if (is_given && context.use == TableUse::kTrain) widen_ranges(pass->stats, *context.recipe);
  if (context.use == TableUse::kTest) {
    if (auto valid = reject_third_class(*context.recipe, pass->stats); !valid)
      return std::unexpected(valid.error());
  }
  add_pass_notes(*pass, path, context);
  return std::move(pass->fed);
}

TableSegmentReader::TableSegmentReader(const std::string& path, Recipe recipe,
                                       const CsvOptions& csv)
    : input_(path),
      recipe_(std::move(recipe)),
      hints_{recipe_.format, csv, &recipe_},
      converter_(recipe_, {.use = TableUse::kTrainShare, .skips_unlabeled = true}) {}

Result<std::shared_ptr<const TableFile>> TableSegmentReader::inspect(
    const std::string& file) const {
  if (const std::lock_guard lock(mutex_); files_.contains(file)) return files_.at(file);
  // Files without a header have the columns of the first file that is not empty.
  const auto first_file = std::ranges::find_if(input_.files, [](const TableInput::File& other) {
    return regular_file_size(other.path) > 0;
  });
  Result<std::shared_ptr<const TableFile>> first;
  if (first_file != input_.files.end() && first_file->path != file)
    first = inspect(first_file->path);
  if (!first) return first;
  const TableFileReader head({file, file}, hints_, first->get(), input_.files.size() > 1);
  if (!head.status()) return std::unexpected(head.status().error());
  const std::lock_guard lock(mutex_);
  return files_[file] = head.file();
}

Result<TableStats> TableSegmentReader::feed(const TextSegment& segment, RowSink& sink,
                                            const CancelCheck& is_cancelled) const {
  const auto file = inspect(segment.file);
  if (!file) return std::unexpected(file.error());
  const auto records =
      is_compressed_file(segment.file) ? segment : align_to_records(segment, **file);
  if (!records) return std::unexpected(records.error());
  TableFileReader reader(*file, *records);
  TableStats stats;
  while (const auto chunk = reader.next()) {
    if (is_cancelled && is_cancelled()) return file_error(segment.file, "reading was cancelled");
    auto converted = converter_.convert(*chunk);
    if (!converted) return std::unexpected(locate_error(*records, converted.error()));
    sink.take(std::move(converted->rows), stats.rows);
    stats.merge(std::move(converted->stats));
  }
  if (!reader.status()) return std::unexpected(reader.status().error());
  return stats;
}

}  // namespace hogwild::sgd
