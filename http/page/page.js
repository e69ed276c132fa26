// The web page of a node. It shows whether the run is training, whether anything is wrong, and how
// good the model is.
//
// poll() calls refresh() once per second while the tab is visible. refresh() fetches the status,
// the members and the new history rows, and passes them to the render functions, which update
// index.html in place. If the node stops responding, failOver() redirects to another node's page.
// Chart.js draws the charts; if the build did not include it, the page shows a table instead.
//
// The page polls instead of using /v1/events, because a browser opens at most six connections per
// host, and one stream per tab would use them up. All paths are relative, so that the page works
// behind a reverse proxy. Strings from the network are untrusted: insert them as text, not as HTML.
"use strict";

const $ = (id) => document.getElementById(id);

/// Sets the text of the element `id`, and hides the element if the text is empty. Unchanged text is
/// not set again, because screen readers would repeat it.
function setText(id, text) {
  if ($(id) === null) return;  // Chart headings are removed if Chart.js is missing.
  $(id).hidden = text === "";
  if ($(id).textContent !== text) $(id).textContent = text;
}

const isKnown = (value) => value !== null && value !== undefined;
const formatIfKnown = (value, format) => (isKnown(value) ? format(value) : "–");
const formatLoss = (value) => formatIfKnown(value, (x) => x.toFixed(x < 1e5 ? 5 : 0));
const formatPercent = (value) => formatIfKnown(value, (x) => `${(100 * x).toFixed(2)} %`);
const formatNumber = (value) => formatIfKnown(value, (x) => x.toLocaleString("en", {maximumSignificantDigits: 6}));
const formatCount = (value) => formatIfKnown(value, (x) => x.toLocaleString("en"));
const formatRate = (value) => formatIfKnown(value, (x) => x.toLocaleString("en", {maximumSignificantDigits: 3, notation: "compact"}));
function formatDuration(seconds) {
  if (seconds >= 172800) return `${Math.round(seconds / 86400)}\u00a0days`;
  if (seconds >= 7200) return `${Number((seconds / 3600).toFixed(1))}\u00a0h`;
  if (seconds >= 120) return `${Number((seconds / 60).toFixed(1))}\u00a0min`;
  if (seconds >= 10) return `${Math.round(seconds)}\u00a0s`;
  return `${Number(seconds >= 1 ? seconds.toFixed(1) : seconds.toPrecision(2))}\u00a0s`;
}

let nodeTimeMs = 0;  // The node's clock at its last response, as Unix time.
const formatTime = (time) => new Date(time).toLocaleTimeString();

/// Sends a GET request to the node. Throws on a timeout or an error status.
async function request(path) {
  const response = await fetch(path, {headers: {Accept: "application/json"}, signal: AbortSignal.timeout(5000)});
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  nodeTimeMs = Date.parse(response.headers.get("Date")) || Date.now();
  return response;
}
const fetchJson = async (path) => (await request(path)).json();

// ---- Charts

let events = [];  // The chart markers, as {x: seconds since the start, text, colour}.
const memberChanges = new Map();  // All markers seen so far, by member id and time.
const getColour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

/// A Chart.js plugin that draws a labelled vertical line for each membership change.
const eventLines = {id: "events", afterDatasetsDraw({ctx, chartArea: {left, right, top, bottom}, scales}) {
  const rowEnds = [left, left, left];  // The x position from which each row of labels is free.
  ctx.save();
  ctx.setLineDash([3, 3]);
  for (const event of events.filter((each) => each.x <= scales.x.max)) {
    const x = scales.x.getPixelForValue(event.x);
    const width = ctx.measureText(event.text).width + 8;
    ctx.strokeStyle = ctx.fillStyle = getColour(event.colour);
    ctx.beginPath();
    ctx.moveTo(x, top);
    ctx.lineTo(x, bottom);
    ctx.stroke();
    const start = Math.min(x + 4, right - width);
    const line = rowEnds.findIndex((end) => start >= end);
    if (line < 0) continue;
    ctx.fillText(event.text, start, top + 10 + 14 * line);
    rowEnds[line] = start + width;
  }
  ctx.restore();
}};

