#include "sgd/model/binary_model.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstring>
#include <span>
#include <utility>
#include <vector>

#include "sgd/base/block_hash.hpp"
#include "sgd/base/codec.hpp"

namespace hogwild::sgd {
namespace {

constexpr auto kMagic =
    std::bit_cast<std::uint64_t>(std::array{'\x89', 'H', 'W', 'M', '\r', '\n', '\x1a', '\n'});
constexpr std::uint32_t kVersion = 2;
constexpr std::uint32_t kByteOrder = 0x01020304;
constexpr std::uint32_t kMultilabelFlag = 1;
constexpr std::uint32_t kInterceptFlag = 2;
constexpr std::uint32_t kRecipeFlag = 8;
constexpr std::uint32_t kRowsFlag = 16;
constexpr std::uint32_t kStateFlag = 32;
constexpr std::uint32_t kSettingsFlag = 64;
constexpr std::uint32_t kAutomaticLambdaFlag = 128;
constexpr std::uint32_t kClassNamesFlag = 256;
constexpr std::uint32_t kArrayColumnsFlag = 512;
constexpr std::uint32_t kThresholdFlag = 1024;  // the highest flag
constexpr std::uint32_t kNoLoss = 255;
constexpr std::uint32_t kMaxFeatureId = 0x7fffffff;

/// The fixed-size start of a binary model file.
struct BinaryHeader {
  std::uint64_t magic = kMagic;
  std::uint32_t version = kVersion;
  std::uint32_t byte_order = kByteOrder;
  std::uint32_t flags = 0;
  std::uint32_t loss = kNoLoss;
  std::uint32_t labels = 0;
  std::uint32_t outputs = 0;
  std::uint32_t max_feature_id = 0;
  std::uint32_t features = 0;

