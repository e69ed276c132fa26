#include "daemon/serving/python_scorer.hpp"

#include <unistd.h>

#include <cstdint>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "daemon/log/errors.hpp"
#include "daemon/log/log_line.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "sgd/base/parallel.hpp"
#include "sgd/input/table/features/row_converter.hpp"
#include "sgd/input/table/features/table_notes.hpp"
#include "sgd/input/table/values/arrow_batch.hpp"
#include "sgd/model/incomplete_model.hpp"
#include "sgd/model/predictor.hpp"

namespace hogwild::daemon {
namespace {

/// The name of the model and of the table in messages. Python replaces such paths.
constexpr const char* kScorerInput = "/dev/fd/0";

enum class ScorerTask : std::uint8_t {
  /// The batches have only date columns, and show the order of day and month in the whole table.
  /// Without this task, each batch shows its own order.
  kVoteOnDates,
  kScore,
  kScoreWithContributions,
  kNameContributions,  ///< The reply has the event `contribution` for each name.
  kListWords,
};

struct ScorerRequest {
  ScorerTask task = ScorerTask::kScore;
  std::size_t words = 0;
  bool ends_table = true;
  std::vector<sgd::TableChunk> batches{};
};

struct ScorerReply {
  std::vector<std::string> scores{};  ///< One part for each batch.
  std::string events{};

  void add_event(std::string_view event, const LogField& field) {
    events += format_json_line(
        {.time = {}, .priority = kLogWarning, .event = event, .fields = {&field, 1}});
    events += '\n';
  }
};

/// Reads and writes the messages of the session. A failed read means that Python has gone.
class ScorerChannel {
 public:
  [[nodiscard]] bool read_bytes(sgd::TextBuffer& bytes) {
    const std::optional<std::uint64_t> size = read_number();
    bytes.resize(size.value_or(0));
    return size && std::fread(bytes.data(), 1, *size, stdin) == *size;
  }

  [[nodiscard]] std::optional<ScorerRequest> read_request() {
    const auto task = read_number();
    const auto words = read_number();
    const auto ends_table = read_number();
    const auto count = read_number();
    if (!task || !words || !ends_table || !count) return std::nullopt;

    ScorerRequest request{static_cast<ScorerTask>(*task), *words, *ends_table != 0};
    while (request.batches.size() < *count) {
      if (!read_bytes(request.batches.emplace_back().text)) return std::nullopt;
    }
    return request;
  }

  void write(const ScorerReply& reply) {
    write_bytes(reply.scores);
    write_bytes({&reply.events, 1});
    static_cast<void>(std::fflush(output_.get()));
  }

 private:
  [[nodiscard]] static std::optional<std::uint64_t> read_number() {
    std::uint64_t number = 0;
    if (std::fread(&number, sizeof number, 1, stdin) != 1) return std::nullopt;
    return number;
  }

  void write_bytes(std::span<const std::string> parts) {
    std::uint64_t size = 0;
    for (const std::string& part : parts) size += part.size();
    static_cast<void>(std::fwrite(&size, sizeof size, 1, output_.get()));
    for (const std::string& part : parts) {
      static_cast<void>(std::fwrite(part.data(), 1, part.size(), output_.get()));
    }
  }

  std::unique_ptr<std::FILE, int (*)(std::FILE*)> output_{::fdopen(::dup(STDIN_FILENO), "w"),
                                                          &std::fclose};
};

/// Returns the reply to ScorerTask::kListWords for `rows`, which start at `first_row` of the table.
std::string list_binary_words(const sgd::Predictor& predictor, const sgd::RowBatch& rows,
                              std::uint64_t first_row, std::size_t words) {
  std::vector<double> numbers;
  std::string names;
  std::uint64_t row = first_row;
  const auto add = [&](const sgd::TextParts& text, std::string_view name, double part) {
    numbers.insert(numbers.end(),
                   {static_cast<double>(row), static_cast<double>(text.label.value_or(0)),
                    static_cast<double>(text.contribution), part});
    names.append(name).append(1, '\n');
  };
  const auto add_row = [&](const sgd::RowPrediction& prediction) {
    for (const sgd::TextParts& text : *prediction.texts) {
      for (const sgd::WordPart& word : text.words) add(text, word.word, word.part);
      add(text, sgd::kRestName, text.rest);
    }
    ++row;
  };
  predictor.for_each_prediction(rows, add_row, {.words = words});

  std::string reply;
  for (const auto bytes : {std::as_bytes(std::span(numbers)), std::as_bytes(std::span(names))}) {
    const std::uint64_t size = bytes.size();
    reply.append(reinterpret_cast<const char*>(&size), sizeof size);
    reply.append(reinterpret_cast<const char*>(bytes.data()), bytes.size());
  }
  return reply;
}

/// Scores the batches of one table, and collects the statistics for its warnings.
class TableScorer {
 public:
  TableScorer(const sgd::RowConverter& converter, const sgd::Predictor& predictor, unsigned threads)
      : converter_(converter), predictor_(predictor), threads_(threads) {}

