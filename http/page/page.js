// The page of a node answers: is it training, is anything wrong, is the model good? It asks the node each second while
// it is visible. An event stream for each tab would use up the six connections that a browser opens to one host. Paths
// are relative, so that the page works below any path. Texts come from the network: they are set as text, never as HTML.
"use strict";

const $ = (id) => document.getElementById(id);

/// Sets a text; an empty one hides its element. An equal one is not set again: screen readers would repeat it.
function show(id, text) {
  if ($(id) === null) return;  // a heading of a chart, without the library of charts
  $(id).hidden = text === "";
  if ($(id).textContent !== text) $(id).textContent = text;
}

const isKnown = (value) => value !== null && value !== undefined;
const or = (value, format) => (isKnown(value) ? format(value) : "–");
const loss = (value) => or(value, (x) => x.toFixed(x < 1e5 ? 5 : 0));
const percent = (value) => or(value, (x) => `${(100 * x).toFixed(2)} %`);
const figure = (value) => or(value, (x) => x.toLocaleString("en", {maximumSignificantDigits: 6}));
const count = (value) => or(value, (x) => x.toLocaleString("en"));
const rate = (value) => or(value, (x) => x.toLocaleString("en", {maximumSignificantDigits: 3, notation: "compact"}));
function span(seconds) {
  if (seconds >= 172800) return `${Math.round(seconds / 86400)}\u00a0days`;
  if (seconds >= 7200) return `${Number((seconds / 3600).toFixed(1))}\u00a0h`;
  if (seconds >= 120) return `${Number((seconds / 60).toFixed(1))}\u00a0min`;
  if (seconds >= 10) return `${Math.round(seconds)}\u00a0s`;
  return `${Number(seconds >= 1 ? seconds.toFixed(1) : seconds.toPrecision(2))}\u00a0s`;
}

let now = 0;  // of the node's clock, in ms
const clock = (time) => new Date(time).toLocaleTimeString();

async function ask(path) {
  const answer = await fetch(path, {headers: {Accept: "application/json"}, signal: AbortSignal.timeout(5000)});
  if (!answer.ok) throw new Error(`${path}: ${answer.status}`);
  now = Date.parse(answer.headers.get("Date")) || Date.now();
  return answer;
}
const get = async (path) => (await ask(path)).json();

// ---- Charts

let events = [];  // {x: seconds of training, text, colour}: drawn into the charts
const marks = new Map();  // all that were seen, by node and time
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

const eventLines = {id: "events", afterDatasetsDraw({ctx, chartArea: {left, right, top, bottom}, scales}) {
  const free = [left, left, left];  // where each line of texts has room
  ctx.save();
  ctx.setLineDash([3, 3]);
  for (const event of events.filter((each) => each.x <= scales.x.max)) {
    const x = scales.x.getPixelForValue(event.x);
    const width = ctx.measureText(event.text).width + 8;
    ctx.strokeStyle = ctx.fillStyle = colour(event.colour);
    ctx.beginPath();
    ctx.moveTo(x, top);
    ctx.lineTo(x, bottom);
    ctx.stroke();
    const start = Math.min(x + 4, right - width);
    const line = free.findIndex((end) => start >= end);
    if (line < 0) continue;
    ctx.fillText(event.text, start, top + 10 + 14 * line);
    free[line] = start + width;
  }
  ctx.restore();
}};

/// Draws `lines` {name: {colour, points: [{x, y}], …options of Chart.js}} into the canvas, for which `format` writes values.
function draw(id, lines, format) {
  if (typeof Chart === "undefined") return;
  const chart = Chart.getChart(id) ?? new Chart($(id), {
    type: "line", plugins: [eventLines],
    options: {
      animation: false, parsing: false, normalized: true, maintainAspectRatio: false, interaction: {mode: "index", intersect: false},
      plugins: {decimation: {enabled: true, algorithm: "lttb", samples: 400, threshold: 800},
                legend: {align: "end", labels: {usePointStyle: true, boxHeight: 6}},
                tooltip: {callbacks: {title: ([first]) => first && span(first.parsed.x),
                                      label: ({dataset, parsed}) => `${dataset.label} ${format(parsed.y)}`}}},
      scales: {x: {type: "linear", min: 0, ticks: {maxTicksLimit: 7, includeBounds: false, maxRotation: 0, callback: span}},
               y: {ticks: {maxTicksLimit: 5, includeBounds: false}}},
    }});
  Chart.defaults.color = colour("soft");
  for (const axis of Object.values(chart.options.scales)) {
    axis.ticks.color = colour("soft");
    axis.grid = {color: colour("line"), borderColor: colour("line")};
  }
  Object.entries(lines).forEach(([label, {colour: name, points, ...options}], at) => {
    chart.data.datasets[at] = Object.assign(chart.data.datasets[at] ?? {}, {
      label, data: points, borderColor: colour(name), backgroundColor: colour(name), borderWidth: 2,
      pointRadius: points.length < 3 ? 3 : 0, pointStyle: points.length < 3 ? "circle" : "line", ...options});
  });
  // The first steep moments of a run would flatten all the rest, and an axis of less than 5 % make noise look like news.
  const points = Object.values(lines).flatMap((line) => line.points);
  const end = points.reduce((most, {x}) => Math.max(most, x), 0);
  const [low, high] = points.filter(({x}) => x >= 0.04 * end).reduce(([a, b], {y}) => [Math.min(a, y), Math.max(b, y)], [Infinity, -Infinity]);
  const room = Math.max(0.08 * (high - low), (0.05 * high - (high - low)) / 2);
  if (low <= high) Object.assign(chart.options.scales.y, {min: low - room, max: high + room});
  chart.update();
}