/// Draws a line chart into the canvas `id`. `lines` maps each label to {colour, points: [{x, y}]}
/// and further Chart.js dataset options. `format` formats the y values in tooltips.
function drawChart(id, lines, format) {
  if (typeof Chart === "undefined") return;
  const chart = Chart.getChart(id) ?? new Chart($(id), {
    type: "line", plugins: [eventLines],
    options: {
      animation: false, parsing: false, normalized: true, maintainAspectRatio: false, interaction: {mode: "index", intersect: false},
      plugins: {decimation: {enabled: true, algorithm: "lttb", samples: 400, threshold: 800},
                legend: {align: "end", labels: {usePointStyle: true, boxHeight: 6}},
                tooltip: {callbacks: {title: ([first]) => first && formatDuration(first.parsed.x),
                                      label: ({dataset, parsed}) => `${dataset.label} ${format(parsed.y)}`}}},
      scales: {x: {type: "linear", min: 0, ticks: {maxTicksLimit: 7, includeBounds: false, maxRotation: 0, callback: formatDuration}},
               y: {ticks: {maxTicksLimit: 5, includeBounds: false}}},
    }});
  Chart.defaults.color = getColour("soft");
  for (const axis of Object.values(chart.options.scales)) {
    axis.ticks.color = getColour("soft");
    axis.grid = {color: getColour("line"), borderColor: getColour("line")};
  }
  Object.entries(lines).forEach(([label, {colour: name, points, ...options}], index) => {
    chart.data.datasets[index] = Object.assign(chart.data.datasets[index] ?? {}, {
      label, data: points, borderColor: getColour(name), backgroundColor: getColour(name), borderWidth: 2,
      pointRadius: points.length < 3 ? 3 : 0, pointStyle: points.length < 3 ? "circle" : "line", ...options});
  });
  // Scale the y axis without the first 4 % of the run, whose steep drop would flatten the rest.
  // Make the axis span at least 5 % of the value, so that noise does not look like a trend.
  const points = Object.values(lines).flatMap((line) => line.points);
  const end = points.reduce((max, {x}) => Math.max(max, x), 0);
  const [low, high] = points.filter(({x}) => x >= 0.04 * end).reduce(([a, b], {y}) => [Math.min(a, y), Math.max(b, y)], [Infinity, -Infinity]);
  const margin = Math.max(0.08 * (high - low), (0.05 * high - (high - low)) / 2);
  if (low <= high) Object.assign(chart.options.scales.y, {min: low - margin, max: high + margin});
  chart.update();
}

// ---- Rendering

function formatHeadline({node, training}) {
  if (node.served_model) return `Serving ${node.served_model}`;
  if (node.wait_reason === "join") return "Waiting for a node that it can join";  // problems() shows the cause
  if (node.waiting_for) return `Waiting for ${node.waiting_for}`;
  if (node.state === "finished") {
    return `Finished${isKnown(training.test_rmse) ? `: RMSE ${formatNumber(training.test_rmse)}`
                      : isKnown(training.test_accuracy) ? `: ${formatPercent(training.test_accuracy)} accuracy` : ""}`;
  }
  if (node.state === "finishing") return "Finishing: the nodes are agreeing on the final model";
  if (node.state === "following") return `Following: the other nodes are in epoch ${formatIfKnown(training.epoch, (x) => x.toFixed(1))}`;
  if (node.state !== "training") return {starting: "Starting", loading: "Loading data", waiting: "Waiting", failed: "This node has failed"}[node.state];
  return `Training: epoch ${formatIfKnown(training.epoch, (x) => x.toFixed(1))}${isKnown(training.eta_seconds) ? `, ${formatDuration(training.eta_seconds)} left` : ""}`;
}

