#include "sgd/rows/io/progress.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace hogwild::sgd {

std::string_view to_string(JobStage stage) {
  constexpr std::array kNames{"idle",
                              "examining",
                              "downloading",
                              "loading",
                              "predicting",
                              "summarizing",
                              "testing the old model",
                              "encoding",
                              "shuffling",
                              "training",
                              "taking over rows",
                              "exact pass",
                              "averaging columns",
                              "evaluating",
                              "writing"};
  static_assert(kNames.size() == 1 + static_cast<std::size_t>(JobStage::kWriting));
  return kNames[static_cast<std::size_t>(stage)];
}

void ProgressMeter::begin(JobStage stage, std::uint64_t total, std::uint64_t pass) {
  const std::lock_guard lock(mutex_);
  current_ = {.stage = stage, .number = current_.number + 1, .pass = pass, .total = total};
  announced_work_ = 0;
  previews_.clear();
}

void ProgressMeter::resume(JobStage stage, std::uint64_t total) {
  if (read().stage != stage) begin(stage, total);
}

void ProgressMeter::add_work(std::uint64_t amount) {
  const std::lock_guard lock(mutex_);
  announced_work_ += amount;
  current_.total = std::max(current_.total, announced_work_);
}

void ProgressMeter::advance(std::uint64_t amount) {
  const std::lock_guard lock(mutex_);
  current_.done += amount;
}

void ProgressMeter::advance_to(std::uint64_t done) {
  const std::lock_guard lock(mutex_);
  current_.done = done;
}

void ProgressMeter::add_rows(std::uint64_t rows) {
  const std::lock_guard lock(mutex_);
  current_.rows += rows;
}

StageProgress ProgressMeter::read() const {
  const std::lock_guard lock(mutex_);
  return current_;
}

void ProgressMeter::post_note(std::string note) {
  const std::lock_guard lock(mutex_);
  if (std::ranges::count(queued_notes_, note) == 0) queued_notes_.push_back(std::move(note));
}

void ProgressMeter::set_previews(std::vector<std::string> notes) {
  const std::lock_guard lock(mutex_);
  previews_ = std::move(notes);
}

std::vector<std::string> ProgressMeter::take_notes(bool with_previews) {
  std::unique_lock lock(mutex_);
  std::vector<std::string> notes;
  if (with_previews) notes.swap(previews_);
  for (std::string& note : std::exchange(queued_notes_, {})) notes.push_back(std::move(note));
  lock.unlock();

  std::erase_if(notes, [this](const std::string& note) { return !claim_note(note); });
  return notes;
}

bool ProgressMeter::claim_note(const std::string& note) {
  const std::lock_guard lock(mutex_);
  const bool is_new = std::ranges::find(shown_notes_, note) == shown_notes_.end();
  if (is_new) shown_notes_.push_back(note);
  return is_new;
}

}  // namespace hogwild::sgd
