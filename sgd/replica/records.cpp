#include "sgd/replica/records.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/data/labels.hpp"
#include "sgd/data/mix64.hpp"
#include "sgd/learn/rule.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMostLinks = 32;
constexpr std::size_t kMostLinkText = 2048;

bool fits(const Measures& measures, const RunInfo& info) {
  if (info.constants.labels.is_numeric()) {
    return measures.labels.empty() && measures.unseen.empty() && measures.confusion.empty();
  }
  const std::uint32_t columns = info.constants.labels.column_count();
  const std::size_t labels = (columns == 1 ? 2 : columns) + measures.unseen.size();
  return measures.labels.size() == labels &&
         (measures.confusion.empty() || measures.confusion.size() == labels * labels) &&
         std::ranges::all_of(measures.unseen, [](float label) { return std::isfinite(label); });
}

}  // namespace

std::uint64_t FinalRecord::id() const {
  const std::uint64_t hash = mix64(
      run.bits ^ mix64(finisher.bits ^ mix64(applied_hash ^ mix64(digest ^ mix64(kept_digest)))));
  return hash == 0 ? 1 : hash;
}

// These functions are static, because Codec would not find them in an unnamed namespace.

static void code(Codec& codec, LabelCounts& counts) {
  codec.counted(counts.actual, counts.predicted, counts.both);
}

static void code(Codec& codec, Sigmoid& sigmoid) {
  codec.fixed(sigmoid.slope, sigmoid.offset);
  codec.check([&] { return std::isfinite(sigmoid.slope) && std::isfinite(sigmoid.offset); });
}

static void code(Codec& codec, Measures& measures, const RunInfo& info) {
  codec.counted(measures.rows);
  if (measures.rows == 0) return;
  codec.flags(measures.is_multilabel);
  codec.list(measures.labels, kMostColumns);
  codec.array(measures.unseen, kMostColumns);
  codec.list(measures.confusion, kMostConfusedClasses * kMostConfusedClasses);
  codec.fixed(measures.roc_auc, measures.log_loss, measures.regression.rmse,
              measures.regression.mae, measures.regression.r2, measures.regression.mean_rmse);
  codec.check([&] { return fits(measures, info); });
}

static void code(Codec& codec, RunResult& result, const RunInfo& info) {
  codec.fixed(result.test_loss, result.test_accuracy, result.objective, result.micro_f1,
              result.macro_f1, result.elapsed_s);
  codec.flags(result.has_diverged);
  code(codec, result.measures, info);
  codec.list(result.sigmoids, kMostColumns);
  codec.check([&] {
    return result.sigmoids.empty() ||
           result.sigmoids.size() == info.constants.labels.column_count();
  });
}

static void code(Codec& codec, FinalRecord& record, const RunInfo& info) {
  codec.fixed(record.run, record.finisher, record.applied_hash, record.digest);
  codec.counted(record.examples);
  code(codec, record.stop);
  code(codec, record.result, info);
  codec.list(record.history, kMostHistoryPoints);
  codec.flags(record.kept_row);
  if (record.kept_row) codec.counted(*record.kept_row);
  codec.fixed(record.kept_digest);
  codec.counted(record.closed_epochs, record.rows_missing);
  codec.check(
      [&] { return record.run == info.id && record.kept_row.value_or(0) < record.history.size(); });
}

static void code(Codec& codec, SumsImage& image, const RunInfo& info) {
  codec.raw(image.scalars, info.layout().scalar_count());
  codec.raw(image.sums, info.layout().sum_count());
}

void code(Codec& codec, KeptState& kept, const RunInfo& info) {
  codec.counted(kept.row);
  code(codec, kept.image, info);
}

static void code(Codec& codec, ReplicaImage& image, const RunInfo& info) {
  code(codec, image.sums, info);
  codec.fixed(image.digest, image.applied_hash);
  codec.list(image.coverage, Replica::kMostOrigins, OriginWindow::kWindow);
  code(codec, image.tally);
  codec.check([&] {
    const std::uint64_t blocks = image.tally.blocks_an_epoch();
    return digest_of(image.sums) == image.digest &&
           image.sums.examples() <= ByteReader::kMostCounted &&
           (blocks == 0 || blocks == info.block_count());
  });
}

static void code(Codec& codec, RunState& state, const RunInfo& info) {
  codec.fixed(state.elapsed_s);
  code(codec, state.image, info);
  codec.list(state.history, kMostHistoryPoints);
  bool has_lost = !state.lost.empty();
  codec.flags(state.kept, state.stop, state.final_record, state.border, has_lost);
  if (has_lost) codec.array(state.lost, Replica::kMostOrigins);
  if (state.kept) code(codec, *state.kept, info);
  if (state.stop) code(codec, *state.stop);
  if (state.final_record) code(codec, *state.final_record, info);
  if (state.border) code(codec, *state.border);
  codec.check([&] {
    return is_duration(state.elapsed_s) && (state.border || !info.settings.is_by_rounds());
  });
}

void code(Codec& codec, RunReport& report, const RunInfo& info) {
  codec.list(report.history, kMostHistoryPoints);
  codec.flags(report.final_record, report.kept, report.links);
  if (report.final_record) code(codec, *report.final_record, info);
  if (report.kept) code(codec, *report.kept, info);
  if (report.links) codec.texts(*report.links, kMostLinks, kMostLinkText);
}

void code(Codec& codec, Snapshot& snapshot) {
  code(codec, snapshot.info);
  if (codec.ok()) code(codec, snapshot.state, snapshot.info);
}

Bytes encode_snapshot(const RunInfo& info, const RunState& state) {
  Bytes bytes;
  bytes.reserve(16 * info.constants.metric.size() + 4 * state.image.sums.sums.size());
  encode_into(bytes, info);
  encode_into(bytes, state, info);
  return bytes;
}

}  // namespace hogwild::sgd
