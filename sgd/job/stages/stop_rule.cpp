#include "sgd/job/stages/stop_rule.hpp"

#include <algorithm>
#include <array>

#include "sgd/base/codec.hpp"

namespace hogwild::sgd {

std::string_view to_string(StopReason reason) {
  constexpr std::array kNames{"epochs",      "updates",      "max_time",  "min_loss", "overflow",
                              "interrupted", "data_missing", "requested", "sum_limit"};
  static_assert(kNames.size() == kEnumSize<StopReason>);
  return kNames[static_cast<std::size_t>(reason)];
}

std::uint64_t count_sgd_work(const RunSpec& spec) {
  constexpr std::uint64_t kUnits = 1'000'000'000;
  return spec.max_updates() > 0 || spec.settings.max_time_s > 0 ? kUnits : 0;
}

std::uint64_t measure_sgd_work(const RunSpec& spec, const JobProgress& progress) {
  const auto to_share = [](double done, double limit) {
    return limit > 0 ? std::clamp(done / limit, 0.0, 1.0) : 0.0;
  };
  const double share = std::max(to_share(static_cast<double>(progress.updates), spec.max_updates()),
                                to_share(progress.elapsed_s, spec.settings.max_time_s));
  return static_cast<std::uint64_t>(share * static_cast<double>(count_sgd_work(spec)));
}

bool meets_min_loss(const RunSettings& settings, const HistoryPoint& point) {
  const double loss = is_regression(settings.loss) ? point.test_rmse : point.test_loss;
  return settings.min_loss > 0 && loss <= settings.min_loss;
}

std::optional<StopReason> find_stop_reason(const RunSpec& spec, const JobProgress& progress,
                                           std::span<const HistoryPoint> history) {
  const RunSettings& settings = spec.settings;
  const double updates_of_all_epochs = settings.epochs * static_cast<double>(spec.constants.rows);
  const bool has_done_epochs =
      static_cast<double>(progress.updates) >= updates_of_all_epochs && !progress.must_finish_epoch;

  if (settings.epochs > 0 && has_done_epochs) {
    return StopReason::kEpochs;
  }
  if (settings.updates > 0 && progress.updates >= settings.updates) return StopReason::kUpdates;
  if (settings.max_time_s > 0 && progress.elapsed_s >= settings.max_time_s) {
    return StopReason::kMaxTime;
  }
  if (!history.empty() && meets_min_loss(settings, history.back())) return StopReason::kMinLoss;
  return std::nullopt;
}

}  // namespace hogwild::sgd
