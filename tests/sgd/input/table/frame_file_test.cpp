#include "sgd/input/table/readers/frame_file.hpp"

#include <boost/test/unit_test.hpp>

#include "sgd/input/table/values/arrow_batch.hpp"
#include "tests/sgd/input/table/frames.hpp"
#include "tests/sgd/input/table/tables.hpp"

namespace hogwild::sgd {

BOOST_FIXTURE_TEST_SUITE(frame_file, Tables)

BOOST_AUTO_TEST_CASE(typed_values_give_the_rows_of_their_text_for_each_kind) {
  const std::string frame = encode_frame_file({encode_arrow_batch(3, make_typed_columns())});
  for (const std::optional<ColumnKind> kind :
       {std::optional<ColumnKind>(), {ColumnKind::kCategorical}, {ColumnKind::kText}}) {
    RecipeOptions options{.hash_bits = 10};
    for (const char* name : {"x", "n", "flag", "town", "t", "day", "wait"}) {
      if (kind) options.columns.push_back({name, *kind});
    }
    if (!kind) options.crosses = {"town:t", "x:n"};
    const LoadedTable typed = fit_csv(frame, options);
    const LoadedTable text = fit_csv(kTypedColumnsAsCsv, options);
    BOOST_TEST(equal_contents(typed.dataset, text.dataset));
    BOOST_TEST((typed.names == text.names));
  }
}

BOOST_AUTO_TEST_CASE(only_batches_with_values_decide_the_type) {
  using enum WriterType;
  const WireColumn label{"label", "C", kNumber, to_buffer<std::uint8_t>({0, 1})};
  const auto fit_with = [&](const WireColumn& other) {
    const WireColumn numbers{"x", "g", kNumber, to_buffer<double>({1.5, 2.5})};
    return try_fit({.format = InputFormat::kTable},
                   encode_frame_file({encode_arrow_batch(2, {other, label}),
                                      encode_arrow_batch(2, {numbers, label})}));
  };
  for (const WireColumn& empty : {make_string_column("x", {"", "NA"}), WireColumn{"x", "n"}}) {
    BOOST_TEST(valid(fit_with(empty)).notes.at(0) == "numeric columns: x");
  }
  BOOST_TEST(error_message(fit_with(make_string_column("x", {"1.5", "2"})))
                 .contains("column \"x\" has strings or categories in "));
}

BOOST_AUTO_TEST_CASE(a_dictionary_gives_the_rows_of_its_strings) {
  const auto fit_with = [&](const WireColumn& town) {
    const WireColumn label{"label", "C", WriterType::kNumber,
                           to_buffer<std::uint8_t>({0, 1, 1, 0})};
    return fit_csv(encode_frame_file({encode_arrow_batch(4, {town, label})}), {});
  };
  // The dictionary is a slice that starts at its second string.
  const LoadedTable indexed = fit_with({"town", "+Ds", WriterType::kCategory, "x UlmRome",
                                        to_buffer<std::int64_t>({7, 8, 12, 16}),
                                        to_buffer<std::int16_t>({1, -1, 0, 1}), 1});
  const LoadedTable plain =
      fit_with(make_string_column("town", {"Rome", "", "Ulm", "Rome"}, WriterType::kCategory));
  BOOST_TEST(equal_contents(indexed.dataset, plain.dataset));
  BOOST_TEST((indexed.names == plain.names));
}

BOOST_AUTO_TEST_CASE(sizes_and_offsets_are_checked) {
  const auto reject = [](std::uint64_t rows, const WireColumn& column, std::string_view reason) {
    const std::string bytes = encode_arrow_batch(rows, {column});
    const auto batch = ArrowBatch::parse(bytes);
    BOOST_TEST((!batch && batch.error().contains(reason)), column.format << ": " << reason);
  };
  const std::string eight(8, '\0');
  reject(2, {"x", "g", {}, eight}, "has too few rows");
  reject(1, {"x", "g", {}, eight, "", "", 1}, "has too few rows");
  reject(1, {"x", "g", {}, eight, "", "", ~std::uint64_t{0}}, "has too few rows");
  reject(9, {"x", "b", {}, eight, "", "\xff"}, "has too few rows");
  reject(1, {"x", "u", {}, "ab", to_buffer<std::int32_t>({0, 3})}, "has too few rows");
  reject(2, {"x", "u", {}, "ab", to_buffer<std::int32_t>({0, 9, 1})}, "has too few rows");
  reject(2, {"x", "U", {}, "ab", to_buffer<std::int64_t>({0, 1})}, "has too few rows");
  reject(1, {"x", "+Dc", {}, "ab", to_buffer<std::int64_t>({0, 1, 3}), eight}, "has too few rows");
  reject(3, {"x", "+Di", {}, "ab", to_buffer<std::int64_t>({0, 2}), eight}, "has too few rows");
  reject(1, {"x", "+Dc", {}, "ab", "", eight}, "has too few rows");
  reject(1, {"x", "+l"}, "unknown type");
  reject(1, {"x", "n", static_cast<WriterType>(kWriterTypes)}, "unknown type");
  reject(ArrowBatch::kMaxRows + 1, {"x", "n"}, "expected at most");

  const std::string batch = encode_arrow_batch(3, make_typed_columns());
  BOOST_TEST(!ArrowBatch::parse(batch + ' '));
  const std::string file = encode_frame_file({batch});
  BOOST_TEST(
      error_message(try_fit({.format = InputFormat::kTable}, file.substr(0, file.size() - 1))) ==
      "f: the file ends in the middle of a batch");
  const std::string other = encode_frame_file({batch, encode_arrow_batch(1, {{"x", "n"}})});
  BOOST_TEST(error_message(try_fit({.format = InputFormat::kTable}, other)) ==
             "f: the columns of a batch do not match the first batch");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace hogwild::sgd
