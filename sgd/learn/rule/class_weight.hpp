#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/rows/dataset/labels.hpp"

namespace hogwild::sgd {

/// The loss multipliers for the positive and negative rows of one model output.
struct ClassWeight {
  float positive = 1.0F;
  float negative = 1.0F;

  friend bool operator==(const ClassWeight&, const ClassWeight&) = default;
};

/// The parsed value of --class-weight: either `balanced`, or explicit weights by label.
struct ClassWeightSetting {
  /// The largest weight that a label may have.
  static constexpr float kMaxWeight = 1e6F;

  bool is_balanced = false;  ///< True if weights are inversely proportional to class sizes.
  /// The weight of each label, keyed by the class name or by the label formatted as a number.
  /// Labels that are not listed have the weight 1.
  std::map<std::string, float, KeyLess> by_label{};

  /// Returns true if no class weights were given.
  [[nodiscard]] bool empty() const { return !is_balanced && by_label.empty(); }
  /// Formats the setting as `balanced`, or as a list such as `-1=1,1=5` that is sorted by label
  /// text. Returns "" if the setting is empty.
  [[nodiscard]] std::string to_string() const;
  /// Parses `text`, which is either `balanced` or a list of the form LABEL=WEIGHT,…, and adds it to
  /// this setting. If `text` is invalid or conflicts with earlier entries, returns an error message
  /// and leaves the setting unchanged.
  [[nodiscard]] std::expected<void, std::string> add(std::string_view text);
  /// Parses the output of to_string(). Returns the error message of add() if `text` is invalid.
  [[nodiscard]] static std::expected<ClassWeightSetting, std::string> parse(std::string_view text);
  /// Returns a copy in which each class name `names[i]` is replaced by its numeric label i + 1.
  [[nodiscard]] ClassWeightSetting with_numeric_labels(std::span<const std::string> names) const;
  friend bool operator==(const ClassWeightSetting&, const ClassWeightSetting&) = default;
};

/// Checks that every label listed in `setting` occurs in the data's `labels`, and returns an error
/// message if not. `names[i]` is the class name for the label i + 1. `names` is empty if the
/// classes have no names.
[[nodiscard]] std::expected<void, std::string> validate_class_weights(
    const ClassWeightSetting& setting, const LabelEncoding& labels,
    std::span<const std::string> names = {});

/// Returns the class weights of each output of a model, or an empty vector if `setting` is empty.
///
/// With two classes, each row gets the weight of its class. With more classes, only the positive
/// rows of an output are weighted, as in LIBLINEAR's -wi and scikit-learn's one-vs-rest
/// class_weight. With `balanced`, a class that contains n_c of the n rows gets the weight
/// n/(k·n_c), where k is the number of classes. In multilabel data, each output is balanced as a
/// separate binary problem.
///
/// `setting` is the user's --class-weight, and `labels` lists the classes in the data.
/// `positive_shares` holds n_c/n for each output, with rows weighted by their sample weights, and
/// `rows` is n. If the classes have names, `names[i]` is the name for the label i + 1.
/// REQUIRES: validate_class_weights() succeeds.
[[nodiscard]] std::vector<ClassWeight> compute_class_weights(
    const ClassWeightSetting& setting, const LabelEncoding& labels,
    std::span<const double> positive_shares, std::uint64_t rows,
    std::span<const std::string> names = {});

}  // namespace hogwild::sgd
