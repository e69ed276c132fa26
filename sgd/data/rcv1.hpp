#pragma once

#include "sgd/data/data_source.hpp"
#include "sgd/data/dataset.hpp"
#include "sgd/data/loading.hpp"

namespace hogwild::sgd {

/// Feeds RCV1-v2 as its authors distribute it (Lewis, Yang, Rose, Li 2004, on-line appendices 8 and
/// 13), from a directory with the original file names, each as it is or with `.gz` after it:
///
///   rcv1-v2.topics.qrels               lines `TOPIC DID 1`
///   lyrl2004_vectors_test_pt0.dat …3   lines `DID  ID:VALUE ID:VALUE …`: part=train, 781,265 rows
///   lyrl2004_vectors_train.dat         part=test, 23,149 rows
///
/// The parts have the roles that Bottou gave them: the large one trains. Rows are in the order of
/// the files. With a topic, its documents have the label +1 and all others −1. Without one the
/// labels of a row are the places of its topics, from 1, in the sorted list of all topics that the
/// qrels name.
///
/// Errors: a file that cannot be read; a line that is not as above; a topic that the
/// qrels do not name (with the nearest that they do); a document that they do not name: in RCV1-v2
/// every document has a topic, so the files do not belong together.
/// Throws std::bad_alloc if memory is short.
[[nodiscard]] Checked feed_lyrl2004(const DataSource& source, unsigned threads,
                                    LoadProgress* progress, RowSink& sink);

/// Feeds `synth:rcv1`, a data set of the shape of RCV1: 47,236 features, about 76 nonzeros per row
/// of length one, values with six significant digits. It must never change.
///
/// A row depends on seed, part and its index alone: any number of threads gives the same rows, and
/// a larger set begins with the smaller. Equal to what its text parses to.
/// Cost: about 3 µs per row and thread, after 0.3 s.
void feed_synthetic_rcv1(const DataSource& source, unsigned threads, RowSink& sink);

}  // namespace hogwild::sgd
