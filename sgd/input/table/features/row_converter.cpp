#include "sgd/input/table/features/row_converter.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "sgd/base/strings.hpp"
#include "sgd/input/table/features/kept_values.hpp"
#include "sgd/input/table/features/key_checks.hpp"
#include "sgd/input/table/json/json_rows.hpp"
#include "sgd/input/table/readers/column_names.hpp"
#include "sgd/input/table/readers/json_table.hpp"

namespace hogwild::sgd {
namespace {

/// Returns EncoderSetup::seen_features for a model that has the weights of `model_features`.
std::shared_ptr<const std::vector<bool>> mark_seen_features(
    const Recipe& recipe, const FeatureLayout& layout,
    std::optional<std::span<const std::uint32_t>> model_features) {
  if (!model_features) return nullptr;

  std::vector<bool> is_seen(layout.first_hashed + (std::size_t{1} << recipe.hash_bits));
  for (const auto features : {*model_features, std::span(recipe.unweighted_features)}) {
    for (const std::uint32_t feature : features) {
      if (feature < is_seen.size()) is_seen[feature] = true;
    }
  }
  return std::make_shared<const std::vector<bool>>(std::move(is_seen));
}

/// Returns the idf table of `recipe`, or an empty table if the conversion encodes no text.
TermWeights make_term_weights(const Recipe& recipe, const ConversionOptions& options) {
  const auto has_words = [](const Column& column) {
    return column.find_hashed_role() == FeatureRole::kWord;
  };
  if (options.is_sample || std::ranges::none_of(recipe.columns, has_words)) return {};
  return {recipe.document_frequency, recipe.document_count, recipe.hash_bits};
}

/// The vote of each date column, by its index in Recipe::columns.
using DateVotes = std::map<std::size_t, DateOrderVote>;

}  // namespace

/// Converts the records of one BatchReader on one thread.
class RowConverter::Conversion {
 public:
  Conversion(const RowConverter& converter, BatchReader& reader, const FeatureNames* names,
             bool keeps_terms, DateOrderFinder find_order = {},
             std::shared_ptr<KeptValues> kept = nullptr)
      : converter_(converter),
        reader_(reader),
        find_order_(std::move(find_order)),
        names_(names != nullptr ? names->collect_in(out_.names) : NameProposals()),
        term_entries_(keeps_terms ? std::make_shared<std::vector<EntryLists>>(recipe_.term_count())
                                  : nullptr),
        texts_(keeps_terms ? std::make_shared<ColumnTexts>(recipe_.columns.size()) : nullptr),
        kept_(std::move(kept)) {}

  /// Converts all records, which start on `first_line`. Reserves room for `usual_entries` nonzeros.
  Result<ConvertedChunk> run(std::uint64_t first_line, std::size_t usual_entries) && {
    if (auto bound = bind_columns(); !bound) return std::unexpected(bound.error());
    if (auto bound = bind_kept_columns(); !bound) return std::unexpected(bound.error());
    allow_compact_columns();

    // fields_[0] is the label's field in the file.
    const bool has_labels = is_text() ? file_.has_labeled_lines : fields_[0] != kNoField;
    LabelReader labels(recipe_, converter_.classes_, options_, has_labels, out_.stats);
    const bool builds_sparse_rows = !options_.is_sample && !options_.lists_positions;
    if (builds_sparse_rows) block_.reserve(usual_entries);
    out_.rows.name = file_.name;
    out_.rows.lines_before = first_line - 1;
    next_line_ = first_line;

    // Stop at the first error. input_ reports invalid values, and reader_ malformed records.
    while (input_.status() && reader_.read(fields_, batch_)) convert_batch(labels);
    if (const Result<void> done = input_.status() ? reader_.status() : input_.status(); !done) {
      return std::unexpected(done.error());
    }

    labels.finish(out_.rows);
    out_.stats.rows = out_.rows.label.size();
    out_.rows.feature_count = block_.feature_count();
    out_.rows.rows = std::move(block_).take_rows();
    out_.rows.term_entries = std::move(term_entries_);
    out_.rows.texts = std::move(texts_);
    out_.rows.kept = std::move(kept_);
    out_.json_keys.assign(reader_.json_keys().begin(), reader_.json_keys().end());
    return std::move(out_);
  }

  Result<void> validate_columns() && { return bind_columns(); }

