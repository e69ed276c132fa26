#include "sgd/data/svmlight_file.hpp"

#include <utility>

#include "sgd/data/block_feeder.hpp"
#include "sgd/data/cache.hpp"
#include "sgd/data/csr_file.hpp"
#include "sgd/data/dataset_builder.hpp"
#include "sgd/data/svmlight.hpp"

namespace hogwild::sgd {

std::expected<TextExtent, DataError> feed_svmlight_blocks(TextBlocks blocks, unsigned threads,
                                                          LoadProgress* progress, RowSink& sink) {
  const auto parse = [&](const Text& text) { return parse_svmlight_lines(text, blocks.name()); };
  return feed_blocks(texts_of(blocks), parse, threads, progress, sink);
}

std::expected<TextExtent, DataError> feed_svmlight_file(const std::string& path, unsigned threads,
                                                        LoadProgress* progress, RowSink& sink) {
  auto file = OpenFile::open(path);
  if (!file) return std::unexpected(std::move(file.error()));
  Input input(std::move(*file), path, progress);
  const auto beginning = input.peek(kCacheMagic.size());
  if (!beginning) return std::unexpected(beginning.error());
  if (looks_like_cache(*beginning) || looks_like_csr(*beginning)) {
    return std::unexpected(DataError{
        .file = path,
        .reason =
            std::string(looks_like_csr(*beginning) ? "rows as CSR (.csr)" : "a cache (.hwd)") +
            ", which are mapped; expected svmlight text, or the name of a regular file"});
  }
  auto blocks = TextBlocks::open(std::move(input));
  if (!blocks) return std::unexpected(std::move(blocks.error()));
  return feed_svmlight_blocks(std::move(*blocks), threads, progress, sink);
}

std::expected<Dataset, DataError> load_svmlight(const std::string& path, unsigned threads,
                                                LoadProgress* progress) {
  DatasetBuilder builder;
  const auto fed = feed_svmlight_file(path, threads, progress, builder);
  if (!fed) return std::unexpected(fed.error());
  if (fed->rows == 0) return std::unexpected(no_rows(path));
  return std::move(builder).finish(path, threads);
}

}  // namespace hogwild::sgd
