#include "daemon/load/reading_rules.hpp"

#include <fmt/format.h>

#include "daemon/load/input.hpp"
#include "daemon/options/option_table.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/data/data_source.hpp"

namespace hogwild::daemon {

sgd::ReadingRules state_reading_rules(const NodeOptions& options, const JobInputs& inputs) {
  sgd::ReadingRules rules{.options = options.learn.reading_options, .recipe = inputs.recipe};
  for (const auto& [name, value] : options.learn.settings.items()) {
    const bool is_from_model = inputs.initial && !options.explicit_options.contains(name);
    if (is_from_model && !value.empty() && is_reading_option(name, value))
      rules.options.emplace_back(name, value);
  }
  rules.key = sgd::hash_chunk(sgd::encode(rules)) | 1U;
  return rules;
}

DataResult<LearnOptions> apply_reading_rules(const sgd::ReadingRules& rules, const NodeOptions& own,
                                             JobInputs& inputs, const ReadHandlers& handlers) {
  Options options;
  LearnOptions& learn = options.learn = own.learn;
  for (const auto& [name, value] : rules.options) {
    // A joiner with --recipe may have converted its rows, so only it knows their format.
    if (own.explicit_options.contains(name) || (name == "from" && !learn.recipe.empty())) continue;
    const OptionSpec* option = is_reading_option(name, value) ? find_option(name) : nullptr;
    if (option == nullptr || !option->target.set(*option, value, options))
      return data_failure(kRefused, "the job has an option that this node does not understand");
    if (name == "loss") learn.settings.is_loss_automatic = false;
  }
  learn.settings.holdout = learn.holdout_fraction().value_or(0);
  if (inputs.recipe || !rules.recipe || learn.train.empty()) return learn;
  const auto input = locate_input(learn.train, learn.from, sgd::DataSplit::kTrain,
                                  inputs.was_train_present, handlers);
  if (!input) return std::unexpected(input.error());
  if (!input->source.format) return learn;
  if (const auto name = find_conflicting_option(rules.recipe, nullptr, learn); !name.empty())
    return data_failure(kRefused, fmt::format("the job has another {0}; omit {0}", name));
  inputs.recipe = rules.recipe;
  return learn;
}

}  // namespace hogwild::daemon
