#include "sgd/input/formats/rcv1.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/input/formats/svmlight.hpp"
#include "sgd/input/formats/svmlight_source.hpp"
#include "sgd/rows/io/line_reader.hpp"

namespace hogwild::sgd {
namespace {

constexpr std::string_view kQrels = "rcv1-v2.topics.qrels";

/// Document ids must be below 2²⁴, so that a float holds them exactly. RCV1's are below 811,000.
constexpr std::uint32_t kMaxDocuments = std::uint32_t{1} << 24U;

constexpr std::string_view kBlanks = " \t\r";

/// Removes and returns the first word of `line`. Returns an empty view at the end of the line.
std::string_view take_word(std::string_view& line) {
  line.remove_prefix(std::min(line.find_first_not_of(kBlanks), line.size()));
  const std::string_view word = line.substr(0, line.find_first_of(kBlanks));
  line.remove_prefix(word.size());
  return word;
}

/// Parses a document id, which is an unsigned integer below kMaxDocuments.
std::optional<std::uint32_t> parse_document(std::string_view word) {
  const auto document = parse_number<std::uint32_t>(word);
  return document < kMaxDocuments ? document : std::nullopt;
}

/// Returns an error at the position of `word`, which must be a view into `text`.
std::unexpected<DataError> token_error(const std::string& file, const TextBuffer& text,
                                       std::string_view word, const std::string& expected) {
  const std::string found = word.empty() ? "the end of the line" : quote_value(word);
  const TextPosition position = find_position({text.view().data(), word.data()});
  return error_at(file, position, "found " + found + "; expected " + expected);
}

/// The assignment of topics to documents, as read from the qrels file.
struct Topics {
  struct Judgement {
    std::uint32_t document;
    std::uint32_t topic;  ///< 1-based index into `names`
    friend auto operator<=>(const Judgement&, const Judgement&) = default;
  };

