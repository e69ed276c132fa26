// Builds report.html from the JSON that daemon/report/html_report.cpp has embedded in it. The
// scripts above are those of the web page; see page.js.
"use strict";

/// Returns the run of summary.js. A node that left early has no result, so its last evaluation is used.
function toReportedRun({report, history}) {
  const {result, settings, timeline} = report;
  const isFinished = isKnown(result.elapsed_seconds);
  const measures = result.measures ?? {};
  const last = history.at(-1) ?? {};
  const seconds = isFinished ? result.elapsed_seconds : last.t_seconds;
  const updates = isFinished ? result.updates : last.updates;
  const nodes = result.nodes > 0 ? describeFinalNodes(result) : {value: `${report.nodes.length}`, note: "this node left before the end"};
  return {
    isFinished,
    lossName: settings?.loss,
    hasTestData: Boolean(report.run?.test_fingerprint || result.measures || settings?.["private-test"]),
    test: isFinished ? {accuracy: result.test_accuracy, loss: result.test_loss, rmse: measures.rmse, r2: measures.r2, mae: measures.mae}
                     : {accuracy: last.test_accuracy, loss: last.test_loss, rmse: last.test_rmse, r2: last.test_r2},
    baseline: {accuracy: measures.majority_accuracy, rmse: measures.mean_rmse},
    history,
    marked: isFinished ? history.at(-1) : undefined,
    timeline,
    updates,
    seconds,
    rate: seconds > 0 ? updates / seconds : null,
    nodes: report.nodes.length > 0 ? nodes : null,
  };
}

function renderReportHeader({node, version, run, settings, result, nodes}, names) {
  const isCluster = nodes.length > 0;
  setContent($("origin"), joinFacts([isCluster && run && `run ${run.id}`, isCluster && `seen from ${node.name}`, `version ${version}`]));
  setContent($("about"), joinFacts([
    names?.train,
    run && describeRun({...run, lossName: settings?.loss, lambda: settings?.lambda, mode: isCluster && settings?.mode, stopReason: result.stop_reason}),
  ]));
}

function renderReportedNodes({nodes, timeline}) {
  const colours = findNodeColours(timeline);
  const isDead = ({state}) => state === "dead";
  $("cluster").hidden = nodes.length === 0;
  setContent($("members"), createTable([
    {title: "Node", cell: ({name}) => [createSwatch(colours.get(name)), name]},
    {title: "State at the end", cell: (node) => element("span", {class: isDead(node) ? "bad" : ""}, node.state)},
    {title: "Address", cell: ({gossip}) => gossip, style: "optional"},
  ], [...nodes].sort((a, b) => isDead(b) - isDead(a))));
}

function renderReportedFiles(names, links) {
  const files = names.map((name) => ({name, url: encodeURIComponent(name), uploadedUrl: links?.[name]}));
  setContent($("files"), files.length > 0 && [element("h2", {}, "Files"), createFileLinks(files)]);
}

function addReportDetails({result, settings, members}, history) {
  const {measures, shards, ...outcome} = result;
  const {labels, confusion, ...metrics} = measures ?? {};  // renderClasses() shows the first two.
  $("details").hidden = false;
  addEvaluations(() => history);
  addDetails("result", "Result", () => createFieldTable(outcome));
  if (measures) addDetails("metrics", "Test metrics", () => createFieldTable(metrics));
  if (shards.length > 0) addDetails("shards", "Shards", () => createRowTable(shards));
  addDetails("settings", "Settings", () => createFieldTable(settings));
  if (members.length > 0) addDetails("changes", "Membership changes", () => createRowTable(members));
}

/// Shows the report. `names` holds the names from the user's data, or is null in an uploaded copy.
function renderReport(content, names) {
  const {report} = content;
  const run = toReportedRun(content);
  renderReportHeader(report, names);
  renderProblems([
    ...report.nodes.filter(({failure}) => failure).slice(0, 3).map(describeFailure),
    ...describeResultProblems(report.result, report.timeline.events),
  ]);
  addReportDetails(report, content.history);
  renderSummary(run);
  renderClasses(report.result.measures ?? {}, names?.classes ?? []);
  renderEffects(names?.effects ?? [], isRegressionRun(run));
  renderReportedNodes(report);
  renderReportedFiles(content.files, report.links);
  setContent($("privacy"), names ? "This file may quote names and values from your data. The copy that --upload sends does not."
                                 : "This copy quotes no names or values from the data. The local report.html also names the classes and the features.");
  $("details").addEventListener("toggle", () => renderCharts(run));
}

renderReport(JSON.parse($("content").textContent), JSON.parse($("data-names").textContent));
