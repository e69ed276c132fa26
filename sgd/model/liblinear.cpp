#include "sgd/model/liblinear.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "sgd/base/decimal.hpp"

namespace hogwild::sgd {
namespace {

std::string_view choose_liblinear_solver(const LinearModel& model) {
  if (model.output_count() == 2) return "MCSVM_CS";  // No other has two outputs for two labels.
  return traits(model.loss).liblinear_solver;
}

std::string format_liblinear_header(const LinearModel& model) {
  std::string labels = model.is_regression() ? "" : "\nlabel";
  for (const float label : model.labels) labels += ' ' + format_label(label);
  // LIBLINEAR writes nr_class 2 for regression models.
  return fmt::format("solver_type {}\nnr_class {}{}\nnr_feature {}\nbias {}\nw\n",
                     choose_liblinear_solver(model), std::max<std::size_t>(model.labels.size(), 2),
                     labels, model.feature_count, model.intercept.empty() ? -1 : 1);
}

void append_weight_line(std::span<const double> weights, std::string& text) {
  for (std::size_t c = 0; c < weights.size(); ++c) {
    append_number(weights[c], text);
    text += c + 1 < weights.size() ? ' ' : '\n';
  }
}

}  // namespace

WriteResult write_liblinear(const LinearModel& model, const ByteSink& write) {
  constexpr std::size_t kMaxNumbers = std::size_t{1} << 28U;
  constexpr std::size_t kFlushBytes = std::size_t{1} << 20U;

  if (traits(model.loss).liblinear_solver.empty()) {
    return std::unexpected(fmt::format(
        "LIBLINEAR has no {} loss; export a weight table (.csv) instead", to_string(model.loss)));
  }
  const std::size_t outputs = model.output_count();
  if (model.feature_count > kMaxNumbers / outputs) {
    return std::unexpected(fmt::format(
        "the model is too large for LIBLINEAR's text format: feature ids up to {}{} need more than "
        "{} weights, including zeros; export a weight table (.csv) instead",
        model.feature_count, outputs > 1 ? fmt::format(" and {} labels", outputs) : "",
        kMaxNumbers));
  }

  // The format has a line for every feature id, whereas the model stores only nonzero weights.
  std::string zeros;
  append_weight_line(std::vector<double>(outputs), zeros);
  std::string text = format_liblinear_header(model);
  std::size_t row = 0;  // The next of the model's features.
  for (std::size_t id = 0; id < model.feature_count; ++id) {
    if (row < model.feature.size() && model.feature[row] == id) {
      append_weight_line(std::span(model.weight).subspan(row * outputs, outputs), text);
      ++row;
    } else {
      text += zeros;
    }

    if (text.size() < kFlushBytes) continue;
    if (auto written = write(text); !written) return written;
    text.clear();
  }

  append_weight_line(model.intercept, text);
  return write(text);
}

}  // namespace hogwild::sgd
