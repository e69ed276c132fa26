#include "tests/sim/sim_data.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <memory>
#include <span>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/job/stages/plan.hpp"
#include "sgd/job/summary_collector.hpp"

namespace hogwild::sim {
namespace {

bool is_regression(SimTask task) {
  return task == SimTask::kNoisyRegression || task == SimTask::kPreciseRegression;
}

/// Writes the features of a `row` of `file` to `entries`, and returns its label. Uses only exact
/// arithmetic, so that the data are identical on all platforms.
float generate_row(const SimFile& file, std::uint64_t row, std::span<std::uint32_t> entries) {
  if (file.task == SimTask::kOneFeaturePerRow) {
    entries.front() = static_cast<std::uint32_t>(row % file.features);
    return 1;
  }
  constexpr std::uint64_t kMislabelOneIn = 50;
  constexpr std::uint32_t kStopWords = 8;
  auto random = [state = sgd::mix64(file.seed << 32U | row)]() mutable {
    return sgd::mix64(++state);
  };
  const auto octaves = static_cast<std::uint64_t>(std::bit_width(file.features - 1));
  const bool is_positive = random() % 3 == 0;
  for (std::size_t size = 0; size < entries.size();) {
    const std::uint64_t end = std::min<std::uint64_t>(file.features, 2U << random() % octaves);
    auto feature = static_cast<std::uint32_t>(random() % end);
    const bool is_informative = feature >= kStopWords && random() % 2 == 0;
    if (is_informative) feature = (feature & ~1U) | (is_positive ? 1U : 0U);
    if (feature >= file.features || std::ranges::count(entries.first(size), feature) > 0) continue;
    entries[size++] = feature;
  }
  std::ranges::sort(entries);
  if (!is_regression(file.task)) return is_positive != (random() % kMislabelOneIn == 0) ? 1 : -1;
  // The target is the sum of a fixed weight in [−100, 100] per feature, plus bell-shaped noise.
  const std::uint64_t noise_range = file.task == SimTask::kNoisyRegression ? 400 : 40;
  std::int64_t sum = 0;
  for (const std::uint32_t feature : entries)
    sum += static_cast<std::int64_t>(sgd::mix64(feature) % 201) - 100;
  for (int i = 0; i < 4; ++i) sum += static_cast<std::int64_t>(random() % noise_range);
  return static_cast<float>(sum) / 64;
}

/// Returns `count` rows of `file`, from row `first` on.
sgd::Dataset read_rows(const SimFile& file, std::uint64_t first, std::uint64_t count) {
  const std::size_t width =
      file.task == SimTask::kOneFeaturePerRow ? 1 : std::min(16U, file.features / 2);
  sgd::Dataset data{.rows = sgd::RowMatrix(count, count * width), .feature_count = file.features};
  std::ranges::fill(data.rows.all_values(), SimFile::kValue);
  for (std::uint64_t row = 0; row < count; ++row) {
    data.rows.starts()[row + 1] = (row + 1) * width;
    data.label.push_back(
        generate_row(file, first + row, data.rows.all_features().subspan(row * width, width)));
  }
  return data;
}

sgd::RowSpan locate_segment(const SimFiles& files, std::uint64_t index) {
  const std::uint64_t count = files.text_segments;
  const auto first_row = [&](std::uint64_t i) { return files.train->rows * i * i / count / count; };
  return {first_row(index), first_row(index + 1)};
}

/// Returns the prepared rows of `file`. They are cached, because most simulations share their
/// files.
const sgd::TrainingSet& load_file(const SimFile& file) {
  static std::map<SimFile, sgd::TrainingSet> cache;
  const auto [entry, is_new] = cache.try_emplace(file);
  if (is_new) {
    const auto kind =
        is_regression(file.task) ? sgd::LabelKind::kRegression : sgd::LabelKind::kClasses;
    entry->second = sgd::prepare_training(read_rows(file, 0, file.rows), 1, kind).value();
  }
  return entry->second;
}

}  // namespace

SimData::SimData(const SimFiles& files, const sgd::RunSettings& settings) : files_(files) {
  if (!files.train) return;
  const sgd::TrainingSet& train = load_file(*files.train);
  description_ = {.has_train = true, .has_test = files.test.has_value()};
  if (files.test && !settings.has_private_test)
    description_.test_fingerprint = load_file(*files.test).fingerprint;
  if (files.text_segments > 0) {
    description_.text_id = train.fingerprint % sgd::ByteReader::kMaxCounter + 1;
    // As in real text, the bytes are only roughly proportional to the rows.
    for (std::uint32_t i = 0; i < files.text_segments; ++i)
      description_.segment_bytes.push_back(1 + locate_segment(files, i).count() * (100 + i % 5));
    return;
  }
  sgd::DataSummary summary = sgd::summarize_rows(train, description_.test_fingerprint);
  if (settings.is_sharded) {
    description_.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
  } else {
    description_.nonzeros = train.rows.nonzero_count();
    description_.constants =
        std::make_shared<const sgd::RunConstants>(sgd::derive_constants(summary, train.labels));
    use_rows(train);
  }
}

void SimData::summarize(const std::vector<std::uint32_t>& indices) {
  const SimFile& file = files_.train.value();
  sgd::SummaryCollector collector(is_regression(file.task) ? sgd::LabelKind::kRegression
                                                           : sgd::LabelKind::kClasses);
  std::vector<sgd::SegmentSummary> segments;
  for (const std::uint32_t i : indices) {
    const sgd::RowSpan rows = locate_segment(files_, i);
    const sgd::Dataset segment = read_rows(file, rows.first, rows.count());
    collector.add(segment, /*share=*/1e-3);
    segments.push_back({segment.row_count(), segment.rows.nonzero_count(),
                        sgd::partial_fingerprint(segment, 0), i});
  }
  sgd::DataSummary summary = std::move(collector).finish();
  summary.fingerprint = indices.front();
  summary.test_fingerprint = description_.test_fingerprint;
  summary.segments = std::move(segments);
  description_.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
}

void SimData::index(const sgd::RunSpec& spec) {
  if (files_.train) {
    const auto converted = sgd::remap_shard(load_file(*files_.train), spec.constants);
    if (!converted) return;  // A fuzzer has changed the run.
    use_rows(*converted);
  }
  description_.indexed_for_run = spec.id;
}

// The values are like those of text, which no run standardizes.
void SimData::use_rows(const sgd::TrainingSet& train) {
  train_ = train.rows;
  if (files_.test)
    test_ = sgd::prepare_scoring(sgd::to_dataset(load_file(*files_.test), 1), train, 1).value();
}

}  // namespace hogwild::sim