  /// Performs the task of `request`, and adds the results to `reply`.
  [[nodiscard]] sgd::Result<void> answer(ScorerRequest& request, ScorerReply& reply) {
    if (request.task == ScorerTask::kNameContributions) {
      for (const std::string& name : predictor_.contribution_names()) {
        reply.add_event("contribution", {"name", name});
      }
      return {};
    }

    if (auto described = describe(request.batches); !described) return described;
    if (request.task == ScorerTask::kVoteOnDates) {
      for (const sgd::TableChunk& batch : request.batches) vote_on_dates(batch);
      return {};
    }

    auto scored = score(request, reply.scores);
    if (scored && request.ends_table) add_warnings(reply);
    return scored;
  }

 private:
  /// Gives each of `batches` its columns and its row numbers, which follow the rows scored so far.
  [[nodiscard]] sgd::Result<void> describe(std::vector<sgd::TableChunk>& batches) const {
    const sgd::TableHints hints{.format = recipe_.format,
                                .csv = {.decimal_separator = recipe_.decimal_separator}};
    std::uint64_t next_row = stats_.rows + 1;
    for (sgd::TableChunk& batch : batches) {
      const auto arrow = sgd::ArrowBatch::parse(batch.text.view());
      if (!arrow) return sgd::file_error(kScorerInput, arrow.error());

      batch.file =
          std::make_shared<sgd::TableFile>(sgd::describe_binary_table(kScorerInput, *arrow, hints));
      batch.first_line = std::exchange(next_row, next_row + arrow->row_count());
      batch.line_count = arrow->row_count();
    }
    return {};
  }

  void vote_on_dates(const sgd::TableChunk& batch) {
    for (std::size_t i = 0; i < recipe_.columns.size(); ++i) {
      if (const auto* const dates = std::get_if<sgd::DateColumn>(&recipe_.columns[i].reading)) {
        converter_.vote_on_dates(batch, i, votes_.try_emplace(i, dates->order).first->second);
      }
    }
  }

  [[nodiscard]] sgd::Result<void> score(const ScorerRequest& request,
                                        std::vector<std::string>& scores) {
    const std::vector<sgd::TableChunk>& batches = request.batches;
    const bool keeps_terms = request.task != ScorerTask::kScore;
    sgd::DateOrderFinder find_order;
    if (!votes_.empty()) {
      find_order = [this](std::size_t column, bool has_dots) {
        return votes_.at(column).counts(has_dots).find_majority();
      };
    }

    scores.resize(batches.size());
    const auto score_batch = [&](std::size_t i, std::size_t /*last*/, sgd::OrderedTicket& ticket) {
      auto converted = converter_.convert(batches[i], /*names=*/nullptr, keeps_terms, find_order);
      if (!converted) return sgd::Result<void>(std::unexpected(converted.error()));

      scores[i] = request.task == ScorerTask::kListWords
                      ? list_binary_words(predictor_, converted->rows, batches[i].first_line - 1,
                                          request.words)
                      : predictor_.predict_binary_scores(converted->rows);
      if (ticket.wait()) stats_.merge(std::move(converted->stats));
      return sgd::Result<void>();
    };
    return sgd::parallel_for_ranges_ordered(batches.size(), /*step=*/1, threads_, score_batch);
  }

  void add_warnings(ScorerReply& reply) const {
    const auto add = [&reply](const std::string& text) {
      reply.add_event("data_warning", {"reason", text});
    };
    const sgd::LinearModel& model = predictor_.model();
    if (!model.shortfall.empty()) add(sgd::describe_incomplete_model(model));
    std::ranges::for_each(sgd::describe_invalid_values(recipe_, stats_), add);
    std::ranges::for_each(sgd::describe_novel_values(recipe_, stats_), add);
  }

  const sgd::RowConverter& converter_;
  const sgd::Recipe& recipe_ = converter_.recipe();
  const sgd::Predictor& predictor_;
  unsigned threads_;
  std::map<std::size_t, sgd::DateOrderVote> votes_;  ///< By the index in Recipe::columns.
  sgd::TableStats stats_;
};

sgd::Result<sgd::LinearModel> receive_table_model(ScorerChannel& channel) {
  sgd::TextBuffer file;
  if (!channel.read_bytes(file)) return sgd::file_error(kScorerInput, "expected a model");

  auto model = sgd::parse_model(file.view(), kScorerInput, sgd::ModelFields::kWithoutState);
  if (model && !model->recipe) return sgd::file_error(kScorerInput, "the model has no recipe");
  return model;
}

}  // namespace

int run_python_scorer(unsigned threads) {
  use_json_errors = true;
  ScorerChannel channel;
  const auto model = receive_table_model(channel);
  if (!model) return report_error(kPythonScorerCommand, model.error().message(), kBadData);

  const sgd::RowConverter converter(
      *model->recipe, {.use = sgd::TableUse::kPredict, .model_features = model->feature});
  const sgd::Predictor predictor(*model);
  keep_memory_of_batches();

  std::optional<TableScorer> table;
  while (auto request = channel.read_request()) {
    if (!table) table.emplace(converter, predictor, threads);

    ScorerReply reply;
    const sgd::Result<void> answered = table->answer(*request, reply);
    if (!answered) {
      reply.scores.clear();
      reply.add_event("error", {"reason", answered.error().message()});
    }
    channel.write(reply);
    if (!answered || request->ends_table) table.reset();
  }
  return kDone;
}

}  // namespace hogwild::daemon
