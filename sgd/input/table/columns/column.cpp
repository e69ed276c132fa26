#include "sgd/input/table/columns/column.hpp"

#include <utility>

#include "sgd/rows/io/archive.hpp"

namespace hogwild::sgd {
namespace {

/// Returns the member `scale` of the kind in `reading`, or null if it has none.
template <typename Scale>
Scale* find_scale(auto& reading) {
  const auto visit = [](auto& kind) -> Scale* {
    if constexpr (requires { kind.scale; }) {
      return &kind.scale;
    } else {
      return nullptr;
    }
  };
  return std::visit(visit, reading);
}

// Calls an optional member of the kind in the variable `reading`. Gives Result() if the kind has no
// member of that name, and does not compile if it has one that rejects the arguments.
#define HOGWILD_CALL_IF_PRESENT(Result, member, ...)                                         \
  std::visit(                                                                                \
      [&]<typename Kind>(Kind& kind) -> Result {                                             \
        if constexpr (requires { kind.member(__VA_ARGS__); }) {                              \
          return kind.member(__VA_ARGS__);                                                   \
        } else {                                                                             \
          static_assert(!requires { &Kind::member; }, #member "() has the wrong signature"); \
          return Result();                                                                   \
        }                                                                                    \
      },                                                                                     \
      reading)

}  // namespace

ColumnReading make_reading(ColumnKind kind) {
  const auto list = []<typename... Kinds>(std::variant<Kinds...>* /*tag*/) {
    return std::array{ColumnReading(Kinds())...};
  };
  return list(static_cast<ColumnReading*>(nullptr))[std::to_underlying(kind)];
}

const NumberScale* Column::scale() const { return find_scale<const NumberScale>(reading); }

NumberScale* Column::scale() { return find_scale<NumberScale>(reading); }

std::unique_ptr<ColumnEncoder> Column::make_encoder(const EncoderSetup& setup) const {
  return std::visit([&](const auto& kind) { return kind.make_encoder(setup); }, reading);
}

std::optional<double> Column::parse(std::string_view text, char decimal_separator) const {
  return HOGWILD_CALL_IF_PRESENT(std::optional<double>, parse, text, decimal_separator);
}

bool Column::is_sparse() const {
  const auto* const categories = std::get_if<CategoricalColumn>(&reading);
  return categories != nullptr ? categories->is_sparse : scale() != nullptr && scale()->is_sparse;
}

bool Column::ignores_empty_values() const {
  return is_sparse() || HOGWILD_CALL_IF_PRESENT(bool, ignores_empty_values);
}

double Column::count_empty(const ColumnSample& sample, const ColumnStats& stats) const {
  if (scale() != nullptr) {
    return static_cast<double>(stats.rows) - static_cast<double>(stats.numbers.count);
  }

  // The categories are sorted, so the empty one comes first.
  const bool has_empty_category = kind() == ColumnKind::kCategorical &&
                                  !sample.categories.empty() &&
                                  sample.categories.front().key.empty();
  return has_empty_category ? sample.categories.front().rows : 0.0;
}

bool Column::is_mostly_empty(const ColumnSample& sample, const ColumnStats& stats) const {
  // A curve has features even for a missing number.
  return list_knots().empty() && 2 * count_empty(sample, stats) > static_cast<double>(stats.rows);
}

void Column::set_sparse(bool is_sparse) {
  if (NumberScale* const number_scale = scale()) number_scale->is_sparse = is_sparse;
  if (auto* const categories = std::get_if<CategoricalColumn>(&reading)) {
    categories->is_sparse = is_sparse;
  }
}

void Column::fit(const ColumnSample& sample, std::uint64_t documents) {
  HOGWILD_CALL_IF_PRESENT(void, fit, sample, documents);
}

bool Column::is_scale_off(const NumberStats& numbers, bool has_intercept) const {
  return HOGWILD_CALL_IF_PRESENT(bool, is_scale_off, numbers, has_intercept);
}

void Column::fit_scale(const NumberStats& numbers, bool has_intercept) {
  HOGWILD_CALL_IF_PRESENT(void, fit_scale, numbers, has_intercept);
}

bool Column::is_contradicted_by(const ColumnStats& stats) const {
  const std::uint64_t values = stats.numbers.count + stats.unexpected.invalid.count;
  const bool is_read = traits().presence != ColumnTraits::Presence::kNever;
  const bool has_many_misfits = is_read && 5 * stats.unexpected.misfits > values;
  return has_many_misfits || HOGWILD_CALL_IF_PRESENT(bool, is_contradicted_by, stats);
}

void Column::record(const ColumnStats& stats, bool is_complete) {
  if (NumberScale* const number_scale = scale()) number_scale->record(stats, is_complete);
  HOGWILD_CALL_IF_PRESENT(void, record, stats);
}

std::optional<ObservedRange> Column::find_range() const {
  const auto range = HOGWILD_CALL_IF_PRESENT(std::optional<ObservedRange>, find_range);
  if (range) return range;

  const NumberScale* const number_scale = scale();
  if (number_scale == nullptr || !number_scale->range) return std::nullopt;
  return ObservedRange{*number_scale->range};
}

void Column::widen(const ObservedRange& seen) {
  if (NumberScale* const number_scale = scale(); number_scale != nullptr && number_scale->range) {
    number_scale->range->merge(seen.range);
  }
  HOGWILD_CALL_IF_PRESENT(void, widen, seen);
}

void Column::note_dropped_categories() { HOGWILD_CALL_IF_PRESENT(void, note_dropped_categories); }

bool Column::has_dropped_categories() const {
  return HOGWILD_CALL_IF_PRESENT(bool, has_dropped_categories);
}

void Column::forget_range() {
  is_rarely_empty = false;
  if (NumberScale* const number_scale = scale()) number_scale->range.reset();
  HOGWILD_CALL_IF_PRESENT(void, forget_range);
}

void Column::forget_local_state() { HOGWILD_CALL_IF_PRESENT(void, forget_local_state); }

void Column::forget_values() { HOGWILD_CALL_IF_PRESENT(void, forget_values); }

bool Column::is_undecided() const { return HOGWILD_CALL_IF_PRESENT(bool, is_undecided); }

FeatureCounts Column::count_features() const {
  FeatureCounts counts = HOGWILD_CALL_IF_PRESENT(FeatureCounts, count_features);
  if (const NumberScale* const number_scale = scale()) {
    counts.missing = 1 + number_scale->placeholder_indicators;
  }
  return counts;
}

FeatureScale Column::find_dimension_scale(std::uint32_t dimension) const {
  return HOGWILD_CALL_IF_PRESENT(FeatureScale, find_dimension_scale, dimension);
}

std::optional<FeatureRole> Column::find_hashed_role() const {
  return HOGWILD_CALL_IF_PRESENT(std::optional<FeatureRole>, find_hashed_role);
}

void Column::describe_features(const ColumnFeatures& first,
                               std::span<FeatureDescription> features) const {
  HOGWILD_CALL_IF_PRESENT(void, describe_features, name, first, features);
  for (std::uint32_t i = 1; i < count_features().missing; ++i) {
    features[first.missing + i] = {name + '=' + format_exactly(scale()->placeholders[i - 1]),
                                   FeatureRole::kIndicator};
  }
}

std::vector<std::string> Column::list_levels() const {
  return HOGWILD_CALL_IF_PRESENT(std::vector<std::string>, list_levels);
}

std::vector<ScoreLine> Column::list_score_lines(const ColumnFeatures& first) const {
  auto lines = HOGWILD_CALL_IF_PRESENT(std::vector<ScoreLine>, list_score_lines, first);
  if (scale() == nullptr) return lines;

  // The other placeholders are features, and so have their lines already.
  for (const double placeholder :
       std::span(scale()->placeholders).subspan(scale()->placeholder_indicators)) {
    lines.push_back({'=' + format_exactly(placeholder), {{first.missing, 1.0}}});
  }
  return lines;
}

std::vector<ChartPlan> Column::plan_charts(const ColumnFeatures& first,
                                           std::span<const double> numbers) const {
  return HOGWILD_CALL_IF_PRESENT(std::vector<ChartPlan>, plan_charts, name, first, numbers);
}

std::vector<double> Column::list_knots() const {
  return HOGWILD_CALL_IF_PRESENT(std::vector<double>, list_knots);
}

std::vector<std::string> Column::describe_invalid(const ColumnStats& stats) const {
  return HOGWILD_CALL_IF_PRESENT(std::vector<std::string>, describe_invalid, name, stats);
}

std::string Column::describe_novel(const ColumnStats& stats) const {
  return HOGWILD_CALL_IF_PRESENT(std::string, describe_novel, name, stats);
}

std::string Column::format_invalid(std::string_view text) const {
  const auto expectation =
      HOGWILD_CALL_IF_PRESENT(std::optional<NumberScale::Expectation>, describe_expectation, name);
  return expectation ? expectation->format_invalid(text) : std::string();
}

std::string Column::format_number(double number) const {
  return HOGWILD_CALL_IF_PRESENT(std::string, format_number, number);
}

std::string Column::format_exactly(double number) const {
  return HOGWILD_CALL_IF_PRESENT(std::string, format_exactly, number);
}

std::string Column::format_example() const {
  return HOGWILD_CALL_IF_PRESENT(std::string, format_example);
}

std::string_view Column::name_direction(bool is_rising) const {
  return HOGWILD_CALL_IF_PRESENT(std::string_view, name_direction, is_rising);
}

void archive_column(Archive& archive, Column& column) {
  archive.field("name", column.name);
  ColumnKind stored = column.kind();
  archive.field("kind", stored, kColumnKindNames);

  ColumnReading& reading = column.reading;
  if (archive.is_reading()) reading = make_reading(stored);
  HOGWILD_CALL_IF_PRESENT(void, archive, archive);
  if (archive.is_reading() || column.is_rarely_empty) {
    archive.field("is_rarely_empty", column.is_rarely_empty);
  }
}

#undef HOGWILD_CALL_IF_PRESENT

}  // namespace hogwild::sgd
