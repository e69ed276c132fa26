#include "tests/sim/sim_data.hpp"

#include <algorithm>
#include <bit>
#include <map>
#include <memory>
#include <ranges>
#include <span>
#include <stdexcept>
#include <utility>

#include "sgd/base/mix64.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/stages/pattern_rule.hpp"
#include "sgd/job/stages/plan.hpp"

namespace hogwild::sim {
namespace {

const sgd::HashedNames kConfirmedNames{.features = {0}, .terms = {0}, .joined = {'a', '\0'}};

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
  if (file.task == SimTask::kManyClasses) {
    constexpr std::uint32_t kClasses = 256;
    const auto range = static_cast<std::uint32_t>((file.features - kClasses) / entries.size());
    for (std::uint32_t i = 1; i < entries.size(); ++i) {
      entries[i] = kClasses + i * range + static_cast<std::uint32_t>(random() % range);
    }
    entries.front() = static_cast<std::uint32_t>(row % kClasses);
    return static_cast<float>(entries.front());
  }

  const auto octaves = static_cast<std::uint64_t>(std::bit_width(file.features - 1));
  const bool is_positive = random() % 3 == 0;

  // Draw distinct features, each below a random power of two, so that low indices are frequent,
  // like common words. The parity of an informative feature reveals the class.
  for (std::size_t size = 0; size < entries.size();) {
    const std::uint64_t end = std::min<std::uint64_t>(file.features, 2U << random() % octaves);
    auto feature = static_cast<std::uint32_t>(random() % end);
    const bool is_informative = feature >= kStopWords && random() % 2 == 0;
    if (is_informative) feature = (feature & ~1U) | (is_positive ? 1U : 0U);
    if (feature >= file.features || std::ranges::count(entries.first(size), feature) > 0) continue;
    entries[size++] = feature;
  }
  std::ranges::sort(entries);

  if (!is_regression(file.task)) {
    const bool is_mislabeled = random() % kMislabelOneIn == 0;
    return is_positive != is_mislabeled ? 1 : -1;
  }

  // The target is the sum of a fixed weight in [−100, 100] per feature, plus bell-shaped noise.
  const std::uint64_t noise_range = file.task == SimTask::kNoisyRegression ? 400 : 40;
  std::int64_t sum = 0;
  for (const std::uint32_t feature : entries) {
    sum += static_cast<std::int64_t>(sgd::mix64(feature) % 201) - 100;
  }
  for (int i = 0; i < 4; ++i) sum += static_cast<std::int64_t>(random() % noise_range);
  return static_cast<float>(sum) / 64;
}

/// Returns `count` rows of `file`, from row `first` on.
sgd::RowBatch read_rows(const SimFile& file, std::uint64_t first, std::uint64_t count) {
  const std::size_t width =
      file.task == SimTask::kOneFeaturePerRow ? 1 : std::min(16U, file.features / 2);
  sgd::RowBatch data{.rows = sgd::RowMatrix(count, count * width), .feature_count = file.features};
  std::ranges::fill(data.rows.all_values(), SimFile::kValue);
  for (std::uint64_t row = 0; row < count; ++row) {
    data.rows.starts()[row + 1] = (row + 1) * width;
    data.label.push_back(
        generate_row(file, first + row, data.rows.all_features().subspan(row * width, width)));
  }
  return data;
}

sgd::DataSummary summarize_batches(const SimFile& file, std::span<const sgd::RowBatch> batches,
                                   double share) {
  const auto kind =
      is_regression(file.task) ? sgd::LabelKind::kRegression : sgd::LabelKind::kClasses;
  return sgd::summarize_rows(sgd::RowSelection(batches), kind, 1, share).value();
}

// The next two functions cache their results, because most simulations share their files.

const sgd::DataSummary& summarize_file(const SimFile& file) {
  static std::map<SimFile, sgd::DataSummary> cache;
  const auto [entry, is_new] = cache.try_emplace(file);
  if (is_new) {
    const sgd::RowBatch rows = read_rows(file, 0, file.rows);
    entry->second = summarize_batches(file, {&rows, 1}, /*share=*/1);
    entry->second.fingerprint = sgd::compute_fingerprint({&rows, 1}, 1);
  }
  return entry->second;
}

/// Returns the rows of `file`, encoded for a run, or nullopt if a fuzzer has changed the run.
std::optional<sgd::TrainingRows> encode_file(const SimFile& file, sgd::DataSplit split,
                                             const sgd::RunConstants& constants) {
  constexpr std::size_t kMaxCachedFiles = 64;
  static std::map<std::tuple<SimFile, sgd::DataSplit, std::uint64_t>,
                  std::optional<sgd::TrainingRows>>
      cache;
  if (cache.size() > kMaxCachedFiles) cache.clear();

  const auto [entry, is_new] = cache.try_emplace({file, split, sgd::hash_encoding(constants)});
  if (is_new) {
    sgd::Batches batches;
    batches.push_back(read_rows(file, 0, file.rows));
    sgd::RowStore store;
    if (const auto encoded =
            sgd::encode_rows(std::move(batches), sgd::make_encoding(constants), store, {split})) {
      entry->second = encoded->rows;
    }
  }
  return entry->second;
}

}  // namespace

