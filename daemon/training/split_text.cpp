#include "daemon/training/split_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cmath>
#include <expected>
#include <filesystem>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <system_error>
#include <utility>

#include "daemon/host/exit_code.hpp"
#include "daemon/host/memory_allowance.hpp"
#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/input.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/data/source.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/training_rows.hpp"

namespace hogwild::daemon {
namespace {

// ── The survey ──

/// How rows are scaled and centred for training.
struct Scaling {
  std::int32_t exponent = 0;
  std::map<std::uint32_t, sgd::ChangedColumn> columns{};  ///< by feature
  bool may_change_columns = false;
};

/// Finds the scaling from a sample of the whole text, so all members find the same one.
sgd::Loaded<Scaling> scaling_of(const std::vector<sgd::TextSegment>& text,
                                const LearnOptions& learn, DataText& warning) {
  auto rows = sgd::sample_of(text);
  if (!rows) return std::unexpected(rows.error());
  rows->name = learn.train;
  std::ranges::fill(rows->label, 1.0F);  // the survey checks the labels, and knows their lines
  rows->further_label.clear();
  auto set = sgd::prepare_training(*rows, learn.threads);
  if (!set) return std::unexpected(set.error());
  TrainingData sample{.train = std::move(*set)};
  sgd::RunSettings settings;
  settings.l1 = learn.l1;
  settings.bias = learn.bias;
  change_columns_in_place(settings, learn.threads, sample);
  warning = sample.column_warning;
  const sgd::RunConstants constants = run_constants(sample);
  Scaling scaling{.exponent = constants.scale_exponent, .may_change_columns = learn.l1 == 0};
  for (std::size_t rank = 0; rank < constants.column_factor.size(); ++rank) {
    const sgd::ChangedColumn column{constants.file_index[rank], constants.column_factor[rank],
                                    constants.column_mean[rank]};
    if (column.factor != 1.0F || column.mean != 0.0F) scaling.columns[column.feature] = column;
  }
  return scaling;
}

/// Counts the labels and features of segments. Threads: one.
class Survey : public sgd::RowSink {
 public:
  explicit Survey(sgd::LabelKind kind) : kind_(kind) {}

  /// Errors: the first bad line.
  sgd::Loaded<sgd::SegmentSummary> read(const sgd::TextSegment& segment) {
    notes_.emplace();
    nonzeros_ = 0;
    if (auto fed = sgd::feed_segment(segment, *this); !fed) return std::unexpected(fed.error());
    const sgd::Dataset noted = std::move(*notes_).finish(segment.file);
    if (!noted.label.empty()) {
      if (auto added = add_labels(noted, segment); !added) return std::unexpected(added.error());
    }
    sgd::SegmentSummary summary{noted.label.size(), nonzeros_, noted.fingerprint};
    for (const double label : noted.label) {
      if (std::isnan(label)) continue;
      summary.label_sum += label;
      summary.label_squares += label * label;
    }
    return summary;
  }

  void take(sgd::Dataset part, std::uint64_t first_row) override {
    notes_->note(part, first_row);
    nonzeros_ += part.rows.nonzero_count();
    for (std::size_t i = 0; i < part.rows.nonzero_count(); ++i) {
      const auto value = static_cast<double>(part.rows.value()[i]);
      features_[part.rows.feature()[i]] += {1, value, value * value};
    }
  }

  /// Takes over what another thread has counted.
  void absorb(Survey& other) {
    for (const auto& [feature, sums] : std::exchange(other.features_, {}))
      features_[feature] += sums;
    classes_.merge(other.classes_);
    numbers_.insert(numbers_.end(), other.numbers_.begin(), other.numbers_.end());
    is_multilabel_ |= other.is_multilabel_;
    if (!unlabelled_) unlabelled_ = other.unlabelled_;
  }

  /// Fills in labels and features. REQUIRES: `part` has its rows. Errors: a row without a label.
  sgd::Checked summarize(const Scaling& scaling, sgd::PartSummary& part) {
    if (unlabelled_ && !is_multilabel_) {
      return std::unexpected(sgd::located_in(unlabelled_->first, unlabelled_->second));
    }
    part.scale_exponent = scaling.exponent;
    part.is_multilabel = is_multilabel_;
    part.labels.assign(classes_.begin(), classes_.end());
    part.numbers = sgd::range_of(numbers_);
    if (part.rows == 0) return {};
    for (const auto& [feature, column] : scaling.columns) features_.try_emplace(feature);
    for (const auto& [feature, sums] : features_) part.features.push_back(feature);
    std::ranges::sort(part.features);
    for (const std::uint32_t feature : part.features) add_feature(feature, scaling, part);
    return {};
  }

