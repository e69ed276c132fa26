#include "sgd/job/explanation/term_means.hpp"

#include <Eigen/SparseCholesky>
#include <algorithm>
#include <cmath>
#include <limits>
#include <numeric>
#include <utility>

#include "sgd/base/parallel.hpp"
#include "sgd/job/update/continuation.hpp"

namespace hogwild::sgd {
namespace {

float to_moment(double value) {
  // The sums of thousands of members must still add up to a finite float.
  constexpr double kMax = std::numeric_limits<float>::max() / 0x1p16;
  return static_cast<float>(std::clamp(value, -kMax, kMax));
}

/// Returns layout.locate(feature), but saves the call for the hashed features of a large model.
FeatureOrigin find_origin(const TermLayout& layout, std::uint32_t feature) {
  return feature < layout.features().first_hashed ? layout.locate(feature) : FeatureOrigin();
}

/// Returns the term (the column or cross) of each feature index, or RunTerms::kUnknownTerm.
std::vector<std::uint32_t> find_feature_terms(const RunSpec& spec, const TermLayout& layout) {
  const Recipe& recipe = *spec.recipe;
  std::vector<std::uint32_t> hashed_terms;
  for (std::uint32_t term = 0; term < recipe.term_count(); ++term) {
    if (recipe.find_hashed_role(term)) hashed_terms.push_back(term);
  }

  // The id of a feature tells its term, unless the feature is hashed and several terms hash.
  const std::uint32_t unnamed = hashed_terms.size() == 1 ? hashed_terms[0] : RunTerms::kUnknownTerm;
  const std::uint32_t first_hashed = layout.features().first_hashed;
  std::vector<std::uint32_t> terms;
  terms.reserve(spec.constants.feature_ids.size());
  for (const std::uint32_t id : spec.constants.feature_ids) {
    terms.push_back(id < first_hashed ? layout.locate(id).term : unnamed);
  }

  // For those remaining features, use the terms that were recorded with their names.
  const HashedNames& names = *spec.feature_names;
  if (hashed_terms.size() < 2 || names.features.empty()) return terms;
  std::vector<bool> is_hashed(recipe.term_count());
  for (const std::uint32_t term : hashed_terms) is_hashed[term] = true;

  const Array<std::uint32_t> indices =
      FeatureIndex::make_compact(spec.constants.feature_ids).to_indices(names.features);
  for (std::size_t i = 0; i < indices.size(); ++i) {
    const std::uint32_t term = names.terms[i];
    const bool is_valid = names.features[i] >= first_hashed && term < is_hashed.size();
    if (indices[i] != FeatureIndex::kNoIndex && is_valid && is_hashed[term]) {
      terms[indices[i]] = term;
    }
  }
  return terms;
}

/// Converts the `sums` of a MomentAccumulator to means, with the features in the units of the
/// input.
RowMoments average_moment_sums(const RunConstants& constants, std::span<const float> sums) {
  const double total_weight = std::max(sums[0], std::numeric_limits<float>::min());
  const std::size_t features = constants.feature_ids.size();

  RowMoments moments;
  moments.features.reserve(features);
  for (std::size_t j = 0; j < features; ++j) {
    const double centred = sums[1 + j] / total_weight / constants.total_scale(j);
    moments.features.push_back(to_moment(centred + constants.subtracted_mean(j)));
  }
  for (const float sum : sums.subspan(1 + features)) {
    moments.pairs.push_back(to_moment(sum / total_weight));
  }
  return moments;
}

/// Calls visit(i, j, feature index) for each cell of `table` that `order` has.
void for_each_cell(const CrossTable& table, const FeatureIndex& order, const auto& visit) {
  const std::uint32_t width = table.sides.size() == 2 ? table.sides[1].level_count : 1;
  for (std::uint32_t i = 0; i < table.sides[0].level_count; ++i) {
    for (std::uint32_t j = 0; j < width; ++j) {
      const std::uint32_t index = order.to_index(table.find_feature(i, j));
      if (index != FeatureIndex::kNoIndex) visit(i, j, index);
    }
  }
}

/// Computes TermStatistics::means.
class TermAverager {
 public:
  TermAverager(const RunSpec& spec, const Weights& weights, const RowMoments& moments)
      : spec_(spec), weights_(weights), moments_(moments) {}