// ---- The node's answers

function headline({node, training}) {
  if (node.served_model) return `Serving ${node.served_model}`;
  if (node.wait_reason === "join") return "Waiting for a node that it can join";  // problems() shows the cause
  if (node.waiting_for) return `Waiting for ${node.waiting_for}`;
  if (node.state === "finished") {
    return `Finished${isKnown(training.test_rmse) ? `: RMSE ${figure(training.test_rmse)}`
                      : isKnown(training.test_accuracy) ? `: ${percent(training.test_accuracy)} accuracy` : ""}`;
  }
  if (node.state === "finishing") return "Finishing: the nodes agree on the final model";
  if (node.state === "following") return `Following: the other nodes are in epoch ${or(training.epoch, (x) => x.toFixed(1))}`;
  if (node.state !== "training") return {starting: "Starting", loading: "Loading data", waiting: "Waiting", failed: "This node has failed"}[node.state];
  return `Training: epoch ${or(training.epoch, (x) => x.toFixed(1))}${isKnown(training.eta_seconds) ? `, ${span(training.eta_seconds)} left` : ""}`;
}

function problems({node, run, training, result}, {members, refused_by: refusals}) {
  const list = [];
  const isBack = ({name}) => members.some((each) => each.name === name && each.state === "alive");  // started again
  const dead = members.filter((each) => each.state === "dead" && !isBack(each)).sort((a, b) => b.since.localeCompare(a.since));
  if (dead.length > 0 && node.state !== "finished") {
    const names = dead.length > 3 ? `${dead.length} nodes` : dead.map((each) => each.name).join(", ");
    list.push(`${names} stopped responding${dead.length > 1 ? ", the last one" : ""} at ${clock(dead[0].since)}. `
      + (members.filter((each) => each.state === "alive").length > 1 ? "The other nodes continue." : "This node continues alone."));
  }
  if (node.join_error && refusals.length === 0) list.push(`${node.join_error}.`);
  for (const each of refusals) list.push(`${each.gossip} refused this node at ${clock(each.last)}: ${each.detail}.`);
  if (run.rows_missing) list.push(`${count(run.rows_missing)} training rows are missing, because their nodes are gone.`);
  if (training.waiting_ratio > 0.2) list.push("The workers wait for the network. More nodes will not help.");
  if (result?.partial) list.push(`These nodes did not confirm the final model: ${result.unreached.join(", ")}.`);
  if (result?.advice) list.push(`Note: ${result.advice}.`);
  return list;
}

function showProblems(list) {
  const old = [...$("problems").children].map((each) => each.textContent);
  if (old.join("\n") === list.join("\n")) return;
  $("problems").replaceChildren(...list.map((text) => {
    const card = document.createElement("p");
    card.className = "card problem";
    card.textContent = text;
    return card;
  }));
}

