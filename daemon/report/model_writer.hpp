#pragma once

#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "daemon/os/output_file.hpp"
#include "sgd/model/model_file.hpp"

namespace hogwild::daemon {

/// Writes a model and the files that go with it, and does not lose the model if that fails. Both
/// `hogwild train` and nodes use it.
///
/// Thread safety: none. write() blocks on the disk, so do not call it on the network thread.
class ModelWriter {
 public:
  /// The problems of a call of write().
  struct Failures {
    std::vector<std::string> messages;  ///< Empty if all files were written.
    bool lacks_model = false;           ///< True if a model file was not written.
    /// The private copy in a temporary directory that stands in for that model file.
    std::optional<std::filesystem::path> rescue_copy{};
  };

  /// Creates a writer without files. `model` must outlive it.
  explicit ModelWriter(const sgd::SerializedModel& model) : model_(model) {}

  /// Adds a model file. `opened` is that file if it is already
  /// open, because a pipe can be opened only once.
  void add_model(std::filesystem::path path, std::unique_ptr<OutputFile> opened = {});
  /// Adds a file that holds `text`; see add_model().
  void add_text(std::filesystem::path path, std::string text,
                std::unique_ptr<OutputFile> opened = {});

  /// Writes the files in the order in which they were added. One failure does not stop the others.
  /// If the disk is full, calls `on_disk_full` once with the error, and retries for as long as
  /// `should_wait` returns true. `owner` becomes a part of the name of a rescue copy.
  [[nodiscard]] Failures write(const std::string& owner,
                               const std::function<void(const std::string&)>& on_disk_full,
                               const std::function<bool()>& should_wait);

 private:
  struct File {
    std::filesystem::path path;
    std::optional<std::string> text;  ///< Empty for a model file.
    std::unique_ptr<OutputFile> opened;
    std::string error{};     ///< Why the last attempt failed; empty if it succeeded.
    bool can_retry = false;  ///< True if that attempt only lacked room.
  };

  void attempt(File& file) const;
  void write_remaining_files();

  const sgd::SerializedModel& model_;
  std::vector<File> files_;  ///< The files that have not been written yet.
};

}  // namespace hogwild::daemon