  std::vector<double> run() && {
    average_features();

    if (!layout_.tables().empty()) index_ = FeatureIndex::make_compact(spec_.constants.feature_ids);
    for (const CrossTable& table : layout_.tables()) {
      if (table.is_hashed()) continue;
      const auto add_cell = [&](std::uint32_t /*i*/, std::uint32_t /*j*/, std::uint32_t index) {
        add_weights(index, moments_.features[index], slot(table.slot));
      };
      for_each_cell(table, index_, add_cell);
      if (table.is_pair()) purify(table);
    }
    return std::move(means_);
  }

 private:
  using RowMajorMatrix = Eigen::Matrix<double, Eigen::Dynamic, Eigen::Dynamic, Eigen::RowMajor>;

  /// Returns one row of the result, which has a number for each output.
  [[nodiscard]] double* slot(std::size_t index) { return &means_[index * outputs_]; }

  /// Adds `factor` times the weights of a feature index, in the units of the input, to `sums`.
  void add_weights(std::size_t index, double factor, double* sums) const {
    factor *= spec_.constants.total_scale(index);
    weights_.row(index).for_each(
        [&](std::size_t at, std::size_t c) { sums[c] += factor * weights_.w[at]; });
  }

  /// Adds the mean score of each feature, weight·E[x], to the mean of its term (its column or
  /// cross). Skips the unhashed features of crosses (kCell), which run() adds cross by cross.
  void average_features() {
    const std::vector<std::uint32_t> terms = find_feature_terms(spec_, layout_);
    std::vector<double> unassigned_mean(outputs_);
    // For each term, the fraction of rows with an unhashed value:
    // the sum of its 0/1 features' means.
    std::vector<double> listed_shares(spec_.recipe->term_count());
    for (std::size_t j = 0; j < terms.size(); ++j) {
      const double mean = moments_.features[j];
      const FeatureOrigin origin = find_origin(layout_, spec_.constants.feature_ids[j]);
      if (origin.kind != FeatureOrigin::Kind::kHashed) listed_shares[origin.term] += mean;

      if (terms[j] == RunTerms::kUnknownTerm) {
        add_weights(j, mean, unassigned_mean.data());
      } else if (origin.kind != FeatureOrigin::Kind::kCell) {
        // `lane` is 0 except in a date, which has a separate mean for each part, such as the
        // weekday.
        add_weights(j, mean, slot(layout_.first_slot(terms[j]) + origin.lane));
      }
    }

    // The hashed features of unknown terms count only if one term has nearly all of them. Dividing
    // their mean among several terms by a guess would give a useless column a large contribution.
    if (const auto term = find_main_hashed_term(listed_shares)) {
      for (std::size_t c = 0; c < outputs_; ++c) {
        slot(layout_.first_slot(*term))[c] += unassigned_mean[c];
      }
    }
  }

  /// Returns the term that gives the rows nearly all of their hashed features, if there is one.
  /// `listed_shares` has, for each term, the fraction of the rows whose value is not hashed.
  [[nodiscard]] std::optional<std::size_t> find_main_hashed_term(
      std::span<const double> listed_shares) const {
    constexpr double kUsualWords = 20.0;
    constexpr double kMinMainShare = 0.9;

    // Estimate each term's hashed features per row: one per word of a text, or else one if the
    // recipe does not list the row's value.
    std::vector<double> counts(listed_shares.size());
    for (std::size_t term = 0; term < counts.size(); ++term) {
      const std::optional<FeatureRole> role = spec_.recipe->find_hashed_role(term);
      if (!role) continue;
      counts[term] =
          role == FeatureRole::kWord ? kUsualWords : std::max(0.0, 1.0 - listed_shares[term]);
    }

    // That estimate fails for a cross with a number, whose features are not 0 or 1. Their mean is
    // near 0, because the number is centred, so leave such crosses out.
    for (const CrossTable& table : layout_.tables()) {
      if (std::ranges::any_of(table.sides, &TableSide::is_slope)) counts[table.features.term] = 0.0;
    }

    const double total = std::accumulate(counts.begin(), counts.end(), 0.0);
    for (std::size_t term = 0; term < counts.size(); ++term) {
      if (counts[term] > kMinMainShare * total) return term;
    }
    return std::nullopt;
  }

