// The charts of the model's quality over time: the loss, and the test accuracy.
"use strict";

/// Returns the smoothed training loss at each row of `history`, or null where there is none.
///
/// A row's training loss is the mean over the training rows since the previous evaluation, so it is
/// noisy. The smoothed value is the mean over all training rows in a window around it. The window
/// starts narrow, because a fixed width would blur the steep drop at the start of a run.
function smoothTrainLoss(history) {
  const sums = [{ rows: 0, loss: 0 }]; // Prefix sums, so that each window takes constant time.
  history.forEach((row, index) => {
    const rows = isKnown(row.train_loss) ? Math.max(0, row.updates - (history[index - 1]?.updates ?? 0)) : 0;
    sums.push({ rows: sums[index].rows + rows, loss: sums[index].loss + rows * row.train_loss });
  });

  // The window covers the evaluations from `begin` to before `end`. It reaches to either side by 30 % of the updates
  // so far, but by at most 10 % of the whole run.
  let [begin, end] = [0, 0];
  return history.map(({ updates, train_loss: loss, exact_passes: passes }) => {
    const radius = Math.min(0.3 * updates, 0.1 * history.at(-1).updates);
    while (history[begin].updates < updates - radius) begin++;
    while (end < history.length && history[end].updates <= updates + radius) end++;

    const rows = sums[end].rows - sums[begin].rows;
    if (!isKnown(loss) || rows === 0 || passes) return loss; // The loss after exact passes has no noise.
    return (sums[end].loss - sums[begin].loss) / rows;
  });
}

/// Returns a function that makes a series from `getValue(row, index)`. A long history is thinned to
/// what a chart can show, but keeps its last row and the row `marked`.
function makeSeriesBuilder(history, marked) {
  const kMaxPoints = 600;
  const stride = Math.ceil(history.length / kMaxPoints);
  const indices = [...history.keys()].filter((index) =>
    index % stride === 0 || index === history.length - 1 || history[index] === marked
  );

  return (options, getValue) => {
    const points = indices.map((index) => ({ x: history[index].t_seconds, y: getValue(history[index], index) }));
    const isTooShortForLine = points.filter(({ y }) => isKnown(y)).length < 3;
    return { borderWidth: 2, spanGaps: true, pointRadius: isTooShortForLine ? 3 : 0, points, ...options };
  };
}

const hasValues = ({ points }) => points.some(({ y }) => isKnown(y));

/// Returns the range of a y axis for `series`. It leaves out the first 4 % of the run, whose steep
/// change would flatten the rest. It spans at least 5 % of the values, so that noise does not look
/// like a trend.
function fitYAxis(series, endSeconds) {
  const kSkippedShare = 0.04;
  const kMinRelativeSpan = 0.05;
  const kMinMarginShare = 0.08;

  const values = series
    .flatMap(({ points }) => points)
    .filter(({ x, y }) => isKnown(y) && x >= kSkippedShare * endSeconds)
    .map(({ y }) => y);
  const [low, high] = [Math.min(...values), Math.max(...values)];

  const span = high - low;
  const margin = Math.max(kMinMarginShare * span, (kMinRelativeSpan * Math.abs(high) - span) / 2);
  if (values.length === 0 || margin === 0) return {};
  return { min: low >= 0 ? Math.max(0, low - margin) : low - margin, max: high + margin };
}

/// Draws the loss, or the RMSE of a regression with test data.
function drawLossChart(figure, { history, marked, isFinished, link, lossName, endSeconds, markers }) {
  const showsRmse = link !== "log" && history.some((row) => isKnown(row.test_rmse));
  const getTest = (row) => (showsRmse ? row.test_rmse : row.test_loss);
  const scaleTrain = (loss) => {
    if (!showsRmse) return loss;
    // The squared loss is half the squared error, so RMSE = √(2·loss). No other loss can be converted.
    return lossName === "squared" && isKnown(loss) ? Math.sqrt(2 * loss) : null;
  };

  const smoothed = smoothTrainLoss(history);
  const makeSeries = makeSeriesBuilder(history, marked);
  const markedLabel = isFinished ? "saved model" : "lowest so far";
  const markedStyle = { label: markedLabel, colour: "good", pointRadius: 4, pointHoverRadius: 5, clip: 6 };
  const curves = [
    makeSeries(markedStyle, (row) => (row === marked ? getTest(row) : null)),
    makeSeries({ label: "test", colour: "accent" }, getTest),
    makeSeries({ label: "training, smoothed", colour: "train" }, (_, index) => scaleTrain(smoothed[index])),
  ].filter(hasValues);
  const unsmoothed = makeSeries(
    { colour: "train", opacity: "40", borderWidth: 1, pointHoverRadius: 0 },
    (row) => scaleTrain(row.train_loss),
  );

  drawChart(figure, {
    title: showsRmse ? "RMSE" : "Loss",
    series: [...curves, unsmoothed],
    endSeconds,
    markers,
    yAxis: fitYAxis(curves, endSeconds),
    formatTick: formatNumber,
    formatValue: showsRmse ? formatNumber : formatLoss,
  });
}

/// Draws the test accuracy, or the explained variance of a regression. Hides it without test data.
function drawAccuracyChart(figure, { history, endSeconds, markers }) {
  const isRegression = history.some((row) => isKnown(row.test_r2));
  const series = makeSeriesBuilder(history)(
    { label: "test", colour: "accent" },
    (row) => (isRegression ? row.test_r2 : row.test_accuracy),
  );
  figure.hidden = !hasValues(series);
  if (figure.hidden) return;

  drawChart(figure, {
    title: isRegression ? "Explained variance" : "Accuracy",
    series: [series],
    endSeconds,
    markers,
    yAxis: fitYAxis([series], endSeconds),
    formatTick: (value) => (value > 1 ? "" : `${formatNumber(100 * value)} %`),
    formatValue: formatPercent,
  });
}
