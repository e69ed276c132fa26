// Converts the responses of the API to the content of the page, for a node and for `hogwild serve`.
"use strict";

/// Sets the headline, and the name of the node or the model at the top right.
function setHeadline(headline, origin) {
  setContent($("headline"), headline);
  setContent($("origin"), origin);
  document.title = joinFacts([headline, origin]);
}

/// The advice for each `token_problem` of GET /v1/model.
const kTokenAdvice = {
  missing: "To see them, add #token=TOKEN to the address of this page.",
  wrong: "The token in the link is wrong.",
  not_configured: "This server has no token. Restart it with --http-token-file FILE, and then add #token=TOKEN to " +
    "the address of this page.",
};

/// Says what needs the token and how to pass it, if the server has left values out of `model`, as in GET /v1/model.
function renderTokenNote(model, hasDownloads) {
  const values = "from the rows, such as categories and words,";
  const hidden = hasDownloads ? `The report, the model and values ${values}` : `Values ${values}`;
  const note = `${hidden} are available only with the token. ${kTokenAdvice[model.token_problem]}`;
  setContent($("token-note"), model.redacted && note);
}

// ---- A node

function formatOutcome(result) {
  if (result?.diverged) return "Diverged";
  return result?.outcome === "incomplete" ? "Incomplete" : "Finished";
}

/// Returns the headline of a finished run: its outcome, and its main test metric if there is one.
function formatFinalHeadline({ test_rmse: rmse, test_accuracy: accuracy }, result) {
  const outcome = formatOutcome(result);
  if (isKnown(rmse)) return `${outcome}: RMSE ${formatNumber(rmse)}`;
  if (result?.is_accuracy_misleading && isKnown(result.metrics?.balanced_accuracy)) {
    const { precision, recall, balanced_accuracy: balanced } = result.metrics;
    if (!isKnown(recall)) return `${outcome}: ${formatPercent(balanced)} balanced accuracy`;
    return `${outcome}: ${formatPercent(recall, 1)} recall, ${formatPercent(precision, 1)} precision`;
  }
  if (isKnown(accuracy)) return `${outcome}: ${formatPercent(accuracy)} accuracy`;
  return outcome;
}

/// Returns the current exact pass of a finishing node, or null if the node has other work.
const findExactPass = ({ progress }, { refinement }) => (!progress || progress.pass ? refinement : null);

function formatFinishingHeadline(node, training) {
  const pass = findExactPass(node, training);
  if (pass) return `Exact pass ${pass.pass} on ${formatNames(pass.working_nodes)}`;
  return node.progress ? `Finishing: ${node.progress.stage}` : "Finishing";
}

/// Returns a line that says what the node is doing, from the response of GET /v1/status.
function formatHeadline({ node, training, result }) {
  if (node.wait_reason === "join") return "Waiting to join a cluster"; // findProblems() gives the cause.
  if (node.waiting_for) return `Waiting for ${node.waiting_for}`;

  const epoch = formatEpoch(training.epoch);
  const timeLeft = isKnown(training.eta_seconds) ? `, ${formatDuration(training.eta_seconds)} of SGD left` : "";
  switch (node.state) {
    case "starting":
      return "Starting";
    case "loading":
      return "Loading data";
    case "waiting":
      return "Waiting";
    case "training":
      return `Training: epoch ${epoch}${timeLeft}`;
    case "following":
      return `Following: the other nodes are in epoch ${epoch}`;
    case "finishing":
      return formatFinishingHeadline(node, training);
    case "finished":
      return formatFinalHeadline(training, result);
    case "failed":
      return "This node has failed";
  }
}

