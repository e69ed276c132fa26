// Builds report.html from the JSON that daemon/report/html_report.cpp has embedded in it. The
// scripts above are shared with the web page; see page.js.
"use strict";

/// Creates the empty sections of the report. They replace the content of <main>, because a file from the browser's
/// "Save page" has the elements of an earlier rendering, but neither their drawings nor their event handlers.
function createSections() {
  const createCard = (id) => element("section", { id, class: "card", hidden: "" });
  const createColumns = (id, ...children) => element("div", { id, class: "columns", hidden: "" }, children);
  const createTiles = (id, label) => element("section", { id, class: "tiles", "aria-label": label, hidden: "" });
  const createList = (id, title) =>
    element("section", { class: "card" }, element("h2", {}, title), Object.assign(createScrollBox(title), { id }));

  return [
    element("div", { id: "problems", hidden: "" }),
    createTiles("results", "Test results"),
    createTiles("folds", "Cross-validation"),
    createColumns("quality"),
    createColumns("classes"),
    createCard("effects"),
    createCard("terms"),
    createTiles("tiles", "Key metrics of the run"),
    createColumns("charts", ...["throughput", "loss"].map((id) => element("figure", { id, class: "card" }))),
    createColumns("cluster", createList("members", "Nodes"), createList("events", "Events")),
    createCard("files"),
    element(
      "details",
      { id: "details", class: "card" },
      element("summary", {}, "Details"),
      element("figure", { id: "accuracy" }),
    ),
  ];
}

/// Converts `report` to the run object that summary.js describes. A node that left early has no result, so its last
/// evaluation is used instead.
function toReportedRun(report) {
  const { result, settings, history, timeline } = report;
  const isFinished = isKnown(result.elapsed_seconds);
  const metrics = result.metrics ?? {};
  const last = history.at(-1) ?? {};

  const seconds = isFinished ? result.sgd_seconds : last.t_seconds;
  const updates = isFinished ? result.updates : last.updates;
  const nodes = result.nodes > 0
    ? describeFinalNodes(result)
    : { value: `${report.nodes.length}`, note: "this node left before the end" };

  return {
    isFinished,
    task: report.task,
    link: report.link,
    lossName: settings?.loss,
    hasTestData: Boolean(report.run?.test_fingerprint || result.metrics || Number(settings?.holdout)),
    test: isFinished
      ? {
        accuracy: result.test_accuracy,
        loss: result.test_loss,
        rmse: metrics.rmse,
        r2: metrics.r2,
        mae: metrics.mae,
      }
      : { accuracy: last.test_accuracy, loss: last.test_loss, rmse: last.test_rmse, r2: last.test_r2 },
    result,
    baseline: { accuracy: metrics.majority_accuracy, rmse: metrics.null_rmse },
    history,
    marked: isFinished ? history.at(-1) : undefined,
    timeline,
    updates,
    seconds,
    rate: seconds > 0 ? updates / seconds : null,
    nodes: report.nodes.length > 0 ? nodes : null,
  };
}

/// Returns the metrics on the test rows, or else those of all folds of a cross-validation, or else undefined.
const getMetrics = ({ result, train }) => result.metrics ?? train?.cross_validation?.metrics ?? undefined;

/// Returns the sentences that say from which data the model and its test results come.
function describeSources(
  { run, result: { metrics, shards, init_rows: earlierRows }, train: details },
  { train, test, model },
) {
  const describeRows = (rows, source) =>
    formatCountOf(rows, "row") + (source ? ` of ${source === "-" ? "standard input" : source}` : "");
  const isHoldout = test?.endsWith("%"); // as in --test 10%
  const describeTestRows = (rows) => isHoldout ? `${formatCount(rows)} held-out rows` : describeRows(rows, test);

  const tested = metrics && describeTestRows(metrics.rows);
  if (model) return `The model ${model}, tested on ${tested}.`;

  const source = shards.length > 1 ? `${shards.length} shards` : train;
  const isCrossValidated = Boolean(details?.cross_validation?.metrics);
  const evaluation = tested ? `, and tested on ${tested}` : isCrossValidated && ", and cross-validated on them";
  const earlier = earlierRows ? `${formatCountOf(earlierRows, "row")}, updated with ` : "";
  return run && `Trained on ${earlier}${describeRows(run.rows, source)}${evaluation || ""}.`;
}

/// Returns the deviance tiles for the final model, with a constant prediction as the baseline.
function makeDevianceTiles({ deviance, null_deviance: baseline }) {
  const note = `always predicting the mean: ${formatNumber(baseline, 4)}`;
  const explained = baseline > 0 ? 1 - deviance / baseline : 0;
  return [
    { id: "deviance", title: "Deviance", value: formatNumber(deviance, 4), note },
    { id: "d2", title: "Explained deviance", value: formatPercent(explained, 1) },
  ];
}

