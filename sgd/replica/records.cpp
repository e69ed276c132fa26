#include "sgd/replica/records.hpp"

#include <algorithm>
#include <cmath>

#include "sgd/data/labels.hpp"
#include "sgd/data/mix64.hpp"
#include "sgd/learn/candidate.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::size_t kMostLinks = 32;
constexpr std::size_t kMostLinkText = 2048;

void code_measures(auto& codec, auto& measures) {
  codec.counted(measures.rows);
  if (measures.rows == 0) return;
  codec.flags(measures.is_multilabel);
  codec.list(measures.labels, kMostColumns, [&](auto& counts) {
    codec.counted(counts.actual);
    codec.counted(counts.predicted);
    codec.counted(counts.both);
  });
  codec.array(measures.unseen, kMostColumns);
  codec.list(measures.confusion, kMostConfusedClasses * kMostConfusedClasses,
             [&](auto& count) { codec.counted(count); });
  codec.f64(measures.roc_auc);
  codec.f64(measures.log_loss);
  codec.f64(measures.regression.rmse);
  codec.f64(measures.regression.mae);
  codec.f64(measures.regression.r2);
  codec.f64(measures.regression.mean_rmse);
}

void code_result(auto& codec, auto& result) {
  codec.f64(result.test_loss);
  codec.f64(result.test_accuracy);
  codec.f64(result.objective);
  codec.f64(result.micro_f1);
  codec.f64(result.macro_f1);
  codec.f64(result.elapsed_s);
  code_measures(codec, result.measures);
  codec.list(result.sigmoids, kMostColumns, [&](auto& sigmoid) {
    codec.f64(sigmoid.slope);
    codec.f64(sigmoid.offset);
  });
  codec.counted(result.candidate, kMostCandidates - 1);
  codec.list(result.candidates, kMostCandidates, [&](auto& figures) {
    codec.f64(figures.test_loss);
    codec.f64(figures.test_accuracy);
    codec.f64(figures.test_rmse);
  });
}

void code_final(auto& codec, auto& record) {
  codec.u64(record.run);
  codec.u64(record.finisher);
  codec.u64(record.applied_hash);
  codec.u64(record.digest);
  codec.counted(record.examples);
  code_stop(codec, record.stop);
  code_result(codec, record.result);
  code_points(codec, record.history, kMostHistoryPoints);
  bool has_kept_row = record.kept_row.has_value();
  codec.flags(has_kept_row);
  codec.maybe(has_kept_row, record.kept_row, [&](auto& row) { codec.counted(row); });
  codec.u64(record.kept_digest);
  codec.counted(record.closed_epochs);
}

void code_sums(auto& codec, auto& image, const SumsLayout& layout) {
  codec.raw(image.scalars, layout.scalar_count());
  codec.raw(image.sums, layout.sum_count());
}

void code_kept(auto& codec, auto& kept, const SumsLayout& layout) {
  codec.counted(kept.row);
  code_sums(codec, kept.image, layout);
}

void code_tally(ByteWriter& writer, const BlockTally& tally) { tally.write(writer); }
void code_tally(ByteReader& reader, BlockTally& tally) { tally = BlockTally::read(reader); }

void code_image(auto& codec, auto& image, const SumsLayout& layout) {
  code_sums(codec, image.sums, layout);
  codec.u64(image.digest);
  codec.u64(image.applied_hash);
  codec.list(image.coverage, Replica::kMostOrigins,
             [&](auto& coverage) { code_coverage(codec, coverage, OriginWindow::kWindow); });
  code_tally(codec, image.tally);
}

void code_state(auto& codec, auto& state, const SumsLayout& layout) {
  codec.f64(state.elapsed_s);
  code_image(codec, state.image, layout);
  code_points(codec, state.history, kMostHistoryPoints);
  bool has_kept = state.kept.has_value();
  bool has_stop = state.stop.has_value();
  bool has_final = state.final_record.has_value();
  bool has_border = state.border.has_value();
  codec.flags(has_kept, has_stop, has_final, has_border);
  codec.maybe(has_kept, state.kept, [&](auto& kept) { code_kept(codec, kept, layout); });
  codec.maybe(has_stop, state.stop, [&](auto& stop) { code_stop(codec, stop); });
  codec.maybe(has_final, state.final_record, [&](auto& record) { code_final(codec, record); });
  codec.maybe(has_border, state.border, [&](auto& border) { code_border(codec, border); });
}

void code_report(auto& codec, auto& report, const SumsLayout& layout) {
  code_points(codec, report.history, kMostHistoryPoints);
  bool has_final = report.final_record.has_value();
  bool has_kept = report.kept.has_value();
  bool has_links = report.links.has_value();
  codec.flags(has_final, has_kept, has_links);
  codec.maybe(has_final, report.final_record, [&](auto& record) { code_final(codec, record); });
  codec.maybe(has_kept, report.kept, [&](auto& kept) { code_kept(codec, kept, layout); });
  codec.maybe(has_links, report.links,
              [&](auto& links) { codec.texts(links, kMostLinks, kMostLinkText); });
}

