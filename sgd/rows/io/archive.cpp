#include "sgd/rows/io/archive.hpp"

#include <fmt/format.h>
#include <utf8proc.h>
#include <zlib.h>

#include <bit>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <cmath>
#include <cstring>
#include <limits>
#include <utility>

#include "sgd/base/array.hpp"
#include "sgd/base/block_hash.hpp"
#include "sgd/base/decimal.hpp"
#include "sgd/base/strings.hpp"
#include "sgd/base/text_buffer.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {
namespace {

constexpr unsigned kModelVersion = 13;
/// The oldest version that users may have stored.
constexpr unsigned kOldestModelVersion = 8;
constexpr std::size_t kMaskWordBits = 32;
constexpr std::size_t kCrcBytes = 4;

/// Returns the CRC-32 of `bytes` as four little-endian bytes.
std::string compute_crc(std::string_view bytes) {
  const auto crc = static_cast<std::uint32_t>(
      ::crc32_z(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
  return {reinterpret_cast<const char*>(&crc), kCrcBytes};
}

/// Returns a message unless `file` has the right first line and checksum.
std::optional<std::string> find_framing_error(std::string_view file) {
  if (file.starts_with("solver_type ") || file.starts_with("id,weight")) {
    return "the file contains exported weights, which hogwild cannot load; use the model file "
           "written by hogwild train --model";
  }
  if (!file.starts_with(kModelFileMagic)) {
    return "not a model file; create one with hogwild train DATA --model FILE";
  }

  // The rest of a newer file may have any layout, so the version is checked first.
  std::string_view rest = file.substr(kModelFileMagic.size());
  const auto version = parse_number<unsigned>(take_until(rest, '\n'));
  if (version > kModelVersion) {
    return "the model was written by a newer version of hogwild; upgrade hogwild";
  }

  if (!file.ends_with(compute_crc(file.substr(0, file.size() - kCrcBytes)))) {
    return "the checksum does not match, so the model file was truncated or modified";
  }
  if (version < kOldestModelVersion) return "the first line of the model has an unknown version";
  return std::nullopt;
}

/// Replaces each '%' and each byte that is not valid UTF-8 by %NN, so that JSON can hold the text.
std::string escape_invalid_utf8(std::string_view bytes) {
  const auto is_plain = [](unsigned char byte) { return byte < 0x80 && byte != '%'; };
  if (std::ranges::all_of(bytes, is_plain)) return std::string(bytes);

  std::string text;
  while (!bytes.empty()) {
    utf8proc_int32_t code = 0;
    const auto length = utf8proc_iterate(reinterpret_cast<const utf8proc_uint8_t*>(bytes.data()),
                                         std::ssize(bytes), &code);
    const bool is_valid = length > 0;
    const std::size_t size = is_valid ? static_cast<std::size_t>(length) : 1;

    if (is_valid && code != '%') {
      text += bytes.substr(0, size);
    } else {
      text += fmt::format("%{:02x}", static_cast<unsigned char>(bytes.front()));
    }
    bytes.remove_prefix(size);
  }
  return text;
}

/// Fills `numbers` from the unaligned array of Stored that starts at `bytes`.
template <typename Stored, typename Number>
void decode_archived_array(const char* bytes, std::vector<Number>& numbers) {
  for (Number& number : numbers) {
    Stored stored;
    std::memcpy(&stored, bytes, sizeof(Stored));
    number = stored;
    bytes += sizeof(Stored);
  }
}

/// Returns the bytes of `numbers` as an array of Stored.
template <typename Stored, typename Number>
std::string encode_archived_array(const std::vector<Number>& numbers) {
  std::string bytes;
  reserve_large(bytes, numbers.size() * sizeof(Stored));
  bytes.resize(numbers.size() * sizeof(Stored));

  char* next = bytes.data();
  for (const Number number : numbers) {
    const auto stored = static_cast<Stored>(number);
    std::memcpy(next, &stored, sizeof(Stored));
    next += sizeof(Stored);
  }
  return bytes;
}

/// Sets the positions of `sparse` to the set bits of `mask`. Returns false if the mask contradicts
/// the size or the values.
bool list_mask_positions(std::span<const std::uint32_t> mask, SparseArray& sparse) {
  if (sparse.size > kMaskWordBits * mask.size() || !std::in_range<std::uint32_t>(sparse.size)) {
    return false;
  }

  sparse.positions.reserve(sparse.values.size());
  for (std::size_t word = 0; word < mask.size(); ++word) {
    for (std::uint32_t bits = mask[word]; bits != 0; bits &= bits - 1) {
      const std::size_t i = kMaskWordBits * word + static_cast<unsigned>(std::countr_zero(bits));
      if (i >= sparse.size || sparse.positions.size() == sparse.values.size()) return false;
      sparse.positions.push_back(static_cast<std::uint32_t>(i));
    }
  }
  return sparse.positions.size() == sparse.values.size();
}

}  // namespace

std::vector<float> SparseArray::to_floats() const {
  constexpr double kMax = std::numeric_limits<float>::max();
  std::vector<float> numbers(size);
  for (std::size_t i = 0; i < positions.size(); ++i) {
    numbers[positions[i]] = static_cast<float>(std::clamp(values[i], -kMax, kMax));
  }
  return numbers;
}

/// The JSON header, and the path from its root to the value that is being written or read.
struct Archive::Tree {
  boost::json::value root;
  std::vector<boost::json::value*> path{&root};

  [[nodiscard]] boost::json::value& current() const { return *path.back(); }
};

Archive::Archive() : tree_(std::make_unique<Tree>()) {}

Archive::Archive(std::string_view file)
    : is_reading_(true), tree_(std::make_unique<Tree>()), error_(find_framing_error(file)) {
  if (error_) return;

  // The checksum and the first line are verified. Between them lie a line of JSON and the arrays.
  file.remove_suffix(kCrcBytes);
  static_cast<void>(take_until(file, '\n'));
  boost::system::error_code ignored;  // Invalid JSON gives null.
  tree_->root = boost::json::parse(take_until(file, '\n'), ignored);
  if (!tree_->root.is_object()) error_ = "the model header is not a JSON object";
  arrays_ = file;
}

Archive::~Archive() = default;

std::string Archive::to_file() && { return std::move(*this).to_file(kModelVersion); }

// Checkpoints store these hashes, so their first line must never change.
std::uint64_t Archive::to_hash() && {
  return hash_chunk(std::move(*this).to_file(kOldestModelVersion));
}

std::string Archive::to_file(unsigned version) && {
  const std::string first_line = fmt::format("{}{}\n", kModelFileMagic, version);

  // The header can list megabytes of categories, so its tree is freed before its text is copied.
  std::string file = boost::json::serialize(std::exchange(tree_->root, nullptr));
  reserve_large(file, first_line.size() + file.size() + 1 + copied_bytes_ + kCrcBytes);
  file.insert(0, first_line);
  file += '\n';

  // Moving each array into a temporary frees its memory as soon as it is copied.
  for (std::string& array : written_arrays_) file += std::string(std::move(array));
  file += compute_crc(file);
  return file;
}

void Archive::check(bool is_valid, std::string_view name) {
  if (!is_valid && !error_) error_ = fmt::format("the model has an invalid field \"{}\"", name);
}

bool Archive::enter_field(std::string_view name) {
  boost::json::value& parent = tree_->current();
  if (!is_reading_) {
    if (parent.is_null()) parent.emplace_object();
    tree_->path.push_back(&parent.get_object()[name]);
    return true;
  }

  check(parent.is_object());
  if (error_) return false;
  boost::json::value* const found = parent.get_object().if_contains(name);
  if (found == nullptr || found->is_null()) return false;
  tree_->path.push_back(found);
  return true;
}

void Archive::enter_element(std::size_t index) {
  tree_->path.push_back(&tree_->current().get_array()[index]);
}

void Archive::leave() { tree_->path.pop_back(); }

std::size_t Archive::transfer_size(std::size_t size) {
  boost::json::value& value = tree_->current();
  if (!is_reading_) value.emplace_array().resize(size);
  check(value.is_array());
  return value.is_array() ? value.get_array().size() : 0;
}

void Archive::transfer(bool& flag) {
  boost::json::value& value = tree_->current();
  if (!is_reading_) value = flag;
  check(value.is_bool());
  if (is_reading_ && !error_) flag = value.get_bool();
}

void Archive::transfer(std::string& text) {
  boost::json::value& value = tree_->current();
  if (!is_reading_) {
    value = escape_invalid_utf8(text);
    return;
  }

  check(value.is_string());
  if (error_) return;
  const std::string_view escaped = value.get_string();
  text = decode_percent_escapes(escaped);

  // Each '%' must start a valid escape. Decoding such an escape shortens the text by two bytes.
  check(std::ssize(escaped) - std::ssize(text) == 2 * std::ranges::count(escaped, '%'));
}

void Archive::transfer(char& character) {
  std::string text(1, character);
  transfer(text);
  check(text.size() == 1);
  if (is_reading_ && !error_) character = text.front();
}

void Archive::transfer(double& number) {
  std::string text = format_number(number);
  transfer(text);
  if (is_reading_) number = parse_number<double>(text).value_or(NAN);
  check(std::isfinite(number));
}

void Archive::transfer(std::uint64_t& number) {
  boost::json::value& value = tree_->current();
  if (!is_reading_) {
    value = number;
    return;
  }

  boost::system::error_code error;
  if (!value.is_double()) number = value.to_number<std::uint64_t>(error);
  check(!value.is_double() && !error);
}

void Archive::transfer(std::uint32_t& number) {
  std::uint64_t wide = number;
  transfer(wide);
  check(std::in_range<std::uint32_t>(wide));
  if (is_reading_) number = static_cast<std::uint32_t>(wide);
}

// Reads or writes `numbers`, depending on the direction of this archive. The file holds them as
// elements of the type Stored, which NumPy calls `dtype`. Each field() likewise either writes its
// variable or overwrites it with the file's value, and a failed check() sets `error_`.
template <typename Stored, typename Number>
void Archive::transfer_array(std::vector<Number>& numbers, std::string_view dtype) {
  // The JSON header only describes the array. Its bytes follow after the header.
  const std::string_view name = field_;
  std::string found_dtype(dtype);
  std::uint64_t offset = is_reading_ ? 0 : copied_bytes_;
  std::uint64_t count = numbers.size();
  check(!is_reading_ || tree_->current().is_object());
  field("dtype", found_dtype);
  field("offset", offset);
  field("count", count);
  field_ = name;  // An error below should name the array, and not "count".

  if (is_reading_) {
    // The array must end within the file. All arrays together must also fit into the file, or else
    // a forged header could exhaust the memory with many overlapping arrays.
    const std::size_t used_bytes = std::max<std::size_t>(offset, copied_bytes_);
    const bool fits =
        used_bytes <= arrays_.size() && count <= (arrays_.size() - used_bytes) / sizeof(Stored);
    check(found_dtype == dtype && fits);
    if (error_) return;

    numbers.resize(count);
    decode_archived_array<Stored>(arrays_.data() + offset, numbers);
  } else {
    written_arrays_.push_back(encode_archived_array<Stored>(numbers));
  }

  copied_bytes_ += count * sizeof(Stored);
  check(std::ranges::all_of(numbers, [](Number number) { return std::isfinite(number); }));
}

std::optional<SparseArray> Archive::read_masked() {
  const boost::json::object* const description = tree_->current().if_object();
  if (description == nullptr || !description->contains("mask")) return std::nullopt;

  const std::string_view name = field_;
  SparseArray sparse;
  std::vector<std::uint32_t> mask;
  field("size", sparse.size);
  field("mask", mask);
  field("values", sparse.values, Compact());
  field_ = name;

  check(error_ || list_mask_positions(mask, sparse));
  return error_ ? std::nullopt : std::optional(std::move(sparse));
}

std::optional<SparseArray> Archive::take_masked(std::string_view path) {
  boost::system::error_code ignored;
  boost::json::value* const found = tree_->root.find_pointer(path, ignored);
  if (found == nullptr || error_) return std::nullopt;

  field_ = path.substr(path.rfind('/') + 1);
  tree_->path.push_back(found);
  std::optional<SparseArray> sparse = read_masked();
  leave();
  if (sparse) *found = nullptr;
  return sparse;
}

void Archive::transfer(std::vector<std::uint16_t>& numbers) {
  transfer_array<std::uint16_t>(numbers, "<u2");
}
void Archive::transfer(std::vector<std::uint32_t>& numbers) {
  transfer_array<std::uint32_t>(numbers, "<u4");
}
void Archive::transfer(std::vector<float>& numbers) {
  if (const std::optional<SparseArray> masked = read_masked()) {
    numbers = masked->to_floats();
  } else {
    transfer_array<float>(numbers, "<f4");
  }
}
void Archive::transfer(std::vector<double>& numbers) { transfer_array<double>(numbers, "<f8"); }

/// Writes `numbers` as floats if that loses nothing, and otherwise as doubles. Reads either form.
void Archive::transfer(std::vector<double>& numbers, Compact /*format*/) {
  const auto is_float = [](double number) {
    return std::abs(number) <= std::numeric_limits<float>::max() &&
           static_cast<float>(number) == number;
  };

  bool has_floats = false;
  if (!is_reading_) {
    has_floats = std::ranges::all_of(numbers, is_float);
  } else if (const boost::json::object* const description = tree_->current().if_object()) {
    const boost::json::value* const dtype = description->if_contains("dtype");
    has_floats = dtype != nullptr && *dtype == "<f4";
  }

  if (has_floats) {
    transfer_array<float>(numbers, "<f4");
  } else {
    transfer(numbers);
  }
}

}  // namespace hogwild::sgd
