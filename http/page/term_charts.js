// Draws what each term of a model contributes to its scores. The data format is defined by TermChart in
// sgd/model/explanation/term_charts.hpp. All charts plot the scores, and only their labels turn them into factors.
"use strict";

const kDayMs = 86400e3;
const kMaxPairLines = 5;
/// About so many characters fit side by side below a chart.
const kCharactersAcross = 36;
const kRaisingColour = "node-0";
const kLoweringColour = "node-7";

// ---- Units

const kAmountUnit = {
  format: (score) => `${score > 0 ? "+" : ""}${formatNumber(score, 3)}`,
  formatTick: (score) => `${score > 0 ? "+" : ""}${formatAxisNumber(score)}`,
};

function formatFactor(score) {
  const factor = Math.exp(score);
  return `×${factor > 5e-4 && factor < 5e4 ? formatNumber(factor, 3) : factor.toExponential(0)}`;
}

/// Returns the multiples of `step` between `from` and `to`, inclusive.
function listMultiples(step, from, to) {
  const [first, last] = [Math.ceil(from / step), Math.floor(to / step)];
  return Array.from({ length: last - first + 1 }, (_, index) => (first + index) * step);
}

/// Returns the logarithms of a few round factors from e^min to e^max. REQUIRES: min ≤ 0 ≤ max.
function listFactorTicks(min, max) {
  const kMaxSteps = 6;

  // A narrow range gets evenly spaced factors around 1, such as 0.8, 1, 1.2 and 1.4.
  if (max - min < Math.log(8)) {
    const [from, to] = [Math.exp(min), Math.exp(max)];
    return listMultiples(roundStepUp((to - from) / kMaxSteps), from - 1, to - 1).map(Math.log1p);
  }

  // A wide range gets the powers of 2, of 5 or of a power of 10.
  const smallestStep = (max - min) / kMaxSteps;
  const step = [Math.LN2, Math.log(5)].find((each) => each >= smallestStep) ??
    Math.LN10 * Math.ceil(smallestStep / Math.LN10);
  return listMultiples(step, min, max);
}

const kFactorUnit = { format: formatFactor, formatTick: formatFactor, listTicks: listFactorTicks };

/// Returns the unit of the scores of `className`, and a `caption` that says what they mean.
function chooseUnit({ task, link, run, data: { label, charts } }, className) {
  const target = task === "regression" ? `the predicted ${label || "value"}` : `“${className}”`;
  if (link === "identity") {
    return {
      ...kAmountUnit,
      caption: `what each term adds to ${task === "regression" ? "" : "the score of "}${target}`,
    };
  }

  // Under the log and logit links, adding a score multiplies the prediction or the odds by e^score.
  const isSoftmax = task === "classification" && (run?.labels ?? charts[0].series.length) > 2;
  const product = link === "log" ? target : `the odds of ${target}${isSoftmax ? " against the average class" : ""}`;
  return { ...kFactorUnit, caption: `the factor by which each term multiplies ${product}` };
}

// ---- Axes

