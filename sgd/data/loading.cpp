#include "sgd/data/loading.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

namespace hogwild::sgd {

std::string DataError::message() const {
  if (line == 0) return file + ": " + reason;
  return file + ":" + std::to_string(line) + ":" + std::to_string(column) + ": " + reason;
}

DataError located_in(const std::vector<SourceFile>& files, DataError error) {
  const auto after = std::ranges::lower_bound(files, error.line, {}, &SourceFile::lines_before);
  if (after == files.begin()) return error;  // it is of no line
  error.file = std::prev(after)->name;
  error.line -= std::prev(after)->lines_before;
  return error;
}

}  // namespace hogwild::sgd
