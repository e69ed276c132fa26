#include "sgd/model/prediction_stream.hpp"

#include <cmath>
#include <memory>
#include <utility>
#include <vector>

#include "sgd/data/parallel.hpp"
#include "sgd/data/svmlight.hpp"

namespace hogwild::sgd {
namespace {

/// Predicts pieces of for_each_in_turn(), and writes their lines in the order of the pieces.
class PiecePredictor {
 public:
  PiecePredictor(const Predictor& predictor, unsigned threads, const WriteLines& write)
      : predictor_(predictor), write_(write), of_thread_(threads) {}

  /// Predicts rows [first, last).
  Checked predict(const Dataset& rows, std::size_t first, std::size_t last, const Turn& turn) {
    std::unique_ptr<RowPredictor>& own = of_thread_[turn.thread()];
    if (!own) own = std::make_unique<RowPredictor>(predictor_);
    std::string lines;
    std::vector<float> labels;
    for (std::size_t row = first; row < last; ++row) {
      labels.assign(std::isnan(rows.label[row]) ? 0 : 1, rows.label[row]);
      for (const auto& further : rows.further_labels_of(row)) labels.push_back(further.label);
      own->predict(rows.rows.features(row), rows.rows.values(row), labels, lines);
    }
    if (!turn.await()) return {};
    written_ = write_(lines);
    return written_ ? Checked() : bad_file({}, written_.error());
  }

  /// `predicted`: the outcome of all pieces.
  std::expected<PredictionTally, PredictionFailure> finish(const Checked& predicted) {
    if (!written_) return std::unexpected(PredictionFailure{.message = written_.error()});
    if (!predicted) {
      return std::unexpected(
          PredictionFailure{.is_of_data = true, .message = predicted.error().message()});
    }
    PredictionTally sum = RowPredictor(predictor_).take_tally();
    for (const auto& own : of_thread_) {
      if (own) sum += own->take_tally();
    }
    return sum;
  }

 private:
  const Predictor& predictor_;
  const WriteLines& write_;
  std::vector<std::unique_ptr<RowPredictor>> of_thread_;
  std::expected<void, std::string> written_;  ///< belongs to the piece that has the turn
};

}  // namespace

std::expected<PredictionTally, PredictionFailure> predict_text(TextBlocks&& blocks,
                                                               const Predictor& predictor,
                                                               unsigned threads,
                                                               const WriteLines& write) {
  PiecePredictor pieces(predictor, threads, write);
  std::uint64_t lines = 0;
  const auto predict = [&](const Text& block, Turn& turn) -> Checked {
    const auto rows = parse_svmlight_lines(block, blocks.name());
    if (!rows) return std::unexpected(rows.error());
    Checked written = pieces.predict(*rows, 0, rows->row_count(), turn);
    if (turn.await()) lines += rows->line_count();
    return written;
  };
  Checked predicted = for_each_in_turn(
      threads, [&] { return blocks.next(); }, predict);
  if (!predicted) predicted.error().line += lines;
  return pieces.finish(predicted ? blocks.status() : predicted);
}

std::expected<PredictionTally, PredictionFailure> predict_dataset(const Dataset& dataset,
                                                                  const Predictor& predictor,
                                                                  unsigned threads,
                                                                  const WriteLines& write) {
  constexpr std::size_t kRows = 4096;
  PiecePredictor pieces(predictor, threads, write);
  const auto predict = [&](std::size_t first, std::size_t last, Turn& turn) {
    return pieces.predict(dataset, first, last, turn);
  };
  return pieces.finish(for_each_range_in_turn(dataset.row_count(), kRows, threads, predict));
}

}  // namespace hogwild::sgd
