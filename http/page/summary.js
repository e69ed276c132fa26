// The summary of a run that the page and report.html share: key metrics, charts and warnings.
//
// Both first convert their data to a *run*, an object with these members. Any number may be unknown.
//
//   isFinished   true if the metrics describe the saved model
//   task         "classification", "multilabel" or "regression"
//   link         "identity", "logit" or "log". Under the log link, the loss is half the deviance
//   lossName     the name of the loss function, such as "hinge"
//   hasTestData  false if the job was defined without test rows
//   test         the latest test metrics: {accuracy, loss, rmse, r2, mae}
//   result       as in report.json, if the run has ended
//   baseline     the metrics of the best constant prediction: {accuracy, rmse}
//   history      the evaluations, as in GET /v1/training/history
//   marked       the last row of `history` if the run is finished, else that with the lowest test loss
//   timeline     as in GET /v1/training/timeline
//   updates      the number of rows that SGD trained on, which took `seconds`
//   rate         the current number of rows per second, or the mean of a finished run
//   speed        optional; replaces fields of the tile on the speed while SGD is not running
//   nodes        the tile on the nodes, as {value, note}, or null without a cluster
"use strict";

const formatPasses = (count) => `${count} exact ${count === 1 ? "pass" : "passes"}`;
const isRegressionRun = ({ task }) => task === "regression";

/// Shows metric tiles, each of which is {id, title, value, note}.
function renderTiles(parent, tiles) {
  setContent(
    parent,
    tiles.map(({ id, title, value, note }) =>
      element(
        "div",
        { id: `${id}-tile`, class: "card" },
        element("h2", {}, title),
        element("b", { class: "figure" }, value),
        element("p", { class: "soft" }, note),
      )
    ),
  );
}

/// Returns a note on the marked evaluation of a run. `formatMetric` formats the test metric of an evaluation.
function describeMarked({ marked, isFinished }, formatMetric) {
  if (!marked) return isFinished ? "" : "not measured yet";
  if (marked.exact_passes > 0) return `the saved model, after ${formatPasses(marked.exact_passes)}`;
  return isFinished
    ? `the saved model, after epoch ${formatEpoch(marked.epoch)}`
    : `lowest: ${formatMetric(marked)} in epoch ${formatEpoch(marked.epoch)}`;
}

/// Returns two tiles that show the model's quality. The choice of metrics depends on the task and on whether there are
/// test rows.
function makeQualityTiles(run) {
  const { test, baseline } = run;
  if (!run.hasTestData) {
    const trainLoss = smoothTrainLoss(run.history).findLast(isKnown);
    return [
      {
        id: "metric",
        title: isRegressionRun(run) ? "Test RMSE" : "Test accuracy",
        value: "–",
        note: "unknown without test data; use --test to measure it",
      },
      { id: "loss", title: "Training loss", value: formatLoss(trainLoss), note: "smoothed" },
    ];
  }

  // Under the log link, the loss is half the deviance.
  if (run.link === "log") {
    const formatDeviance = (loss) => formatNumber(isKnown(loss) ? 2 * loss : null);
    return [
      {
        id: "metric",
        title: "Test deviance",
        value: formatDeviance(test.loss),
        note: describeMarked(run, (row) => formatDeviance(row.test_loss)),
      },
      { id: "loss", title: "Test RMSE", value: formatNumber(test.rmse) },
    ];
  }

  if (isRegressionRun(run)) {
    return [
      {
        id: "metric",
        title: "Test RMSE",
        value: formatNumber(test.rmse),
        note: describeMarked(run, (row) => formatNumber(row.test_rmse)),
      },
      {
        id: "loss",
        title: "Explained variance",
        value: formatPercent(test.r2),
        note: isKnown(test.mae) &&
          `MAE ${formatNumber(test.mae)}; always predicting the mean has RMSE ${formatNumber(baseline.rmse)}`,
      },
    ];
  }

  const balanced = run.result?.is_accuracy_misleading ? run.result.metrics?.balanced_accuracy : null;
  const accuracyTile = isKnown(balanced)
    ? { title: "Balanced accuracy", value: formatPercent(balanced), note: "the mean recall of the classes" }
    : {
      title: "Test accuracy",
      value: formatPercent(test.accuracy),
      note: isKnown(baseline.accuracy) && `always the largest class: ${formatPercent(baseline.accuracy)}`,
    };
  return [
    { id: "metric", ...accuracyTile },
    {
      id: "loss",
      title: "Test loss",
      value: formatLoss(test.loss),
      note: describeMarked(run, (row) => formatLoss(row.test_loss)),
    },
  ];
}

/// Returns a marker at the start of the refinement, if the history shows it. It explains why no
/// rows are counted after that time.
function markRefinement(history) {
  const [before, last] = history.slice(-2);
  return last?.exact_passes > 0 ? [{ x: before.t_seconds, label: "exact passes", colour: "soft" }] : [];
}

