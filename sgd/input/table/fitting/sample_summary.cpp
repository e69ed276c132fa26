#include "sgd/input/table/fitting/sample_summary.hpp"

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

  /// Adds the text with this `index` in `values`. Returns the number of its distinct buckets.
  std::uint32_t add(const ColumnValues& values, std::size_t index) {
    if (buckets_.empty()) buckets_.resize(std::size_t{1} << hash_bits_);
    ++text_;

    std::uint32_t distinct = 0;
    const std::size_t first = index == 0 ? 0 : values.term_ends[index - 1];
    for (std::size_t i = first; i < values.term_ends[index]; ++i) {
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
    std::uint32_t last_text = 0;  ///< The last text that was counted, so that none counts twice.
  };

  unsigned hash_bits_;
  std::uint32_t text_ = 0;
  std::vector<Bucket> buckets_;
};

/// Returns the sum of `a` and `b`, bucket by bucket.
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

/// Encodes or decodes how many values of `column` did not fit its kind, but none of the values.
void code_misfits(Codec& codec, std::size_t column, TableStats& stats) {
  const UnexpectedValues& known = stats.column(column).unexpected;
  std::uint64_t misfits = known.misfits;
  std::uint64_t other_type = known.other_type.count;
  codec.counter(misfits, other_type);
  if (!codec.is_reading() || misfits == 0) return;
  stats.unexpected[column].misfits = misfits;
  stats.unexpected[column].other_type.count = other_type;
}

/// Encodes or decodes `frequencies` as two parallel arrays.
void code_document_frequencies(Codec& codec, DocumentFrequencies& frequencies) {
  std::vector<std::uint32_t> buckets;
  std::vector<std::uint32_t> counts;
  for (const auto& [bucket, count] : frequencies) {
    buckets.push_back(bucket);
    counts.push_back(count);
  }

  codec.array(buckets, kMaxFeatures);
  codec.raw(counts, buckets.size());
  codec.check([&] { return std::ranges::is_sorted(buckets); });

  if (!codec.is_reading() || !codec.ok()) return;
  for (std::size_t i = 0; i < buckets.size(); ++i) frequencies.emplace_back(buckets[i], counts[i]);
}

/// Adds the numbers, categories and embeddings of a `later` chunk to `all`.
void append_column_values(const ColumnValues& later, ColumnValues& all) {
  all.numbers.insert(all.numbers.end(), later.numbers.begin(), later.numbers.end());
  for (const auto& [key, rows] : later.categories.counts()) all.categories.add(key, rows);
  merge_each(later.dimensions, all.dimensions);
}

/// Returns the buckets that the texts in the `columns` of one chunk use.
BucketProbe probe_words(std::span<const ColumnValues> columns) {
  BucketProbe probe;
  for (const ColumnValues& column : columns) {
    for (const std::uint32_t bucket : column.terms) probe.add(bucket);
  }
  return probe;
}

/// Accumulates the converted chunks of a sample into a SampleSummary.
/// Thread safety: calls must not overlap.
class SampleSummarizer {
 public:
  SampleSummarizer(const Recipe& recipe, const std::optional<Holdout>& holdout, bool is_complete,
                   unsigned threads)
      : summary_{.is_complete = is_complete},
        counter_(recipe.hash_bits),
        terms_(recipe.columns.size()),
        recipe_(recipe),
        threads_(threads),
        has_holdout_(holdout.has_value()),
        held_out_(holdout.value_or(0.0)) {}

  /// Adds the next `chunk`, in input order. `word_buckets` is its result of probe_words().
  void add(ConvertedChunk&& chunk, const BucketProbe& word_buckets) {
    std::vector<ColumnValues>& values = chunks_.emplace_back(std::move(chunk.values));
    summary_.word_buckets.merge(word_buckets);

    // Count the terms of the rows that are not held out. After a gap in the sample, the true row
    // numbers are unknown, so the skipped rows may differ from the real test rows.
    std::vector<bool> is_counted(chunk.stats.rows);
    for (std::size_t row = 0; row < chunk.stats.rows; ++row) {
      is_counted[row] = !has_holdout_ || !held_out_.select_next(chunk.rows.row_group(row));
      summary_.documents += is_counted[row] ? 1U : 0U;
    }
    for (std::size_t i = 0; i < values.size(); ++i) {
      const std::vector<std::uint32_t>& rows = values[i].text_rows;
      for (std::size_t text = 0; text < rows.size(); ++text) {
        if (is_counted[rows[text]]) terms_[i] += counter_.add(values[i], text);
      }
      if (!rows.empty()) values[i] = {};  // Frees the counted terms.
      separate_categories_ += values[i].categories.counts().size();
    }

    summary_.stats.merge(std::move(chunk.stats));

    // finish() merges the chunks in parallel, but keeping them apart takes memory for each column
    // and each category of each chunk. Wide tables, small files and ids need earlier merges.
    constexpr std::size_t kMaxSeparateColumns = 16'384;
    constexpr std::size_t kMaxSeparateCategories = 65'536;
    if (chunks_.size() * values.size() > kMaxSeparateColumns ||
        separate_categories_ > kMaxSeparateCategories) {
      merge_chunks();
    }
  }