/// Returns the warnings to show, as a list of sentences.
function findProblems({node, run, training, result}, {members, refused_by: refusals}) {
  const list = [];
  const hasRestarted = ({name}) => members.some((each) => each.name === name && each.state === "alive");
  const dead = members.filter((each) => each.state === "dead" && !hasRestarted(each)).sort((a, b) => b.since.localeCompare(a.since));
  if (dead.length > 0 && node.state !== "finished") {
    const names = dead.length > 3 ? `${dead.length} nodes` : dead.map((each) => each.name).join(", ");
    list.push(`${names} stopped responding${dead.length > 1 ? ", the last one" : ""} at ${formatTime(dead[0].since)}. `
      + (members.filter((each) => each.state === "alive").length > 1 ? "The other nodes continue." : "This node continues alone."));
  }
  for (const each of members.filter((each) => each.failure && !hasRestarted(each)).slice(0, 3)) {
    list.push(`${each.name} failed with exit code ${each.exit_code}: ${each.failure}.`);
  }
  if (node.join_error && refusals.length === 0) list.push(`${node.join_error}.`);
  for (const each of refusals) list.push(`${each.gossip} refused this node at ${formatTime(each.last)}: ${each.detail}.`);
  if (run.rows_missing) list.push(`${formatCount(run.rows_missing)} training rows are missing, because their nodes are gone.`);
  if (training.waiting_ratio > 0.2) list.push("The workers are waiting for the network. More nodes will not help.");
  if (result?.partial) list.push(`These nodes did not confirm the final model: ${result.unreached.join(", ")}.`);
  else if (result?.lost.length) list.push(`These nodes were lost during the run: ${result.lost.join(", ")}.`);
  if (result?.advice) list.push(`Note: ${result.advice}.`);
  return list;
}

function renderProblems(list) {
  const old = [...$("problems").children].map((each) => each.textContent);
  if (old.join("\n") === list.join("\n")) return;
  $("problems").replaceChildren(...list.map((text) => {
    const card = document.createElement("p");
    card.className = "card problem";
    card.textContent = text;
    return card;
  }));
}