  /// Returns the mean product of the moment `i` of the first side and the moment `j` of the second.
  [[nodiscard]] double moment(const CrossTable& table, std::size_t i, std::size_t j) const {
    return moments_.pairs[table.find_moment(i, j)];
  }

  /// Returns the mean of the moment `i` of one side alone.
  [[nodiscard]] double margin(const CrossTable& table, std::size_t side, std::size_t i) const {
    const std::size_t constant = table.sides[1 - side].constant_moment();
    return side == 0 ? moment(table, i, constant) : moment(table, constant, i);
  }

  /// Returns true if level `i` of `side` gets an effect, for which it must occur in the rows. In a
  /// cross with a number, the effect would reveal the mean of that number over the level's rows, so
  /// a level with fewer than five rows gets none.
  [[nodiscard]] bool has_effect(const CrossTable& table, std::size_t side, std::size_t i) const {
    constexpr double kMinRowsBesideSlope = 4.5;
    const double square = margin(table, side, table.sides[side].squared_moment(i));
    if (table.sides[side].is_slope || !table.sides[1 - side].is_slope) return square > 0.0;

    const RunConstants& constants = spec_.constants;
    const double level_rows = square * spec_.learned_weight() / constants.mean_weight;
    return level_rows > kMinRowsBesideSlope;
  }

  /// Returns true if some level has rows, but gets no effect.
  [[nodiscard]] bool has_withheld_level(const CrossTable& table) const {
    for (std::size_t side = 0; side < 2; ++side) {
      for (std::size_t i = 0; i < table.sides[side].level_count; ++i) {
        if (margin(table, side, i) > 0.0 && !has_effect(table, side, i)) return true;
      }
    }
    return false;
  }

  /// Numbers the unknowns of purify(). The constant has the number 0.
  [[nodiscard]] static int find_unknown(const CrossTable& table, std::size_t side, std::size_t i) {
    return static_cast<int>(1 + (side == 0 ? 0 : table.sides[0].level_count) + i);
  }

  /// Returns the lower triangle of E[z·zᵀ], the matrix of the normal equations of purify(). The two
  /// sides of `table` are the crossed columns, and their levels are categories or bins. For a row,
  /// z has the constant 1, and then a 0/1 indicator for each level of each side. A side that is a
  /// plain number (a slope) has that number as its only entry.
  [[nodiscard]] Eigen::SparseMatrix<double> make_gram_matrix(const CrossTable& table) const {
    // The matrix is singular without a ridge: the levels of a side add up to the constant, and the
    // two columns may be copies. The ridge must exceed the rounding errors of the moments. Two
    // similar numbers need a larger ridge, or they would get large and opposite slopes by chance.
    const double ridge = std::ranges::all_of(table.sides, &TableSide::is_slope) ? 1e-3 : 1e-5;

    // A very rare level may be denied an effect, which would reveal the values of its few rows.
    // Then leave out the constant too, because it would act as that level's effect.
    const bool has_constant = !has_withheld_level(table);

    // Add the diagonal and the constant's column. Two levels of one side never occur together. A
    // level without an effect gets a row of the identity matrix, which separates it from the
    // others.
    std::vector<Eigen::Triplet<double>> entries{{0, 0, 1.0}};
    for (std::size_t side = 0; side < 2; ++side) {
      for (std::size_t i = 0; i < table.sides[side].level_count; ++i) {
        const int unknown = find_unknown(table, side, i);
        if (!has_effect(table, side, i)) {
          entries.emplace_back(unknown, unknown, 1.0);
          continue;
        }
        const double square = margin(table, side, table.sides[side].squared_moment(i));
        if (has_constant) entries.emplace_back(unknown, 0, margin(table, side, i));
        entries.emplace_back(unknown, unknown, (1.0 + ridge) * square);
      }
    }

    // Add the products of the levels of different sides.
    for (std::size_t i = 0; i < table.sides[0].level_count; ++i) {
      for (std::size_t j = 0; j < table.sides[1].level_count; ++j) {
        const double product = moment(table, i, j);
        if (product == 0.0 || !has_effect(table, 0, i) || !has_effect(table, 1, j)) continue;
        entries.emplace_back(find_unknown(table, 1, j), find_unknown(table, 0, i), product);
      }
    }

    const int size = find_unknown(table, 1, table.sides[1].level_count);
    Eigen::SparseMatrix<double> gram(size, size);
    gram.setFromTriplets(entries.begin(), entries.end());
    return gram;
  }

