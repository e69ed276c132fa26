#include <fmt/core.h>

#include "daemon/commands/commands.hpp"
#include "daemon/load/data_failure.hpp"
#include "daemon/load/read_retry.hpp"
#include "daemon/log/errors.hpp"
#include "daemon/os/exit_code.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/os/permissions/output_access.hpp"
#include "sgd/model/explanation/weight_table.hpp"
#include "sgd/model/liblinear.hpp"
#include "sgd/model/model_file.hpp"
#include "sgd/model/positive_class.hpp"

namespace hogwild::daemon {
namespace {

/// Writes `model` in the format that the name of `file` selects, and commits the file.
sgd::WriteResult export_to(OutputFile& file, const sgd::LinearModel& model, unsigned threads) {
  if (file.path().extension() == ".csv") {
    if (const std::size_t unnamed = sgd::count_unnamed_features(model); unnamed > 0) {
      report_data_warning(fmt::format(
          "{} of {} features have no name, so the table cannot reproduce the predictions. The "
          "model stores words, unlisted categories and very large crosses only as hashes",
          unnamed, model.feature.size()));
    }
    if (model.max_rate && !model.recipe) {
      report_data_warning(fmt::format(
          "the table has only the weights; to reproduce the predictions, limit them to {}",
          *model.max_rate));
    }
    return file.commit(sgd::to_weights_csv(model, sgd::make_feature_info(model), threads));
  }

  if (file.path().extension() == ".liblinear") {
    const auto written =
        sgd::write_liblinear(model, [&](std::string_view text) { return file.write(text); });
    return written ? file.commit() : written;
  }

  const auto bytes = sgd::serialize_model(model);
  if (!bytes) return std::unexpected(file.path().string() + ": " + bytes.error());
  return file.commit(*bytes);
}

}  // namespace

int run_export(const ExportOptions& options) {
  auto model = read_with_retries([&] { return sgd::load_model(options.model.string()); });
  if (!model) return report_error("export", model.error().message(), to_exit_code(model.error()));
  record_input_file(options.model);

  if (const auto set = sgd::set_decision(options.positive, options.threshold, *model); !set) {
    return report_error("export", set.error(), kBadData);
  }
  if (!options.keeps_state) model->drop_training_state();

  const auto output = OutputFile::open(options.output);
  if (!output) return report_error("export", output.error(), kFailed);
  const auto written = export_to(**output, *model, options.threads);
  return written ? kDone : report_error("export", written.error(), kFailed);
}

}  // namespace hogwild::daemon
