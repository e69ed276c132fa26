#pragma once

// The child process that scores tables for one model of the Python package; see _scorer.py.
//
// A library in Python's own process would tie the wheel to one C library, whereas the static
// program runs on every Linux. The process loads its model once, and answers requests in turn:
//
//   session   model (request reply)...
//   request   TASK WORDS ENDS_TABLE COUNT batch...
//   reply     scores events
//
// Names in capitals are unsigned little-endian 64-bit numbers. The other parts are byte strings
// with a 64-bit length prefix: a model file, ArrowBatches, the doubles of --binary-scores, and the
// lines of --log-format json. A table may take several requests. Its warnings are in the reply to
// the last one, and an error ends it early.
//
// If the task is to list up to WORDS words for and against each prediction, the scores of each
// batch are replaced by `numbers names`. A word or a rest has four doubles in `numbers`: its row in
// the table, the indices of its label and of its text's contribution, and its part. Its name is a
// line.
//
// The package contains the program, so this interface is private and has no versions.

#include <string_view>

namespace hogwild::daemon {

/// The first argument of the process. The second is the maximum number of threads.
inline constexpr std::string_view kPythonScorerCommand = "python-scorer";

/// Answers the requests on standard input, which is a socket, until it ends. Returns the exit code.
[[nodiscard]] int run_python_scorer(unsigned threads);

}  // namespace hogwild::daemon
