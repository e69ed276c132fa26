#include "sgd/model/binary_model.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <expected>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "sgd/data/mix64.hpp"

namespace hogwild::sgd {
namespace {

static_assert(std::endian::native == std::endian::little, "the file's numbers are little-endian");

constexpr std::string_view kMagic{"\x89HWM\r\n\x1a\n", 8};
constexpr std::uint32_t kVersion = 1;
constexpr std::uint32_t kByteOrder = 0x01020304;
constexpr std::uint32_t kMultilabelFlag = 1;
constexpr std::uint32_t kInterceptFlag = 2;
constexpr std::uint32_t kSigmoidFlag = 4;
constexpr std::uint32_t kRecipeFlag = 8;
constexpr std::uint32_t kRowsFlag = 16;
constexpr std::uint32_t kStateFlag = 32;  // the last one
constexpr std::uint32_t kNoLoss = 255;
constexpr std::uint32_t kMostIds = 0x7fffffff;
constexpr const char* kEndsEarly = "the file ends early";

static_assert(sizeof(Sigmoid) == 2 * sizeof(double), "two numbers of the file");

struct Head {
  std::uint32_t version = kVersion;
  std::uint32_t byte_order = kByteOrder;
  std::uint32_t flags = 0;
  std::uint32_t loss = kNoLoss;
  std::uint32_t labels = 0;
  std::uint32_t columns = 0;
  std::uint32_t largest_id = 0;
  std::uint32_t features = 0;

  [[nodiscard]] bool has(std::uint32_t flag) const { return (flags & flag) != 0; }
  [[nodiscard]] std::uint64_t cells() const { return std::uint64_t{features} * columns; }
  [[nodiscard]] std::uint64_t words() const { return (cells() + 63) / 64; }
};

/// Any change of one word changes the sum: each step is a bijection of both.
std::uint64_t checksum(std::string_view bytes) {
  std::uint64_t sum = mix64(bytes.size());
  for (std::size_t at = 0; at < bytes.size(); at += sizeof(std::uint64_t)) {
    std::uint64_t word = 0;
    std::memcpy(&word, bytes.data() + at, std::min(sizeof word, bytes.size() - at));
    sum = mix64(sum + word);
  }
  return sum;
}

void append_varint(std::uint32_t value, std::string& out) {
  for (; value >= 0x80; value >>= 7U) out += static_cast<char>(0x80U | (value & 0x7fU));
  out += static_cast<char>(value);
}

/// Takes values from the front of untrusted bytes. Remembers the first thing that is wrong; after
/// that it takes nothing more.
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes) : left_(bytes) {}

  /// Returns whether all is well so far.
  bool require(bool holds, std::string_view complaint) {
    if (!holds && complaint_.empty()) complaint_ = complaint;
    return complaint_.empty();
  }
  [[nodiscard]] const std::string& complaint() const { return complaint_; }
  [[nodiscard]] std::size_t left() const { return left_.size(); }

  /// `count` values, or none. The count is checked before anything is allocated.
  template <class T>
  std::vector<T> take(std::uint64_t count) {
    if (!require(count <= left_.size() / sizeof(T), kEndsEarly) || count == 0) return {};
    std::vector<T> values(count);
    std::memcpy(values.data(), left_.data(), count * sizeof(T));
    left_.remove_prefix(count * sizeof(T));
    return values;
  }
  /// A count, or 0.
  std::uint64_t take_count() {
    const auto count = take<std::uint64_t>(1);
    return count.empty() ? 0 : count.front();
  }
  /// A number that was written in LEB128, in as few bytes as it takes; else 2³² or more.
  std::uint64_t take_varint() {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < 5 && i < left_.size(); ++i) {
      const auto byte = static_cast<unsigned char>(left_[i]);
      value |= std::uint64_t{byte & 0x7fU} << (7 * i);
      if (byte >= 0x80) continue;
      if (i > 0 && byte == 0) break;
      left_.remove_prefix(i + 1);
      return value;
    }
    return std::uint64_t{1} << 32U;
  }

 private:
  std::string_view left_;
  std::string complaint_;
};