 private:
  [[nodiscard]] bool is_text() const { return file_.format == InputFormat::kText; }
  [[nodiscard]] bool is_fitting() const { return options_.use == TableUse::kFit; }
  [[nodiscard]] std::size_t match_field(const std::string& name) const {
    return file_.match_field(name, converter_.column_names_);
  }

  /// Looks up the file's field index for the label and for each column that has an encoder. Fails
  /// if a required column is absent. In a line of text, field 0 is the label and field 1 is the
  /// text. Any key may be absent from a JSON chunk, so key_checks.hpp checks all chunks together.
  Result<void> bind_columns() {
    // Columns with sample weights come first, because the statistics of the other columns leave out
    // the rows whose sample weight is 0.
    for (const bool is_weight : {true, false}) {
      for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
        const Column& column = recipe_.columns[i];
        if (column.traits().is_weight != is_weight || !converter_.encoders_[i]) continue;

        const std::size_t field = is_text() ? 1 : match_field(column.name);
        if (field != kNoField || (file_.is_json && is_required(column.traits()))) {
          columns_.push_back(i);
          fields_.push_back(field);
        } else if (is_required(column.traits())) {
          return missing_column_error(column.name, column.traits().if_absent);
        }
      }
    }

    // The first element was reserved for the label, so columns_[i] has the field fields_[i + 1].
    fields_[0] = is_text() ? 0 : match_field(recipe_.label_column);
    if (is_fitting() && !recipe_.label_column.empty() && fields_[0] == kNoField && !file_.is_json) {
      return missing_column_error(recipe_.label_column, {});
    }

    out_.stats.numbers.resize(recipe_.columns.size());
    out_.stats.unlisted.resize(recipe_.columns.size());
    if (options_.is_sample) out_.values.resize(recipe_.columns.size());
    return {};
  }

  /// Appends the fields of the kept columns to `fields_`. Fails if a selected column is absent.
  Result<void> bind_kept_columns() {
    if (!kept_) return {};

    const std::vector<std::string>& names = kept_->names();
    batch_.columns.resize(fields_.size());
    for (std::size_t i = 0; i < names.size(); ++i) {
      // Only a whole table has columns without a name.
      const std::size_t field = names[i].empty() && !file_.is_json ? i : match_field(names[i]);
      if (field == kNoField && kept_->is_selection() && !file_.is_json) {
        return missing_column_error(names[i], "which is listed in --keep; the columns are " +
                                                  format_column_names(file_.names, names[i]));
      }
      fields_.push_back(field);
      batch_.columns.push_back({.is_verbatim = kept_->is_selection()});
    }
    return {};
  }

