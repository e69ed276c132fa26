// The charts of report.html that show the test results of the final model.
"use strict";

const formatShare = (value) => `${formatNumber(100 * value, 3)} %`;
const kShareAxis = { min: 0, max: 1 };

/// Returns the range of an axis from 0 to a round number that covers all `shares`. Those of a rare class are all small.
function fitShareAxis(shares) {
  const kSteps = 6;
  const highest = Math.max(...shares);
  if (!(highest > 0)) return kShareAxis;
  const step = roundStepUp(highest / kSteps);
  return { min: 0, max: Math.min(1, step * Math.ceil(highest / step)) };
}

/// Adds a chart to `parent`. `description` is passed to drawChart().
function addChart(parent, attributes, description) {
  parent.hidden = false;
  drawChart(parent.appendChild(element("figure", attributes)), {
    markers: [],
    formatTick: formatAxisNumber,
    formatValue: formatNumber,
    ...description,
  });
}

/// Returns the line on which a perfect model has its points.
const makeDiagonal = (from, to) => ({
  colour: "soft",
  borderWidth: 1,
  borderDash: [4, 4],
  pointHoverRadius: 0,
  points: [{ x: from, y: from }, { x: to, y: to }],
});

/// Draws precision and recall by threshold, and marks the model's own `threshold`. The thresholds are probabilities if
/// the metrics have a `calibration`, and otherwise scores.
function drawThresholdChart({ thresholds, calibration, positive, rows, weight }, quoteClass, threshold) {
  // The precision of the last few predictions jumps between the extremes by chance, so the curve ends before them.
  const kMinPredictions = 10;
  const kMinRecall = 0.1;
  const isNoise = ({ predicted, recall }) => predicted / weight * rows < kMinPredictions && recall < kMinRecall;
  const shown = thresholds.map((row) => (isNoise(row) ? { ...row, precision: null } : row));

  const name = quoteClass(positive);
  const makeSeries = (label, colour) => ({
    label,
    colour,
    borderWidth: 2,
    clip: 2,
    points: shown.map((row) => ({ x: row.threshold, y: row[label] })),
  });

  addChart($("quality"), { id: "thresholds", class: "card" }, {
    title: `Precision and recall of ${name}`,
    series: [makeSeries("precision", "accent"), makeSeries("recall", "train")],
    xAxis: calibration
      ? { ...fitShareAxis([thresholds.at(-1)?.threshold, threshold]), name: `threshold for the probability of ${name}` }
      : { name: `score threshold for ${name}` },
    markers: isKnown(threshold) ? [{ x: threshold, label: `this model: ${threshold}`, colour: "soft" }] : [],
    yAxis: kShareAxis,
    formatTick: formatShare,
    formatValue: formatShare,
  });
}

/// Draws how often the class named `positive` occurs, against its predicted probability. Each point is a bin of rows.
function drawCalibrationChart({ calibration, weight: total }, positive) {
  // The area of a point grows with its share of the rows. The radii range from 2 to 10 pixels.
  const radii = calibration.map(({ rows }) => 2 + 8 * Math.sqrt(rows / total));
  const points = calibration.map(({ probability, observed, rows }) => ({
    x: probability,
    y: observed,
    note: formatCountOf(rows, "row"),
  }));

  const axis = fitShareAxis(points.flatMap(({ x, y }) => [x, y]));

  addChart($("quality"), { id: "calibration", class: "card" }, {
    title: "Calibration",
    series: [{
      label: `fraction of rows that are ${positive}`,
      colour: "accent",
      borderWidth: 1,
      pointRadius: radii,
      pointHoverRadius: radii,
      clip: 10,
      points,
    }, { ...makeDiagonal(0, axis.max), label: "perfect calibration", isGuide: true }],
    xAxis: { ...axis, name: "predicted probability", formatTick: formatShare },
    yAxis: axis,
    isScatter: true,
    formatTick: formatShare,
    formatValue: formatShare,
  });
}

/// Returns `points` without the few that lie so far from the others that they would flatten a chart.
function dropFarPoints(points) {
  const kMinPoints = 20;
  const kTailShare = 0.01;
  const kMaxWidths = 3; // As in the program's warning about far numbers.
  if (points.length < kMinPoints) return points;

  // Find the range that both coordinates cover without their tails.
  const tail = Math.ceil(kTailShare * points.length);
  const ends = ["x", "y"].flatMap((axis) => {
    const sorted = points.map((point) => point[axis]).sort((a, b) => a - b);
    return [sorted[tail], sorted.at(-1 - tail)];
  });
  const [low, high] = [Math.min(...ends), Math.max(...ends)];
  if (low === high) return points;

  const margin = kMaxWidths * (high - low);
  const isNear = (value) => value >= low - margin && value <= high + margin;
  return points.filter(({ x, y }) => isNear(x) && isNear(y));
}

/// Draws a `sample` of the test rows of a regression, of which there are `rows` in all.
function drawPredictionChart(sample, label, rows) {
  const points = dropFarPoints(sample);
  const values = points.map(({ x }) => x);
  const sampleNote = sample.length < rows ? `, for ${formatCount(sample.length)} of the rows` : "";

  addChart($("quality"), { id: "predictions", class: "card" }, {
    title: `Predicted against true values${sampleNote}`,
    series: [{
      label: `predicted ${label}`,
      colour: "accent",
      opacity: "80",
      showLine: false,
      borderWidth: 0,
      pointRadius: 2.5,
      points,
    }, makeDiagonal(Math.min(...values), Math.max(...values))],
    xAxis: { name: `true ${label}` },
    isScatter: true,
  });

  const farCount = sample.length - points.length;
  if (farCount > 0) {
    $("predictions").append(createOmissionNote(`${formatCountOf(farCount, "row")} far from the others`));
  }
}
