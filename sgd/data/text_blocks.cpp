#include "sgd/data/text_blocks.hpp"

#include <algorithm>
#include <utility>

namespace hogwild::sgd {

TextBlocks::TextBlocks(std::string path, LoadProgress* progress)
    : input_(std::move(path), progress) {}

TextBlocks::TextBlocks(const TextSegment& segment, std::size_t block_bytes)
    : input_(segment.file), block_bytes_(block_bytes) {
  input_.keep_lines(segment.first, segment.first + segment.bytes);
}

std::optional<Text> TextBlocks::next() {
  if (is_over_) return std::nullopt;
  if (input_.offset() == 0) {
    packing_ = packing_of(beginning());
    if (packing_ != nullptr) unpacker_ = packing_->make_unpacker();
  }
  Text text;
  text.append(std::exchange(begun_line_, {}));
  while (!is_over_) {
    const bool is_beginning = text_bytes_ == 0;
    // A line longer than a block doubles the room, so that it is copied a few times at most.
    const std::size_t room = text.size() < block_bytes_ ? block_bytes_ - text.size() : text.size();
    fill(text, std::max(room, kByteOrderMark.size()));
    if (is_beginning && text.view().starts_with(kByteOrderMark)) text = Text::copy_of(text.view());
    const std::size_t newline = text.view().rfind('\n');
    if (is_over_ || newline == std::string_view::npos) continue;
    begun_line_ = text.view().substr(newline + 1);
    text.resize(newline + 1);
    break;
  }
  if (!status() || text.size() == 0) return std::nullopt;
  return text;
}

void TextBlocks::fill(Text& text, std::size_t count) {
  std::size_t filled = text.size();
  text.resize(filled + count);
  while (filled < text.size() && !is_over_) {
    const std::span room(text.data() + filled, text.size() - filled);
    const std::size_t got = unpacker_ ? read_packed(room) : input_.read(room);
    is_over_ = got == 0;
    filled += got;
    text_bytes_ += got;
  }
  text.resize(filled);
}

/// Returns 0 at the end and after an error.
std::size_t TextBlocks::read_packed(std::span<char> room) {
  while (status() && (is_in_member_ || begin_member())) {
    const std::string_view bytes = input_.peek(1);
    const auto step = unpacker_->step(bytes, room);
    if (!step) {
      fail("are corrupt" + (step.error().empty() ? "" : " (" + step.error() + ")"));
      break;
    }
    input_.take(step->taken);
    is_in_member_ = !step->has_ended_member;
    if (step->made > 0) return step->made;
    if (is_in_member_ && step->taken == 0) fail(bytes.empty() ? "end early" : "are corrupt");
  }
  return 0;
}

bool TextBlocks::begin_member() {
  if (packing_of(input_.peek(kPackingBytes)) == packing_) return true;
  // Padding, as tapes leave it, reaches to the end of the file.
  while (input_.peek(1).starts_with('\0')) input_.take(1);
  if (!input_.peek(1).empty()) {
    input_.fail("byte " + std::to_string(input_.offset() + 1) + " follows the last of the " +
                packing_->members +
                " and is no beginning of another one; expected the end of the file");
  }
  return false;
}

void TextBlocks::fail(const std::string& what) {
  input_.fail("the " + std::string(packing_->name) + " data " + what + ", " +
              std::to_string(text_bytes_) +
              " bytes of text after the beginning; expected complete " + packing_->members);
}

std::expected<Text, DataError> read_unpacked(const std::vector<std::string>& paths) {
  Text text;
  for (const std::string& path : paths) {
    if (text.size() > 0 && !text.view().ends_with('\n')) text.append("\n");
    TextBlocks blocks(path);
    while (const auto block = blocks.next()) text.append(block->view());
    if (!blocks.status()) return std::unexpected(blocks.status().error());
  }
  return text;
}

}  // namespace hogwild::sgd