/// What is wrong with a header, or an empty text.
std::string complaint_of(const Head& head) {
  if (head.loss != kNoLoss && head.loss >= kLossNames.size()) {
    return "an unknown loss " + std::to_string(head.loss);
  }
  if (head.flags >= 2 * kStateFlag) return "unknown flags";
  const bool is_numeric = head.loss != kNoLoss && sgd::is_numeric(static_cast<Loss>(head.loss));
  if (is_numeric && head.labels == 0 && !head.has(kMultilabelFlag) && head.columns == 1) return {};
  if (is_numeric || head.labels < 2 || head.labels > kMostColumns) {
    return fmt::format("{} labels; expected from 2 to {}", head.labels, kMostColumns);
  }
  if (head.columns != (head.labels == 2 && !head.has(kMultilabelFlag) ? 1 : head.labels)) {
    return fmt::format("{} columns for {} labels", head.columns, head.labels);
  }
  if (head.largest_id > kMostIds) return "more than " + std::to_string(kMostIds) + " ids";
  return {};
}

bool are_labels(std::vector<float> labels) {
  const auto is_exact = [](float label) { return std::abs(label) < 0x1p24F; };  // false of NaN
  if (!std::ranges::all_of(labels, is_exact)) return false;
  std::ranges::sort(labels);
  return std::ranges::adjacent_find(labels) == labels.end();
}

bool is_finite(double value) { return std::isfinite(value); }

std::vector<std::uint32_t> read_features(const Head& head, FieldReader& bytes) {
  if (!bytes.require(head.features <= bytes.left(), kEndsEarly)) return {};
  std::vector<std::uint32_t> features(head.features);
  std::uint64_t next = 0;
  for (std::uint32_t& feature : features) {
    next += bytes.take_varint();
    if (!bytes.require(next < head.largest_id, "ids that do not ascend to the largest one")) break;
    feature = static_cast<std::uint32_t>(next++);
  }
  return features;
}

/// A weight per cell, zeros included.
std::vector<double> read_weights(const Head& head, FieldReader& bytes) {
  const auto present = bytes.take<std::uint64_t>(head.words());
  std::uint64_t count = 0;
  for (const std::uint64_t word : present) count += static_cast<std::uint64_t>(std::popcount(word));
  const std::uint64_t used = head.cells() % 64;  // of the last word
  bytes.require(present.empty() || used == 0 || present.back() >> used == 0,
                "weights behind the last feature");
  const auto values = bytes.take<double>(count);
  if (!bytes.require(std::ranges::all_of(values, is_finite), "weights that are not finite"))
    return {};
  std::vector<double> weights(head.cells());
  auto value = values.begin();
  for (std::size_t i = 0; i < present.size(); ++i) {
    for (std::uint64_t word = present[i]; word != 0; word &= word - 1) {
      weights[i * 64 + static_cast<std::size_t>(std::countr_zero(word))] = *value++;
    }
  }
  bool has_zeros = std::ranges::count(values, 0.0) > 0;
  for (std::size_t i = 0; i < weights.size(); i += head.columns) {
    has_zeros |=
        std::ranges::count(std::span(weights).subspan(i, head.columns), 0.0) == head.columns;
  }
  bytes.require(!has_zeros, "weights that are zero");
  return weights;
}

/// Reads what lies between the head and the checksum. The error is the reason.
std::expected<LinearModel, std::string> read_body(const Head& head, FieldReader bytes) {
  LinearModel model{.loss = std::nullopt,
                    .labels = bytes.take<float>(head.labels),
                    .is_multilabel = head.has(kMultilabelFlag),
                    .feature_count = head.largest_id};
  if (head.loss != kNoLoss) model.loss = static_cast<Loss>(head.loss);
  bytes.require(are_labels(model.labels), "labels that are not different numbers");
  if (head.has(kInterceptFlag)) model.intercept = bytes.take<double>(head.columns);
  bytes.require(std::ranges::all_of(model.intercept, is_finite), "weights that are not finite");
  if (head.has(kSigmoidFlag)) model.sigmoids = bytes.take<Sigmoid>(head.columns);
  for (const auto [slope, offset] : model.sigmoids) {
    bytes.require(is_finite(slope) && is_finite(offset), "a sigmoid that is not finite");
  }
  if (head.has(kRecipeFlag)) {
    const auto letters = bytes.take<char>(bytes.take_count());
    model.recipe.assign(letters.begin(), letters.end());
    bytes.require(model.recipe.ends_with('\n'), "a recipe without lines");
  }
  if (head.has(kRowsFlag)) {
    model.rows = bytes.take_count();
    bytes.require(model.rows > 0, "a model of no rows");
  }
  model.feature = read_features(head, bytes);
  model.weight = read_weights(head, bytes);
  if (head.has(kStateFlag)) {
    const std::uint64_t features = bytes.take_count();
    const std::uint64_t subgradients = bytes.take_count();
    model.state = {bytes.take<std::uint32_t>(features), bytes.take<float>(features),
                   bytes.take<float>(subgradients)};
    bytes.require(features > 0 && model.state.fits(head.largest_id, head.columns),
                  "a state that does not fit the weights");
  }
  if (bytes.require(bytes.left() == 0, std::to_string(bytes.left()) + " bytes too many"))
    return model;
  return std::unexpected(bytes.complaint());
}