const getLevelName = ({ name }) => name || "(missing)";
/// Returns the label of a level on an axis. A bin such as "[3, 6)" is marked by its start.
const getTickName = ({ kind }, level) =>
  (kind === "steps" && level.name.match(/^\[(.*), /)?.[1]) || getLevelName(level);
/// Returns how many labels like `names` fit side by side.
const countFittingNames = (names) => Math.floor(kCharactersAcross / Math.max(...names.map(({ length }) => length + 1)));
const getAxisName = ({ name, unit }) => (unit ? `${name} (${unit})` : name);
const isContinuous = ({ kind }) => kind !== "categories" && kind !== "steps";
/// Returns the smallest range [min, max] that includes all `scores` and 0.
const findRange = (scores) =>
  scores.reduce(([min, max], score) => [Math.min(min, score), Math.max(max, score)], [0, 0]);

/// Returns the `xAxis` of drawChart(). Steps are drawn at their indices.
function makeTermAxis(axis, hasBars) {
  const levels = axis.levels.filter(({ position }) => isKnown(position));
  const name = getAxisName(axis);

  if (!isContinuous(axis)) {
    const names = levels.map((level) => getTickName(axis, level));
    const margin = hasBars ? 0.5 : 0;
    return {
      name,
      min: -margin,
      max: levels.length - 1 + margin,
      offset: false,
      maxTicks: Math.max(2, countFittingNames(names)),
      ...placeTicks(() => [...levels.keys()]),
      formatTick: (index) => names[index],
    };
  }

  const [min, max] = [levels[0].position, levels.at(-1).position];
  if (axis.kind === "numbers") return { name, min, max };

  // Dates and times are given in days. The time of day is shown if the axis spans less than two days.
  const formatTick = (days) => {
    const [date, time] = new Date(Math.round(days * kDayMs)).toISOString().split("T");
    return [axis.kind === "dates" && date, max - min < 2 && time.slice(0, 5)].filter(Boolean).join(" ");
  };
  return { name, min, max, ...placeTicks(() => [min, (min + max) / 2, max]), formatTick };
}

/// Returns the scores of `output`, with null for each combination that no training row had.
function listSeenScores({ series, unseen_cells: unseenCells = [] }, output) {
  const scores = [...series[output].scores];
  for (const cell of unseenCells) scores[cell] = null;
  return scores;
}

/// Returns a chart as a table with one row of `scores` per level of the axis `down`, which is
/// undefined unless the chart is a pair. The axis with the most ordered levels runs `across`.
function arrangeCells({ axes: [first, second] }, scores) {
  if (!second) return { across: first, rows: [{ scores }] };

  // An ordered axis outranks categories. Of two ordered axes the longer wins, and of two categorical axes the shorter.
  const rank = (axis) => (axis.kind === "categories" ? -axis.levels.length : axis.levels.length);
  const [across, down] = rank(first) >= rank(second) ? [first, second] : [second, first];

  const getScore = (firstLevel, secondLevel) => scores[firstLevel * second.levels.length + secondLevel];
  const rows = down.levels.map((level, row) => ({
    name: getLevelName(level),
    scores: across.levels.map((_, column) => (across === first ? getScore(column, row) : getScore(row, column))),
  }));
  return { across, down, rows };
}

// ---- Long tails

/// Returns the positions [from, to] that the chart of a curve should span. The `positions` of its levels are quantiles
/// of the training rows, so an outer segment holds only a few of the rows, however wide it is.
function findDenseRange(positions) {
  // These limits are heuristics. With few levels, an outer segment may hold many rows.
  const kMinLevels = 6;
  const kMaxTailWidths = 2;
  const kKeptTailWidths = 0.5;

  const [min, max] = [positions[0], positions.at(-1)];
  if (positions.length < kMinLevels) return [min, max];

  // The quantiles of a large table come from a sample. A tail then has two segments: one to the extreme of the sample,
  // and one to the extreme of all rows.
  const coreWidth = positions.length >= 2 * kMinLevels ? positions.at(-3) - positions[2] : Infinity;
  const chooseInner = (outer, inner) => (Math.abs(outer - inner) > kMaxTailWidths * coreWidth ? inner : outer);
  const innerMin = chooseInner(positions[1], positions[2]);
  const innerMax = chooseInner(positions.at(-2), positions.at(-3));

  const width = innerMax - innerMin;
  return [
    innerMin - min > kMaxTailWidths * width ? innerMin - kKeptTailWidths * width : min,
    max - innerMax > kMaxTailWidths * width ? innerMax + kKeptTailWidths * width : max,
  ];
}

/// Shortens each tail of the curves in `cells` that would fill their chart. Its segments are straight, so their ends
/// describe it fully. Returns the new `cells`, and the indices of the `ends` that were cut off, from the inside out.
function cutLongTails(cells) {
  if (cells.across.kind !== "numbers") return { cells, ends: [] };
  const shown = structuredClone(cells);
  const positions = cells.across.levels.map(({ position }) => position).filter(isKnown);
  const [from, to] = findDenseRange(positions);
  const below = [...positions.keys()].filter((index) => positions[index] < from).reverse();
  const above = [...positions.keys()].filter((index) => positions[index] > to);

  for (const [tail, inwards, position] of [[below, 1, from], [above, -1, to]]) {
    if (tail.length === 0) continue;

    // Move all levels of the tail to the point where the curve leaves the chart.
    const [end, inner] = [tail[0], tail[0] + inwards];
    const keptShare = (position - positions[inner]) / (positions[end] - positions[inner]);
    for (const { scores } of shown.rows) {
      const hasSegment = isKnown(scores[inner]) && isKnown(scores[end]);
      const score = hasSegment ? scores[inner] + keptShare * (scores[end] - scores[inner]) : null;
      for (const index of tail) scores[index] = score;
    }
    for (const index of tail) shown.across.levels[index] = { position, name: formatNumber(position, 4) };
  }
  return { cells: shown, ends: [...below, ...above] };
}

/// Says where the curves in `cells` arrive at the level `end`.
function describeTail({ across, down, rows }, end, format) {
  const values = rows.map(({ name, scores }) => `${format(scores[end])}${down ? ` for ${name}` : ""}`);
  return `${down ? "straight lines" : "a straight line"} to ${values.join(", ")} at ${across.levels[end].name}`;
}

// ---- The kinds of charts. Each takes the result of arrangeCells(), and a unit with the `range` to show.

const chooseColour = (score) => (score < 0 ? kLoweringColour : kRaisingColour);

/// Creates one horizontal bar per level, which starts at the score 0.
function createLevelBars({ across, rows: [{ scores }] }, { format, range: [min, max] }) {
  const bars = across.levels.map((level, index) => ({ name: getLevelName(level), score: scores[index] }));
  if (across.kind === "categories") bars.sort((a, b) => b.score - a.score);

  const toPercent = (length) => `${100 * length / (max - min || 1)}%`;
  const items = bars.map(({ name, score }) => {
    const bar = element("span", {
      "--start": toPercent(Math.min(score, 0) - min),
      "--length": toPercent(Math.abs(score)),
      "--colour": `var(--${chooseColour(score)})`,
    });
    return element("li", {}, element("span", {}, name), bar, element("span", {}, format(score)));
  });
  return element("ol", { class: "levels", "--zero": toPercent(-min) }, items);
}

/// A longer axis of a heat map names only every n-th level.
const kMaxHeatMapNames = 16;

/// Returns the CSS colour of `score` in a heat map. It fades into the background as the score approaches 0.
function mixHeatColour(score, [min, max]) {
  const percent = 100 * Math.abs(score) / (Math.max(-min, max) || 1);
  return `color-mix(in srgb, var(--${chooseColour(score)}) ${percent}%, var(--page))`;
}

/// Creates the labels below the columns of a heat map. They stand upright if they do not fit side by side.
function createColumnNames(axis) {
  const ticks = axis.levels.map((level) => getTickName(axis, level));
  const style = ticks.length > countFittingNames(ticks) ? "column-name upright" : "column-name";
  const step = Math.ceil(ticks.length / kMaxHeatMapNames);
  return axis.levels.map((level, column) =>
    element("span", { class: style, title: getLevelName(level) }, column % step === 0 && ticks[column])
  );
}

/// Creates a legend with the colours of 0, of the extreme `scores`, and of any cells without training rows.
function createHeatLegend(scores, { format, range }) {
  const shown = [...new Set([...findRange(scores), 0])].sort((a, b) => a - b);
  const items = shown.map((score) =>
    element("li", {}, element("span", { class: "swatch", "--colour": mixHeatColour(score, range) }), format(score))
  );
  if (scores.includes(null)) items.push(element("li", {}, element("span", { class: "swatch unseen" }), format(null)));
  return element("ul", { class: "legend" }, items);
}

/// Creates a heat map with the names of its axes and its legend. The map is a CSS grid, which is filled row by row.
function createHeatMap({ across, down, rows }, { format, range }) {
  const rowStep = Math.ceil(rows.length / kMaxHeatMapNames);
  const gridRows = rows.map(({ name, scores }, row) => {
    const tick = row % rowStep === 0 && getTickName(down, down.levels[row]);
    const cells = scores.map((score, column) =>
      element("span", {
        class: isKnown(score) ? "" : "unseen",
        "--colour": mixHeatColour(score, range),
        title: `${getLevelName(across.levels[column])}, ${name}: ${format(score)}`,
      })
    );
    return [element("span", { class: "row-name", title: name }, tick), ...cells];
  });
  if (down.kind !== "categories") gridRows.reverse(); // Numbers grow upwards.

  const attributes = {
    class: "heat-map",
    role: "img",
    "aria-label": `Heat map of ${across.name} and ${down.name}`,
    "--columns": across.levels.length,
    "--rows": rows.length,
    "--named-rows": rows.length / rowStep,
  };
  const emptyCorner = element("span");
  const grid = element("div", attributes, gridRows.flat(), emptyCorner, createColumnNames(across));

  return [
    element("p", { class: "axis-name" }, getAxisName(down)),
    grid,
    element("p", { class: "axis-name across" }, getAxisName(across)),
    createHeatLegend(rows.flatMap(({ scores }) => scores), { format, range }),
  ];
}

/// Returns a point for each level of `axis` that has both a position and one of the `scores`.
function toLevelPoints(axis, scores) {
  return axis.levels.flatMap(({ name, position }, index) => {
    if (!isKnown(position) || !isKnown(scores[index])) return [];
    return [{ x: isContinuous(axis) ? position : index, y: scores[index], name }];
  });
}

/// Draws one line per row into `figure`, or upright bars for a single row of steps.
function plotRows(figure, title, { across, down, rows }, { format, formatTick, listTicks, range: [min, max] }) {
  const hasBars = !down && !isContinuous(across);
  const style = hasBars
    ? { type: "bar", categoryPercentage: 1, backgroundColor: ({ raw }) => getColour(chooseColour(raw?.y)) }
    : { borderWidth: 2, pointRadius: isContinuous(across) ? 0 : 1.5, clip: 4 };
  const colours = [kRaisingColour, kLoweringColour, "node-4", "node-3", "node-2"];

  drawChart(figure, {
    title,
    series: rows.map(({ name, scores }, index) => ({
      label: down ? `${down.name}: ${name}` : title,
      colour: colours[index],
      points: toLevelPoints(across, scores),
      ...style,
    })),
    xAxis: makeTermAxis(across, hasBars),
    yAxis: { suggestedMin: min, suggestedMax: max, ...(listTicks && placeTicks(listTicks)) },
    markers: [],
    formatTick,
    formatValue: format,
  });
  figure.querySelector(".legend").hidden = !down;

  // A last level without a position stands for a missing value. It has no place on the axis, so a note shows it.
  if (isKnown(across.levels.at(-1).position)) return;
  const missing = rows.map(({ name, scores }) => `${format(scores.at(-1))}${down ? ` for ${name}` : ""}`);
  figure.append(element("p", { class: "soft" }, `If ${across.name} is missing: ${missing.join(", ")}`));
}

/// Draws `output` of `chart` into the empty `figure`. Its scale includes the scores `minRange`.
function drawTermChart(figure, chart, output, unit, minRange) {
  const kMaxListedSteps = 12;
  const scores = listSeenScores(chart, output);
  const cells = arrangeCells(chart, scores);
  const { across, down, rows } = cells;
  const format = (score) => (isKnown(score) ? unit.format(score) : "no rows");
  const scale = { ...unit, format, range: findRange([...minRange, ...scores]) };
  const title = chart.axes.map(({ name }) => name).join(":");

  // Plot a curve, many steps, or a pair with few lines. Other pairs get a heat map, and other columns a list of bars.
  const points = across.levels.filter(({ position }) => isKnown(position)).length;
  const suitsPlot = down ? rows.length <= kMaxPairLines : isContinuous(across) || points > kMaxListedSteps;
  if (canDrawCharts && points > 1 && suitsPlot) {
    const { cells: shown, ends } = cutLongTails(cells);
    const range = findRange([...minRange, ...shown.rows.flatMap((row) => row.scores)]);
    plotRows(figure, title, shown, { ...scale, range });
    figure.append(...ends.map((end) => createOmissionNote(describeTail(cells, end, format))));
  } else {
    figure.append(element("h2", {}, title), ...(down ? createHeatMap(cells, scale) : [createLevelBars(cells, scale)]));
  }

  for (const { name, omitted } of chart.axes.filter((axis) => axis.omitted > 0)) {
    figure.append(createOmissionNote(`${formatCountOf(omitted, "more value")} of ${name}`));
  }
}

// ---- The section

/// Fills the element `figures` with the charts of all terms for one `output` of the model, and sets their `caption`.
function drawOutputCharts(report, output, caption, figures) {
  const { charts } = report.data;
  const unit = chooseUnit(report, charts[0].series[output].label);
  const pairNote = charts.some(({ axes }) => axes.length > 1) ? ". A pair A:B applies in addition to A and B" : "";
  setContent(caption, `${unit.caption}, relative to the average row${pairNote}`);

  // A weak term should look flat, so every scale reaches at least half as far from 0 as the scores of the first term.
  // Only the shorter side of that term counts, because the tail of a skewed column would flatten all other terms.
  const reach = Math.min(...findRange(listSeenScores(charts[0], output)).map(Math.abs)) / 2;

  removeCharts(figures);
  for (const chart of charts) {
    const figure = figures.appendChild(element("figure"));
    drawTermChart(figure, chart, output, unit, [-reach, reach]);
  }
}

/// Shows the charts of `report`, which is the content of report.json or null, for one class at a time.
function renderTermCharts(report) {
  const charts = report?.data?.charts ?? [];
  removeCharts($("terms"));
  $("terms").hidden = charts.length === 0;
  if (charts.length === 0) return;

  const classNames = charts[0].series.map(({ label }) => label);
  const caption = element("span", { class: "soft" });
  const figures = element("div", { class: "groups" });
  const draw = (output) => drawOutputCharts(report, output, caption, figures);
  setContent(
    $("terms"),
    element("h2", {}, "What the model has learnt ", caption),
    classNames.length > 1 && createClassMenu(classNames, draw),
    figures,
  );

  // A report may have charts for only some classes. With two classes, one chart covers both.
  const classCount = countClasses(report);
  if (classCount > Math.max(2, classNames.length)) {
    figures.after(createOmissionNote(`${classCount - classNames.length} of the ${classCount} classes`));
  }
  draw(0);
}