/// Updates the headline, the key figures and the charts. `points` holds the history rows.
/// `isEncrypted` is true if the cluster uses a key.
function renderStatus(status, points, isEncrypted) {
  const {node, cluster, run, training, replica, result} = status;
  const isFinished = node.state === "finished";
  const elapsed = isFinished && points.length ? points.at(-1).t_seconds : (nodeTimeMs - Date.parse(run.started_at)) / 1000;
  setText("headline", formatHeadline(status));
  document.title = `${$("headline").textContent} · ${node.name}`;
  setText("cluster", `cluster ${cluster.name}, seen from ${node.name}`);

  const needsNodes = node.wait_reason === "more_nodes";
  $("run").hidden = run.id === null && !needsNodes && !node.served_model;
  $("progress").hidden = isFinished || !isKnown(training.eta_seconds);
  $("progress").value = elapsed / (elapsed + training.eta_seconds) || 0;
  setText("about", run.id === null ? "" : [
    formatDuration(elapsed), training.stop_reason ? `stop reason: ${training.stop_reason.replace("_", " ")}` : "", `${run.loss} loss`, `λ ${run.lambda}`, cluster.mode,
    `${formatCount(run.rows)} rows`, `${formatCount(run.features)} feature${run.features === 1 ? "" : "s"}`].filter(Boolean).join(" · "));
  $("join").hidden = !needsNodes;
  setText("command", `hogwild node --cluster ${cluster.name} --join ${node.gossip}${isEncrypted ? " --key-file FILE" : ""}`);
  $("serve").hidden = !node.served_model;
  setText("predict", `curl --data-binary @FILE ${new URL("v1/predict", location)}`);
  $("files").hidden = !isFinished;

  $("figures").hidden = points.length === 0;
  const rows = points.filter((each) => isKnown(each.test_loss));
  const saved = isFinished ? rows.find((each) => each.test_loss === training.test_loss)
                       : rows.filter((each) => each.epoch >= 1).reduce((a, b) => (a?.test_loss <= b.test_loss ? a : b), undefined);
  const isRegression = isKnown(training.test_rmse);
  const metricKey = isRegression ? "test_rmse" : "test_loss";
  const formatMetric = isRegression ? formatNumber : formatLoss;
  const savedNote = saved && (isFinished ? `the saved model, from epoch ${saved.epoch.toFixed(1)}`
                                     : `the best so far is ${formatMetric(saved[metricKey])} (epoch ${saved.epoch.toFixed(1)}), and will be saved`);
  for (const [id, title] of [["metric-title", isRegression ? "Test RMSE" : "Test accuracy"], ["first-curve", isRegression ? "RMSE" : "Loss"],
                             ["second-curve", isRegression ? "Explained variance" : "Test accuracy"]]) setText(id, title);
  setText("accuracy", isRegression ? formatNumber(training.test_rmse) : formatPercent(training.test_accuracy));
  setText("accuracy-note", isRegression ? savedNote ?? ""
                        : isKnown(training.majority_accuracy) ? `always predicting the largest class: ${formatPercent(training.majority_accuracy)}`
                                                            : rows.length ? "" : "no test data, see --test");
  setText("loss-title", isRegression ? "Explained variance" : "Test loss");
  setText("loss", isRegression ? formatPercent(training.test_r2) : formatLoss(training.test_loss));
  setText("loss-note", isKnown(result?.mae) ? `MAE ${formatNumber(result.mae)}; always predicting the mean has RMSE ${formatNumber(result.mean_rmse)}`
                    : isRegression ? "" : savedNote ?? `train ${formatLoss(training.train_loss)}`);
  setText("speed", `${formatRate(isFinished ? training.updates_total / elapsed : training.updates_per_second)} rows/s`);
  setText("speed-note", `${formatCount(training.updates_total)} rows in ${formatDuration(elapsed)}`);
  const {alive, suspect, dead} = cluster.members;
  setText("nodes", isFinished ? `${result.nodes}` : `${alive} of ${alive + suspect + dead}`);
  setText("nodes-note", isFinished ? (result.nodes > 1 ? "hold the same model" : "") : replica.divergence ? "catching up" : alive > 1 ? `${alive} in sync` : "");

  const getSeries = (key, transform = (y) => y, isShown = () => true) => points.filter((each, index) => isKnown(each[key]) && isShown(each, index))
    .map((each) => ({x: each.t_seconds, y: transform(each[key])}));
  // The training loss covers only the rows since the last evaluation, so short intervals are noisy.
  const isSignificant = (each, index) => index === 0 || each.t_seconds - points[index - 1].t_seconds > points.at(-1).t_seconds / points.length / 4;
  // The squared loss is half the mean squared error, so the RMSE is sqrt(2 * loss).
  const train = !isRegression ? getSeries("train_loss", undefined, isSignificant)
                           : run.loss === "squared" ? getSeries("train_loss", (y) => Math.sqrt(2 * y), isSignificant) : [];
  drawChart("loss-chart", {
    train: {colour: "train", points: train, borderDash: [7, 5]}, test: {colour: "test", points: getSeries(metricKey)},
    [isFinished ? "saved model" : "best so far"]: {colour: "good", points: saved ? [{x: saved.t_seconds, y: saved[metricKey]}] : [],
                                                pointRadius: 5, pointStyle: "circle"}}, formatMetric);
  if ($("details").open) {
    drawChart("accuracy-chart", {test: {colour: "test", points: getSeries(isRegression ? "test_r2" : "test_accuracy", (y) => 100 * y)}}, (y) => formatPercent(y / 100));
  }
}

const kStates = ["dead", "suspect", "alive", "left"];
const kChanges = {joined: "joined", returned: "returned", failed: "died", left: "left"};

/// Returns the IP:PORT of a member's HTTP server. Returns undefined if the member gave a host name,
/// which could point anywhere.
function getHttpAddress({http, gossip}) {
  const [, host, port] = /^([\d.]+|\[[\da-f:]+\]):(\d+)$/.exec(http) ?? [];
  return port && `${["0.0.0.0", "[::]"].includes(host) ? gossip.replace(/:\d+$/, "") : host}:${port}`;
}

/// Returns the URL of another live member's page. Returns a falsy value if the browser reaches this
/// node through a proxy, because the members' own addresses are then probably unreachable.
function getPageUrl(member, members) {
  const isDirect = members.some((each) => each.self && getHttpAddress(each) === location.host.replace("localhost", "127.0.0.1"));
  return isDirect && !member.self && member.state === "alive" && getHttpAddress(member) && `${location.protocol}//${getHttpAddress(member)}/`;
}

function renderName(member, members) {
  const page = getPageUrl(member, members);
  if (!page) return member.name;
  const link = document.createElement("a");
  link.href = page;
  link.textContent = member.name;
  return link;
}