/// Reads the whole file. The error is the reason.
std::expected<LinearModel, std::string> read_file(std::string_view bytes) {
  if (!bytes.starts_with(kMagic)) return std::unexpected("the first bytes are others");
  std::uint64_t sum = 0;
  if (bytes.size() < kMagic.size() + sizeof(Head) + sizeof sum) return std::unexpected(kEndsEarly);
  Head head;
  std::memcpy(&head, bytes.data() + kMagic.size(), sizeof head);
  if (head.byte_order == std::byteswap(kByteOrder)) {
    return std::unexpected("written on a machine of the other byte order");
  }
  if (head.version != kVersion || head.byte_order != kByteOrder) {
    return std::unexpected(
        fmt::format("version {} of the form; expected version {}", head.version, kVersion));
  }
  const std::string_view content = bytes.substr(0, bytes.size() - sizeof sum);
  std::memcpy(&sum, bytes.data() + content.size(), sizeof sum);
  if (sum != checksum(content)) {
    return std::unexpected("the checksum is wrong: the file was cut short or changed");
  }
  if (auto complaint = complaint_of(head); !complaint.empty()) {
    return std::unexpected(std::move(complaint));
  }
  return read_body(head, FieldReader(content.substr(kMagic.size() + sizeof head)));
}

}  // namespace

std::string to_binary(const LinearModel& model) {
  Head head{.flags = (model.is_multilabel ? kMultilabelFlag : 0U) |
                     (model.intercept.empty() ? 0U : kInterceptFlag) |
                     (model.sigmoids.empty() ? 0U : kSigmoidFlag) |
                     (model.recipe.empty() ? 0U : kRecipeFlag) |
                     (model.rows == 0 ? 0U : kRowsFlag) |
                     (model.state.feature.empty() ? 0U : kStateFlag),
            .loss = model.loss ? static_cast<std::uint32_t>(*model.loss) : kNoLoss,
            .labels = static_cast<std::uint32_t>(model.labels.size()),
            .columns = model.column_count(),
            .largest_id = model.feature_count,
            .features = static_cast<std::uint32_t>(model.feature.size())};
  std::vector<std::uint64_t> present(head.words());
  std::vector<double> values;
  for (std::size_t i = 0; i < model.weight.size(); ++i) {
    if (model.weight[i] == 0.0) continue;
    present[i / 64] |= std::uint64_t{1} << (i % 64);
    values.push_back(model.weight[i]);
  }
  std::string out(kMagic);
  const auto append = [&out](const auto&... arrays) {
    (out.append(reinterpret_cast<const char*>(arrays.data()), std::span(arrays).size_bytes()), ...);
  };
  append(std::array{head}, model.labels, model.intercept, model.sigmoids);
  if (head.has(kRecipeFlag))
    append(std::array<std::uint64_t, 1>{model.recipe.size()}, model.recipe);
  if (head.has(kRowsFlag)) append(std::array{model.rows});
  std::uint32_t next = 0;
  for (const std::uint32_t feature : model.feature) {
    append_varint(feature - next, out);
    next = feature + 1;
  }
  append(present, values);
  if (const auto& [feature, scale, subgradient] = model.state; head.has(kStateFlag)) {
    append(std::array<std::uint64_t, 2>{feature.size(), subgradient.size()}, feature, scale,
           subgradient);
  }
  append(std::array{checksum(out)});
  return out;
}

bool looks_binary(std::string_view bytes) {
  // The first byte of the magic number is enough, because no text begins with it. A shorter file
  // was cut.
  return !bytes.empty() && bytes.front() == kMagic.front();
}

Loaded<LinearModel> parse_binary(std::string_view bytes, std::string name) {
  auto model = read_file(bytes);
  if (!model)
    return bad_file(std::move(name), "not a whole model of this program: " + model.error());
  return std::move(*model);
}

}  // namespace hogwild::sgd