/// Whether a state is consistent, and its tally fits this run.
bool fits(const ReplicaImage& image, const RunInfo& info) {
  const std::uint64_t blocks = image.tally.blocks_an_epoch();
  return digest_of(image.sums) == image.digest &&
         image.sums.examples() <= ByteReader::kMostCounted &&
         (blocks == 0 || blocks == info.block_count());
}

/// Whether every row is of a candidate that the run has.
bool fits(const std::vector<HistoryPoint>& history, const RunInfo& info) {
  return std::ranges::all_of(
      history, [&](const HistoryPoint& point) { return point.candidate < info.candidate_count(); });
}

bool fits(const Measures& measures, const RunInfo& info) {
  if (measures.rows == 0) return true;
  if (info.constants.labels.is_numeric()) {
    return measures.labels.empty() && measures.unseen.empty() && measures.confusion.empty();
  }
  const std::uint32_t columns = info.constants.labels.column_count();
  const std::size_t labels = (columns == 1 ? 2 : columns) + measures.unseen.size();
  return measures.labels.size() == labels &&
         (measures.confusion.empty() || measures.confusion.size() == labels * labels) &&
         std::ranges::all_of(measures.unseen, [](float label) { return std::isfinite(label); });
}

/// Whether a record's figures are of a model of this run, or there are none.
bool fits(const std::optional<FinalRecord>& record, const RunInfo& info) {
  if (!record) return true;
  const RunResult& result = record->result;
  const auto is_finite = [](const Sigmoid& sigmoid) {
    return std::isfinite(sigmoid.slope) && std::isfinite(sigmoid.offset);
  };
  return record->run == info.id && !record->history.empty() && fits(result.measures, info) &&
         record->kept_row.value_or(0) < record->history.size() &&
         (result.sigmoids.empty() ||
          result.sigmoids.size() == info.constants.labels.column_count()) &&
         std::ranges::all_of(result.sigmoids, is_finite) &&
         result.candidate < info.candidate_count() &&
         (result.candidates.empty() || result.candidates.size() == info.candidate_count()) &&
         fits(record->history, info);
}

}  // namespace

std::uint64_t FinalRecord::id() const {
  const std::uint64_t hash =
      mix64(run ^ mix64(finisher ^ mix64(applied_hash ^ mix64(digest ^ mix64(kept_digest)))));
  return hash == 0 ? 1 : hash;
}

Bytes encode_snapshot(const RunInfo& info, const RunState& state) {
  Bytes bytes;
  bytes.reserve(16 * info.constants.metric.size() + 4 * state.image.sums.sums.size());
  ByteWriter writer(bytes);
  code_run_info(writer, info);
  code_state(writer, state, info.layout());
  return bytes;
}

std::optional<Snapshot> decode_snapshot(std::span<const std::byte> bytes) {
  ByteReader reader(bytes);
  Snapshot snapshot;
  RunInfo& info = snapshot.info;
  code_run_info(reader, info);
  if (!reader.ok() || !is_valid(info)) return std::nullopt;
  RunState& state = snapshot.state;
  code_state(reader, state, info.layout());
  const bool is_consistent =
      reader.done() && is_duration(state.elapsed_s) && fits(state.image, info) &&
      fits(state.history, info) && fits(state.final_record, info) &&
      (state.border ? is_valid(*state.border) : !info.settings.is_by_rounds());
  return is_consistent ? std::optional(std::move(snapshot)) : std::nullopt;
}

Bytes encode_report(const RunReport& report) {
  Bytes bytes;
  ByteWriter writer(bytes);
  code_report(writer, report, SumsLayout(0, 1));
  return bytes;
}

std::optional<RunReport> decode_report(std::span<const std::byte> bytes, const RunInfo& info) {
  ByteReader reader(bytes);
  RunReport report;
  code_report(reader, report, info.layout());
  const bool is_consistent =
      reader.done() && fits(report.history, info) && fits(report.final_record, info);
  return is_consistent ? std::optional(std::move(report)) : std::nullopt;
}

Bytes encode_kept_state(const KeptState& kept) {
  Bytes bytes;
  ByteWriter writer(bytes);
  code_kept(writer, kept, SumsLayout(0, 1));
  return bytes;
}

std::optional<KeptState> decode_kept_state(std::span<const std::byte> bytes,
                                           const SumsLayout& layout) {
  ByteReader reader(bytes);
  KeptState kept;
  code_kept(reader, kept, layout);
  return reader.done() ? std::optional(std::move(kept)) : std::nullopt;
}

}  // namespace hogwild::sgd