function makeRegressionTiles({ rmse, null_rmse: baseline, r2, mae }) {
  const note = `always predicting the mean: ${formatNumber(baseline, 4)}`;
  return [
    { id: "rmse", title: "RMSE", value: formatNumber(rmse, 4), note },
    { id: "r2", title: "Explained variance", value: formatPercent(r2, 1), note: "always predicting the mean: 0 %" },
    { id: "mae", title: "Mean absolute error", value: formatNumber(mae, 4) },
  ];
}

function makeMultilabelTiles({ micro_f1: microF1, macro_f1: macroF1 }, accuracy) {
  return [
    { id: "accuracy", title: "Rows with all labels correct", value: formatPercent(accuracy) },
    { id: "f1", title: "Micro-F1", value: formatPercent(microF1, 1), note: `macro-F1: ${formatPercent(macroF1, 1)}` },
  ];
}

/// Returns tiles that show how well a binary classifier detects the positive class.
function makePositiveClassTiles(metrics, quoteClass) {
  const { label, rows, predicted, precision, recall } = metrics.labels.find((each) => each.label === metrics.positive);
  const truePositives = formatCount(recall * rows);
  const positiveShare = rows / metrics.weight; // This is the average precision of a random ranking.

  return [
    {
      id: "recall",
      title: `Recall of ${quoteClass(label)}`,
      value: formatPercent(recall, 1),
      note: `finds ${truePositives} of ${formatCountOf(rows, "row")}`,
    },
    {
      id: "precision",
      title: `Precision of ${quoteClass(label)}`,
      value: formatPercent(precision, 1),
      note: `right in ${truePositives} of ${formatCountOf(predicted, "prediction")}`,
    },
    {
      id: "ranking",
      title: "Average precision",
      value: formatNumber(metrics.average_precision, 3),
      note: `guessing: ${formatNumber(positiveShare, 3)}`,
    },
  ];
}

/// Returns the key metrics of the final model, with a constant prediction as the baseline. The kind of model is
/// inferred from which metrics are present.
function makeResultTiles(metrics, accuracy, isAccuracyMisleading, quoteClass) {
  if (isKnown(metrics.deviance)) return makeDevianceTiles(metrics);
  if (isKnown(metrics.rmse)) return makeRegressionTiles(metrics);
  if (!isKnown(metrics.majority_accuracy)) return makeMultilabelTiles(metrics, accuracy);

  const accuracyTile = {
    id: "accuracy",
    title: "Accuracy",
    value: formatPercent(accuracy),
    note: `always predicting ${quoteClass(metrics.majority)}: ${formatPercent(metrics.majority_accuracy)}`,
  };
  const balancedTile = {
    id: "balanced",
    title: "Balanced accuracy",
    value: formatPercent(metrics.balanced_accuracy),
    note: "the mean recall of the classes",
  };
  const classTiles = isKnown(metrics.positive) ? makePositiveClassTiles(metrics, quoteClass) : [balancedTile];
  return isAccuracyMisleading ? [...classTiles, accuracyTile] : [accuracyTile, ...classTiles];
}

/// Returns the key figure on the probabilities, if the model has any.
function makeLogLossTiles({ log_loss: logLoss, null_log_loss: baseline }) {
  if (!isKnown(logLoss)) return [];
  const note = `best constant: ${formatNumber(baseline, 3)}`;
  return [{ id: "log-loss", title: "Log loss", value: formatNumber(logLoss, 3), note }];
}

/// Returns the key cross-validation metrics, with a constant prediction as the baseline.
function makeFoldTiles(validation) {
  const metrics = [
    ["deviance", "Deviance", (value) => formatNumber(value, 4)],
    ["rmse", "RMSE", (value) => formatNumber(value, 4)],
    ["accuracy", "Accuracy", formatPercent],
    ["log_loss", "Log loss", (value) => formatNumber(value, 3)],
  ];
  return metrics.filter(([key]) => validation[key]).map(([key, name, format]) => {
    const { pooled, baseline, folds } = validation[key];
    const note = isKnown(baseline) && `best constant: ${format(baseline)}`;
    return { id: `folds-${key}`, title: `${name} on ${folds.length} folds`, value: format(pooled), note };
  });
}

/// Shows how well the final model predicts, and what it has learnt. `classNames` maps labels to names.
function renderModel(report, run, classNames) {
  const { result, settings, data } = report;
  const { predictions = [], label } = data ?? {};
  const quoteClass = (value) => `“${classNames.get(value)}”`;

  // Without test rows, the folds of a cross-validation take their place.
  const validation = report.train?.cross_validation;
  const metrics = getMetrics(report);
  if (metrics) {
    const accuracy = result.metrics ? result.test_accuracy : validation.accuracy?.pooled;
    const tiles = makeResultTiles(metrics, accuracy, result.is_accuracy_misleading, quoteClass);
    renderTiles($("results"), [...tiles, ...makeLogLossTiles(metrics)]);
  } else if (!run.nodes && !validation) {
    renderTiles($("results"), makeQualityTiles(run));
  }
  if (validation && (result.metrics || !metrics)) renderTiles($("folds"), makeFoldTiles(validation));

  renderClasses(metrics ?? {}, classNames);
  renderEffects(report);
  renderTermCharts(report);

  if (!canDrawCharts) return;
  if (metrics?.thresholds) {
    // A model without probabilities decides at the score 0.
    const threshold = metrics.calibration ? settings.threshold ?? 0.5 : 0;
    drawThresholdChart(metrics, quoteClass, threshold);
  }
  if (metrics?.calibration) drawCalibrationChart(metrics, quoteClass(metrics.positive));
  if (predictions.length > 0) drawPredictionChart(predictions, label || "value", metrics.rows);
}

