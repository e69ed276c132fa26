#include "sgd/model/prediction_stream.hpp"

#include <algorithm>
#include <atomic>
#include <cmath>
#include <cstdint>
#include <exception>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/array.hpp"
#include "sgd/data/parallel.hpp"
#include "sgd/data/svmlight.hpp"
#include "sgd/data/svmlight_line.hpp"

namespace hogwild::sgd {
namespace {

using Lines = std::expected<std::string, PredictionFailure>;

/// Predicts pieces on several threads, and writes their lines in the order of the pieces.
///
/// `next()` returns a piece, or nothing at the end; one thread calls it at a time. Each thread has
/// its own `make_predictor()`. Every fetched piece gets its turn, even after a failure, so no
/// thread waits forever.
std::expected<PredictionTally, PredictionFailure> predict_in_order(auto next, auto make_predictor,
                                                                   unsigned threads,
                                                                   const WriteLines& write) {
  std::atomic<bool> is_over = false;
  std::mutex fetching;
  std::uint64_t fetched = 0;  // Under the mutex
  const auto fetch = [&] {
    const std::lock_guard lock(fetching);
    try {
      auto piece = is_over ? std::nullopt : next();
      const std::uint64_t number = piece ? fetched++ : 0;
      return std::pair(number, std::move(piece));
    } catch (...) {
      is_over = true;  // The position in the source is unknown now.
      throw;
    }
  };

  std::atomic<std::uint64_t> turn = 0;       // The piece whose lines are written next
  std::optional<PredictionFailure> failure;  // Set by the thread that has the turn
  const auto await_turn = [&](std::uint64_t number) {
    for (std::uint64_t now = turn; now != number; now = turn) turn.wait(now);
  };
  const auto deliver = [&](const Lines& lines) {
    if (!lines) {
      failure = lines.error();
    } else if (auto written = write(*lines); !written) {
      failure = {.is_of_data = false, .message = std::move(written.error())};
    }
  };

  std::vector<PredictionTally> tallies(threads);
  for_each_part(threads, threads, [&](std::size_t thread) {
    auto mine = make_predictor();
    for (;;) {
      const auto [number, piece] = fetch();
      if (!piece) break;
      std::exception_ptr thrown;
      try {
        const Lines lines = mine.predict(*piece);
        await_turn(number);
        if (!is_over) deliver(lines);
      } catch (...) {
        thrown = std::current_exception();
        await_turn(number);
      }
      if (thrown || failure) is_over = true;
      ++turn;
      turn.notify_all();
      if (thrown) std::rethrow_exception(thrown);
    }
    tallies[thread] = mine.take_tally();
  });
  if (failure) return std::unexpected(std::move(*failure));
  PredictionTally sum;
  for (PredictionTally& tally : tallies) sum += std::move(tally);
  return sum;
}

/// Whole lines of a text, and where they stand in it.
struct NumberedLines {
  Text text;
  std::uint64_t lines_before;
};

/// Blocks of a text; one that cannot be read is a piece as well, so that what is before it counts.
class BlockSource {
 public:
  using Piece = std::expected<NumberedLines, DataError>;

  explicit BlockSource(TextBlocks blocks) : blocks_(std::move(blocks)) {}

  std::optional<Piece> next() {
    auto block = blocks_.next();
    if (!block) return Piece(std::unexpected(std::move(block.error())));
    if (!*block) return std::nullopt;
    const std::string_view text = (*block)->view();
    const std::uint64_t lines_before = lines_;
    // Jumps from one line end to the next: the compiler makes no vector code of std::count at -O2.
    for (auto at = text.find('\n'); at != text.npos; at = text.find('\n', at + 1)) ++lines_;
    return NumberedLines{std::move(**block), lines_before};
  }

 private:
  TextBlocks blocks_;
  std::uint64_t lines_ = 0;
};

/// Where a fault in a block is in its file.
DataError locate(const std::string& file, const NumberedLines& block, const LineFault& fault) {
  const std::string_view before(block.text.view().data(), fault.at);
  const std::size_t line_start = before.rfind('\n') + 1;  // npos + 1 is 0
  const auto newlines = std::count(before.begin(), before.end(), '\n');
  return {.file = file,
          .line = block.lines_before + 1 + static_cast<std::uint64_t>(newlines),
          .column = before.size() - line_start + 1,
          .reason = fault.reason};
}

/// Predicts the rows of blocks of text. Threads: one; each has its own.
class BlockPredictor {
 public:
  BlockPredictor(const Predictor& predictor, const std::string& file)
      : rows_(predictor), file_(file) {}

