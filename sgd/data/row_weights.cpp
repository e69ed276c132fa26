#include "sgd/data/row_weights.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "sgd/data/raw_values.hpp"
#include "sgd/data/text_blocks.hpp"

namespace hogwild::sgd {

std::expected<std::vector<float>, DataError> load_row_weights(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return {};
  const auto text = read_unpacked({path});
  if (!text) return std::unexpected(text.error());
  std::vector<float> weights;
  std::string_view rest = text->view();
  while (!rest.empty()) {
    const std::size_t end = std::min(rest.find('\n'), rest.size());
    std::string_view line = rest.substr(0, end);
    if (line.ends_with('\r')) line.remove_suffix(1);
    line = trimmed(line);
    float weight = 0;
    const auto [at, fault] = std::from_chars(line.data(), line.data() + line.size(), weight);
    if (fault != std::errc() || at != line.data() + line.size()) {
      return std::unexpected(DataError{.file = path,
                                       .line = weights.size() + 1,
                                       .column = 1,
                                       .reason = "found " + shown(line) + "; expected a weight"});
    }
    weights.push_back(weight);
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return weights;
}

void WeighingSink::take(Dataset part, std::uint64_t first_row) {
  const std::size_t rows = part.row_count();
  if (first_row + rows <= weights_.size()) {
    const auto own = weights_.subspan(first_row, rows);
    part.weight.assign(own.begin(), own.end());
  }
  next_.take(std::move(part), first_row);
}

}  // namespace hogwild::sgd
