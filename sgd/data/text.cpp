#include "sgd/data/text.hpp"

#include <cstring>
#include <new>

namespace hogwild::sgd {

Text Text::copy_of(std::string_view bytes) {
  Text text;
  text.append(bytes.substr(bytes.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
  return text;
}

void Text::resize(std::size_t size) {
  const std::size_t needed = size + kTextPadding;
  if (needed < size) throw std::bad_alloc();
  if (needed > capacity_) {
    const std::size_t capacity = std::max(needed, capacity_ + capacity_ / 2);
    auto* const grown = static_cast<char*>(std::realloc(data_.get(), capacity));
    if (grown == nullptr) throw std::bad_alloc();
    (void)data_.release();  // realloc has taken it
    data_.reset(grown);
    capacity_ = capacity;
  }
  size_ = size;
  std::memset(data() + size, 0, kTextPadding);
}

void Text::append(std::string_view bytes) {
  resize(size_ + bytes.size());
  bytes.copy(data() + size_ - bytes.size(), bytes.size());
}

std::string hex_digits(char byte) {
  constexpr std::string_view kHex = "0123456789abcdef";
  const auto bits = static_cast<unsigned char>(byte);
  return {kHex[bits >> 4U], kHex[bits & 15U]};
}

DataError error_in(std::string file, std::string_view text, std::size_t offset,
                   std::string reason) {
  const std::string_view before = text.substr(0, offset);
  const std::size_t line_start = before.rfind('\n') + 1;  // npos + 1 is 0
  return {.file = std::move(file),
          .line = 1 + static_cast<std::uint64_t>(std::ranges::count(before, '\n')),
          .column = offset - line_start + 1,
          .reason = std::move(reason)};
}

}  // namespace hogwild::sgd