/// `points`: the rows of the history. `isSealed`: the cluster has a key.
function showStatus(status, points, isSealed) {
  const {node, cluster, run, training, replica, result} = status;
  const isOver = node.state === "finished";
  const elapsed = isOver && points.length ? points.at(-1).t_seconds : (now - Date.parse(run.started_at)) / 1000;
  show("headline", headline(status));
  document.title = `${$("headline").textContent} · ${node.name}`;
  show("cluster", `cluster ${cluster.name}, seen from ${node.name}`);

  const needsNodes = node.wait_reason === "more_nodes";
  $("run").hidden = run.id === null && !needsNodes && !node.served_model;
  $("progress").hidden = isOver || !isKnown(training.eta_seconds);
  $("progress").value = elapsed / (elapsed + training.eta_seconds) || 0;
  show("about", run.id === null ? "" : [
    span(elapsed), training.stop_reason ? `stop reason: ${training.stop_reason.replace("_", " ")}` : "", `${run.loss} loss`, `λ ${run.lambda}`, cluster.mode,
    `${count(run.rows)} rows`, `${count(run.features)} feature${run.features === 1 ? "" : "s"}`].filter(Boolean).join(" · "));
  $("join").hidden = !needsNodes;
  show("command", `hogwild node --cluster ${cluster.name} --join ${node.gossip}${isSealed ? " --key-file FILE" : ""}`);
  $("serve").hidden = !node.served_model;
  show("predict", `curl --data-binary @FILE ${new URL("v1/predict", location)}`);
  $("files").hidden = !isOver;

  $("figures").hidden = points.length === 0;
  const rows = points.filter((each) => isKnown(each.test_loss));
  const saved = isOver ? rows.find((each) => each.test_loss === training.test_loss)
                       : rows.filter((each) => each.epoch >= 1).reduce((a, b) => (a?.test_loss <= b.test_loss ? a : b), undefined);
  const isNumeric = isKnown(training.test_rmse);
  const judged = isNumeric ? "test_rmse" : "test_loss";
  const judge = isNumeric ? figure : loss;
  const savedNote = saved && (isOver ? `the saved model, from epoch ${saved.epoch.toFixed(1)}`
                                     : `the best so far is ${judge(saved[judged])} (epoch ${saved.epoch.toFixed(1)}), and will be saved`);
  for (const [id, title] of [["judged-by", isNumeric ? "Test RMSE" : "Test accuracy"], ["first-curve", isNumeric ? "RMSE" : "Loss"],
                             ["second-curve", isNumeric ? "Explained variance" : "Test accuracy"]]) show(id, title);
  show("accuracy", isNumeric ? figure(training.test_rmse) : percent(training.test_accuracy));
  show("accuracy-note", isNumeric ? savedNote ?? ""
                        : isKnown(training.majority_accuracy) ? `always predicting the largest class: ${percent(training.majority_accuracy)}`
                                                            : rows.length ? "" : "no test data, see --test");
  show("loss-title", isNumeric ? "Explained variance" : "Test loss");
  show("loss", isNumeric ? percent(training.test_r2) : loss(training.test_loss));
  show("loss-note", isKnown(result?.mae) ? `MAE ${figure(result.mae)}; always predicting the mean has RMSE ${figure(result.mean_rmse)}`
                    : isNumeric ? "" : savedNote ?? `train ${loss(training.train_loss)}`);
  show("speed", `${rate(isOver ? training.updates_total / elapsed : training.updates_per_second)} rows/s`);
  show("speed-note", `${count(training.updates_total)} rows in ${span(elapsed)}`);
  const {alive, suspect, dead} = cluster.members;
  show("nodes", isOver ? `${result.nodes}` : `${alive} of ${alive + suspect + dead}`);
  show("nodes-note", isOver ? (result.nodes > 1 ? "hold the same model" : "") : replica.divergence ? "catching up" : alive > 1 ? `${alive} in sync` : "");

  const line = (key, shownAs = (y) => y, isShown = () => true) => points.filter((each, at) => isKnown(each[key]) && isShown(each, at))
    .map((each) => ({x: each.t_seconds, y: shownAs(each[key])}));
  // The training loss is of the rows since the last evaluation: that of a short time is noise.
  const isTelling = (each, at) => at === 0 || each.t_seconds - points[at - 1].t_seconds > points.at(-1).t_seconds / points.length / 4;
  // The squared loss is half the mean square.
  const train = !isNumeric ? line("train_loss", undefined, isTelling)
                           : run.loss === "squared" ? line("train_loss", (y) => Math.sqrt(2 * y), isTelling) : [];
  draw("loss-chart", {
    train: {colour: "train", points: train, borderDash: [7, 5]}, test: {colour: "test", points: line(judged)},
    [isOver ? "saved model" : "best so far"]: {colour: "good", points: saved ? [{x: saved.t_seconds, y: saved[judged]}] : [],
                                                pointRadius: 5, pointStyle: "circle"}}, judge);
  if ($("details").open) {
    draw("accuracy-chart", {test: {colour: "test", points: line(isNumeric ? "test_r2" : "test_accuracy", (y) => 100 * y)}}, (y) => percent(y / 100));
  }
}

const kStates = ["dead", "suspect", "alive", "left"];
const kChanges = {joined: "joined", returned: "came back", failed: "died", left: "left"};

