#include "daemon/core/cluster_key.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <sys/stat.h>

#include <algorithm>
#include <cassert>
#include <cstring>
#include <fstream>
#include <optional>
#include <stdexcept>

#include "daemon/os/output_file.hpp"
#include "http/util/strings.hpp"

namespace hogwild::daemon {
namespace {

constexpr std::size_t kEncodedKeyBytes = 44;  // 32 bytes as base64
constexpr std::size_t kMaxKeyFileBytes = 64U << 10U;

using Secret = std::array<std::byte, ClusterKey::kBytes>;

/// Decodes a base64 key. Returns nullopt unless `text` encodes exactly 32 bytes.
std::optional<Secret> decode_key(std::string_view text) {
  // The base64 of 32 bytes ends with exactly one padding character.
  if (text.size() != kEncodedKeyBytes || text.back() != '=' || text[kEncodedKeyBytes - 2] == '=') {
    return std::nullopt;
  }

  std::array<unsigned char, 33> decoded;  // OpenSSL decodes the padding as an extra byte.
  const int length =
      ::EVP_DecodeBlock(decoded.data(), reinterpret_cast<const unsigned char*>(text.data()),
                        static_cast<int>(text.size()));
  if (length != static_cast<int>(decoded.size())) return std::nullopt;

  Secret secret;
  std::memcpy(secret.data(), decoded.data(), secret.size());
  wipe(std::as_writable_bytes(std::span(decoded)));
  return secret;
}

/// Runs one step of HKDF with SHA-256 on `key`. `input` is the step's parameter `input_name`.
Secret run_hkdf(int mode, std::span<const std::byte> key, const char* input_name,
                std::span<const std::byte> input) {
  static EVP_KDF* const hkdf = ::EVP_KDF_fetch(nullptr, OSSL_KDF_NAME_HKDF, nullptr);
  const auto make_parameter = [](const char* name, std::span<const std::byte> bytes) {
    // OpenSSL only reads the bytes.
    return ::OSSL_PARAM_construct_octet_string(name, const_cast<std::byte*>(bytes.data()),
                                               bytes.size());
  };
  char digest[] = OSSL_DIGEST_NAME_SHA2_256;
  const OSSL_PARAM parameters[] = {
      ::OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
      ::OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
      make_parameter(OSSL_KDF_PARAM_KEY, key), make_parameter(input_name, input),
      ::OSSL_PARAM_construct_end()};

  Secret output;
  EVP_KDF_CTX* const context = ::EVP_KDF_CTX_new(hkdf);
  [[maybe_unused]] const int done = ::EVP_KDF_derive(
      context, reinterpret_cast<unsigned char*>(output.data()), output.size(), parameters);
  assert(done == 1);
  ::EVP_KDF_CTX_free(context);  // Wipes its copy of the key.
  return output;
}

/// Derives the root key with HKDF-Extract, and the public id, which is the start of HMAC(root,
/// label).
ClusterKey derive_cluster_key(const Secret& secret) {
  constexpr std::string_view kSalt = "hogwild cluster key";
  constexpr std::string_view kIdLabel = "hogwild key id";
  ClusterKey key;
  key.root = run_hkdf(EVP_KDF_HKDF_MODE_EXTRACT_ONLY, secret, OSSL_KDF_PARAM_SALT,
                      std::as_bytes(std::span(kSalt)));
  const auto id = hmac_sha256(key.root, std::as_bytes(std::span(kIdLabel)));
  std::memcpy(&key.id, id.data(), sizeof key.id);
  return key;
}

bool is_key_line(std::string_view line) {
  return !http::trim_ascii(line).empty() && !http::trim_ascii(line).starts_with('#');
}

/// Splits a key file into entries that each hold one key and the comments before it. The last entry
/// holds only the trailing comments, and may be empty.
std::vector<KeyText> split_key_entries(std::string_view text) {
  std::vector<KeyText> entries(1);
  while (!text.empty()) {
    const std::string_view line = http::take_until(text, '\n');
    entries.back().append(line) += '\n';
    if (is_key_line(line)) entries.emplace_back();
  }
  return entries;
}

/// Reads a file. Fails if other users can read or write it, or if its group can write it.
std::expected<KeyText, std::string> read_private_file(const std::filesystem::path& path) {
  const auto unreadable = [] {
    return std::unexpected(fmt::format("cannot be read: {}", std::strerror(errno)));
  };

  std::ifstream in;
  in.rdbuf()->pubsetbuf(nullptr, 0);  // A stream buffer would keep a copy of the keys.
  in.open(path, std::ios::binary);
  struct stat status{};
  if (!in || ::stat(path.c_str(), &status) != 0) return unreadable();

  // This is like ssh's check of private keys, but allows group reads for mounted secrets.
  if (S_ISREG(status.st_mode) && (status.st_mode & (S_IROTH | S_IWOTH | S_IWGRP)) != 0) {
    return std::unexpected(
        fmt::format("mode {:04o} lets other users read or change the cluster's key; run chmod 600 "
                    "{} (0640 is also accepted)",
                    static_cast<unsigned>(status.st_mode & 07777U), path.string()));
  }

  // Read one byte more than the limit, to detect a file that is too large.
  KeyText text(kMaxKeyFileBytes + 1, '\0');
  if (in.read(text.data(), static_cast<std::streamsize>(text.size())).bad()) return unreadable();
  text.resize(static_cast<std::size_t>(in.gcount()));
  if (text.size() <= kMaxKeyFileBytes) return text;
  return std::unexpected("the file is larger than 64 KiB; expected a few keys, one per line");
}

}  // namespace

std::array<std::byte, 32> hmac_sha256(std::span<const std::byte> key,
                                      std::span<const std::byte> message) {
  std::array<std::byte, 32> code;
  [[maybe_unused]] const auto* const done =
      ::HMAC(::EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(message.data()), message.size(),
             reinterpret_cast<unsigned char*>(code.data()), nullptr);
  assert(done != nullptr);
  return code;
}

std::array<std::byte, ClusterKey::kBytes> ClusterKey::expand(
    std::span<const std::byte> info) const {
  return run_hkdf(EVP_KDF_HKDF_MODE_EXPAND_ONLY, root, OSSL_KDF_PARAM_INFO, info);
}

void wipe(std::span<std::byte> bytes) { ::OPENSSL_cleanse(bytes.data(), bytes.size()); }

std::string format_key_id(std::uint16_t id) { return fmt::format("{:04x}", id); }

std::string format_key_ids(const KeyRing& keys, std::string_view separator) {
  std::vector<std::string> ids;
  for (const ClusterKey& key : keys) ids.push_back(format_key_id(key.id));
  return fmt::to_string(fmt::join(ids, separator));
}

std::expected<KeyRing, std::string> parse_keys(std::string_view text) {
  KeyRing ring;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = http::trim_ascii(http::take_until(text, '\n'));
    if (!is_key_line(line)) continue;

    auto secret = decode_key(line);
    if (!secret) {
      const std::string problem = line.size() == kEncodedKeyBytes
                                      ? "it is not the base64 of 32 bytes"
                                      : fmt::format("its length is {}", line.size());
      return std::unexpected(fmt::format(
          "line {}: expected a key from `hogwild keygen` (44 characters of base64), but {}", number,
          problem));
    }
    const ClusterKey key = derive_cluster_key(*secret);
    wipe(*secret);

    if (std::ranges::find(ring, key.id, &ClusterKey::id) != ring.end()) {
      return std::unexpected(
          fmt::format("line {}: the key with the id {} appears twice; remove the duplicate", number,
                      format_key_id(key.id)));
    }
    if (ring.size() == kMaxKeys) {
      return std::unexpected(fmt::format(
          "line {}: expected at most {} keys; remove old keys with `hogwild keygen --retire-in`",
          number, kMaxKeys));
    }
    ring.push_back(key);
  }

