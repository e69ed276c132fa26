// Draws charts with Chart.js: the axes, the colours, the legend, and the markers of events.
// throughput_chart.js, quality_charts.js, model_charts.js and term_charts.js decide what they show.
"use strict";

/// False if the program was built without Chart.js. A table then replaces the charts.
const canDrawCharts = typeof Chart !== "undefined";

const kMarkerRows = 2;
const kMarkerRowPixels = 15;

/// Returns the value of a colour variable of page.css, such as "soft".
const getColour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

/// The last description of each chart, by its figure element.
const chartDescriptions = new Map();

/// Draws a vertical line for each marker. The labels are above the plot, so that they hide no data.
/// A label for which no row has room is left out; the list of events has it.
function drawMarkers({ ctx, chartArea, scales, width }, markers) {
  const kLabelMarginPixels = 6;
  const kLabelGapPixels = 10;
  const freeFrom = Array(kMarkerRows).fill(0); // The x position from which each row is free.
  ctx.save();
  ctx.font = `600 12px ${Chart.defaults.font.family}`;
  ctx.setLineDash([3, 3]);

  for (const { x: value, label, colour } of markers) {
    // A thin line is sharp only if it runs through the centres of the pixels.
    const x = Math.round(Math.min(scales.x.getPixelForValue(value), chartArea.right)) - 0.5;
    ctx.strokeStyle = ctx.fillStyle = getColour(colour);
    ctx.beginPath();
    ctx.moveTo(x, chartArea.top);
    ctx.lineTo(x, chartArea.bottom);
    ctx.stroke();

    // Centre the label on the line as far as the canvas allows, in the lowest row that has room.
    const labelWidth = ctx.measureText(label).width;
    const left = Math.max(0, Math.min(x - labelWidth / 2, width - labelWidth));
    const row = freeFrom.findIndex((free) => left >= free);
    if (!label || row < 0) continue;
    ctx.fillText(label, left, chartArea.top - kLabelMarginPixels - kMarkerRowPixels * row);
    freeFrom[row] = left + labelWidth + kLabelGapPixels;
  }
  ctx.restore();
}

/// Returns the next number from `step` upwards that is 1, 2 or 5 times a power of ten.
function roundStepUp(step) {
  const power = 10 ** Math.floor(Math.log10(step));
  return power * [1, 2, 5, 10].find((factor) => factor * power >= step);
}

/// Returns the options of an axis whose ticks are at `listValues(min, max)`.
const placeTicks = (listValues) => ({
  afterBuildTicks(axis) {
    axis.ticks = listValues(axis.min, axis.max).map((value) => ({ value }));
  },
});

/// Returns the options of a time axis whose ticks are round numbers of one unit.
function makeTimeAxis(endSeconds) {
  const kMaxSteps = 6;
  const unit = chooseTimeUnit(endSeconds);
  const step = unit.seconds * roundStepUp(endSeconds / unit.seconds / kMaxSteps);
  return {
    min: 0,
    max: endSeconds,
    ...placeTicks(() => Array.from({ length: Math.floor(endSeconds / step) + 1 }, (_, index) => index * step)),
    ticks: {
      color: getColour("soft"),
      maxRotation: 0,
      callback: (seconds) => `${formatNumber(seconds / unit.seconds)} ${unit.name}`,
    },
  };
}

/// Converts the `xAxis` of drawChart() to the options of Chart.js.
function makeNumberAxis({ name, formatTick = formatAxisNumber, maxTicks = 7, ...options }) {
  return {
    ...options,
    title: { display: Boolean(name), text: name, color: getColour("soft") },
    ticks: {
      color: getColour("soft"),
      maxRotation: 0,
      maxTicksLimit: maxTicks,
      includeBounds: false,
      callback: (value) => formatTick(value),
    },
  };
}

/// Returns the options of the tooltip for a description of drawChart(). In Chart.js, `raw` is a point of a series.
function makeTooltipOptions({ xAxis, formatValue, formatFooter }) {
  const formatX = xAxis ? formatNumber : formatDuration;
  return {
    filter: ({ dataset, raw }) => dataset.label && !dataset.isGuide && isKnown(raw.y),
    itemSort: (a, b) => b.datasetIndex - a.datasetIndex,
    callbacks: {
      title: ([first]) => first && joinFacts([first.raw.name ?? formatX(first.raw.x), first.raw.note]),
      // A canvas has no <bdi>, so two control characters isolate a label that may run from right to left.
      label: ({ dataset, raw }) => `\u2068${dataset.label}\u2069: ${formatValue(raw.y)}`,
      footer: (items) => formatFooter?.(items.map(({ raw }) => raw.y)),
    },
  };
}

