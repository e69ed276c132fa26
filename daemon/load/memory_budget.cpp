#include "daemon/load/memory_budget.hpp"

#include <fmt/core.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <memory>
#include <stdexcept>
#include <system_error>
#include <utility>

#include "daemon/os/output_file.hpp"
#include "http/util/format.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/job/advice/advice.hpp"
#include "sgd/job/data_summary.hpp"
#include "sgd/job/defaults.hpp"
#include "sgd/job/refinement.hpp"

namespace hogwild::daemon {
namespace {

/// Rows never take this memory, which is for buffers and for the program.
constexpr std::uint64_t kRowFreeBytes = std::uint64_t{32} << 20U;

/// Returns the part of the `available` memory that rows may take while they are read. A third is
/// for the input buffers and the statistics of the features.
std::uint64_t find_memory_for_reading(std::uint64_t available) {
  return (available - std::min(available, kRowFreeBytes)) / 3 * 2;
}

std::string format_storage_size(double bytes) { return http::format_si(bytes, "B"); }

/// Tells the user that rows go to `directory`. The meter shows equal notes only once.
void announce_spill(const std::string& directory, sgd::ProgressMeter* progress) {
  if (progress == nullptr) return;
  progress->post_note(fmt::format(
      "the rows do not fit in memory, so they are stored in temporary files in {}{}", directory,
      directory == temporary_directory() ? "; set TMPDIR to choose another disk" : ""));
}

/// Throws if the `expected_bytes` of some rows, of which `stored_bytes` are there, clearly exceed
/// `limits` or the disk. If that is merely likely, it posts a note to `progress`, which may be
/// null.
void refuse_excess_rows(const sgd::StorageLimits& limits, double stored_bytes,
                        double expected_bytes, sgd::ProgressMeter* progress) {
  const auto memory_bytes = static_cast<double>(limits.memory_bytes);
  if (stored_bytes <= memory_bytes) return;

  // The size is extrapolated from the first rows, but later rows may be sparser or have no labels.
  // A late refusal only costs time, whereas a false one makes the job impossible.
  constexpr double kMaxOverestimate = 20;
  const double min_bytes = stored_bytes + (expected_bytes - stored_bytes) / kMaxOverestimate;

  // Some file systems report no size. On a tmpfs, the first rows stay outside the files.
  std::error_code error;
  const std::filesystem::space_info disk = std::filesystem::space(limits.directory, error);
  const double capacity = std::min(stored_bytes + static_cast<double>(disk.free),
                                   memory_bytes + static_cast<double>(limits.file_bytes));
  if (!error && disk.capacity > 0 && expected_bytes > capacity) {
    if (min_bytes > capacity) {
      throw std::runtime_error(
          fmt::format("the rows will take about {}, but there is room for only {} in memory and in "
                      "{}, or divide the rows among machines with --split",
                      format_storage_size(expected_bytes), format_storage_size(capacity),
                      limits.describe_full_directory()));
    }
    if (progress != nullptr) {
      progress->post_note(
          "if the remaining rows are as large as the first ones, the data will not fit into " +
          limits.describe_full_directory());
    }
  }

  // Page tables take 8 bytes for each 4,096 of a mapped file, and the shuffle maps two files.
  constexpr double kBytesPerTableByte = 256;
  const double mappable_bytes = kBytesPerTableByte * (memory_bytes + kRowFreeBytes);
  if (min_bytes > mappable_bytes) {
    throw std::runtime_error(
        fmt::format("the rows will take about {} on disk, and the kernel needs {} of memory to map "
                    "them; add memory, or divide the rows among machines with --split",
                    format_storage_size(expected_bytes),
                    format_storage_size(expected_bytes / kBytesPerTableByte)));
  }
  if (expected_bytes > mappable_bytes && progress != nullptr) {
    progress->post_note(
        "if the remaining rows are as large as the first ones, the kernel will not have enough "
        "memory to map the data; add memory, or divide the rows among machines with --split");
  }
}

}  // namespace

sgd::StorageLimits find_storage_limits(sgd::ProgressMeter* progress,
                                       const std::filesystem::path& directory) {
  const auto create_file = [directory] {
    const int file = open_anonymous_file(directory, 0600);
    if (file >= 0) return file;
    throw std::system_error(
        errno, std::generic_category(),
        "the rows do not fit in memory, and a temporary file cannot be created in " +
            directory.string() + "; set TMPDIR");
  };

  // A file on a tmpfs takes memory too, so its size is limited.
  const MemorySnapshot start = MemorySnapshot::take();
  sgd::StorageLimits limits{
      .memory_bytes = find_memory_for_reading(start.available_bytes),
      .file_bytes = is_tmpfs(directory) ? start.available_bytes / 4 : UINT64_MAX,
      .has_disk = ::access(directory.c_str(), W_OK | X_OK) == 0 && !is_tmpfs(directory),
      .is_tmpfs = is_tmpfs(directory),
      .create_file = create_file,
      .directory = directory};
  limits.on_spill = [limits, progress](std::uint64_t stored_bytes, std::uint64_t expected_bytes) {
    announce_spill(limits.directory, progress);
    if (expected_bytes > 0) {
      refuse_excess_rows(limits, static_cast<double>(stored_bytes),
                         static_cast<double>(expected_bytes), progress);
    }
  };
  if (limits.has_disk) {
    // Contention lasts for the whole job. Once all competing runs have spilled, the memory looks
    // free again, and they would all claim it for their encoded rows at the same time.
    limits.is_memory_contended = [start, was_contended = std::make_shared<std::atomic<bool>>()] {
      if (is_memory_contended(start, MemorySnapshot::take())) *was_contended = true;
      return was_contended->load();
    };
  }
  return limits;
}

sgd::StorageLimits MemoryBudget::make_split_limits(sgd::DiskFullHandler on_disk_full) const {
  // The other half is for the solver, and for the segments that are being read.
  sgd::StorageLimits limits = limits_;
  limits.memory_bytes /= 2;
  limits.on_disk_full = std::move(on_disk_full);
  limits.on_spill = [directory = limits.directory, progress = progress_](
                        std::uint64_t, std::uint64_t) { announce_spill(directory, progress); };
  return limits;
}

sgd::RowStore MemoryBudget::make_store(sgd::DataSplit split, std::uint64_t freed_bytes) const {
  constexpr double kTestShare = 0.25;  // The test rows take this in addition to the training rows.
  const double share = split == sgd::DataSplit::kTrain ? 1.0 : kTestShare;
  if (limits_.is_tmpfs && split == sgd::DataSplit::kTrain && !model_) {
    // The copy of a pipe may have taken memory since the limits were found.
    return sgd::RowStore(find_storage_limits(progress_));
  }
  if (!limits_.has_disk) return sgd::RowStore(limits_).share(share);

  // The recipe and other rows have taken some memory since the limits were found.
  return sgd::RowStore(limits_).share(share).limit_to(
      model_ ? find_memory_for_rows(/*threads=*/1, freed_bytes)
             : find_memory_for_reading(available_memory_bytes()));
}

void MemoryBudget::set_model(const sgd::RunSpec& spec) {
  constexpr std::uint64_t kNewNodeBytes = 12U << 20U;  // An allowance for a node without a model.
  const sgd::ModelShape model = spec.model_shape();

  // A node with all rows encodes them using its own spec before a run exists.
  const bool will_join = (users_.is_node || users_.local_nodes) && spec.id == 0;
  std::uint64_t startup_bytes = users_.local_nodes ? kNewNodeBytes : 0;
  if (will_join) startup_bytes += sgd::estimate_joining_bytes(model);

  const std::uint64_t learner_bytes = sgd::estimate_learner_bytes(model, /*threads=*/1);
  const bool is_cluster =
      spec.settings.expect > 1 || spec.initial_members.size() > 1 || trainers().count > 1;
  model_ = ModelMemory{
      .base_bytes = startup_bytes + learner_bytes + sgd::estimate_file_bytes(model, users_.files),
      .refinement_bytes = startup_bytes + sgd::estimate_refinement_bytes(
                                              spec, sgd::choose_refinement(spec), is_cluster),
      .thread_bytes = sgd::estimate_learner_bytes(model, /*threads=*/2) - learner_bytes};
}

/// Returns the available memory.
///
/// The heap keeps the buffers of the reading threads for reuse, so they do not count as available.
/// Releasing them costs time, which pays only if the model takes a large part of the memory.
/// A node keeps them: its estimate has been measured with these gaps in the heap as a reserve.
std::uint64_t MemoryBudget::measure_free_bytes() const {
  const auto [processes, threads] = trainers();
  const std::uint64_t peak_bytes =
      std::max(model_->base_bytes, model_->refinement_bytes) + threads * model_->thread_bytes;
  const std::uint64_t available = std::min(available_memory_bytes(), UINT64_MAX / 2);
  if (users_.is_node || processes * peak_bytes <= available / 2) return available;

  ::malloc_trim(0);
  return available_memory_bytes();
}

std::expected<void, std::string> MemoryBudget::validate_model(const sgd::RunSpec& spec,
                                                              const std::string& name,
                                                              std::uint64_t freed_bytes) const {
  const unsigned processes = trainers().count;
  std::string purpose = fmt::format("training on {} with {}", name, sgd::describe_model_size(spec));
  if (processes > 1) purpose += " and " + sgd::format_count(processes, "node");

  const std::uint64_t available = measure_free_bytes() + (limits_.has_disk ? freed_bytes : 0);
  const std::uint64_t needed =
      processes * model_->base_bytes + sgd::estimate_encoding_bytes(spec.constants);
  const auto fits = validate_memory(purpose, needed, available);
  if (fits) return {};
  return std::unexpected(fmt::format("{}; add memory, {}or {}", fits.error(),
                                     processes > 1 ? "start fewer nodes, " : "",
                                     sgd::suggest_smaller_model(spec)));
}

std::uint64_t MemoryBudget::find_memory_for_rows(unsigned threads,
                                                 std::uint64_t freed_bytes) const {
  const std::uint64_t available = measure_free_bytes() + freed_bytes;
  std::uint64_t model_bytes =
      trainers().count * (model_->base_bytes + (threads - 1) * model_->thread_bytes);

  // One process leads the exact passes. If they cannot fit anyway, the rows may have their memory.
  const std::uint64_t leader_bytes =
      std::max(model_->refinement_bytes, model_->base_bytes) - model_->base_bytes;
  if (model_bytes + leader_bytes <= available) model_bytes += leader_bytes;

  constexpr std::uint64_t kNegligibleBytes = 2 << 20;  // So few rows are not worth a file.
  return std::max(kNegligibleBytes, available - std::min(available, model_bytes + kRowFreeBytes));
}

ThreadCount MemoryBudget::choose_threads() const {
  const auto [processes, threads] = trainers();
  const std::uint64_t available = measure_free_bytes();
  Headroom headroom = measure_headroom(processes);
  headroom.memory_bytes = available / processes;
  return fit_threads_to_model(threads, *model_, headroom);
}

}  // namespace hogwild::daemon