  /// Lets the reader leave out the records that lack a column, where encoding them has no effect.
  void allow_compact_columns() {
    if (term_entries_) return;  // These have an entry for each row and column anyway.
    // Larger batches would round the means differently, and these identify a stored shard.
    if (!recipe_.folds_spellings) return;

    batch_.columns.resize(fields_.size());
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      // Observing an empty number has no effect, and empty categories are counted afterwards.
      const Column& column = recipe_.columns[columns_[i]];
      const bool is_only_observed =
          options_.is_sample && (column.scale() != nullptr || column.traits().lists_values);
      const auto* const text = std::get_if<TextColumn>(&column.reading);
      const bool needs_empty_values =
          converter_.is_crossed_[columns_[i]] ||
          (options_.model_features && text != nullptr && text->counts_empty_texts());
      batch_.columns[i + 1].may_be_compact =
          is_only_observed || (column.ignores_empty_values() && !needs_empty_values);
    }
  }

  [[nodiscard]] bool is_required(const ColumnTraits& traits) const {
    return is_fitting() ? traits.presence != ColumnTraits::Presence::kNever : traits.is_input();
  }

  /// Returns the error for the absent column `name`. An `explanation` replaces the usual advice.
  [[nodiscard]] Result<void> missing_column_error(const std::string& name,
                                                  std::string_view explanation) const {
    const std::string advice =
        explanation.empty() ? explain_missing_column(name) : std::string(explanation);
    return error_at(file_.name, {}, fmt::format(R"(no column "{}", {})", name, advice));
  }

  /// Returns why the column `name` is needed, and what the user can do about it.
  [[nodiscard]] std::string explain_missing_column(const std::string& name) const {
    const std::string names = format_column_names(file_.names, name);
    if (is_fitting()) return "which is present in the first file; the header has " + names;

    // A first line without any known name is probably a row of values.
    const auto is_present = [&](const std::string& each) {
      return !each.empty() && match_field(each) != kNoField;
    };
    const bool has_known_name = is_present(recipe_.label_column) ||
                                std::ranges::any_of(recipe_.columns, is_present, &Column::name);
    if (!has_known_name) {
      return "or any other column that the model was trained with; the first line must name the "
             "columns, but it has " +
             names;
    }

    return fmt::format(
        "which the model was trained with; the header has {}. Add the column (it may be empty), or "
        "train a new model with --columns '{}=ignored'",
        names, name);
  }

  /// Returns the place in the file of the value in `row` of the current column.
  [[nodiscard]] Occurrences locate(std::size_t row) const {
    // The label column has all records, and the other columns only the records that give a row.
    const ValueArray& values = batch_.columns[position_];
    if (values.is_compact) row = values.records[row];
    const std::size_t record = position_ == 0 ? row : rows_[row];
    const std::size_t field = fields_[position_];
    return reader_.locate(record, field == kNoField ? 0 : field);
  }

  /// Converts `batch_`, and appends the result to `out_`.
  void convert_batch(LabelReader& labels) {
    const std::size_t first_row = out_.rows.label.size();
    joined_lists_.clear();
    count_joined_rows();
    convert_labels(labels);
    if (kept_) copy_kept_values();

    // convert_column() encodes batch_.columns[position_] into block_. Position 0 was the label.
    block_.start_batch(std::span(out_.rows.label).subspan(first_row));
    for (position_ = 1; position_ <= columns_.size(); ++position_) convert_column();
    append_row_properties();

    // Two callers need no sparse rows. Fitting a recipe on a sample needs only the values that the
    // encoders have just collected. The search for crosses needs each row's raw number or category
    // index in each column, which is called its position.
    if (options_.is_sample) return;
    if (options_.lists_positions) {
      append_positions();
      return;
    }

    // Add the features of the crosses. The terms of a model are its columns and then its crosses.
    for (std::size_t i = 0; i < recipe_.crosses.size(); ++i) {
      converter_.cross_encoders_[i].encode(block_, names_);
      finish_term(recipe_.columns.size() + i);
    }
    block_.finish_batch();
    enforce_value_limit();
  }

  /// Reports an error at the last row so far, if the rows have more than `max_values` values.
  void enforce_value_limit() {
    std::size_t values = block_.entry_count() + (kept_ ? kept_->size() : 0);
    if (term_entries_) values += out_.rows.label.size() * term_entries_->size();
    if (values <= options_.max_values) return;

    position_ = 0;  // The error concerns no particular column.
    input_.fail(batch_.row_count() - 1,
                fmt::format("the rows up to here have {} features and fields, but the limit is {}; "
                            "send fewer rows at once",
                            values, options_.max_values));
  }

  /// Appends the kept columns of the batch to `kept_`. REQUIRES: each record gives a row.
  void copy_kept_values() {
    const auto columns = std::span(batch_.columns).last(kept_->names().size());
    kept_->add_rows(columns, rows_);

    for (std::size_t i = 0; i < columns.size() && kept_->is_selection(); ++i) {
      if (columns[i].object_rows.empty()) continue;
      input_.fail(columns[i].object_rows.front(),
                  fmt::format(R"(--keep: "{0}" is an object; name its fields, as in {0}.NAME)",
                              kept_->names()[i]));
    }
  }

  /// Counts the records of the batch in which stray quotes may have joined several rows.
  void count_joined_rows() {
    for (const std::uint32_t row : batch_.joined_rows) {
      Occurrences joined = reader_.locate(row, 0);
      joined.count = 1;
      out_.stats.joined.merge(joined);
    }
  }

  /// Replaces each list among `values` by a string, in which blanks separate its values.
  void join_lists(ValueArray& values) {
    for (const std::uint32_t row : std::exchange(values.list_rows, {})) {
      std::string& text = joined_lists_.emplace_back();
      values.append_text(row, file_.decimal_separator, text);

      const JsonList list = read_json_list(text, file_.decimal_separator);
      text = fmt::to_string(fmt::join(list.values, " "));
      values.strings[row] = trim(text);
    }
    if (values.has_lists()) values.type = ValueArray::Type::kStrings;
  }

  /// Appends the labels of the batch to `out_`, and sets `rows_` to the records that give a row.
  void convert_labels(LabelReader& labels) {
    const std::size_t first_row = out_.rows.label.size();
    position_ = 0;
    input_.select(0, batch_.columns[0], /*sample_weights=*/{});
    if (const auto& objects = batch_.columns[0].object_rows; !objects.empty()) {
      input_.fail(objects.front(),
                  fmt::format(R"(the label "{}" is an object; expected a class, a number or a )"
                              "list of tags",
                              recipe_.label_column));
    }
    labels.read(batch_, input_, rows_, out_.rows);

    // Record the lines that start no row, so that messages can name the line of any row.
    for (std::size_t i = 0; i < rows_.size(); ++i) {
      const std::uint64_t line = batch_.lines[rows_[i]];
      out_.rows.skip_lines(first_row + i, line - next_line_);
      next_line_ = line + 1;
    }
  }

  /// Appends to `out_` the sample weights, groups and exposures that the columns have set.
  void append_row_properties() {
    RowBatch& rows = out_.rows;
    rows.weight.insert(rows.weight.end(), block_.sample_weights().begin(),
                       block_.sample_weights().end());
    rows.group.insert(rows.group.end(), block_.groups().begin(), block_.groups().end());
    if (options_.use == TableUse::kPredict) {
      rows.exposure.insert(rows.exposure.end(), block_.exposures().begin(),
                           block_.exposures().end());
    }
  }

  /// Appends the values of the batch to ConvertedChunk::positions.
  void append_positions() {
    out_.positions.resize(recipe_.columns.size());
    for (const std::size_t column : columns_) {
      const auto lanes = block_.list_cross_values(column);
      out_.positions[column].resize(lanes.size());
      for (std::size_t i = 0; i < lanes.size(); ++i) {
        std::ranges::transform(lanes[i], std::back_inserter(out_.positions[column][i]),
                               &CrossValue::position);
      }
    }
  }

  /// Passes the column at `position_` to its encoder.
  void convert_column() {
    ValueArray& values = batch_.columns[position_];
    if (rows_.size() < batch_.row_count()) values.keep_rows(rows_);
    const std::size_t index = columns_[position_ - 1];
    const auto* const text = std::get_if<TextColumn>(&recipe_.columns[index].reading);
    if (text != nullptr && text->reads_lists) join_lists(values);
    input_.select(index, values, select_sample_weights(values));
    reject_nested_values(values, recipe_.columns[index]);
    if (texts_ && text != nullptr) {
      for (const std::string_view value : input_.texts()) (*texts_)[index].emplace_back(value);
    }

    const auto encode = [this, index] {
      if (options_.is_sample) {
        converter_.encoders_[index]->observe(input_, block_, out_.values[index]);
      } else {
        converter_.encoders_[index]->encode(input_, block_, names_);
      }
    };
    if (!values.is_compact) {
      encode();
    } else if (!values.records.empty()) {
      block_.encode_some_rows(values.records, encode);
    }

    if (options_.is_sample) complete_observation(values, index);
    finish_term(index);
  }

  /// Returns the sample weights of the rows of `values`, or an empty span if there are none.
  std::span<const float> select_sample_weights(const ValueArray& values) {
    const std::span<const float> all = block_.sample_weights();
    if (!values.is_compact || all.empty()) return all;

    selected_weights_.clear();
    for (const std::uint32_t row : values.records) selected_weights_.push_back(all[row]);
    return selected_weights_;
  }

  /// Adds to the sample of Recipe::columns[index] what its encoder cannot tell from `values`: the
  /// rows of their texts, and the empty categories that a compact array leaves out.
  void complete_observation(const ValueArray& values, std::size_t index) {
    ColumnValues& observed = out_.values[index];
    const auto first_row = static_cast<std::uint32_t>(out_.rows.label.size() - rows_.size());
    for (std::uint32_t i = 0; observed.text_rows.size() < observed.term_ends.size(); ++i) {
      observed.text_rows.push_back(first_row + (values.is_compact ? values.records[i] : i));
    }
    if (!values.is_compact || !recipe_.columns[index].traits().lists_values) return;

    // Rows with the sample weight 0 do not count.
    const auto weightless = std::ranges::count(block_.sample_weights(), 0.0F) -
                            std::ranges::count(select_sample_weights(values), 0.0F);
    const auto absent = std::ssize(rows_) - std::ssize(values.records) - weightless;
    if (absent > 0) observed.categories.add("", static_cast<double>(absent));
  }

  /// Reports a list or an object among `values` as an error, unless `column` can read it.
  void reject_nested_values(const ValueArray& values, const Column& column) {
    const ColumnTraits& traits = column.traits();
    if (traits.presence == ColumnTraits::Presence::kNever) return;

    const auto reject = [&](std::span<const std::uint32_t> rows, std::string_view found) {
      if (rows.empty()) return;
      const char* const expected =
          traits.reads_lists ? "a list of numbers" : "a string, a number, a boolean";
      std::string advice;
      if (column.find_hashed_role() == FeatureRole::kWord && !is_text() &&
          values.object_rows.empty()) {
        advice =
            fmt::format("; to read lists, train a new model with --columns '{}=text'", column.name);
      } else if (is_fitting()) {
        advice = fmt::format("; use --columns '{}=ignored' to leave the column out", column.name);
      }
      input_.fail(rows.front(),
                  fmt::format(R"(found {} in the {} column "{}"; expected {} or null{})", found,
                              traits.name, is_text() ? "text" : column.name, expected, advice));
    };
    reject(values.object_rows, "an object");
    if (!traits.reads_lists) reject(values.list_rows, "a list");
  }

  /// Attributes the features that were just added to the column or cross `term`, if requested.
  void finish_term(std::size_t term) {
    if (term_entries_) block_.copy_new_entries((*term_entries_)[term]);
  }

  // Fixed after construction.
  const RowConverter& converter_;
  const Recipe& recipe_ = converter_.recipe_;
  const ConversionOptions& options_ = converter_.options_;
  BatchReader& reader_;
  const DateOrderFinder find_order_;
  const TableFile& file_ = reader_.file();
  // Fixed after bind_columns().
  std::vector<std::size_t> columns_;           ///< Indices of Recipe::columns.
  std::vector<std::size_t> fields_{kNoField};  ///< The label, then `columns_`, then `kept_`.
  // All batches so far.
  ConvertedChunk out_;
  NameProposals names_;
  std::shared_ptr<std::vector<EntryLists>> term_entries_;  ///< Null unless requested.
  std::shared_ptr<ColumnTexts> texts_;                     ///< Null unless requested.
  std::shared_ptr<KeptValues> kept_;                       ///< Null unless requested.
  FeatureBlock block_{converter_.layout_.first_hashed, recipe_.hash_bits};
  std::uint64_t next_line_ = 1;
  // The current batch.
  RecordBatch batch_;
  std::deque<std::string> joined_lists_;  ///< Owns the strings of join_lists().
  std::vector<std::uint32_t> rows_;       ///< The records that give a row.
  std::vector<float> selected_weights_;   ///< The result of select_sample_weights().
  std::size_t position_ = 0;              ///< The column of `input_`, as an index of `fields_`.
  ColumnInput input_{options_.use,
                     options_.is_sample || options_.lists_positions,
                     file_.decimal_separator,
                     [this](std::size_t row) { return locate(row); },
                     find_order_,
                     out_.stats};
};

