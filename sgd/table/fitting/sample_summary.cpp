#include "sgd/table/fitting/sample_summary.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sgd/base/parallel.hpp"

namespace hogwild::sgd {
namespace {

/// Counts in how many texts each hash bucket occurs.
class DocumentCounter {
 public:
  explicit DocumentCounter(unsigned hash_bits) : hash_bits_(hash_bits) {}

  /// Adds the text in `row` of `values`. Returns the number of its distinct buckets.
  std::uint32_t add(const ColumnValues& values, std::size_t row) {
    if (buckets_.empty()) buckets_.resize(std::size_t{1} << hash_bits_);
    ++text_;
    std::uint32_t distinct = 0;
    for (std::size_t i = row == 0 ? 0 : values.term_ends[row - 1]; i < values.term_ends[row]; ++i) {
      Bucket& bucket = buckets_[values.terms[i]];
      const std::uint32_t is_new = bucket.last_text != text_ ? 1 : 0;
      bucket = {bucket.texts + is_new, text_};
      distinct += is_new;
    }
    return distinct;
  }

  /// Returns the frequencies in `documents` rows. Terms of two columns may share a bucket.
  [[nodiscard]] DocumentFrequencies list(std::uint64_t documents) const {
    DocumentFrequencies frequencies;
    for (std::uint32_t i = 0; i < buckets_.size(); ++i) {
      if (buckets_[i].texts > 0) {
        frequencies.emplace_back(i, std::min<std::uint64_t>(buckets_[i].texts, documents));
      }
    }
    return frequencies;
  }

 private:
  struct Bucket {
    std::uint32_t texts = 0;
    std::uint32_t last_text = 0;
  };

  unsigned hash_bits_;
  std::uint32_t text_ = 0;
  std::vector<Bucket> buckets_;
};

DocumentFrequencies add_frequencies(const DocumentFrequencies& a, const DocumentFrequencies& b) {
  DocumentFrequencies both;
  std::ranges::merge(a, b, std::back_inserter(both));
  DocumentFrequencies sums;
  for (const auto& [bucket, count] : both) {
    if (sums.empty() || sums.back().first != bucket) sums.emplace_back(bucket, 0);
    sums.back().second += count;
  }
  return sums;
}

void code_numbers(Codec& codec, NumberStats& numbers) {
  codec.counter(numbers.count, numbers.zeros);
  if (numbers.count == 0) return;
  codec.fixed(numbers.mean, numbers.squares, numbers.range.min, numbers.range.max,
              numbers.calendar);
}

void code_misfits(Codec& codec, std::size_t column, TableStats& stats) {
  const UnexpectedValues& known = stats.column(column).unexpected;
  std::uint64_t misfits = known.misfits;
  std::uint64_t other_type = known.other_type.count;
  codec.counter(misfits, other_type);
  if (!codec.is_reading() || misfits == 0) return;
  stats.unexpected[column].misfits = misfits;
  stats.unexpected[column].other_type.count = other_type;
}

}  // namespace

Result<SampleSummary> summarize_sample(const TableSample& sample, const Recipe& recipe,
                                       ConversionOptions options,
                                       const std::optional<Holdout>& holdout, unsigned threads) {
  options.is_sample = true;
  options.number_uses.resize(recipe.columns.size());
  const RowConverter converter(recipe, options);
  SampleSummary summary{.is_complete = sample.is_complete};
  DocumentCounter counter(recipe.hash_bits);
  std::vector<double> terms(recipe.columns.size());
  // After a gap in the sample, the numbers of the rows are unknown, so other rows are skipped.
  HoldoutSelector held_out(holdout.value_or(0.0));
  std::vector<std::vector<ColumnValues>> chunks;
  const auto observe = [&](std::size_t index, std::size_t, OrderedTicket& ticket) -> Result<void> {
    auto converted = converter.convert(sample.chunks[index]);
    // The pass over all rows reports errors in the middle of a file, with their true lines.
    if (!converted && sample.chunks[index].has_true_lines) {
      return std::unexpected(converted.error());
    }
    if (!converted || !ticket.wait()) return {};
    std::vector<ColumnValues>& values = chunks.emplace_back(std::move(converted->values));
    std::vector<std::size_t> texts;
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (!values[i].term_ends.empty()) texts.push_back(i);
    }
    for (std::size_t row = 0; row < converted->stats.rows; ++row) {
      if (holdout && held_out.select_next(converted->rows.row_group(row))) continue;
      ++summary.documents;
      for (const std::size_t i : texts) terms[i] += counter.add(values[i], row);
    }
    for (const std::size_t i : texts) values[i] = {};
    summary.stats.merge(std::move(converted->stats));
    return {};
  };
  if (const auto done = parallel_for_ranges_ordered(sample.chunks.size(), 1, threads, observe);
      !done) {
    return std::unexpected(done.error());
  }
  summary.frequencies = counter.list(summary.documents);
  summary.stats.numbers.resize(terms.size());
  summary.stats.unlisted.resize(terms.size());
  summary.columns.resize(terms.size());
  parallel_for(terms.size(), threads, [&](std::size_t i) {
    std::vector<const ColumnValues*> parts;
    for (const std::vector<ColumnValues>& chunk : chunks) parts.push_back(&chunk[i]);
    summary.columns[i] = ColumnSample::from_values(parts, options.number_uses[i]);
    summary.columns[i].terms = terms[i];
  });
  return summary;
}

std::expected<SampleSummary, std::string> merge_samples(
    std::span<const SampleSummary* const> parts) {
  const std::size_t width = parts.front()->columns.size();
  SampleSummary all{.is_complete = true};
  for (const SampleSummary* part : parts) {
    if (part->columns.size() != width) return std::unexpected("the shards differ in their columns");
    all.stats.merge(part->stats);
    all.documents += part->documents;
    all.frequencies = add_frequencies(all.frequencies, part->frequencies);
    all.is_complete &= part->is_complete;
  }
  for (std::size_t i = 0; i < width; ++i) {
    std::vector<const ColumnSample*> columns;
    for (const SampleSummary* part : parts) columns.push_back(&part->columns[i]);
    all.columns.push_back(ColumnSample::merge(columns));
  }
  return all;
}

void code(Codec& codec, SampleSummary& summary) {
  codec.flags(summary.is_complete);
  codec.counter(summary.documents, summary.stats.rows);
  codec.list(summary.columns, kMaxFeatures);
  if (codec.is_reading()) {
    summary.stats.numbers.resize(summary.columns.size());
    summary.stats.unlisted.resize(summary.columns.size());
  }
  codec.check([&] { return summary.stats.numbers.size() == summary.columns.size(); });
  for (std::size_t i = 0; i < summary.columns.size() && codec.ok(); ++i) {
    code_numbers(codec, summary.stats.numbers[i]);
    code_misfits(codec, i, summary.stats);
  }
  std::vector<std::uint32_t> buckets;
  std::vector<std::uint32_t> counts;
  for (const auto& [bucket, count] : summary.frequencies) {
    buckets.push_back(bucket);
    counts.push_back(count);
  }
  codec.array(buckets, kMaxFeatures);
  codec.raw(counts, buckets.size());
  codec.check([&] { return std::ranges::is_sorted(buckets); });
  for (std::size_t i = 0; codec.is_reading() && codec.ok() && i < buckets.size(); ++i) {
    summary.frequencies.emplace_back(buckets[i], counts[i]);
  }
}

}  // namespace hogwild::sgd
