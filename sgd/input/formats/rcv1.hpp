#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "sgd/base/error.hpp"
#include "sgd/rows/dataset/source.hpp"

namespace hogwild::sgd {

/// Returns a Source that reads the RCV1-v2 corpus in `directory`.
///
/// The files have their original names, optionally with `.gz` appended:
///
///   rcv1-v2.topics.qrels               lines `TOPIC DID 1`
///   lyrl2004_vectors_test_pt0.dat …3   lines `DID  ID:VALUE ID:VALUE …`: part=train, 781,265 rows
///   lyrl2004_vectors_train.dat         part=test, 23,149 rows
///
/// Following Bottou, the original splits are swapped, so that the large one is used for training.
/// If `topic` is not empty, its documents are labeled +1 and all others −1. Otherwise, a row's
/// labels are the 1-based positions of its topics in the sorted list of all topics.
///
/// Errors: an unreadable file; a malformed line; an unknown topic; a document without a topic,
/// which means that the files do not belong together. Throws std::bad_alloc.
/// Source: Lewis, Yang, Rose and Li (2004), online appendices 8 and 13.
[[nodiscard]] Result<std::unique_ptr<Source>> open_lyrl2004(const std::string& directory,
                                                            DataSplit split,
                                                            const std::string& topic);

/// Returns how to read the corpus if `path` is named like one of its vector files. Read as
/// svmlight, such a file would train a regression on the document ids.
[[nodiscard]] std::optional<std::string> advise_on_lyrl2004_file(std::string_view path);

}  // namespace hogwild::sgd