  [[nodiscard]] bool has(std::uint32_t flag) const { return (flags & flag) != 0; }
  [[nodiscard]] std::uint64_t cells() const { return std::uint64_t{features} * outputs; }
};

BinaryHeader make_binary_header(const LinearModel& model) {
  return {.flags =
              (model.is_multilabel ? kMultilabelFlag : 0U) |
              (model.intercept.empty() ? 0U : kInterceptFlag) |
              (model.threshold ? kThresholdFlag : 0U) | (model.recipe.empty() ? 0U : kRecipeFlag) |
              (model.rows == 0 ? 0U : kRowsFlag) | (model.state.feature.empty() ? 0U : kStateFlag) |
              (model.settings ? kSettingsFlag : 0U) |
              (model.class_names.empty() ? 0U : kClassNamesFlag) |
              (model.array_columns == 0 ? 0U : kArrayColumnsFlag) |
              (model.settings && model.settings->is_lambda_automatic ? kAutomaticLambdaFlag : 0U),
          .loss = model.loss ? static_cast<std::uint32_t>(*model.loss) : kNoLoss,
          .labels = static_cast<std::uint32_t>(model.labels.size()),
          .outputs = model.output_count(),
          .max_feature_id = model.feature_count,
          .features = static_cast<std::uint32_t>(model.feature.size())};
}

bool is_finite(double value) { return std::isfinite(value); }

bool has_valid_labels(const LinearModel& model) {
  if (model.loss && is_regression(*model.loss)) return model.labels.empty() && !model.is_multilabel;
  const auto is_exact = [](float label) {
    return std::abs(label) <= kMaxClassLabel;
  };  // false for NaN
  std::vector<float> labels = model.labels;
  if (labels.size() < 2 || !std::ranges::all_of(labels, is_exact)) return false;
  std::ranges::sort(labels);
  return std::ranges::adjacent_find(labels) == labels.end();
}

void code_class_names(Codec& codec, LinearModel& model) {
  if (codec.is_reading()) model.class_names.resize(model.labels.size());
  for (std::string& name : model.class_names) {
    std::uint64_t size = name.size();
    codec.fixed(size);
    codec.raw(name, size);
  }
  codec.check([&] { return !model.class_names.empty() && model.has_valid_class_names(); });
}

void code_features(Codec& codec, const BinaryHeader& header, std::vector<std::uint32_t>& features) {
  std::uint32_t next = 0;
  for (std::uint32_t i = 0; i < header.features && codec.ok(); ++i, ++next) {
    std::uint32_t gap = codec.is_reading() ? 0 : features[i] - next;
    codec.bounded(gap, kMaxFeatureId);
    next += gap;
    codec.check([&] { return next < header.max_feature_id; });
    if (codec.is_reading()) features.push_back(next);
  }
}

/// Reads or writes `weights`, which the file stores as a bitmap followed by the nonzero values.
void code_weights(Codec& codec, const BinaryHeader& header, std::vector<double>& weights) {
  std::vector<std::uint64_t> present((weights.size() + 63) / 64);
  std::vector<double> values;
  for (std::size_t i = 0; i < weights.size(); ++i) {
    if (weights[i] == 0.0) continue;
    present[i / 64] |= std::uint64_t{1} << (i % 64);
    values.push_back(weights[i]);
  }
  codec.raw(present, (header.cells() + 63) / 64);
  const std::uint64_t used = header.cells() % 64;  // the valid bits of the last word
  codec.check([&] { return used == 0 || present.back() >> used == 0; });
  std::uint64_t count = 0;
  for (const std::uint64_t word : present) count += static_cast<std::uint64_t>(std::popcount(word));
  codec.raw(values, count);
  codec.check([&] { return std::ranges::all_of(values, is_finite); });
  if (codec.is_reading() && codec.ok()) {
    weights.resize(header.cells());
    auto value = values.begin();
    for (std::size_t i = 0; i < present.size(); ++i) {
      for (std::uint64_t word = present[i]; word != 0; word &= word - 1) {
        weights[i * 64 + static_cast<std::size_t>(std::countr_zero(word))] = *value++;
      }
    }
  }
  codec.check([&] { return weights.size() == header.cells(); });
  for (std::size_t i = 0; i < weights.size() && codec.ok(); i += header.outputs) {
    const auto feature_weights = std::span(weights).subspan(i, header.outputs);
    codec.check([&] { return std::ranges::count(feature_weights, 0.0) < header.outputs; });
  }
}

void code_state(Codec& codec, const BinaryHeader& header, TrainingState& state) {
  std::uint64_t features = state.feature.size();
  std::uint64_t subgradients = state.subgradient.size();
  codec.fixed(features, subgradients);
  codec.raw(state.feature, features);
  codec.raw(state.scale, features);
  codec.raw(state.subgradient, subgradients);
  codec.check([&] { return state.is_valid_for(header.max_feature_id, header.outputs); });
}

}  // namespace

/// Reads or writes the whole file except for its checksum.
static void code(Codec& codec, LinearModel& model) {
  BinaryHeader header = make_binary_header(model);
  codec.fixed(header);
  codec.check([&] {
    return header.flags < 2 * kThresholdFlag &&
           (header.has(kSettingsFlag) || !header.has(kAutomaticLambdaFlag)) &&
           (header.loss == kNoLoss || header.loss < kLossNames.size()) &&
           header.labels <= kMaxOutputs && header.max_feature_id <= kMaxFeatureId;
  });
  if (codec.is_reading()) {
    model.loss =
        header.loss == kNoLoss ? std::nullopt : std::optional(static_cast<Loss>(header.loss));
    model.is_multilabel = header.has(kMultilabelFlag);
    model.feature_count = header.max_feature_id;
  }
  codec.raw(model.labels, header.labels);
  codec.check([&] { return has_valid_labels(model) && header.outputs == model.output_count(); });
  codec.raw(model.intercept, header.has(kInterceptFlag) ? header.outputs : 0);
  codec.check([&] { return std::ranges::all_of(model.intercept, is_finite); });
  if (header.has(kThresholdFlag)) {
    codec.fixed(codec.is_reading() ? model.threshold.emplace() : *model.threshold);
    codec.check([&] { return model.can_have_threshold() && is_valid_threshold(*model.threshold); });
  }
  if (std::uint64_t size = model.recipe.size(); header.has(kRecipeFlag)) {
    codec.fixed(size);
    codec.raw(model.recipe, size);
    codec.check([&] { return model.recipe.ends_with('\n'); });
  }
  if (header.has(kRowsFlag)) codec.fixed(model.rows);
  if (header.has(kSettingsFlag)) {
    ObjectiveSettings& settings = codec.is_reading() ? model.settings.emplace() : *model.settings;
    std::uint64_t size = settings.class_weight.size();
    codec.fixed(settings.lambda, settings.l1, size);
    codec.raw(settings.class_weight, size);
    if (codec.is_reading()) settings.is_lambda_automatic = header.has(kAutomaticLambdaFlag);
    codec.check([&] { return settings.is_valid(); });
  }
  if (header.has(kClassNamesFlag)) code_class_names(codec, model);
  if (header.has(kArrayColumnsFlag)) {
    codec.fixed(model.array_columns);
    codec.check([&] { return model.array_columns > 0 && model.array_columns <= kMaxFeatureId; });
  }
  code_features(codec, header, model.feature);
  code_weights(codec, header, model.weight);
  if (header.has(kStateFlag)) code_state(codec, header, model.state);
}

std::string compute_model_digest(const LinearModel& model) {
  return fmt::format("{:016x}", hash_chunk(to_binary(model)));
}

std::string to_binary(const LinearModel& model) {
  const Bytes content = encode(model);
  if (content.empty()) return {};
  std::string file;
  file.reserve(content.size() + sizeof(std::uint64_t));
  file.append(reinterpret_cast<const char*>(content.data()), content.size());
  const std::uint64_t sum = hash_chunk(file);
  file.append(reinterpret_cast<const char*>(&sum), sizeof sum);
  return file;
}

bool is_binary_model(std::string_view bytes) {
  // No text starts with the first byte of the magic number. Checking only this byte also recognizes
  // a binary file that is truncated within the magic number.
  return bytes.starts_with('\x89');
}

Result<LinearModel> parse_binary(std::string_view bytes, const std::string& name) {
  const auto reject = [&](const std::string& reason) {
    return file_error(name, "not a valid hogwild model: " + reason);
  };
  BinaryHeader header{.magic = 0};
  std::uint64_t sum = 0;
  bytes.copy(reinterpret_cast<char*>(&header), sizeof header);
  if (header.magic != kMagic) return reject("the magic number is wrong");
  if (bytes.size() < sizeof header + sizeof sum) return reject("the file is truncated");
  if (header.version != kVersion || header.byte_order != kByteOrder) {
    return reject(
        fmt::format("it has format version {}; expected version {}", header.version, kVersion));
  }
  const std::string_view content = bytes.substr(0, bytes.size() - sizeof sum);
  std::memcpy(&sum, bytes.data() + content.size(), sizeof sum);
  if (sum != hash_chunk(content)) {
    return reject("the checksum does not match, so the file was truncated or modified");
  }
  auto model = decode<LinearModel>(std::as_bytes(std::span(content)));
  if (!model) return reject("the checksum matches, but the contents are invalid");
  return std::move(*model);
}

}  // namespace hogwild::sgd
