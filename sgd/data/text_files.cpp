#include "sgd/data/text_files.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <mutex>
#include <optional>
#include <utility>

#include "sgd/data/input.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/data/row_weights.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/svmlight_file.hpp"

namespace hogwild::sgd {
namespace {

/// The index of a file's first row among all rows; nothing if an earlier file failed.
using FirstRow = std::optional<std::uint64_t>;

/// Passes on the rows of one file, as soon as the rows of the files before it are counted.
class FileInTurn : public RowSink {
 public:
  FileInTurn(std::shared_future<FirstRow> first_row, std::uint64_t memory, RowSink& next)
      : first_row_(std::move(first_row)), memory_(memory), next_(next) {}

  /// Blocks if the rows that wait fill the memory.
  void take(Dataset part, std::uint64_t first_row) override {
    {
      const std::lock_guard lock(mutex_);
      taken_bytes_ += part.rows.byte_count();
      waiting_.emplace_back(std::move(part), first_row);
      const bool has_turn =
          first_row_.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
      if (!has_turn && taken_bytes_ < memory_) return;
    }
    pass_on();
  }

  /// Blocks until the files before this one are read.
  void pass_on() {
    std::unique_lock lock(mutex_);
    const FirstRow first = first_row_.get();
    auto parts = std::exchange(waiting_, {});
    lock.unlock();
    if (!first) return;
    for (auto& [part, row] : parts) next_.take(std::move(part), *first + row);
  }

 private:
  std::shared_future<FirstRow> first_row_;
  std::uint64_t memory_;
  RowSink& next_;
  std::mutex mutex_;  ///< of all below
  std::vector<std::pair<Dataset, std::uint64_t>> waiting_;
  std::uint64_t taken_bytes_ = 0;
};

std::expected<TextExtent, DataError> feed_with_weights(const std::string& path, unsigned threads,
                                                       LoadProgress* progress, RowSink& sink) {
  const std::string weight_path = path + std::string(kWeightEnding);
  const auto weights = load_row_weights(weight_path);
  if (!weights) return std::unexpected(weights.error());
  if (weights->empty()) return feed_svmlight_file(path, threads, progress, sink);
  WeighingSink weighing(*weights, sink);
  auto fed = feed_svmlight_file(path, threads, progress, weighing);
  if (!fed || fed->rows == weights->size()) return fed;
  return std::unexpected(DataError{.file = weight_path,
                                   .reason = std::to_string(weights->size()) + " weights for " +
                                             std::to_string(fed->rows) +
                                             " rows; expected one per row"});
}

}  // namespace

std::expected<std::vector<SourceFile>, DataError> feed_text_files(const std::string& path,
                                                                  unsigned threads,
                                                                  std::uint64_t memory,
                                                                  LoadProgress* progress,
                                                                  RowSink& sink) {
  const std::vector<std::string> names = files_of(path);
  for (const std::string& name : names) {
    if (progress != nullptr) progress->total_bytes += size_of(name);
  }
  const bool is_packed =
      packing_of(mappable_beginning(names.front(), kPackingBytes)) != Packing::kNone;
  const auto at_once =
      static_cast<unsigned>(is_packed ? std::min<std::size_t>(threads, names.size()) : 1);
  // A second thread parses while the first one unpacks, if the other files have to wait.
  const unsigned threads_each = std::max(threads / at_once, std::min(threads, 2U));
  std::vector<std::promise<FirstRow>> first_rows(names.size() + 1);
  first_rows.front().set_value(0);
  std::vector<std::expected<TextExtent, DataError>> fed(names.size());
  std::atomic<std::size_t> failed{names.size()};  // a file with an error: later ones are not needed
  for_each_part(names.size(), at_once, [&](std::size_t i) {
    const std::shared_future<FirstRow> first = first_rows[i].get_future();
    FileInTurn file(first, memory / at_once, sink);
    if (progress != nullptr) progress->total_bytes -= size_of(names[i]);  // opening adds it again
    try {
      if (i < failed) fed[i] = feed_with_weights(names[i], threads_each, progress, file);
    } catch (...) {
      first_rows[i + 1].set_value(std::nullopt);
      throw;
    }
    if (!fed[i]) failed = i;
    first_rows[i + 1].set_value(fed[i] && first.get() ? FirstRow(*first.get() + fed[i]->rows)
                                                      : std::nullopt);
    file.pass_on();
  });
  std::vector<SourceFile> files;
  TextExtent read;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (!fed[i]) return std::unexpected(fed[i].error());
    files.push_back({.name = names[i], .lines_before = read.lines});
    read += *fed[i];
  }
  if (read.rows == 0) return std::unexpected(no_rows(path));
  return files;
}

}  // namespace hogwild::sgd
