#include "daemon/node/services/model_writer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <expected>
#include <string>
#include <utility>

#include "daemon/os/exit_code.hpp"
#include "daemon/os/memory_limits.hpp"
#include "daemon/os/output_file.hpp"
#include "sgd/model/binary_model.hpp"

namespace hogwild::daemon {
namespace {

/// The time between attempts on a full disk. Each attempt formats the files again.
constexpr std::chrono::seconds kFullDiskRetryInterval{2};
/// The interval at which a waiting writer checks whether the node has been told to stop.
constexpr std::chrono::milliseconds kStopPollInterval{50};

/// Writes `model` to a private file called `name`, in the first temporary directory that takes it.
/// Returns its path, or the first error.
std::expected<std::filesystem::path, std::string> write_rescue_copy(const sgd::LinearModel& model,
                                                                    const std::string& name) {
  const std::string bytes = sgd::to_binary(model);
  std::string first_error;
  // TMPDIR is often on the disk that is full.
  const std::filesystem::path directories[] = {temporary_directory(), "/tmp", "/dev/shm"};
  for (const std::filesystem::path& directory : directories) {
    const auto written = write_file(directory / name, bytes, 0600);
    if (written) return directory / name;
    if (first_error.empty()) first_error = written.error();
  }
  return std::unexpected(first_error);
}

}  // namespace

void ModelWriter::write(std::shared_ptr<const ModelExport> exported,
                        std::function<void(bool)> on_done) {
  exported_ = std::move(exported);
  on_done_ = std::move(on_done);
  written_.clear();
  attempt();
}

void ModelWriter::attempt() {
  context_.run_in_background(
      [exported = exported_, options = context_.options, written = written_]() mutable {
        auto failures = write_result_files(options, exported->model, exported->feature_info,
                                           exported->history, written);
        return std::pair(std::move(failures), std::move(written));
      },
      [this](auto result) {
        written_ = std::move(result.second);
        on_attempted(result.first);
      });
}

void ModelWriter::on_attempted(const std::vector<WriteFailure>& failures) {
  if (failures.empty()) return finish(true);
  if (std::ranges::all_of(failures, &WriteFailure::is_disk_full) && !is_told_to_stop()) {
    if (!std::exchange(has_warned_, true)) {
      context_.log.warning(
          "disk_full",
          {{"reason", failures.front().message},
           {"hint", fmt::format("free some space; this node retries, and serves the model at "
                                "{}/v1/model.bin",
                                context_.options.http_url())}});
    }
    return retry_at(NodeContext::Clock::now() + kFullDiskRetryInterval);
  }
  for (const WriteFailure& failure : failures)
    context_.log.warning("export_failed", {{"reason", failure.message}});
  context_.set_failure(kFailed, failures.front().message);
  save_rescue_copy();
}

void ModelWriter::retry_at(Instant time) {
  if (is_told_to_stop() || NodeContext::Clock::now() >= time) return attempt();
  context_.schedule(kStopPollInterval, [this, time] { retry_at(time); });
}

// Ctrl-C can stop the run before the node begins to leave.
bool ModelWriter::is_told_to_stop() const {
  return context_.is_leaving || context_.exit_code == kInterrupted ||
         context_.exit_code == kTerminated;
}

void ModelWriter::save_rescue_copy() {
  const std::string name = fmt::format("hogwild-{}-{}.bin", context_.options.name,
                                       membership::short_id_to_string(context_.id.short_id()));
  context_.run_in_background(
      [exported = exported_, name] { return write_rescue_copy(exported->model, name); },
      [this](const auto& path) {
        if (path) {
          context_.log.warning("model_rescued", {{"file", path->native()}});
        } else {
          context_.log.warning("export_failed", {{"reason", path.error()}});
        }
        finish(false);
      });
}

void ModelWriter::finish(bool is_complete) {
  exported_.reset();
  std::exchange(on_done_, {})(is_complete);
}

}  // namespace hogwild::daemon