 private:
  struct Sums {
    std::uint64_t rows = 0;
    double values = 0;
    double squares = 0;

    void operator+=(const Sums& more) {
      rows += more.rows;
      values += more.values;
      squares += more.squares;
    }
  };

  sgd::Checked add_labels(const sgd::Dataset& noted, const sgd::TextSegment& segment) {
    const auto is_missing = [](float label) { return std::isnan(label); };
    if (const auto labels = sgd::find_labels(noted, kind_); !labels) {
      // Rows may lack a label if rows of another segment have several.
      const bool may_be_right = kind_ == sgd::LabelKind::kClasses && noted.further_label.empty() &&
                                std::ranges::any_of(noted.label, is_missing);
      if (!may_be_right) return std::unexpected(sgd::located_in(segment, labels.error()));
      if (!unlabelled_) unlabelled_.emplace(segment, labels.error());
    }
    if (kind_ == sgd::LabelKind::kNumbers) {
      numbers_.insert(numbers_.end(), noted.label.begin(), noted.label.end());
      return {};
    }
    classes_.merge(sgd::labels_in(noted));
    is_multilabel_ |= !noted.further_label.empty();
    return {};
  }

  void add_feature(std::uint32_t feature, const Scaling& scaling, sgd::PartSummary& part) const {
    constexpr double kLargestSize = 8;  // of scaled values; whole rows have a norm of about 1
    const Sums& sums = features_.at(feature);
    const auto known = scaling.columns.find(feature);
    sgd::ChangedColumn column =
        known == scaling.columns.end() ? sgd::ChangedColumn{feature} : known->second;
    const auto rows = static_cast<double>(part.rows);
    const auto mean = static_cast<double>(column.mean);
    const double squares =
        std::max(0.0, sums.squares - 2 * mean * sums.values + rows * mean * mean);
    // A column may be huge in rows that the sample does not have.
    const double entries = mean != 0.0 ? rows : std::max(1.0, static_cast<double>(sums.rows));
    const double size = std::ldexp(std::sqrt(squares / entries), scaling.exponent);
    if (scaling.may_change_columns && size * static_cast<double>(column.factor) > kLargestSize) {
      column.factor =
          std::max(std::ldexp(1.0F, -std::ilogb(size)), std::numeric_limits<float>::min());
    }
    part.frequency.push_back(static_cast<std::uint32_t>(
        std::min<std::uint64_t>(sums.rows, std::numeric_limits<std::uint32_t>::max())));
    part.mean_square.push_back(squares / rows);
    if (column != sgd::ChangedColumn{feature}) part.columns.push_back(column);
  }

  sgd::LabelKind kind_;
  // Of the segment that is being read.
  std::optional<sgd::RowNotes> notes_;
  std::uint64_t nonzeros_ = 0;
  // Of all segments.
  boost::unordered_flat_map<std::uint32_t, Sums> features_;
  std::set<float> classes_;
  std::vector<float> numbers_;
  bool is_multilabel_ = false;
  std::optional<std::pair<sgd::TextSegment, sgd::DataError>> unlabelled_;  ///< the first such row
};

// ── Rows on demand ──

DataResult<void> check_disk(const LearnOptions& learn, std::uint64_t bytes) {
  const std::string complaint = disk_complaint("this node's share of " + learn.train, bytes);
  if (complaint.empty()) return {};
  return data_failure(kFailed, complaint);
}

/// Shuffles the rows of a segment, which may be larger than the memory: first some thousand runs of
/// rows, then the rows of neighbouring runs.
std::vector<std::size_t> mixed_order(std::size_t rows) {
  constexpr std::size_t kNearby = std::size_t{1} << 18U;
  const std::size_t runs = std::min<std::size_t>(rows, 4096);
  std::vector<std::size_t> order;
  for (const std::size_t run : sgd::training_order(runs)) {
    for (std::size_t row = rows * run / runs; row < rows * (run + 1) / runs; ++row)
      order.push_back(row);
  }
  for (std::size_t i = 0; i < rows; ++i) {
    std::swap(order[i], order[i - sgd::row_key(i) % (i % kNearby + 1)]);
  }
  return order;
}

/// Reads a segment as the run trains on it. Threads: any.
struct SegmentReader {
  std::vector<sgd::TextSegment> text;
  std::vector<sgd::SegmentSummary> summaries;
  sgd::TrainingSet layout;  ///< without rows
  sgd::Standardization columns;
  sgd::RowRoom room;  ///< of one thread