/// Converts a description of drawChart() to the options of Chart.js.
function makeChartOptions(description) {
  const { endSeconds, xAxis, yAxis, isScatter, formatTick } = description;
  return {
    animation: false,
    maintainAspectRatio: false,
    layout: { padding: { top: (xAxis ? 1 : kMarkerRows) * kMarkerRowPixels + 4 } },
    interaction: { mode: isScatter ? "nearest" : "index", intersect: false },
    scales: {
      x: {
        type: "linear",
        ...(xAxis ? makeNumberAxis(xAxis) : makeTimeAxis(endSeconds)),
        grid: { drawOnChartArea: false, offset: false, color: getColour("line"), borderColor: getColour("line") },
      },
      y: {
        ...yAxis,
        ticks: {
          color: getColour("soft"),
          maxTicksLimit: 7,
          includeBounds: false,
          padding: 6,
          callback: (value) => formatTick(value),
        },
        grid: { color: getColour("line"), drawBorder: false, drawTicks: false },
      },
    },
    plugins: { legend: { display: false }, tooltip: makeTooltipOptions(description) },
  };
}

/// Gives the empty `figure` a heading, a canvas and a legend, and returns a new chart on that canvas.
function createChart(figure, options) {
  const canvas = element("canvas", { role: "img" });
  figure.append(element("h2"), element("div", { class: "plot" }, canvas), element("ul", { class: "legend" }));
  Chart.defaults.font.family = getComputedStyle(figure).fontFamily;
  const markers = {
    id: "markers",
    afterDatasetsDraw: (chart) => drawMarkers(chart, chartDescriptions.get(figure).markers),
  };
  return new Chart(canvas, { type: "line", options, plugins: [markers] });
}

/// Draws or updates the chart in the element `figure`. `description` has these members:
///
///   title         the heading
///   series        a list of {label, colour, points: [{x, y}]} with further Chart.js dataset options.
///                 All series have the same x values, unless `isScatter`. A series without a label is not
///                 in the legend or the tooltip, and `opacity` fades one, as two hex digits. One with
///                 `isGuide` is only in the legend. A point's `name` replaces its x in the tooltip.
///   endSeconds    the end of the time axis, above 0
///   xAxis         replaces the time axis: a `name`, an optional `formatTick` and `maxTicks`, and Chart.js options
///   markers       a list of {x, label, colour}
///   yAxis         Chart.js options for the y axis
///   formatTick    formats a value for the y axis
///   formatValue   formats a value for the tooltip
///   formatFooter  optional; formats all values of a tooltip for its last line
function drawChart(figure, description) {
  const isUnchanged = JSON.stringify(description) === JSON.stringify(chartDescriptions.get(figure));
  chartDescriptions.set(figure, description);
  if (!isUnchanged) paintChart(figure, description);
}

/// Empties `parent`, and releases the charts in it.
function removeCharts(parent) {
  for (const figure of parent.querySelectorAll("figure")) {
    if (chartDescriptions.delete(figure)) Chart.getChart(figure.querySelector("canvas")).destroy();
  }
  parent.replaceChildren();
}

/// Draws a description of drawChart() in the current colour scheme. Creates the chart if `figure` is empty.
function paintChart(figure, description) {
  const { title, series } = description;
  const options = makeChartOptions(description);
  const chart = figure.hasChildNodes() ? Chart.getChart(figure.querySelector("canvas")) : createChart(figure, options);

  setContent(figure.querySelector("h2"), title);
  setContent(
    figure.querySelector(".legend"),
    series.filter(({ label }) => label).map(({ label, colour }) => element("li", {}, createSwatch(colour), label)),
  );
  chart.canvas.setAttribute("aria-label", description.xAxis ? title : `${title} over time`);

  chart.options = options;
  // Reusing the dataset objects keeps an open tooltip in place.
  chart.data.datasets = series.map(({ label, colour, opacity = "", points, ...style }, index) => {
    const old = chart.data.datasets[index];
    const paint = getColour(colour) + opacity;
    const dataset = old && old.label === label ? old : {};
    return Object.assign(
      dataset,
      { label, data: points, borderColor: paint, backgroundColor: paint, pointRadius: 0 },
      style,
    );
  });
  chart.update();
}

matchMedia("screen and (prefers-color-scheme: dark)").addEventListener("change", () => {
  for (const [figure, description] of chartDescriptions) paintChart(figure, description);
});