/// Returns the warnings about the node and its cluster, as sentences.
function findProblems({ node, cluster, run, training, result }, { members, refused_by: refusals }) {
  const kMaxPathFaults = 3;
  const kMaxWaitingRatio = 0.2;
  const problems = [];

  // Members that died or failed. The headline says whether the run goes on without them.
  const dead = members.filter(({ state }) => state === "dead").sort((a, b) => b.since.localeCompare(a.since));
  if (dead.length > 0 && !result) {
    const when = `${dead.length > 1 ? ", the last one" : ""} at ${formatTime(dead[0].since)}`;
    problems.push(`${formatNames(dead.map(({ name }) => name))} stopped responding${when}.`);
  }
  problems.push(...describeFailures(members));

  // Members that are only partly reachable.
  for (const { reason, hint } of cluster.unreachable.slice(0, kMaxPathFaults)) {
    problems.push(`Network problem: ${reason}. To fix it, ${hint}.`);
  }

  // Reasons why this node cannot join.
  if (node.join_error && refusals.length === 0) problems.push(`${node.join_error}.`);
  for (const { gossip, last, detail } of refusals) {
    problems.push(`${gossip} refused this node at ${formatTime(last)}: ${detail}.`);
  }

  // Problems of the run.
  if (run.rows_missing && !result) {
    problems.push(
      `${formatCount(run.rows_missing)} training rows are missing, because their nodes are gone or not ready.`,
    );
  }
  if (training.waiting_ratio > kMaxWaitingRatio) {
    problems.push("The workers are waiting for the network. More nodes will not help.");
  }
  return problems;
}

function describeLiveNodes({ alive, suspect, dead }) {
  const total = alive + suspect + dead;
  const note = joinFacts([suspect > 0 && `${suspect} not responding`, dead > 0 && `${dead} lost`]);
  return total > alive
    ? { value: `${alive} of ${total}`, note }
    : { value: `${alive}`, note: alive > 1 ? "all alive" : "alive" };
}

/// Returns what the tile on the speed shows between the end of SGD and the result, when no rows are counted.
function describeFinishing(node, training) {
  const pass = findExactPass(node, training);
  const elapsed = training.refinement ? `${formatDuration(training.refinement.seconds)} ` : "";
  const note = `${elapsed}after Hogwild! on ${formatCountOf(training.updates_total, "row")}`;
  return { title: "Now", value: pass ? `Exact pass ${pass.pass}` : "Finishing", note };
}

/// Converts the responses of a node to the run object that summary.js describes. `nowMs` is the node's Unix time.
function toRun({ node, cluster, run, training, result }, history, timeline, nowMs) {
  const evaluated = history.filter((row) => isKnown(row.test_loss));
  const lastSeconds = history.at(-1)?.t_seconds ?? 0;
  const secondsSinceStart = (nowMs - Date.parse(run.started_at)) / 1000;
  const seconds = result ? result.sgd_seconds : Math.max(lastSeconds, timeline.end_seconds, secondsSinceStart);
  const meanRate = seconds > 0 ? training.updates_total / seconds : null;

  return {
    isFinished: Boolean(result),
    task: run.task,
    link: run.link,
    lossName: run.loss,
    hasTestData: run.has_test_data !== false,
    test: {
      accuracy: training.test_accuracy,
      loss: training.test_loss,
      rmse: training.test_rmse,
      r2: training.test_r2,
      mae: result?.metrics?.mae,
    },
    result,
    baseline: {
      accuracy: result?.metrics?.majority_accuracy ?? training.majority_accuracy,
      rmse: result?.metrics?.null_rmse,
    },
    history,
    marked: result ? history.at(-1) : evaluated.findLast((row) => row.test_loss === training.best_test_loss),
    timeline,
    updates: training.updates_total,
    seconds,
    rate: result ? meanRate : training.updates_per_second,
    speed: node.state === "finishing" && !result && describeFinishing(node, training),
    nodes: result ? describeFinalNodes(result) : describeLiveNodes(cluster.members),
  };
}

/// Shows the progress of training, which has run for `seconds` so far, or else the progress of the current stage.
function renderProgress({ node, training }, seconds) {
  const progress = isKnown(training.eta_seconds)
    ? seconds / (seconds + training.eta_seconds)
    : node.progress?.done_ratio;
  $("progress").hidden = !isKnown(progress);
  $("progress").value = progress || 0;
}