/// Draws the charts of `run` on a common time axis, or hides them if there is nothing to draw.
function renderCharts(run) {
  const endSeconds = Math.max(run.timeline.end_seconds ?? 0, run.history.at(-1)?.t_seconds ?? 0);
  $("charts").hidden = $("accuracy").hidden = !canDrawCharts || endSeconds === 0;
  if ($("charts").hidden) return;

  // The throughput chart of a cluster labels the markers, so the loss chart does not repeat the labels.
  const markers = [...toMarkers(run.timeline.events), ...markRefinement(run.history)];
  const unlabelled = markers.map((marker) => ({ ...marker, label: "", colour: "line" }));
  $("throughput").hidden = !run.nodes;
  if (run.nodes) drawThroughputChart($("throughput"), { ...run, endSeconds, markers });
  drawLossChart($("loss"), { ...run, endSeconds, markers: run.nodes ? unlabelled : markers });
  if ($("details").open) drawAccuracyChart($("accuracy"), { ...run, endSeconds, markers });
}

/// Shows the key metrics, the charts and the events of `run`.
function renderSummary(run) {
  const clusterTiles = [
    {
      id: "speed",
      title: run.isFinished ? "Mean speed" : "Speed",
      value: `${formatCompact(run.rate)} rows/s`,
      note: `${formatCount(run.updates)} rows in ${formatDuration(run.seconds)}`,
      ...run.speed,
    },
    { id: "nodes", title: "Nodes", ...run.nodes },
  ];
  renderTiles($("tiles"), run.nodes ? [...clusterTiles, ...makeQualityTiles(run)] : []);
  renderCharts(run);
  renderEvents(run.timeline.events);
}

/// Returns the "nodes" tile for a finished run. `result` comes from the status or from report.json.
function describeFinalNodes({ nodes, lost }) {
  const agreement = nodes > 1 ? "finished with the same model" : "finished with the model";
  return { value: `${nodes}`, note: lost.length > 0 ? `${agreement}; ${lost.length} lost` : agreement };
}

/// Returns the warnings about a finished run, as sentences. `leakWarning` may be missing.
function describeResultProblems(result, events, leakWarning) {
  const { outcome, outcome_reason: reason, nodes, lost, may_differ: mayDiffer, advice } = result;
  const problems = [];
  if (outcome === "incomplete") {
    problems.push(`Incomplete result (${reason.replaceAll("_", " ")}): the job was not done as specified.`);
  }
  if (lost.length > 0) {
    const death = lost.length === 1 &&
      events.findLast(({ change, name }) => ["failed", "unreachable"].includes(change) && name === lost[0]);
    const when = death ? `at ${formatDuration(death.t_seconds)}` : "during the run";
    const others = nodes > 1 ? `the other ${nodes} nodes have the same model` : "the remaining node has the model";
    problems.push(`${formatNames(lost)} ${lost.length > 1 ? "were" : "was"} lost ${when}; ${others}.`);
    if (mayDiffer) problems.push("If a lost node kept running, its model may differ.");
  }
  if (advice) problems.push(`Note: ${advice}.`);
  if (leakWarning) problems.push(`Warning: ${leakWarning}.`);
  return problems;
}

/// Returns the program's `warnings` about the training and test rows as sentences. They may be missing.
const describeDataWarnings = (warnings) => (warnings ?? []).map((warning) => `Warning: ${warning}.`);

/// Returns true if a node of GET /v1/members or of report.json has the result, and has neither died nor failed since.
const hasFinished = ({ state, has_result: hasResult, failure }) =>
  Boolean(hasResult) && !failure && (state === "alive" || state === "left");

/// Returns a sentence for each of the first few `nodes` that have left because of a failure.
function describeFailures(nodes) {
  const kMaxFailures = 3;
  return nodes.filter(({ failure }) => failure).slice(0, kMaxFailures)
    .map(({ name, exit_code: code, failure }) => `${name} failed with exit code ${code}: ${failure}.`);
}

function renderProblems(sentences) {
  setContent($("problems"), sentences.map((sentence) => element("p", { class: "card problem" }, sentence)));
}

/// Returns the line below the headline, on the data and the settings of a run.
function describeRun({ rows, features, lossName, lambda, mode, stopReason, result }) {
  return joinFacts([
    formatCountOf(rows, "row"),
    formatCountOf(features, "feature"),
    `${lossName} loss`,
    isKnown(lambda) && `λ ${formatNumber(lambda, 3)}`,
    result?.score_factor > 1 && `score factor ${formatNumber(result.score_factor, 3)}`,
    mode,
    stopReason && `stop reason: ${stopReason.replaceAll("_", " ")}`,
    isKnown(result?.sgd_seconds) &&
    `reading ${formatDuration(result.reading_seconds)}, Hogwild! ${formatDuration(result.sgd_seconds)}`,
    result?.exact_passes > 0 && `${formatPasses(result.exact_passes)} ${formatDuration(result.exact_seconds)}`,
    isKnown(result?.folds_seconds) && `folds ${formatDuration(result.folds_seconds)}`,
    isKnown(result?.finishing_seconds) && `finishing ${formatDuration(result.finishing_seconds)}`,
  ]);
}