  std::vector<std::string> names;     ///< sorted
  std::vector<Judgement> judgements;  ///< sorted, without duplicates
};

/// Numbers the topics alphabetically, and sorts the topic assignments by document.
Topics index_topics_by_document(
    const std::map<std::string_view, std::vector<std::uint32_t>>& documents_by_topic) {
  Topics topics;
  auto& judgements = topics.judgements;
  for (const auto& [name, documents] : documents_by_topic) {
    topics.names.emplace_back(name);
    const auto topic = static_cast<std::uint32_t>(topics.names.size());
    for (const std::uint32_t document : documents) judgements.push_back({document, topic});
  }

  std::ranges::stable_sort(judgements, {}, &Topics::Judgement::document);
  judgements.erase(std::unique(judgements.begin(), judgements.end()), judgements.end());
  return topics;
}

/// Reads the qrels `file`, in which each line `TOPIC DID 1` assigns a topic to a document id.
Result<Topics> read_topics(const std::string& file) {
  const auto text = read_decompressed(file);
  if (!text) return std::unexpected(text.error());

  std::map<std::string_view, std::vector<std::uint32_t>> documents;  // by topic
  for (std::string_view rest = text->view(); !rest.empty();) {
    std::string_view line = take_until(rest, '\n');
    const std::string_view topic = take_word(line);
    const std::string_view id = take_word(line);
    const std::string_view relevance = take_word(line);
    const std::string_view surplus = take_word(line);
    if (topic.empty()) continue;

    const auto document = parse_document(id);
    if (!document) return token_error(file, *text, id, "a document id, as in TOPIC DID 1");
    if (relevance != "1") return token_error(file, *text, relevance, "1, as in TOPIC DID 1");
    if (!surplus.empty()) {
      return token_error(file, *text, surplus, "the end of the line, as in TOPIC DID 1");
    }
    documents[topic].push_back(*document);
  }

  if (documents.empty()) return file_error(file, "no lines; expected TOPIC DID 1");
  return index_topics_by_document(documents);
}

/// Parses `DID  ID:VALUE …` lines as svmlight text, so that the document id becomes the label.
Result<RowBatch> parse_vectors(const TextBuffer& text, const std::string& file) {
  auto rows = parse_svmlight_lines(text, file);

  // The parser accepts any number as a label, so check the ids here. If the parser has failed, stop
  // after that line, so that the earlier of two errors is reported.
  const std::uint64_t last_line = rows ? UINT64_MAX : rows.error().line;
  std::string_view rest = text.view();
  for (std::uint64_t number = 1; number <= last_line && !rest.empty(); ++number) {
    std::string_view line = take_until(rest, '\n');
    const std::string_view word = take_word(line);
    if (word.empty() || parse_document(word)) continue;
    return token_error(file, text, word, fmt::format("a document id (0 to {})", kMaxDocuments - 1));
  }
  return rows;
}

/// Replaces each row's document id by its topics. If `wanted` is not empty, the label is instead +1
/// for documents with that topic and −1 for all others.
Result<RowBatch> assign_topics(RowBatch rows, const Topics& topics, const std::string& wanted) {
  const auto is_wanted = [&](const auto& each) { return topics.names[each.topic - 1] == wanted; };
  for (std::uint64_t row = 0; row < rows.row_count(); ++row) {
    const auto document = static_cast<std::uint32_t>(rows.label[row]);
    const auto judgements =
        std::ranges::equal_range(topics.judgements, document, {}, &Topics::Judgement::document);
    if (judgements.empty()) {
      return rows.row_error(
          row, fmt::format(
                   "document {} has no topic in {}; expected at least one topic for every document",
                   document, kQrels));
    }

    if (!wanted.empty()) {
      rows.label[row] = std::ranges::any_of(judgements, is_wanted) ? 1 : -1;
      continue;
    }

    // The first topic becomes the label, and the remaining topics become extra labels.
    rows.label[row] = judgements.front().topic;
    for (const auto& extra : judgements.next()) {
      rows.extra_labels.push_back({.row = row, .label = static_cast<float>(extra.topic)});
    }
  }
  return rows;
}

/// Returns the path of `name` in `directory`, with `.gz` appended if only that file exists.
std::string resolve_path(const std::string& directory, std::string_view name) {
  const std::string path = directory + "/" + std::string(name);
  const bool needs_suffix =
      access(path.c_str(), F_OK) != 0 && access((path + ".gz").c_str(), F_OK) == 0;
  return needs_suffix ? path + ".gz" : path;
}

/// Returns the paths of the vector files of `split`. It opens each file once, so that a missing
/// file is reported before any rows are read.
Result<std::vector<std::string>> find_lyrl2004_vectors(const std::string& directory,
                                                       DataSplit split) {
  // The original splits are swapped: the four large "test" files are used for training.
  const bool is_test = split == DataSplit::kTest;
  const int file_count = is_test ? 1 : 4;

  std::vector<std::string> paths;
  for (int i = 0; i < file_count; ++i) {
    const std::string name = is_test ? "train" : fmt::format("test_pt{}", i);
    paths.push_back(resolve_path(directory, "lyrl2004_vectors_" + name + ".dat"));
    const InputFile file(paths.back());
    if (!file.status()) return std::unexpected(file.status().error());
  }
  return paths;
}

}  // namespace

std::optional<std::string> advise_on_lyrl2004_file(std::string_view path) {
  const std::size_t name_start = path.rfind('/') + 1;  // npos + 1 is 0.
  std::string_view name = path.substr(name_start);
  if (name.ends_with(".gz")) name.remove_suffix(3);
  if (!name.starts_with("lyrl2004_vectors_") || !name.ends_with(".dat")) return std::nullopt;

  return fmt::format(
      "{} is a file of RCV1-v2, whose lines begin with a document id instead of a label. To read "
      "the corpus with its topics, pass 'lyrl2004:{}?topic=CCAT'",
      path, name_start == 0 ? "." : path.substr(0, name_start - 1));
}

Result<std::unique_ptr<Source>> open_lyrl2004(const std::string& directory, DataSplit split,
                                              const std::string& topic) {
  auto topics = read_topics(resolve_path(directory, kQrels));
  if (!topics) return std::unexpected(topics.error());
  const auto vectors = find_lyrl2004_vectors(directory, split);
  if (!vectors) return std::unexpected(vectors.error());

  if (!topic.empty() && !std::ranges::binary_search(topics->names, topic)) {
    return file_error(fmt::format("{}/{}", directory, kQrels),
                      fmt::format("no document has topic \"{}\"; expected one of {}, such as {}",
                                  topic, topics->names.size(),
                                  fmt::join(find_similar_names(topic, topics->names, 3), ", ")));
  }

  // The files are svmlight text with a document id as the label, which is replaced by its topics.
  auto parse = [all = std::move(*topics), topic](const TextBuffer& text, const std::string& file) {
    auto batch = parse_vectors(text, file);
    return batch ? assign_topics(std::move(*batch), all, topic) : std::move(batch);
  };
  return open_svmlight(*vectors, /*is_divided=*/false, std::move(parse));
}

}  // namespace hogwild::sgd