  /// Finds how much of a cross of two columns (its sides) each column explains alone. For city ×
  /// plan, it fits score ≈ constant + f(city) + g(plan) by least squares, and stores the effects f
  /// and g for each level, that is, for each city and each plan. Lengerich et al. reach the same
  /// result by moving means in turn, which is slow if the columns are correlated.
  void purify(const CrossTable& table) {
    const Eigen::SparseMatrix<double> gram = make_gram_matrix(table);

    // The right-hand side of the normal equations is E[z·score], where z has the constant 1 and the
    // value of each level. The feature for the levels (i, j) scores weight·z_i·z_j. So it adds its
    // weight times E[z_i·z_j] to the constant, E[z_i²·z_j] to level i, and E[z_i·z_j²] to level j.
    RowMajorMatrix products = RowMajorMatrix::Zero(gram.rows(), static_cast<int>(outputs_));
    for_each_cell(table, index_, [&](std::uint32_t i, std::uint32_t j, std::uint32_t index) {
      add_weights(index, moment(table, i, j), &products(0, 0));
      add_weights(index, moment(table, table.sides[0].squared_moment(i), j),
                  &products(find_unknown(table, 0, i), 0));
      add_weights(index, moment(table, i, table.sides[1].squared_moment(j)),
                  &products(find_unknown(table, 1, j), 0));
    });

    const Eigen::SimplicialLDLT<Eigen::SparseMatrix<double>> solver(gram);
    if (solver.info() != Eigen::Success) return;  // Only forged moments have no solution.
    const Eigen::MatrixXd effects = solver.solve(Eigen::MatrixXd(products));

    // Store the effect of each level, and the mean effect of each side.
    for (std::size_t side = 0; side < 2; ++side) {
      for (std::size_t i = 0; i < table.sides[side].level_count; ++i) {
        if (!has_effect(table, side, i)) continue;
        for (std::size_t c = 0; c < outputs_; ++c) {
          const double effect = effects(find_unknown(table, side, i), static_cast<int>(c));
          slot(table.sides[side].level_slot(i))[c] = effect;
          slot(table.sides[side].slot)[c] += margin(table, side, i) * effect;
        }
      }
    }
  }

