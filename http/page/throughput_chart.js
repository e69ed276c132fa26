// The chart of rows per second, stacked by node.
//
// Its data is the timeline (GET /v1/training/timeline). Where no node has recorded rates, as in a
// very short run or before a restart from a checkpoint, the evaluations give the cluster's total.
"use strict";

/// The number of --node-N colours in page.css. A larger cluster is shown in groups.
const kNodeColours = 10;

/// The groups of a large cluster from bottom to top, by the last change of their nodes.
const kNodeGroups = [
  { change: undefined, suffix: "", colour: "node-0" },
  { change: "returned", suffix: " that returned", colour: "node-1" },
  { change: "left", suffix: " that left", colour: "node-3" },
  { change: "failed", suffix: " that died", colour: "node-7" },
  { change: "unreachable", suffix: " that became unreachable", colour: "node-7" },
  { change: "joined", suffix: " that joined", colour: "node-4" },
];

/// Assigns the nodes of `timeline` to the bands of the chart. Returns a list of {label, colour, nodes}.
function groupIntoBands({ nodes, events }) {
  if (nodes.length <= kNodeColours) {
    return nodes.map((node, index) => ({ label: node.name, colour: `node-${index}`, nodes: [node] }));
  }

  // There are too few colours, so nodes with the same last change share a band.
  const lastChanges = new Map(
    events.filter(({ change }) => kEventKinds[change]?.isMarked).map(({ name, change }) => [name, change]),
  );
  const named = nodes.filter(({ name }) => name !== null);
  const bands = kNodeGroups.map(({ change, suffix, colour }) => {
    const members = named.filter(({ name }) => lastChanges.get(name) === change);
    return {
      label: members.length === 1 ? members[0].name : `${members.length} nodes${suffix}`,
      colour,
      nodes: members,
    };
  });
  bands.push({ label: "further nodes", colour: "node-6", nodes: nodes.filter(({ name }) => name === null) });
  return bands.filter((band) => band.nodes.length > 0);
}

/// Returns the colour of each node's band, by node name.
function findNodeColours(timeline) {
  return new Map(groupIntoBands(timeline).flatMap(({ colour, nodes }) => nodes.map(({ name }) => [name, colour])));
}

/// Returns the number of rows trained on at `seconds`, interpolated between the evaluations.
function interpolateUpdates(history, seconds) {
  const index = history.findIndex((row) => row.t_seconds > seconds);
  if (index < 0) return history.at(-1)?.updates ?? 0;
  const [before, after] = [history[index - 1] ?? { t_seconds: 0, updates: 0 }, history[index]];
  const duration = after.t_seconds - before.t_seconds;
  return before.updates + (after.updates - before.updates) * (seconds - before.t_seconds) / duration;
}

/// Returns the times that separate the steps of the chart, including its start and its end.
function findStepBounds(timeline, history) {
  const kStepsWithoutTimeline = 60;
  const hasRates = timeline.nodes.length > 0;
  const end = hasRates ? timeline.end_seconds : history.at(-1)?.t_seconds ?? 0;
  const count = hasRates ? timeline.nodes[0].updates_per_second.length : kStepsWithoutTimeline;
  const length = hasRates ? timeline.interval_seconds : end / count;
  return [...Array.from({ length: count }, (_, step) => step * length), end];
}

/// Returns the cluster's rows per second between two times, as estimated from the evaluations.
function estimateTotalRate(history, begin, end) {
  const rows = Math.max(0, interpolateUpdates(history, end) - interpolateUpdates(history, begin));
  return end > begin ? rows / (end - begin) : 0;
}

/// Returns a series of rows per second for each band of nodes, and one for any steps without recorded rates.
function makeThroughputSeries(timeline, history) {
  const bounds = findStepBounds(timeline, history);
  const lastStep = bounds.length - 2;
  // The last point repeats the last step, to draw that step to its end.
  const toPoints = (getRate) => bounds.map((x, index) => ({ x, y: getRate(Math.min(index, lastStep)) }));

  const series = groupIntoBands(timeline).map(({ label, colour, nodes }) => {
    const sumRates = (step) => nodes.reduce((sum, node) => sum + node.updates_per_second[step], 0);
    return { label, colour, points: toPoints(sumRates) };
  });

  const isObserved = (step) => isKnown(timeline.nodes[0]?.updates_per_second[step]);
  const totals = toPoints((step) => isObserved(step) ? 0 : estimateTotalRate(history, bounds[step], bounds[step + 1]));
  if (totals.some(({ y }) => y > 0)) {
    series.push(
      series.length > 0
        ? { label: "total, where the nodes' shares are unknown", colour: "total", points: totals }
        : { label: "total", colour: "node-0", points: totals },
    );
  }
  return series;
}

/// Draws the rows per second as stacked areas.
function drawThroughputChart(figure, { timeline, history, endSeconds, markers }) {
  const series = makeThroughputSeries(timeline, history).map((each, index) => ({
    ...each,
    stepped: true,
    fill: index === 0 ? "origin" : "-1", // "-1" fills down to the previous series.
    borderWidth: 0,
    pointHoverRadius: 0,
  }));

  drawChart(figure, {
    title: "Rows per second",
    series,
    endSeconds,
    markers,
    yAxis: { stacked: true, min: 0 },
    formatTick: formatCompact,
    formatValue: formatCompact,
    formatFooter: (rates) => (rates.length > 1 ? `together: ${formatCompact(rates.reduce((a, b) => a + b))}` : ""),
  });
}
