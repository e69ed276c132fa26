#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sgd/input/table/values/record_batch.hpp"
#include "sgd/rows/io/file_type.hpp"

namespace hogwild::sgd {

/// The parts of one column of an ArrowBatch.
struct WireColumn {
  std::string name{};
  std::string format{};
  WriterType writer_type = WriterType::kUntyped;
  std::string values{};
  std::string offsets{};
  std::string validity{};
  std::uint64_t offset = 0;
};

template <typename T>
std::string to_buffer(const std::vector<T>& values) {
  const auto bytes = std::as_bytes(std::span(values));
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

inline WireColumn make_string_column(std::string name, const std::vector<std::string>& texts,
                                     WriterType type = WriterType::kString) {
  WireColumn column{std::move(name), "u", type};
  std::vector<std::int32_t> offsets{0};
  for (const std::string& text : texts) {
    offsets.push_back(static_cast<std::int32_t>((column.values += text).size()));
  }
  column.offsets = to_buffer(offsets);
  return column;
}

inline std::string encode_arrow_batch(std::uint64_t rows, const std::vector<WireColumn>& columns) {
  std::string bytes = to_buffer<std::uint64_t>({rows, columns.size()});
  const auto add = [&](const std::string& part) {
    bytes += to_buffer<std::uint64_t>({part.size()}) + part;
  };
  for (const WireColumn& column : columns) {
    add(column.name);
    add(column.format);
    bytes +=
        to_buffer<std::uint64_t>({static_cast<std::uint64_t>(column.writer_type), column.offset});
    for (const std::string& buffer : {column.validity, column.offsets, column.values}) add(buffer);
  }
  return bytes;
}

inline std::string encode_frame_file(const std::vector<std::string>& batches) {
  std::string file(kFrameFileMagic);
  for (const std::string& batch : batches) file += to_buffer<std::uint64_t>({batch.size()}) + batch;
  return file;
}

/// The CSV form of make_typed_columns().
inline constexpr std::string_view kTypedColumnsAsCsv =
    "x,n,flag,town,t,day,wait,label\n"
    "0.25,7,true,Ulm,2026-03-29 00:30:00Z[Europe/Rome],2026-01-05,PT1.5S,1\n"
    ",-2,false,\"a, b\",2026-03-29 01:30:00Z[Europe/Rome],2026-02-07,PT60S,0\n"
    "4,,true,,,2026-02-08,PT0S,1\n";

/// Returns three rows with a column of each type.
inline std::vector<WireColumn> make_typed_columns() {
  using enum WriterType;
  return {{"x", "g", kNumber, to_buffer<double>({0.25, 99, 4}), "", "\x05"},
          {"n", "s", kNumber, to_buffer<std::int16_t>({5, 5, 7, -2, 5}), "", "\x0c", 2},
          {"flag", "b", kNumber, "\x05"},
          make_string_column("town", {" Ulm ", "a, b", ""}),
          {"t", "tsm:Europe/Rome", kTime,
           to_buffer<std::int64_t>({1'774'744'200'000, 1'774'747'800'000, 0}), "", "\x03"},
          {"day", "tdD", kTime, to_buffer<std::int32_t>({20458, 20491, 20492})},
          {"wait", "tDu", kDuration, to_buffer<std::int64_t>({1'500'000, 60'000'000, 0})},
          {"label", "C", kNumber, to_buffer<std::uint8_t>({1, 0, 1})}};
}

}  // namespace hogwild::sgd
