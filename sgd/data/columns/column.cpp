#include "sgd/data/columns/column.hpp"

#include <type_traits>
#include <utility>

#include "sgd/data/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Returns `call(kind)` for the kind in `reading` if that call is valid, and otherwise Result().
template <typename Result = void>
Result call_if_present(auto& reading, const auto& call) {
  const auto visit = [&](auto& kind) -> Result {
    if constexpr (requires { call(kind); }) {
      return call(kind);
    } else {
      return Result();
    }
  };
  return std::visit(visit, reading);
}

// Makes a function for call_if_present() that is valid for each `kind` that `expression` is.
#define HOGWILD_IF_PRESENT(expression) \
  [&](auto& kind) -> decltype(expression) { return expression; }

}  // namespace

ColumnReading make_reading(ColumnKind kind) {
  const auto list = []<typename... Kinds>(std::variant<Kinds...>* /*tag*/) {
    return std::array{ColumnReading(Kinds())...};
  };
  return list(static_cast<ColumnReading*>(nullptr))[std::to_underlying(kind)];
}

const NumberScale* Column::scale() const {
  return call_if_present<const NumberScale*>(reading, HOGWILD_IF_PRESENT(&kind.scale));
}

NumberScale* Column::scale() {
  return call_if_present<NumberScale*>(reading, HOGWILD_IF_PRESENT(&kind.scale));
}

std::unique_ptr<ColumnEncoder> Column::make_encoder(const EncoderSetup& setup) const {
  return std::visit([&](const auto& kind) { return kind.make_encoder(setup); }, reading);
}

std::optional<double> Column::parse(std::string_view text, char decimal_separator) const {
  return call_if_present<std::optional<double>>(
      reading, HOGWILD_IF_PRESENT(kind.parse(text, decimal_separator)));
}

void Column::fit(const ColumnSample& sample, std::uint64_t documents) {
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.fit(sample, documents)));
}

bool Column::is_scale_off(const NumberStats& numbers, bool has_intercept) const {
  return call_if_present<bool>(reading,
                               HOGWILD_IF_PRESENT(kind.is_scale_off(numbers, has_intercept)));
}

void Column::fit_scale(const NumberStats& numbers, bool has_intercept) {
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.fit_scale(numbers, has_intercept)));
}

bool Column::is_contradicted_by(const ColumnStats& stats) const {
  const std::uint64_t values = stats.numbers.count + stats.unexpected.invalid.count;
  return 5 * stats.unexpected.misfits > values ||
         call_if_present<bool>(reading, HOGWILD_IF_PRESENT(kind.is_contradicted_by(stats)));
}

void Column::record(const ColumnStats& stats, bool is_complete) {
  if (NumberScale* const own = scale()) own->record(stats, is_complete);
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.record(stats)));
}

std::optional<ObservedRange> Column::find_range() const {
  const auto range =
      call_if_present<std::optional<ObservedRange>>(reading, HOGWILD_IF_PRESENT(kind.find_range()));
  const NumberScale* const own = scale();
  return !range && own != nullptr && own->range ? ObservedRange{*own->range} : range;
}

void Column::widen(const ObservedRange& seen) {
  if (NumberScale* const own = scale(); own != nullptr && own->range) own->range->merge(seen.range);
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.widen(seen)));
}

void Column::forget_range() {
  if (NumberScale* const own = scale()) own->range.reset();
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.forget_range()));
}

void Column::forget_local_state() {
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.forget_local_state()));
}

void Column::forget_values() { call_if_present(reading, HOGWILD_IF_PRESENT(kind.forget_values())); }

bool Column::is_undecided() const {
  return call_if_present<bool>(reading, HOGWILD_IF_PRESENT(kind.is_undecided()));
}

FeatureCounts Column::count_features() const {
  return call_if_present<FeatureCounts>(reading, HOGWILD_IF_PRESENT(kind.count_features()));
}

std::optional<FeatureRole> Column::find_hashed_role() const {
  return call_if_present<std::optional<FeatureRole>>(reading,
                                                     HOGWILD_IF_PRESENT(kind.find_hashed_role()));
}

void Column::describe_features(const ColumnFeatures& first,
                               std::span<FeatureDescription> features) const {
  call_if_present(reading, HOGWILD_IF_PRESENT(kind.describe_features(name, first, features)));
}

std::vector<std::string> Column::list_levels() const {
  return call_if_present<std::vector<std::string>>(reading, HOGWILD_IF_PRESENT(kind.list_levels()));
}

std::vector<ScoreLine> Column::list_score_lines(const ColumnFeatures& first) const {
  return call_if_present<std::vector<ScoreLine>>(reading,
                                                 HOGWILD_IF_PRESENT(kind.list_score_lines(first)));
}

std::vector<ChartPlan> Column::plan_charts(const ColumnFeatures& first) const {
  return call_if_present<std::vector<ChartPlan>>(reading,
                                                 HOGWILD_IF_PRESENT(kind.plan_charts(name, first)));
}

std::vector<std::string> Column::describe_invalid(const ColumnStats& stats) const {
  return call_if_present<std::vector<std::string>>(
      reading, HOGWILD_IF_PRESENT(kind.describe_invalid(name, stats)));
}

std::string Column::describe_novel(const ColumnStats& stats) const {
  return call_if_present<std::string>(reading,
                                      HOGWILD_IF_PRESENT(kind.describe_novel(name, stats)));
}

std::string Column::format_invalid(std::string_view text) const {
  return call_if_present<std::string>(
      reading, HOGWILD_IF_PRESENT(kind.describe_expectation(name).format_invalid(text)));
}

std::string Column::format_number(double number) const {
  return call_if_present<std::string>(reading, HOGWILD_IF_PRESENT(kind.format_number(number)));
}

std::string Column::format_exactly(double number) const {
  return call_if_present<std::string>(reading, HOGWILD_IF_PRESENT(kind.format_exactly(number)));
}

std::string Column::format_example() const {
  return call_if_present<std::string>(reading, HOGWILD_IF_PRESENT(kind.format_example()));
}

std::string_view Column::name_direction(bool is_rising) const {
  return call_if_present<std::string_view>(reading,
                                           HOGWILD_IF_PRESENT(kind.name_direction(is_rising)));
}

void archive_column(Archive& archive, Column& column) {
  archive.field("name", column.name);
  ColumnKind stored = column.kind();
  archive.field("kind", stored, kColumnKindNames);
  if (archive.is_reading()) column.reading = make_reading(stored);
  call_if_present(column.reading, HOGWILD_IF_PRESENT(kind.archive(archive)));
}

#undef HOGWILD_IF_PRESENT

}  // namespace hogwild::sgd