function renderMembers(members, startedAt) {
  $("nodes-table").hidden = false;
  const isTraining = members.some((each) => each.updates_per_second);
  const sorted = [...members].sort((a, b) => kStates.indexOf(a.state) - kStates.indexOf(b.state));
  const body = $("members");
  while (body.rows.length > members.length) body.deleteRow(-1);
  sorted.forEach((each, index) => {
    const row = body.rows[index] ?? body.insertRow();
    row.dataset.state = each.state;
    row.title = each.evidence ?? "";
    const state = each.state !== "alive" ? `${each.state} since ${formatTime(each.since)}` : each.updates_per_second ? "training" : "alive";
    const isAlive = each.state === "alive";
    [renderName(each, members), [state, each.self ? "this node" : "", ...each.roles].filter(Boolean).join(", "),
     isAlive && isTraining ? formatRate(each.updates_per_second) : "–",
     isAlive ? formatIfKnown(each.rtt_seconds, (x) => `${Number((1e3 * x).toPrecision(2))} ms`) : "–"].forEach((content, column) => {
      const cell = document.createElement("td");
      cell.append(content);
      if (!row.cells[column]) row.append(cell);
      else if (!row.cells[column].isEqualNode(cell)) row.cells[column].replaceWith(cell);  // Keep unchanged cells, so that links keep the focus.
    });
  });
  for (const each of members.filter(({change}) => kChanges[change])) {  // The API has only each member's last change.
    memberChanges.set(each.id + each.since, {x: (Date.parse(each.since) - Date.parse(startedAt)) / 1000, text: `${each.name} ${kChanges[each.change]}`,
                                     colour: each.change === "failed" ? "bad" : "soft"});
  }
  events = [...memberChanges.values()].filter(({x}) => x > 1).sort((a, b) => a.x - b.x);
}

// ---- Polling

let history = [];
let historyKey = "";  // The run id and node state to which `history` belongs.
let lastResponseMs = 0;  // The time of the last successful poll.
let failedPolls = 0;  // The number of failed polls since then.
let otherPages = [];  // The URLs of the other nodes' pages.

async function refresh() {
  try {
    const [status, members] = await Promise.all([fetchJson("v1/status"), fetchJson("v1/members")]);
    const state = `${status.run.id} ${status.node.state}`;
    if (state !== historyKey) history = [];  // Reload: rows may change when the run ends.
    historyKey = state;
    const since = history.length ? `?since=${history.at(-1).updates}` : "";
    history = history.concat((await fetchJson(`v1/training/history${since}`)).points);
    renderMembers(members.members, status.run.started_at);
    renderStatus(status, history, members.members.some((each) => each.keys.length > 0));
    renderProblems(findProblems(status, members));
    otherPages = members.members.map((each) => getPageUrl(each, members.members)).filter(Boolean);
    lastResponseMs = Date.now();
    failedPolls = 0;
    document.body.classList.remove("stale");
    for (const text of document.querySelectorAll("details[open] > details[open] > pre")) {
      if (text.textContent.length < 1e5) text.textContent = await (await request(text.dataset.path)).text();
    }
  } catch (error) {
    document.body.classList.add("stale");
    setText("headline", document.title = "No response");
    renderProblems([lastResponseMs ? `This node has not responded since ${formatTime(lastResponseMs)}. The page shows its last known state.` : "This node is not responding."]);
    console.debug(String(error));
    if (++failedPolls > 1) await failOver();  // Wait once, because all nodes exit together after a run.
  }
}

/// Redirects to the page of the first other node that responds.
async function failOver() {
  for (const page of otherPages) {
    const response = await fetch(`${page}livez`, {mode: "no-cors", signal: AbortSignal.timeout(1000)}).catch(() => null);
    if (response) return location.replace(page);
  }
}

async function poll() {
  if (!document.hidden) await refresh();
  setTimeout(poll, 1000);
}

if (typeof Chart === "undefined") {
  document.querySelectorAll("figure").forEach((each) => each.remove());
  $("details").open = $("evaluations").open = true;
}
setText("headline", "Loading …");
poll();