RowConverter::RowConverter(const Recipe& recipe, const ConversionOptions& options)
    : recipe_(recipe),
      options_(options),
      column_names_(list_column_names(recipe)),
      layout_(recipe),
      term_weights_(make_term_weights(recipe, options)),
      is_crossed_(recipe.columns.size(), options.lists_positions),
      classes_(recipe.classes, recipe.find_spelling_rules()) {
  if (recipe.format == InputFormat::kText) column_names_.emplace(std::string(kTextKey), 0);
  for (const std::string& name : options.kept_columns) {
    if (column_names_.respell(name).empty()) column_names_.emplace(name, kNoField);
  }

  // The crosses come first, because the encoder of a column must know if a cross reads its values.
  // The search for crosses (`lists_positions`) reads all columns in that way. Fitting a recipe on a
  // sample (`is_sample`) only collects statistics, and so encodes no crosses.
  if (!options.is_sample) {
    for (std::size_t i = 0; i < recipe.crosses.size(); ++i) {
      const Cross& cross = recipe.crosses[i];
      for (const Factor& factor : cross.factors) is_crossed_[factor.column] = true;
      cross_encoders_.emplace_back(cross, recipe.columns, layout_.crosses[i], recipe.hash_bits);
    }
  }

  const auto seen_features = mark_seen_features(recipe, layout_, options.model_features);
  options_.number_uses.resize(recipe.columns.size());
  for (std::size_t i = 0; i < recipe.columns.size(); ++i) {
    encoders_.push_back(
        recipe.columns[i].make_encoder({.name = recipe.columns[i].name,
                                        .index = i,
                                        .features = layout_.columns[i],
                                        .first_hashed = layout_.first_hashed,
                                        .hash_bits = recipe.hash_bits,
                                        .ngrams = recipe.ngrams,
                                        .has_char_ngrams = recipe.has_char_ngrams,
                                        .spelling = recipe.find_spelling_rules(i),
                                        .decimal_separator = recipe.decimal_separator,
                                        .is_crossed = is_crossed_[i],
                                        .is_fitting = options.use == TableUse::kFit,
                                        .collects_numbers = options_.number_uses[i].has_any(),
                                        .term_weights = term_weights_,
                                        .seen_features = seen_features}));
  }
}