/// Where a member's page is, as other nodes reach it; nothing for a name, which could lead anywhere.
function addressOf({http, gossip}) {
  const [, host, port] = /^([\d.]+|\[[\da-f:]+\]):(\d+)$/.exec(http) ?? [];
  return port && `${["0.0.0.0", "[::]"].includes(host) ? gossip.replace(/:\d+$/, "") : host}:${port}`;
}

/// The page of a live member; nothing if this browser reaches nodes not by their own addresses, but through a proxy.
function pageOf(member, members) {
  const isDirect = members.some((each) => each.self && addressOf(each) === location.host.replace("localhost", "127.0.0.1"));
  return isDirect && !member.self && member.state === "alive" && addressOf(member) && `${location.protocol}//${addressOf(member)}/`;
}

function nameOf(member, members) {
  const page = pageOf(member, members);
  if (!page) return member.name;
  const link = document.createElement("a");
  link.href = page;
  link.textContent = member.name;
  return link;
}

function showMembers(members, startedAt) {
  $("nodes-table").hidden = false;
  const isTraining = members.some((each) => each.updates_per_second);
  const sorted = [...members].sort((a, b) => kStates.indexOf(a.state) - kStates.indexOf(b.state));
  const body = $("members");
  while (body.rows.length > members.length) body.deleteRow(-1);
  sorted.forEach((each, at) => {
    const row = body.rows[at] ?? body.insertRow();
    row.dataset.state = each.state;
    row.title = each.evidence ?? "";
    const state = each.state !== "alive" ? `${each.state} since ${clock(each.since)}` : each.updates_per_second ? "training" : "alive";
    const isAlive = each.state === "alive";
    [nameOf(each, members), [state, each.self ? "this node" : "", ...each.roles].filter(Boolean).join(", "),
     isAlive && isTraining ? rate(each.updates_per_second) : "–",
     isAlive ? or(each.rtt_seconds, (x) => `${Number((1e3 * x).toPrecision(2))} ms`) : "–"].forEach((content, column) => {
      const cell = document.createElement("td");
      cell.append(content);
      if (!row.cells[column]) row.append(cell);
      else if (!row.cells[column].isEqualNode(cell)) row.cells[column].replaceWith(cell);  // a link keeps the focus
    });
  });
  for (const each of members.filter(({change}) => kChanges[change])) {  // a node reports only the last one
    marks.set(each.id + each.since, {x: (Date.parse(each.since) - Date.parse(startedAt)) / 1000, text: `${each.name} ${kChanges[each.change]}`,
                                     colour: each.change === "failed" ? "bad" : "soft"});
  }
  events = [...marks.values()].filter(({x}) => x > 1).sort((a, b) => a.x - b.x);
}

// ---- Each second

let history = [];
let shown = "";   // which run's history, in which state
let seenAt = 0;   // when the node last answered
let misses = 0;   // questions without an answer since then
let others = [];  // pages of the other nodes

async function refresh() {
  try {
    const [status, members] = await Promise.all([get("v1/status"), get("v1/members")]);
    const state = `${status.run.id} ${status.node.state}`;
    if (state !== shown) history = [];  // the end of a run may change rows
    shown = state;
    const since = history.length ? `?since=${history.at(-1).updates}` : "";
    history = history.concat((await get(`v1/training/history${since}`)).points);
    showMembers(members.members, status.run.started_at);
    showStatus(status, history, members.members.some((each) => each.keys.length > 0));
    showProblems(problems(status, members));
    others = members.members.map((each) => pageOf(each, members.members)).filter(Boolean);
    seenAt = Date.now();
    misses = 0;
    document.body.classList.remove("old");
    for (const text of document.querySelectorAll("details[open] > details[open] > pre")) {
      if (text.textContent.length < 1e5) text.textContent = await (await ask(text.dataset.path)).text();
    }
  } catch (failure) {
    document.body.classList.add("old");
    show("headline", document.title = "No answer");
    showProblems([seenAt ? `This node has not answered since ${clock(seenAt)}. You see its last state.` : "This node does not answer."]);
    console.debug(String(failure));
    if (++misses > 1) await moveOn();  // all nodes of a run that is over end within a moment
  }
}

/// Goes on with the page of another node, if one answers.
async function moveOn() {
  for (const page of others) {
    const answer = await fetch(`${page}livez`, {mode: "no-cors", signal: AbortSignal.timeout(1000)}).catch(() => null);
    if (answer) return location.replace(page);
  }
}

async function follow() {
  if (!document.hidden) await refresh();
  setTimeout(follow, 1000);
}

if (typeof Chart === "undefined") {
  document.querySelectorAll("figure").forEach((each) => each.remove());
  $("details").open = $("evaluations").open = true;
}
show("headline", "Loading …");
follow();