/// Shows the title and the lines on the run. `names` is the `data` of the report, and is empty in an uploaded copy.
function renderReportHeader(report, names) {
  const { node, version, run, settings, result, nodes } = report;
  const isCluster = nodes.length > 0;
  setContent(
    $("origin"),
    joinFacts([isCluster && run && `run ${run.id}`, isCluster && `seen from ${node.name}`, `version ${version}`]),
  );

  const isDone = node.state === "finished" && result.outcome !== "incomplete" && !result.diverged;
  if (isDone && names.label) setContent(document.querySelector("h1"), `Predicting “${names.label}”`);

  setContent($("sources"), describeSources(report, names));
  setContent(
    $("about"),
    run &&
      describeRun({
        ...run,
        lossName: settings?.loss,
        lambda: settings?.lambda,
        mode: isCluster && settings?.mode,
        stopReason: result.stop_reason,
        result,
      }),
  );
}

/// Shows the table of the nodes, with the dead nodes first.
function renderReportedNodes({ nodes, timeline }) {
  const colours = findNodeColours(timeline);
  const isDead = ({ state }) => state === "dead";
  const createState = (node) =>
    element("span", { class: isDead(node) ? "bad" : "" }, hasFinished(node) ? "finished" : node.state);
  $("cluster").hidden = nodes.length === 0;
  setContent(
    $("members"),
    createTable([
      { title: "Node", cell: ({ name }) => [createSwatch(colours.get(name)), name] },
      { title: "State at the end", cell: createState },
      { title: "Address", cell: ({ gossip }) => gossip, style: "optional" },
    ], [...nodes].sort((a, b) => isDead(b) - isDead(a))),
  );
}

/// Links to the uploaded files. Local files get no links, because a report is often passed on without them.
function renderUploadedFiles(links) {
  const files = Object.entries(links).filter(([name]) => name !== "report.html")
    .map(([name, uploadedUrl]) => ({ name, uploadedUrl }));
  setContent($("files"), files.length > 0 && [element("h2", {}, "Uploaded files"), createFileLinks(files)]);
}

/// Adds a section to "Details" for each part of the report that has content.
function addReportDetails(report) {
  const { run, result, settings, members, history } = report;
  const metrics = getMetrics(report);

  // Separate the fields that have their own tables. renderClasses() shows `labels` and `confusion`.
  const { metrics: _, shards, ...outcome } = result;
  const { labels, confusion, thresholds, calibration, ...scalars } = metrics ?? {};

  if (run) addEvaluations(() => history);
  if (run) addDetails("result", "Result", () => createFieldTable(outcome));
  if (metrics) addDetails("metrics", "Test metrics", () => createFieldTable(scalars));
  if (thresholds) addDetails("threshold-table", "Precision and recall by threshold", () => createRowTable(thresholds));
  if (calibration) addDetails("calibration-table", "Calibration", () => createRowTable(calibration));
  if (shards.length > 0) addDetails("shards", "Shards", () => createRowTable(shards));
  addDetails("settings", "Settings", () => createFieldTable(settings));
  if (members.length > 0) addDetails("changes", "Membership changes", () => createRowTable(members));
}

/// Shows the content of report.json. `classes` lists each label of the metrics with its name.
function renderReport(report, classes) {
  document.querySelector("main").replaceChildren(...createSections());

  const names = report.data; // null in an uploaded copy
  const run = toReportedRun(report);
  renderReportHeader(report, names ?? {});
  renderProblems([
    ...describeFailures(report.nodes),
    ...describeDataWarnings(names?.warnings),
    ...describeResultProblems(report.result, report.timeline.events, names?.leak_warning),
  ]);

  addReportDetails(report);
  if (!run.nodes) $("accuracy").before($("charts")); // On one machine, the course of training matters little.
  renderSummary(run);
  renderModel(report, run, new Map(classes.map(({ label, name }) => [label, name])));
  renderReportedNodes(report);

  renderUploadedFiles(report.links ?? {});
  setContent(
    $("privacy"),
    names
      ? "This file may contain names and values from your data. The copy sent by --upload does not."
      : "This copy contains no names or values from the data. The local report.html also names the classes and the features.",
  );
  $("details").addEventListener("toggle", () => renderCharts(run));
}

renderReport(JSON.parse($("content").textContent), JSON.parse($("class-names").textContent));