  Lines predict(const BlockSource::Piece& piece) {
    if (!piece) return failed(piece.error());
    const std::string_view text = piece->text.view();
    make_room(text.size());
    SvmlightLineReader reader(text.data() + text.size());
    std::string lines;
    for (const char* line = text.data(); line < text.data() + text.size();) {
      const auto read = reader.read(line, room_);
      if (!read) return failed(locate(file_, *piece, read.error()));
      if (read->is_row) predict_row(*read, reader.further_labels(), lines);
      line = read->next;
    }
    return lines;
  }

  [[nodiscard]] PredictionTally take_tally() { return rows_.take_tally(); }

 private:
  static Lines failed(const DataError& error) {
    return std::unexpected(PredictionFailure{.is_of_data = true, .message = error.message()});
  }

  void make_room(std::size_t text_size) {
    const std::size_t most_entries = text_size / 4 + 1;  // " 1:1" is the shortest
    if (feature_.size() >= most_entries) return;
    feature_ = Array<std::uint32_t>(most_entries);
    value_ = Array<float>(most_entries);
    room_ = {.feature = feature_.data(), .value = value_.data()};
  }

  void predict_row(const SvmlightLine& line, std::span<const float> further, std::string& lines) {
    labels_.clear();
    if (!std::isnan(line.label)) labels_.push_back(line.label);
    labels_.insert(labels_.end(), further.begin(), further.end());
    rows_.predict({room_.feature, line.entry_count}, {room_.value, line.entry_count}, labels_,
                  lines);
  }

  RowPredictor rows_;
  const std::string& file_;
  Array<std::uint32_t> feature_;
  Array<float> value_;
  EntryRoom room_;
  std::vector<float> labels_;
};

/// Predicts ranges of the rows of a data set. Threads: one; each has its own.
struct RangePredictor {
  static constexpr std::size_t kRows = 4096;

  const Dataset& dataset;
  RowPredictor rows;

  Lines predict(std::size_t first) {
    std::string lines;
    std::vector<float> labels;
    auto further = std::lower_bound(
        dataset.further_label.begin(), dataset.further_label.end(), first,
        [](const FurtherLabel& label, std::size_t row) { return label.row < row; });
    for (std::size_t row = first; row < std::min(first + kRows, dataset.row_count()); ++row) {
      labels.clear();
      if (!std::isnan(dataset.label[row])) labels.push_back(dataset.label[row]);
      for (; further != dataset.further_label.end() && further->row == row; ++further) {
        labels.push_back(further->label);
      }
      rows.predict(dataset.rows.features(row), dataset.rows.values(row), labels, lines);
    }
    return lines;
  }

  [[nodiscard]] PredictionTally take_tally() { return rows.take_tally(); }
};

}  // namespace

std::expected<PredictionTally, PredictionFailure> predict_text(TextBlocks blocks,
                                                               const Predictor& predictor,
                                                               unsigned threads,
                                                               const WriteLines& write) {
  const std::string file = blocks.name();
  BlockSource source(std::move(blocks));
  return predict_in_order([&] { return source.next(); },
                          [&] { return BlockPredictor(predictor, file); }, threads, write);
}

std::expected<PredictionTally, PredictionFailure> predict_dataset(const Dataset& dataset,
                                                                  const Predictor& predictor,
                                                                  unsigned threads,
                                                                  const WriteLines& write) {
  std::size_t first = 0;
  const auto next = [&]() -> std::optional<std::size_t> {
    if (first >= dataset.row_count()) return std::nullopt;
    return std::exchange(first, first + RangePredictor::kRows);
  };
  const auto make = [&] { return RangePredictor{dataset, RowPredictor(predictor)}; };
  return predict_in_order(next, make, threads, write);
}

}  // namespace hogwild::sgd
