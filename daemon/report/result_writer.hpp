#pragma once

#include <functional>
#include <map>

#include "daemon/options/options.hpp"
#include "daemon/os/output_file.hpp"
#include "daemon/report/result_text.hpp"

namespace hogwild::daemon {

/// Description of a final model and of the files that were written for it.
struct SavedResult {
  DataNames names;
  std::optional<std::string> digest;  ///< Empty if there is no model yet.
  std::optional<std::uint64_t> nonzero_weights;
  ResultPaths paths;
  bool is_rescued = false;  ///< True if paths.model is a private copy in a temporary directory.
  std::vector<std::string> kept_files;  ///< The files that this result was not allowed to replace.
  std::vector<std::string> errors;

  /// Adds the model description to `report`, along with the data source names from `learn`.
  void add_to(NodeReport& report, const LearnOptions& learn) const;
};

/// Writes a result to --out, --model, --weights-csv and --report. It defines the meaning of these
/// options for all commands. One failure does not stop the other files, and does not lose the
/// model.
///
/// Thread safety: none. Its functions block on the disk.
class ResultWriter {
 public:
  /// Decides what happens while the disk is full. By default, the write fails immediately.
  struct FullDiskPolicy {
    std::function<void(const std::string& error)> on_first_wait;
    std::function<bool()> should_wait;
  };
  using PathPredicate = std::function<bool(const std::filesystem::path&)>;

  /// Creates a writer for the outputs of `options`, which must outlive it. It formats weights with
  /// up to `threads` threads, and puts `name` into the file name of a rescued model.
  ResultWriter(const ResultOptions& options, FullDiskPolicy policy, unsigned threads,
               std::string name)
      : options_(options), threads_(threads), name_(std::move(name)), policy_(std::move(policy)) {}
  /// Creates a writer for reports only.
  explicit ResultWriter(const ResultOptions& options) : ResultWriter(options, {}, 1, "") {}

  /// Opens the files that the user has named, so that a mistake shows before training.
  [[nodiscard]] std::expected<void, std::string> open();
  /// Writes the model, which records an incomplete `outcome`, and its weights. A file of the user
  /// is not replaced by an incomplete result, or if it `is_newer` than the run. The model is then
  /// only in --out, or else beside that file.
  void write_model(sgd::LinearModel model, const sgd::RunSpec& spec,
                   const sgd::EvaluationReport& evaluation, const sgd::Outcome& outcome,
                   const PathPredicate& is_newer = {});
  /// Writes val_stats.csv and train_stats.csv to --out.
  void write_statistics(std::span<const http::HistoryRow> history);
  /// Writes the reports in --out, and --report too if `report` has a model.
  void write_reports(const NodeReport& report);

  [[nodiscard]] const SavedResult& result() const { return result_; }

 private:
  struct File {
    std::filesystem::path path;
    std::string_view content;
    std::string error{};     ///< Why the last attempt failed; empty if it succeeded.
    bool can_retry = false;  ///< True if that attempt failed only because the disk was full.
  };

  [[nodiscard]] File place_user_file(std::filesystem::path path, std::string_view content,
                                     const sgd::Outcome& outcome, const PathPredicate& is_newer);
  void attempt(File& file);
  /// Writes `files`, except those with an empty path. Returns true if none has failed.
  bool write(std::vector<File> files);
  [[nodiscard]] bool should_wait() const { return policy_.should_wait && policy_.should_wait(); }
  void wait_for_room(const std::string& error);
  void rescue(std::string_view model);
  [[nodiscard]] std::filesystem::path path_in_out_dir(const char* name) const;

  const ResultOptions& options_;
  unsigned threads_;
  std::string name_;
  FullDiskPolicy policy_;
  /// The files from open(). They stay open, because a pipe can be opened only once.
  std::multimap<std::filesystem::path, std::unique_ptr<OutputFile>> opened_;
  SavedResult result_;
};

}  // namespace hogwild::daemon