  if (ring.empty()) return std::unexpected("no key found; create a key with `hogwild keygen`");
  return ring;
}

std::expected<KeyRing, std::string> read_key_file(const std::filesystem::path& path) {
  const auto text = read_private_file(path);
  auto keys = text ? parse_keys(*text) : std::unexpected(text.error());
  if (keys) return keys;
  return std::unexpected(fmt::format("--key-file {}: {}", path.string(), keys.error()));
}

KeyText generate_key_file() {
  std::array<unsigned char, ClusterKey::kBytes> secret;
  if (::RAND_bytes(secret.data(), static_cast<int>(secret.size())) != 1) {
    throw std::runtime_error("cannot generate random bytes for a key");
  }

  KeyText text(kEncodedKeyBytes, '\0');
  ::EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()), secret.data(),
                    static_cast<int>(secret.size()));
  wipe(std::as_writable_bytes(std::span(secret)));

  const std::string comment = fmt::format(
      "# hogwild cluster key {}: the first key in this file encrypts, and any key can decrypt\n",
      format_key_id(parse_keys(text).value().front().id));
  text.insert(0, comment);
  text += '\n';
  return text;
}

// The first key of a file encrypts, and all keys decrypt. A rotation therefore appends a new key
// (kAdd), moves that key to the front (kPromote), and drops the older keys (kRetire).
std::expected<std::string, std::string> rotate_key_file(const std::filesystem::path& path,
                                                        RotationStep step) {
  const auto fail = [&](std::string_view reason) {
    return std::unexpected(fmt::format("{}: {}", path.string(), reason));
  };

  // Read the file as one entry per key, and a last entry for the trailing comments. Only kAdd
  // accepts a missing file.
  std::vector<KeyText> entries(1);
  if (step != RotationStep::kAdd || std::filesystem::exists(path)) {
    const auto old = read_private_file(path);
    if (!old) return fail(old.error());
    if (const auto keys = parse_keys(*old); !keys) return fail(keys.error());
    entries = split_key_entries(*old);
  }

  // Apply the step to the entries.
  const auto keys_end = entries.end() - 1;
  if (step == RotationStep::kAdd) {
    entries.push_back(generate_key_file());
  } else if (keys_end - entries.begin() < 2) {
    return fail(step == RotationStep::kPromote
                    ? "the file has only one key, which is already used for encryption; add a key "
                      "with --add-to first"
                    : "the file has only one key, so there is no old key to retire");
  } else if (step == RotationStep::kPromote) {
    std::rotate(entries.begin(), keys_end - 1, keys_end);  // The last key becomes the first.
  } else {
    entries.erase(entries.begin() + 1, keys_end);  // Only the first key stays.
  }

  // Validate the result before it replaces the file.
  KeyText text;
  for (const KeyText& entry : entries) text += entry;
  const auto keys = parse_keys(text);
  if (!keys) return fail(keys.error());
  if (const auto written = write_file(path, text, 0600); !written) {
    return std::unexpected(written.error());
  }

  return fmt::format("{} encrypts with {} and decrypts with {}", path.string(),
                     format_key_id(keys->front().id), format_key_ids(*keys, ", "));
}

}  // namespace hogwild::daemon