  sgd::Loaded<sgd::TrainingRows> operator()(std::size_t index,
                                            const sgd::IsCancelled& is_cancelled) const {
    const sgd::TextSegment& segment = text[index];
    const auto differs = sgd::bad_file(
        segment.file, fmt::format("the rows from byte {} on are not those of the run; expected the "
                                  "same, unchanged files on all nodes",
                                  segment.first));
    sgd::DatasetBuilder builder(room);
    if (auto fed = sgd::feed_segment(segment, builder, is_cancelled); !fed)
      return std::unexpected(fed.error());
    sgd::Dataset rows = std::move(builder).finish(segment.file, 1);
    if (rows.fingerprint != summaries[index].fingerprint ||
        rows.row_count() != summaries[index].rows) {
      return differs;
    }
    const auto laid_out = sgd::prepare_scoring(std::move(rows), layout, 1);
    if (!laid_out || !laid_out->labels().unseen().empty()) return differs;
    return sgd::standardized(*laid_out, mixed_order(laid_out->row_count()), columns, 1,
                             room.new_file);
  }
};

}  // namespace

std::string obstacle_to_split(const LearnOptions& learn, const sgd::RunSettings& settings) {
  const auto source = sgd::parse_data_source(learn.train, learn.from);
  if (!source || source->kind != sgd::DataSource::Kind::kText)
    return "the data are not svmlight text";
  const std::vector<std::string> files = sgd::files_of(source->path);
  std::error_code ignored;
  for (const std::string& file : files) {
    if (!std::filesystem::is_regular_file(file, ignored))
      return "the data are not in regular files";
    if (sgd::has_weights(file)) return "the rows have weights";
  }
  if (sgd::text_segments(files).size() > sgd::kMostSegments) return "there are too many files";
  if (learn.held_out_share()) return "--test " + learn.test + " needs all rows";
  const std::string option(settings.option_that_needs_all_rows());
  return option.empty() ? "" : option + " needs all rows";
}

std::string_view warning_about(const std::vector<sgd::SegmentSummary>& segments,
                               std::size_t members) {
  if (members < 2) return {};
  const auto rows = static_cast<double>(sgd::row_count_of(segments));
  double mean = 0;
  double mean_square = 0;
  for (const sgd::SegmentSummary& segment : segments) {
    mean += segment.label_sum / rows;
    mean_square += segment.label_squares / rows;
  }
  double variance_of_shares = 0;  // of their mean labels, if segments are dealt at random
  double largest = 0;             // segment, in shares
  for (const sgd::SegmentSummary& segment : segments) {
    const auto size = static_cast<double>(segment.rows);
    variance_of_shares +=
        static_cast<double>(members) * std::pow((segment.label_sum - mean * size) / rows, 2);
    largest = std::max(largest, static_cast<double>(members) * size / rows);
  }
  if (variance_of_shares > (mean_square - mean * mean) / 16) {
    return "the files are sorted by label, so the model may be much worse than it could be";
  }
  return largest > 1.5 ? "the files are too few to give all nodes equal shares" : "";
}

std::uint64_t text_id_of(const std::vector<sgd::TextSegment>& segments) {
  std::uint64_t hash = 0;
  for (const sgd::TextSegment& segment : segments) hash = sgd::mix64(hash + segment.bytes);
  return segments.empty() ? 0 : hash % sgd::ByteReader::kMostCounted + 1;
}

DataResult<TrainingData> list_text(const LearnOptions& learn, sgd::LoadProgress* progress) {
  TrainingData data{.recipe = learn.recipe_text,
                    .text = sgd::text_segments(sgd::files_of(learn.train))};
  if (data.text.empty()) return bad_data(sgd::no_rows(learn.train));
  if (const auto fits = check_disk(learn, 0); !fits) return std::unexpected(fits.error());
  if (learn.test.empty()) return data;
  const auto test = read_test(learn, progress);
  if (!test) return std::unexpected(test.error());
  data.test_fingerprint = test->fingerprint;
  data.test_source = test->shared_source;
  return data;
}

DataResult<TrainingData> survey_text(TrainingData listed, sgd::SurveyShare share,
                                     const LearnOptions& learn, sgd::LoadProgress* progress) {
  auto scaling = scaling_of(listed.text, learn, listed.column_warning);
  if (!scaling) return bad_data(scaling.error());
  std::vector<sgd::TextSegment> own;
  for (std::size_t i = share.index; i < listed.text.size(); i += share.count) {
    progress->total_bytes += own.emplace_back(listed.text[i]).bytes;
  }
  // Each thread has fixed segments, so that equal runs add in the same order.
  std::vector<std::optional<Survey>> surveys(learn.threads);
  std::vector<sgd::Loaded<sgd::SegmentSummary>> found(own.size());
  std::atomic<bool> has_failed{false};
  sgd::for_each_part(surveys.size(), learn.threads, [&](std::size_t thread) {
    Survey& survey = surveys[thread].emplace(learn.label_kind());
    for (std::size_t i = thread; i < own.size() && !has_failed; i += surveys.size()) {
      found[i] = survey.read(own[i]);
      if (!found[i]) has_failed = true;
      progress->bytes += own[i].bytes;
      progress->rows += found[i] ? found[i]->rows : 0;
    }
  });
  sgd::PartSummary part{
      .fingerprint = share.index, .test_fingerprint = listed.test_fingerprint, .share = share};
  for (const auto& segment : found) {
    if (!segment) return bad_data(segment.error());
    part.rows += part.segments.emplace_back(*segment).rows;
  }
  for (std::size_t i = 1; i < surveys.size(); ++i) surveys[0]->absorb(*surveys[i]);
  if (auto done = surveys[0]->summarize(*scaling, part); !done) return bad_data(done.error());
  if (part.labels.size() > sgd::kMostColumns ||
      (!part.is_multilabel && learn.shape.labels.empty() &&
       sgd::are_hardly_classes(part.labels.size(), part.rows))) {
    return hardly_classes(learn.train, part.labels.size(), part.rows);
  }
  listed.part = std::make_shared<const sgd::PartSummary>(std::move(part));
  return listed;
}

DataResult<TrainingData> lay_out_text(const TrainingData& listed, const LearnOptions& learn,
                                      const sgd::RunConstants& constants, std::size_t members,
                                      sgd::LoadProgress* progress) {
  if (listed.text.size() != constants.segments.size()) {
    return bad_data({.file = learn.train, .reason = "the files are not those of the run"});
  }
  auto data = learn.test.empty() ? TrainingData{} : load_test_data(learn, constants, progress);
  if (!data) return data;
  data->text = listed.text;
  std::vector<std::uint64_t> rows;
  std::uint64_t nonzeros = 0;
  for (const sgd::SegmentSummary& segment : constants.segments) {
    rows.push_back(segment.rows);
    nonzeros += segment.nonzeros;
  }
  const std::uint64_t share_bytes = 8 * (constants.rows + nonzeros) / members;
  if (const auto fits = check_disk(learn, share_bytes); !fits) return std::unexpected(fits.error());
  SegmentReader reader{.text = listed.text,
                       .summaries = constants.segments,
                       .layout = layout_of(constants),
                       .columns = column_change_of(constants),
                       .room = room_for_rows()};
  reader.room.memory /= 4 * learn.threads;  // the model and the other segments need memory, too
  const sgd::TrainingRows no_rows({}, *sgd::encode_labels({}, constants.labels),
                                  reader.layout.order.size());
  data->train = {.rows = {no_rows, rows, nonzeros, std::move(reader), end_without_rows},
                 .labels = constants.labels,
                 .fingerprint = constants.train_fingerprint};
  const auto fits = check_memory(learn.train, *data->train, learn);
  if (!fits) return std::unexpected(fits.error());
  return data;
}

}  // namespace hogwild::daemon