  /// Returns the summary of all chunks. `number_uses` has one element per column.
  SampleSummary finish(std::span<const NumberUses> number_uses) && {
    const std::size_t columns = terms_.size();
    summary_.frequencies = counter_.list(summary_.documents);
    summary_.stats.numbers.resize(columns);
    summary_.stats.unlisted.resize(columns);

    summary_.columns.resize(columns);
    parallel_for(columns, threads_, [&](std::size_t i) {
      std::vector<const ColumnValues*> parts;
      for (const std::vector<ColumnValues>& chunk : chunks_) parts.push_back(&chunk[i]);
      summary_.columns[i] =
          ColumnSample::from_values(parts, number_uses[i], recipe_.find_spelling_rules(i));
      summary_.columns[i].terms = terms_[i];
    });
    return std::move(summary_);
  }

 private:
  /// Merges all chunks into the first.
  void merge_chunks() {
    // The other threads are waiting for their turn meanwhile, so their cores are free.
    parallel_for(chunks_[0].size(), threads_, [this](std::size_t i) {
      for (const std::vector<ColumnValues>& later : std::span(chunks_).subspan(1)) {
        append_column_values(later[i], chunks_[0][i]);
      }
    });
    chunks_.resize(1);
    separate_categories_ = 0;
  }

  SampleSummary summary_;
  DocumentCounter counter_;
  std::vector<double> terms_;  ///< ColumnSample::terms of each column.
  const Recipe& recipe_;
  unsigned threads_;
  bool has_holdout_;
  HoldoutSelector held_out_;
  std::vector<std::vector<ColumnValues>> chunks_;  ///< (chunks, columns)
  std::size_t separate_categories_ = 0;            ///< Those added since merge_chunks().
};

}  // namespace

Result<SampleSummary> summarize_sample(const TableSample& sample, const Recipe& recipe,
                                       ConversionOptions options,
                                       const std::optional<Holdout>& holdout, unsigned threads) {
  options.is_sample = true;
  options.number_uses.resize(recipe.columns.size());
  const RowConverter converter(recipe, options);

  // Convert the chunks in parallel, and add them up in input order.
  SampleSummarizer summarizer(recipe, holdout, sample.is_complete, threads);
  const auto observe = [&](std::size_t index, std::size_t, OrderedTicket& ticket) -> Result<void> {
    auto converted = converter.convert(sample.chunks[index]);
    // A chunk from the middle of a file does not know its line numbers. Its errors are left to the
    // pass over all rows, which does.
    if (!converted && sample.chunks[index].has_true_lines) {
      return std::unexpected(converted.error());
    }
    if (!converted) return {};

    const BucketProbe word_buckets = probe_words(converted->values);
    if (ticket.wait()) summarizer.add(std::move(*converted), word_buckets);
    return {};
  };
  const auto done = parallel_for_ranges_ordered(sample.chunks.size(), 1, threads, observe);
  if (!done) return std::unexpected(done.error());

  return std::move(summarizer).finish(options.number_uses);
}

void choose_sparse_columns(const SampleSummary& summary, std::span<Column> columns) {
  // Fewer indicators add little to a row, and are easier to understand if they are not lowered.
  constexpr std::size_t kMinSparseColumns = 16;
  std::vector<std::size_t> chosen;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    columns[i].set_sparse(false);
    if (columns[i].is_mostly_empty(summary.columns[i], summary.stats.column(i))) {
      chosen.push_back(i);
    }
  }

  if (chosen.size() < kMinSparseColumns) return;
  for (const std::size_t i : chosen) columns[i].set_sparse(true);
}

std::expected<SampleSummary, std::string> merge_samples(
    std::span<const SampleSummary* const> parts) {
  const std::size_t width = parts.front()->columns.size();
  SampleSummary all{.is_complete = true};
  for (const SampleSummary* part : parts) {
    if (part->columns.size() != width) return std::unexpected("the shards have different columns");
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
    code(codec, summary.stats.numbers[i]);
    code_misfits(codec, i, summary.stats);
  }

  code_document_frequencies(codec, summary.frequencies);
}

}  // namespace hogwild::sgd
