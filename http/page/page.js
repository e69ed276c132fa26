// The web page of a node or of `hogwild serve`. This file polls the API; the others show the data.
//
// These files are shared with report.html, which adds model_charts.js and its entry point report.js:
//
//   format.js            numbers, times and lists as text
//   dom.js               elements, tables and bars
//   charts.js            the common parts of all charts
//   events.js            the list of events, and their markers
//   throughput_chart.js  rows per second, stacked by node
//   quality_charts.js    the loss and the accuracy
//   summary.js           the key metrics and the warnings; it calls the three files above
//   model.js             the most important columns and words, and the results by class
//   term_charts.js       the contribution of each term of the model
//   details.js           the tables under "Details"
//
// These belong only to the page:
//
//   token.js             the token in the link, and downloads with it
//   members.js           the table of nodes
//   marked_words.js      the words behind a prediction
//   predict_form.js      the form that tries the model
//   failover.js          moves to the page of another node
//   status.js            converts the responses of the API, and calls all of the above
//
// They are plain scripts with one global scope, because the report has to inline them, and modules
// would need a bundler for that. A new file goes into index.html, report_template.html if it is
// shared, and http/meson.build.
//
// The page polls instead of using /v1/events, because a browser opens at most six connections per
// host, and one stream per tab would use them up. All paths are relative, so that the page works
// behind a reverse proxy. A hidden tab polls too, because a node keeps its result available for
// only a few seconds before it exits (NodeBackend::is_page_awaiting_result).
"use strict";

const kPollIntervalMs = 1000;

/// The latest responses, by the name of their route. `nowMs` is the node's clock, as Unix time.
/// Once the run has ended, `finalReport` is the content of report.json, and `reportUrl` leads to a copy of report.html.
const latest = {
  status: null,
  members: null,
  history: [],
  timeline: null,
  model: null,
  report: null,
  finalReport: null,
  reportUrl: null,
  nowMs: 0,
};
let loadedStage = ""; // The run id and the node state for which the slowly changing responses were loaded.
let lastResponseMs = 0; // The time of the last successful poll.
let failedPolls = 0; // The number of failed polls since then.

/// Sends a GET request. Throws on a timeout or an error status.
async function request(path) {
  const headers = { Accept: "application/json", ...tokenHeaders };
  const response = await fetch(path, { headers, signal: AbortSignal.timeout(5000) });
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  latest.nowMs = Date.parse(response.headers.get("Date")) || Date.now();
  return response;
}
const fetchJson = async (path) => (await request(path)).json();

/// Returns true if the page belongs to `hogwild serve` instead of a node.
const isServer = () => isKnown(latest.model?.file);

/// Loads both reports into `latest`, if the node has them and may show them to this client. The browser keeps
/// report.html, so that the user can download it after the node has exited.
async function fetchFinalReports(isFinished) {
  const fetchFile = (file) => {
    const isOffered = isFinished && !latest.model.redacted && latest.report.files.some(({ name }) => name === file);
    return isOffered ? request(`v1/report/${file}`) : null;
  };
  const [json, html] = await Promise.all(["report.json", "report.html"].map(fetchFile));
  const [content, page] = await Promise.all([json?.json(), html?.blob()]);

  if (latest.reportUrl !== null) URL.revokeObjectURL(latest.reportUrl);
  latest.finalReport = content ?? null;
  latest.reportUrl = page ? URL.createObjectURL(page) : null;
}

/// Updates `latest`. The model's description and the files change only with the stage of the run,
/// and the history only grows within a stage.
async function fetchLatest() {
  // A server can reload its model at any time. After a failed poll, another process may have taken over the port.
  if (latest.model === null || isServer() || failedPolls > 0) latest.model = await fetchJson("v1/model");
  if (isServer()) return;

  const [status, members, timeline] = await Promise.all(
    ["v1/status", "v1/members", "v1/training/timeline"].map(fetchJson),
  );
  members.members = members.members.filter(({ replaced }) => !replaced);

  const stage = `${status.node.id} ${status.run.id} ${status.node.state}`;
  const known = stage === loadedStage ? latest.history : [];
  if (stage !== loadedStage) {
    [latest.model, latest.report] = await Promise.all(["v1/model", "v1/report"].map(fetchJson));
    await fetchFinalReports(status.node.state === "finished");
  }

  const query = known.length > 0 ? `?since=${known.at(-1).updates}` : "";
  const { points } = await fetchJson(`v1/training/history${query}`);
  Object.assign(latest, { status, members, timeline, history: known.concat(points) });
  loadedStage = stage;
}

async function createSettingsTable() {
  const { settings, sources } = await fetchJson("v1/config");
  return createRowTable(
    Object.entries(settings).map(([name, value]) => ({ name, value: formatCell(value), source: sources[name] })),
  );
}

async function createFileList() {
  const { files } = await fetchJson("v1/report");
  return createFileLinks(
    files.map(({ name, link }) => ({ name, url: `v1/report/${encodeURIComponent(name)}`, uploadedUrl: link })),
  );
}

const detailRefreshers = [
  addEvaluations(() => latest.history),
  addDetails("log", "Log", async () => element("pre", {}, await (await request("v1/logs?level=2&format=text")).text())),
  addDetails("status", "Status of this node", () => createFieldTable(latest.status)),
  addDetails("settings", "Settings", createSettingsTable),
  addDetails("files", "Files", createFileList),
];

function showNoResponse() {
  const subject = isServer() ? "The server" : "This node";
  setHeadline("No response", $("origin").textContent);
  renderProblems([
    lastResponseMs
      ? `${subject} has not responded since ${formatTime(lastResponseMs)}. The page shows its last known state.`
      : `${subject} is not responding.`,
  ]);
}

/// Polls the API once, and shows either the responses or that there were none.
async function refresh() {
  const isFresh = await fetchLatest().then(() => true, () => false);
  // Silence alone may be a network fault. It means an exit only if the node has announced one.
  const node = isServer() ? null : latest.status?.node;
  const hasEnded = node?.state === "finished" && node.is_leaving === true;
  document.body.classList.toggle("stale", !isFresh && !hasEnded);
  document.body.classList.toggle("exited", !isFresh && hasEnded);

  if (!isFresh) {
    if (!hasEnded) showNoResponse();
    // Do not fail over immediately. After a run, all nodes exit together, and another node may still respond for a
    // moment.
    failedPolls++;
    if (failedPolls > 1 && latest.members) await failOver(latest.members.members);
    return;
  }

  lastResponseMs = Date.now();
  failedPolls = 0;
  renderTokenNote(latest.model, /* hasDownloads= */ !isServer() && latest.status.node.state === "finished");
  if (isServer()) {
    renderServer(latest.model);
  } else {
    renderNode(latest);
    completeMove(latest.members.members);
    await Promise.allSettled(detailRefreshers.map((refreshDetails) => refreshDetails()));
  }
}

async function poll() {
  try {
    await refresh();
  } finally {
    setTimeout(poll, kPollIntervalMs);
  }
}

// The accuracy chart is drawn only while "Details" is open.
$("details").addEventListener("toggle", () => {
  if (latest.status && !document.body.classList.contains("stale")) renderNode(latest);
});
poll();