  const RunSpec& spec_;
  const Weights& weights_;
  const RowMoments& moments_;
  const std::size_t outputs_ = weights_.output_count();
  const TermLayout layout_{*spec_.recipe};
  FeatureIndex index_;  ///< Empty without crosses.
  std::vector<double> means_ = std::vector<double>(layout_.slot_count() * outputs_);
};

}  // namespace

// ── RunRowDecoder ──

RunRowDecoder::RunRowDecoder(const RunConstants& constants, const TermLayout& layout,
                             std::span<const std::uint32_t> unseen)
    : constants_(constants), uses_(constants.feature_ids.size(), Use::kScaled) {
  for (const std::uint32_t index : unseen) uses_[index] = Use::kIgnored;

  origins_.reserve(uses_.size());
  for (std::uint32_t index = 0; index < uses_.size(); ++index) {
    origins_.push_back(find_origin(layout, constants.feature_ids[index]));
    if (origins_.back().kind == FeatureOrigin::Kind::kPart) uses_[index] = Use::kIgnored;
    if (uses_[index] == Use::kIgnored || constants.subtracted_mean(index) == 0.0) continue;
    uses_[index] = Use::kCentred;
    centred_.push_back(index);
  }
}

void RunRowDecoder::read(const TrainingRows& rows, std::uint64_t row, Buffer& buffer) const {
  // Undo the run's standardization, stored = (original − mean)·scale, and pass each nonzero
  // original value to buffer.row. `centred_values` is all 0 between calls.
  buffer.row.clear();
  buffer.centred_values.resize(centred_.empty() ? 0 : centred_.back() + 1);
  rows.for_each_nonzero(row, [&](std::uint32_t index, float value) {
    if (uses_[index] == Use::kCentred) {
      buffer.centred_values[index] = value;
    } else if (uses_[index] == Use::kScaled && value != 0.0F) {
      buffer.row.add(origins_[index], value / constants_.total_scale(index));
    }
  });

  // A centred feature has no entry if it equals its mean, so visit all of these features. An
  // original 0 comes back with the rounding error of a few floats, and must count as absent.
  constexpr double kRelativeRoundingError = 0x1p-20;
  for (const std::uint32_t index : centred_) {
    const double mean = constants_.subtracted_mean(index);
    const double value = mean + buffer.centred_values[index] / constants_.total_scale(index);
    buffer.centred_values[index] = 0.0F;
    if (std::abs(value) > kRelativeRoundingError * std::abs(mean)) {
      buffer.row.add(origins_[index], value);
    }
  }
}

// ── MomentAccumulator ──

MomentAccumulator::MomentAccumulator(const RunSpec& spec)
    : layout_(*spec.recipe), sums_(count_sums(spec)) {
  if (layout_.pair_moment_count() == 0) return;
  decoder_.emplace(spec.constants, layout_);
  index_cells(spec.constants);
}

/// Prepares the fast path of add_pairs(), for crosses of two columns of categories or bins. Such a
/// cross is a contingency table with one feature per cell (i, j). For each of these features, this
/// stores the indices of the four sums that it counts for: the cell, its two margins, and the
/// total.
void MomentAccumulator::index_cells(const RunConstants& constants) {
  const FeatureIndex order = FeatureIndex::make_compact(constants.feature_ids);
  is_cell_.resize(order.size());
  cell_moments_.resize(order.size());

  for (const CrossTable& table : layout_.tables()) {
    if (!table.is_pair()) continue;
    ++pair_count_;
    // A cross with a plain number (a slope) needs the row's value, and so has no fast path.
    if (std::ranges::any_of(table.sides, &TableSide::is_slope)) continue;

    const auto find = [&](std::size_t i, std::size_t j) {
      return static_cast<std::uint32_t>(table.find_moment(i, j));
    };
    const std::size_t any_i = table.sides[0].constant_moment();
    const std::size_t any_j = table.sides[1].constant_moment();
    for_each_cell(table, order, [&](std::uint32_t i, std::uint32_t j, std::uint32_t index) {
      is_cell_[index] = 1;
      cell_moments_[index] = {find(i, j), find(i, any_j), find(any_i, j), find(any_i, any_j)};
    });
  }
}

std::size_t MomentAccumulator::count_sums(const RunSpec& spec) {
  return 1 + spec.constants.feature_ids.size() + TermLayout(*spec.recipe).pair_moment_count();
}

void MomentAccumulator::add(const TrainingRows& rows, RowSpan span, unsigned threads) {
  const auto add_rows = [&](RowSpan part, std::span<double> sums) {
    add_features(rows, part, sums);
    const bool has_column_pairs = decoder_.has_value();
    if (has_column_pairs) add_pairs(rows, part, sums.last(layout_.pair_moment_count()));
  };

  // Each chunk of rows gets its own copy of the sums. Make the chunks so long that summing their
  // rows takes several times as long as adding that copy to the total.
  const std::uint64_t row_length = 1 + rows.nonzero_count() / (1 + rows.row_count());
  const std::uint64_t chunk_rows = std::max<std::uint64_t>(8192, 4 * sums_.size() / row_length);
  if (span.count() <= chunk_rows) {
    add_rows(span, sums_);
    return;
  }

  const auto add_chunk = [&](std::size_t first, std::size_t last, OrderedTicket& turn) {
    std::vector<double> chunk(sums_.size());
    add_rows({span.first + first, span.first + last}, chunk);
    if (turn.wait()) std::ranges::transform(sums_, chunk, sums_.begin(), std::plus());
    return Result<void>();
  };
  parallel_for_ranges_ordered(span.count(), chunk_rows, threads, add_chunk).value();
}

/// Adds the sample weights of the rows to sums[0], and their weighted feature j to sums[1 + j].
void MomentAccumulator::add_features(const TrainingRows& rows, RowSpan span,
                                     std::span<double> sums) const {
  double* const totals = sums.data() + 1;
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const double sample_weight = rows.weight(row);
    sums[0] += sample_weight;
    const std::uint32_t* index = rows.features(row).data();
    for (const float value : rows.values(row)) totals[*index++] += sample_weight * value;
  }
}