Result<ConvertedChunk> RowConverter::convert(const TableChunk& chunk, const FeatureNames* names,
                                             bool keeps_terms, DateOrderFinder find_order) const {
  constexpr std::size_t kUsualBytesPerEntry = 4;
  DateVotes votes;
  if (!find_order) {
    find_order = [&](std::size_t column, bool has_dots) {
      const DateOrder usual = std::get<DateColumn>(recipe_.columns[column].reading).order;
      const auto [vote, is_new] = votes.try_emplace(column, usual);
      if (is_new) vote_on_dates(chunk, column, vote->second);
      return vote->second.counts(has_dots).find_majority();
    };
  }

  const auto reader = make_batch_reader(chunk, column_names_);
  const auto kept = options_.keeps_records
                        ? std::make_shared<KeptValues>(chunk.file, options_.kept_columns)
                        : nullptr;
  return Conversion(*this, *reader, names, keeps_terms, std::move(find_order), kept)
      .run(chunk.first_line, chunk.text.size() / kUsualBytesPerEntry);
}

Result<ConvertedChunk> RowConverter::convert(JsonBatchReader& reader, bool keeps_terms) const {
  // There is only one reader, so all votes come before the conversion.
  DateVotes votes;
  for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
    const auto* const dates = std::get_if<DateColumn>(&recipe_.columns[i].reading);
    if (dates == nullptr) continue;
    vote_on_dates(reader, i, votes.try_emplace(i, dates->order).first->second);
    reader.rewind();
  }

  const auto find_order = [&votes](std::size_t column, bool has_dots) {
    return votes.at(column).counts(has_dots).find_majority();
  };
  return Conversion(*this, reader, /*names=*/nullptr, keeps_terms, find_order)
      .run(/*first_line=*/1, /*usual_entries=*/0);
}

