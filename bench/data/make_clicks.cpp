// Writes generated clicks to standard output. A known logistic model draws their labels.
// Usage: make_clicks ROWS SEED full|short csv|vw
//
// A full row has 4 numbers and 8 categories, and a short row has 1 number and 2 categories.

#include <charconv>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

namespace {

struct Category {
  const char* name;
  unsigned bits;     // There are 2^bits - 1 levels.
  float max_effect;  // The weight of a level is at most this far from 0.
};

struct Layout {
  int numbers;
  std::vector<Category> categories;
};

const Layout kFull{4,
                   {{"device", 2, 0.5F},
                    {"slot", 4, 0.5F},
                    {"country", 6, 0.5F},
                    {"topic", 8, 0.5F},
                    {"advertiser", 10, 0.5F},
                    {"site", 14, 0.5F},
                    {"ad", 17, 1.5F},
                    {"user", 20, 1.5F}}};
const Layout kShort{1, {{"country", 6, 0.5F}, {"advertiser", 10, 1.5F}}};

std::uint64_t mix(std::uint64_t bits) {
  for (int round = 0; round < 2; ++round) bits = (bits ^ bits >> 32) * 0xd6e8feb86659fd93;
  return bits ^ bits >> 32;
}

std::uint64_t draw(std::uint64_t& state) { return mix(state += 0x9e3779b97f4a7c15); }

/// Maps random bits to a number from 0 to 1.
float to_fraction(std::uint64_t bits) { return static_cast<float>(bits >> 40) / (1 << 24); }

void write_header(const Layout& layout) {
  std::printf("click");
  for (int column = 0; column < layout.numbers; ++column) std::printf(",n%d", column);
  for (const Category& category : layout.categories) std::printf(",%s", category.name);
  std::printf("\n");
}

/// In the format of Vowpal Wabbit, a letter before each value names its column.
void write_row(const Layout& layout, bool is_vw, std::uint64_t& state) {
  constexpr int kLabelBytes = 4;
  constexpr int kValueBytes = 8;
  char line[256];
  char* end = line + kLabelBytes;
  float score = -3;

  for (int column = 0; column < layout.numbers; ++column) {
    const int value = 1 + static_cast<int>(draw(state) % 99);
    score += static_cast<float>(value - 50) * (static_cast<float>(column) - 1.5F) * 0.008F;
    *end++ = is_vw ? ' ' : ',';
    if (is_vw) {
      *end++ = static_cast<char>('A' + column);
      *end++ = ':';
    }
    end = std::to_chars(end, end + kValueBytes, value).ptr;
  }

  // Each power of two is equally likely, so the levels roughly follow Zipf's law.
  for (std::size_t column = 0; column < layout.categories.size(); ++column) {
    const Category& category = layout.categories[column];
    const std::uint64_t bits = draw(state);
    const std::uint64_t power = 1U << static_cast<unsigned>(bits >> 40) % category.bits;
    const std::uint64_t level = power | (bits & (power - 1));
    score += (2 * to_fraction(mix(8 * level + column)) - 1) * category.max_effect;
    *end++ = is_vw ? ' ' : ',';
    *end++ = is_vw ? static_cast<char>('a' + column) : 'k';
    end = std::to_chars(end, end + kValueBytes, level, 36).ptr;
  }
  *end++ = '\n';

  constexpr std::string_view kLabels[2][2] = {{"0", "1"}, {"-1 |", "1 |"}};
  const bool is_click = to_fraction(draw(state)) < 1 / (1 + std::exp(-score));
  const std::string_view label = kLabels[is_vw][is_click];
  char* const begin = line + kLabelBytes - label.size();
  label.copy(begin, label.size());
  ::fwrite_unlocked(begin, 1, static_cast<std::size_t>(end - begin), stdout);
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 5) {
    std::fputs("usage: make_clicks ROWS SEED full|short csv|vw\n", stderr);
    return 2;
  }
  const std::uint64_t rows = std::stoull(arguments[1]);
  std::uint64_t state = mix(std::stoull(arguments[2]) + 77);
  const Layout& layout = arguments[3] == std::string_view("short") ? kShort : kFull;
  const bool is_vw = arguments[4] == std::string_view("vw");

  if (!is_vw) write_header(layout);
  for (std::uint64_t row = 0; row < rows; ++row) write_row(layout, is_vw, state);
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return 0;
  std::perror("make_clicks");
  return 1;
}