/// Adds the rows in `span` to `sums`, the contingency tables of the crosses of two columns (pairs).
/// A cell is the feature for one combination, such as city=Rome × plan=basic.
void MomentAccumulator::add_pairs(const TrainingRows& rows, RowSpan span,
                                  std::span<double> sums) const {
  RunRowDecoder::Buffer buffer{DecodedRow(layout_)};
  std::vector<std::uint32_t> cells;
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const std::span<const std::uint32_t> indices = rows.features(row);
    const std::span<const float> values = rows.values(row);

    // Collect the row's features that are cells of pairs, without a branch per feature.
    if (cells.size() < indices.size()) cells.resize(indices.size());
    std::size_t cell_count = 0;
    for (std::size_t i = 0; i < indices.size(); ++i) {
      cells[cell_count] = indices[i];
      cell_count += is_cell_[indices[i]] & unsigned{values[i] > 0.0F};  // A centred 0 is negative.
    }

    // A row has at most one cell per pair. Most rows have one for every pair, and the sums to raise
    // can be looked up. For other rows, first recover the values of the columns.
    const double sample_weight = rows.weight(row);
    if (cell_count == pair_count_) {
      for (const std::uint32_t cell : std::span(cells).first(cell_count)) {
        for (const std::uint32_t moment : cell_moments_[cell]) sums[moment] += sample_weight;
      }
    } else {
      decoder_->read(rows, row, buffer);
      add_decoded_row(buffer.row, sample_weight, sums);
    }
  }
}

/// Adds `row` to the `sums` of each pair:
/// all products of a moment of one side and one of the other.
void MomentAccumulator::add_decoded_row(const DecodedRow& row, double sample_weight,
                                        std::span<double> sums) const {
  // Calls visit(moment, value) for the moments of `side` that a row with `level` has.
  const auto for_each_moment = [](const TableSide& side, SideLevel level, const auto& visit) {
    visit(side.constant_moment(), 1.0);
    visit(level.index, level.multiplier);
    if (side.is_slope) visit(side.squared_moment(0), level.multiplier * level.multiplier);
  };

  for (const CrossTable& table : layout_.tables()) {
    if (!table.is_pair()) continue;
    const CellLevels levels = row.find_levels(table);
    for_each_moment(table.sides[0], levels[0], [&](std::size_t i, double a) {
      for_each_moment(table.sides[1], levels[1], [&](std::size_t j, double b) {
        sums[table.find_moment(i, j)] += sample_weight * a * b;
      });
    });
  }
}