void RowConverter::vote_on_dates(const TableChunk& chunk, std::size_t column,
                                 DateOrderVote& vote) const {
  if (chunk.file->names.empty()) return;
  vote_on_dates(*make_batch_reader(chunk, column_names_), column, vote);
}

// Malformed records end the vote. Their conversion reports them.
void RowConverter::vote_on_dates(BatchReader& reader, std::size_t column,
                                 DateOrderVote& vote) const {
  const std::array fields{reader.file().match_field(recipe_.columns[column].name, column_names_)};
  RecordBatch batch;
  while (reader.read(fields, batch)) {
    const ValueArray& values = batch.columns[0];
    if (values.type != ValueArray::Type::kStrings) return;  // The file stores times.
    for (const std::string_view text : values.strings) vote.add(text);
  }
}

Result<void> RowConverter::validate_columns(const TableChunk& chunk) const {
  const auto reader = make_batch_reader(chunk, column_names_);
  return Conversion(*this, *reader, /*names=*/nullptr, /*keeps_terms=*/false).validate_columns();
}

std::set<std::string> RowConverter::list_needed_columns() const {
  std::set<std::string> names{recipe_.label_column};
  names.insert(options_.kept_columns.begin(), options_.kept_columns.end());
  for (std::size_t i = 0; i < encoders_.size(); ++i) {
    if (encoders_[i]) names.insert(recipe_.columns[i].name);
  }
  return names;
}

}  // namespace hogwild::sgd