// The boundaries grow quadratically, so that segments differ in size.
sgd::RowSpan locate_segment(const SimFiles& files, std::uint64_t index) {
  const std::uint64_t count = files.text_segments;
  const auto first_row = [&](std::uint64_t i) { return files.train->rows * i * i / count / count; };
  return {first_row(index), first_row(index + 1)};
}

std::uint32_t find_segment(const SimFiles& files, std::uint64_t row) {
  const auto ends_before = [&](std::uint32_t index) {
    return locate_segment(files, index + 1).first <= row;
  };
  return *std::ranges::partition_point(std::views::iota(0U, files.text_segments), ends_before);
}

SimData::SimData(const SimFiles& files, const sgd::RunSettings& settings) : files_(files) {
  if (!files.train) return;

  sgd::DataSummary summary = summarize_file(*files.train);
  description_ = {.has_train = true, .has_test = files.test.has_value()};
  if (files.test && settings.holdout == 0) {
    description_.test_fingerprint = summary.test_fingerprint =
        summarize_file(*files.test).fingerprint;
  }

  // With split text, a node knows only the sizes of the segments until summarize() reads them.
  if (files.text_segments > 0) {
    description_.files_id = summary.fingerprint % sgd::ByteReader::kMaxCounter + 1;
    // As in real text, the bytes are only roughly proportional to the rows.
    for (std::uint32_t i = 0; i < files.text_segments; ++i) {
      description_.segment_bytes.push_back(1 + locate_segment(files, i).count() * (100 + i % 5));
    }
    return;
  }

  // A shard must wait for the other shards' summaries. A node with all rows encodes them
  // immediately.
  description_.summary = std::make_shared<const sgd::DataSummary>(summary);
  if (settings.is_sharded) {
    description_.shard = {summary.fingerprint, summary.rows()};
    return;
  }
  if (sgd::needs_class_pairs(settings, description_, std::array{description_.summary.get()})) {
    add_class_pairs();
  }
  const auto spec = sgd::derive_spec(settings, description_, std::array{description_.summary});
  if (spec) encode(*spec);
}

void SimData::add_class_pairs() {
  const sgd::RowBatch rows = read_rows(files_.train.value(), 0, files_.train->rows);
  sgd::DataSummary summary = *description_.summary;
  summary.class_pairs = sgd::count_class_pairs(std::array{sgd::RowSelection({&rows, 1})}, 1);
  description_.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
}

bool SimData::review(const sgd::EvidenceRounds& rounds) {
  for (const sgd::SharedEvidence& evidence : rounds) {
    if (evidence->stats.rows != files_.train->rows || rounds.size() > files_.evidence_rounds) {
      throw std::logic_error("the evidence lost rows, counted them twice, or came too often");
    }
  }
  description_.evidence_id = sgd::identify_rounds(rounds);
  description_.summary = nullptr;

  // The rows have no recipe. These names stand in for it, because they reach the run in the same
  // way.
  const bool is_confirmed = rounds.size() == files_.evidence_rounds;
  if (files_.evidence_rounds > 0) {
    description_.names = std::make_shared<const sgd::HashedNames>(
        is_confirmed ? kConfirmedNames : sgd::HashedNames());
  }
  return is_confirmed;
}

void SimData::summarize(const sgd::command::ComputeStatistics& command) {
  const std::vector<std::uint32_t>& indices = command.segments;
  if (indices.empty() && command.evidence.empty()) {
    add_class_pairs();
    return;
  }
  const bool is_confirmed = review(command.evidence);
  if (indices.empty()) return;

  sgd::Batches batches;
  std::vector<sgd::SegmentSummary> segments;
  for (const std::uint32_t i : indices) {
    const sgd::RowSpan rows = locate_segment(files_, i);
    batches.push_back(read_rows(files_.train.value(), rows.first, rows.count()));
    segments.push_back({rows.count(), sgd::compute_fingerprint({&batches.back(), 1}, 1), i});
  }

  sgd::DataSummary summary = summarize_batches(*files_.train, batches, /*share=*/1e-3);
  if (!is_confirmed) {
    const sgd::RowEvidence evidence{.stats = {.rows = summary.rows()},
                                    .first_segment = indices.front()};
    summary = {.columns = {.rows = summary.rows()},
               .evidence = std::make_shared<const sgd::RowEvidence>(evidence)};
  }
  summary.fingerprint = indices.front();
  summary.test_fingerprint = description_.test_fingerprint;
  summary.segments = std::move(segments);
  if (command.needs_class_pairs) {
    summary.class_pairs = sgd::count_class_pairs(std::array{sgd::RowSelection(batches)}, 1);
  }

  description_.segment_starts = command.segment_starts;
  description_.summary = std::make_shared<const sgd::DataSummary>(std::move(summary));
}

void SimData::encode(const sgd::RunSpec& spec) {
  if (files_.evidence_rounds > 0 && *spec.feature_names != kConfirmedNames) {
    throw std::logic_error("the run has a recipe that the evidence has not confirmed");
  }
  if (files_.train) {
    const auto train = encode_file(*files_.train, sgd::DataSplit::kTrain, spec.constants);
    if (!train || (!description_.shard && train->row_count() != spec.constants.rows)) return;
    train_ = train;
    if (files_.test) test_ = encode_file(*files_.test, sgd::DataSplit::kTest, spec.constants);
  }
  description_.encoding_key = sgd::hash_encoding(spec.constants);
}

}  // namespace hogwild::sim