std::vector<float> MomentAccumulator::sums() const {
  std::vector<float> rounded(sums_.size());
  std::ranges::transform(sums_, rounded.begin(), to_moment);
  return rounded;
}

// ── The result ──

TermStatistics measure_terms(const RunSpec& spec, const Weights& weights,
                             std::span<const float> sums) {
  // From the `sums` of the features over all training rows, compute the mean score of each column
  // and cross. Explanations of the model are centred on these means.
  TermStatistics statistics{.moments = average_moment_sums(spec.constants, sums)};
  if (spec.initial) add_earlier_moments(spec, statistics.moments);

  statistics.means = TermAverager(spec, weights, statistics.moments).run();
  // A model that has diverged must still have a valid file.
  std::ranges::replace_if(statistics.means, [](double mean) { return !std::isfinite(mean); }, 0.0);

  // A feature is unseen in training if its mean and its weights are all 0. That does not hold for
  // the number columns, which have the lowest ids: they are centred, so their mean can be 0 anyway.
  const std::size_t numbers = list_number_columns(spec.recipe).size();
  for (std::uint32_t j = 0; j < spec.constants.feature_ids.size(); ++j) {
    if (statistics.moments.features[j] != 0.0F || spec.constants.feature_ids[j] < numbers) continue;
    const auto feature_weights = weights.of(j);
    if (std::ranges::count(feature_weights, 0.0) == std::ssize(feature_weights)) {
      statistics.unseen_features.push_back(j);
    }
  }
  return statistics;
}

// ── RunTerms ──

RunTerms::RunTerms(const RunSpec& spec, const Weights& weights, const TermStatistics& statistics)
    : spec_(spec),
      weights_(weights),
      decomposition_(layout_, statistics.means, weights.output_count(),
                     std::bind_front(&RunTerms::find_weight, this)) {
  const Recipe& recipe = *spec.recipe;
  if (!recipe.crosses.empty() || std::ranges::any_of(recipe.columns, &Column::is_sparse)) {
    index_ = FeatureIndex::make_compact(spec.constants.feature_ids);
  }
  if (can_impute(recipe)) decoder_.emplace(spec.constants, layout_, statistics.unseen_features);
}

double RunTerms::find_weight(std::uint32_t feature, std::size_t output) const {
  const std::size_t index = index_.to_index(feature);
  if (index == FeatureIndex::kNoIndex) return 0.0;
  const auto position = weights_.row(index).find(static_cast<std::uint32_t>(output));
  return position ? weights_.w[*position] * spec_.constants.total_scale(index) : 0.0;
}

std::vector<std::uint32_t> RunTerms::list_feature_terms() const {
  return find_feature_terms(spec_, layout_);
}

void RunTerms::impute(const TrainingRows& rows, RowSpan span, std::span<double> scores) const {
  if (!decoder_) return;

  RunRowDecoder::Buffer buffer{DecodedRow(layout_)};
  for (std::uint64_t row = span.first; row < span.last; ++row) {
    const std::span<double> row_scores =
        scores.subspan((row - span.first) * weights_.output_count());
    decoder_->read(rows, row, buffer);
    decomposition_.impute(buffer.row,
                          [row_scores](std::size_t /*term*/, std::size_t output, double amount) {
                            row_scores[output] += amount;
                          });
  }
}

void RunTerms::move_effects(const TrainingRows& rows, std::uint64_t row,
                            RunRowDecoder::Buffer& buffer, const Decomposition::Sink& add) const {
  if (layout_.pair_moment_count() == 0) return;
  decoder_->read(rows, row, buffer);
  decomposition_.move_effects(buffer.row, add);
}

}  // namespace hogwild::sgd
