#include "daemon/commands/commands.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/run_files.hpp"
#include "sgd/data/features/recipe.hpp"
#include "sgd/model/feature_importance.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {

int run_export(const Options& options) {
  auto model = sgd::load_model(options.model.string());
  if (!model) return report_error("export", model.error().message(), kBadData);
  if (!model->recipe.empty()) {
    const auto recipe = sgd::parse_recipe(model->recipe, options.model.string());
    if (!recipe) return report_error("export", recipe.error().message(), kBadData);
  }
  if (options.learn.settings.threshold) {
    if (!model->can_have_threshold())
      return report_error("export", sgd::kThresholdRequirement, kBadData);
    model->threshold = options.learn.settings.threshold;
  }
  // LIBLINEAR's Crammer-Singer models have no loss, which the text format needs. They predict as
  // models with the hinge loss do.
  model->loss = model->loss.value_or(sgd::Loss::kHinge);
  const auto output = OutputFile::open(options.output);
  if (!output) return report_error("export", output.error(), kFailed);
  const auto written =
      options.output.extension() == ".csv"
          ? (*output)->commit(sgd::to_weights_csv(*model, sgd::make_feature_info(*model)))
          : write_model(**output, *model, options.learn.threads);
  return written ? kDone : report_error("export", written.error(), kFailed);
}

}  // namespace hogwild::daemon