/// Offers the downloads of a finished run, and prepares the note that appears once the node has exited.
/// `reportUrl` is the address of the page's own copy of the report, or null.
function renderResultFiles({ files, directory }, reportUrl) {
  $("downloads").hidden = reportUrl === null;
  if (reportUrl !== null) $("save-report").href = reportUrl;
  $("save-model").hidden = !files.some(({ name }) => name === "model.bin"); // An incomplete model is not listed.

  const whereabouts = directory ? ` Its model and its report are in ${directory}.` : "";
  setContent($("exit-note"), `The run is over, and this node has exited.${whereabouts}`);
}

/// The content of report.json that the page shows, or null. It is drawn only once, so that menus keep their choice.
let shownReport = null;

/// Shows the page of a node. The argument is `latest` of page.js.
function renderNode({ status, members, history, timeline, model, report, finalReport, reportUrl, nowMs }) {
  const { node, cluster, run, training, result } = status;
  const hasRun = run.id !== null;
  const summary = toRun(status, history, timeline, nowMs);

  // The top of the page.
  const facts = { ...run, lossName: run.loss, mode: cluster.mode, stopReason: result?.stop_reason, result };
  setHeadline(formatHeadline(status), `${node.name} in cluster ${cluster.name}`);
  setContent($("about"), hasRun && describeRun(facts));
  renderProgress(status, summary.seconds);
  renderResultFiles(report, reportUrl);
  $("join").hidden = !node.join_command;
  setContent($("command"), node.join_command);

  // The run and the cluster.
  $("cluster").hidden = $("details").hidden = false;
  for (const id of ["tiles", "charts", "accuracy", "events-card"]) $(id).hidden = !hasRun;
  if (hasRun) renderSummary(summary);
  renderProblems([
    ...findProblems(status, members),
    ...describeDataWarnings(report.data_warnings),
    ...(result ? describeResultProblems(result, timeline.events, report.leak_warning) : []),
  ]);
  renderMembers(members.members, timeline, training.refinement?.working_nodes ?? []);

  // The model. It changes all the time until the run has a result, but an answer is kept within one state of the node.
  renderPredictForm(model, `${run.id} ${node.state}`, /* isFinal= */ summary.isFinished);
  if (finalReport === shownReport) return;
  shownReport = finalReport;
  renderEffects(finalReport);
  renderTermCharts(finalReport);
}

// ---- hogwild serve

function describeOutput({ task, classes, label_column: column }) {
  if (task === "regression") return { value: column ?? "a number", note: "regression" };
  const count = `${formatCount(classes.length)} ${task === "multilabel" ? "labels" : "classes"}`;
  return { value: column ?? count, note: formatNames(classes) };
}

function describeInput({ input_format: format, columns, features }) {
  if (format === "csv") {
    return {
      value: formatCountOf(columns.length, "column"),
      note: formatNames(columns.map(({ name }) => name)),
    };
  }
  return {
    value: format === "text" ? "text" : "svmlight rows",
    note: isKnown(features) && formatCountOf(features, "feature"),
  };
}

/// Shows the page of a server. `model` is the response of GET /v1/model.
function renderServer(model) {
  setHeadline(`Serving ${model.file}`, location.host);
  setContent($("about"), `To predict from a program, POST rows to ${new URL("v1/predict", location)}`);

  renderTiles($("tiles"), [
    { id: "output", title: "Predicts", ...describeOutput(model) },
    { id: "input", title: "From", ...describeInput(model) },
    {
      id: "training",
      title: "Trained on",
      value: isKnown(model.rows) ? formatCountOf(model.rows, "row") : "–",
      note: model.loss && `${model.loss} loss`,
    },
    {
      id: "loaded",
      title: "Loaded",
      value: formatTime(model.loaded_at),
      note: `${new Date(model.loaded_at).toLocaleDateString()} · ${model.digest}`,
    },
  ]);

  renderProblems(
    model.reload_error ? [`The last reload failed, so the previous model is still in use: ${model.reload_error}`] : [],
  );
  renderPredictForm(model, model.digest, /* isFinal= */ true);
}
