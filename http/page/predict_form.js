// The form that sends one row or sentence to POST /v1/predict, and shows the answer.
"use strict";

let formModel = null; // The model that the form describes, as in GET /v1/model.
let predictionNumber = 0; // Counts the requests, so that a late answer cannot replace a newer one.

const kFormHints = {
  csv: "An empty field is a missing value.",
  text: "",
  svmlight: "Features that you leave out are 0.",
};

/// Returns the number in `text`, or undefined if it is not a plain decimal number.
function parseNumber(text) {
  return /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text) && Number.isFinite(Number(text)) ? Number(text) : undefined;
}

/// Creates the control for a column with `categories`: a menu, or for many a field with suggestions.
function createCategoryInput(categories, id) {
  const kMaxMenuItems = 300;
  const options = categories.map((value) => element("option", { value }, value || "(missing)"));
  if (options.length <= kMaxMenuItems) return element("select", {}, options);

  const suggestions = element("datalist", { id });
  for (const option of options) suggestions.append(option); // There may be too many for one call.
  return [element("input", { list: id, placeholder: "category", autocapitalize: "off" }), suggestions];
}

/// Creates the labelled control for the column of the model at `index`.
function createField({ name, kind, mean, categories }, index) {
  if (categories?.length > 0) {
    return element("label", { class: "soft" }, name, createCategoryInput(categories, `categories-${index}`));
  }

  const placeholders = {
    numeric: isKnown(mean) ? `mean ${Number(mean.toPrecision(4))}` : "number",
    date: "YYYY-MM-DD",
    categorical: "category",
    embedding: "[0.1, -0.3, …]",
  };
  const input = kind === "text"
    ? element("textarea", { rows: 2, placeholder: "Type a sentence" })
    : element("input", { placeholder: placeholders[kind], autocapitalize: "off" });
  return element("label", { class: kind === "text" ? "soft wide" : "soft" }, name, input);
}

function createFields({ input_format: format, columns }) {
  if (format !== "svmlight") return columns.map(createField);
  return [
    element(
      "label",
      { class: "soft wide" },
      "A row, as pairs of a feature id and its value",
      element("input", { placeholder: "3:0.5 17:1" }),
    ),
  ];
}

/// Converts a line such as "3:0.5 17:1" to an object. Throws an Error for the user if it is malformed.
function parseSvmlightRow(line) {
  const words = line.split(/\s+/).filter(Boolean);
  if (words.length > 1 && !words[0].includes(":")) words.shift(); // A line from a file starts with its label.
  return Object.fromEntries(words.map((word) => {
    const [, id, value] = /^(\d+):(.+)$/.exec(word) ?? [];
    if (parseNumber(value) === undefined) throw new Error(`“${word}” is not a pair such as 3:0.5`);
    return [id, parseNumber(value)];
  }));
}

/// Returns the content of the form as a row for POST /v1/predict.
function readRow() {
  const texts = [...$("predict-fields").querySelectorAll("input, select, textarea")].map(({ value }) => value.trim());
  if (formModel.input_format === "svmlight") return parseSvmlightRow(texts[0]);

  return Object.fromEntries(formModel.columns.map(({ name, kind }, index) => {
    const text = texts[index];
    if (text === "") return [name, null];

    // The server interprets any text that is not a plain number.
    const expectsNumber = kind === "numeric" || kind === "exposure";
    const number = expectsNumber ? parseNumber(text) : undefined;
    return [name, number ?? text];
  }));
}

/// Sends `row` to the model, and returns the answer. Throws an Error for the user on failure.
async function requestPrediction(row) {
  const options = {
    method: "POST",
    headers: { "Content-Type": "application/json", ...tokenHeaders },
    body: JSON.stringify([row]),
    signal: AbortSignal.timeout(30000),
  };
  const response = await fetch("v1/predict", options).catch(() => null);
  if (response === null) throw new Error("No response");

  const answer = await response.json().catch(() => null);
  if (!response.ok || answer === null) throw new Error(answer?.detail ?? `HTTP status ${response.status}`);
  return answer;
}

function formatLabel(label) {
  if (formModel.task === "regression") return formatNumber(label);
  return Array.isArray(label) ? label.join(", ") || "no label" : `${label}`;
}

/// Creates bars for the most likely classes: their probabilities if the model has any, else their scores.
function createClassBars({ probabilities, scores }) {
  const kMaxBars = 5;
  const ranked = Object.entries(probabilities ?? scores).sort(([, a], [, b]) => b - a);
  const [highest, lowest] = [ranked[0][1], ranked.at(-1)[1]];

  const bars = ranked.slice(0, kMaxBars).map(([name, value]) => {
    if (probabilities) return { name, value: formatPercent(value, 1), share: value };
    return { name, value: `score ${formatNumber(value, 3)}`, share: (value - lowest) / (highest - lowest || 1) };
  });
  return createBars(bars, "node-0");
}

/// Creates the elements that show a response of POST /v1/predict for one row.
function createPrediction({ predictions: [prediction], warnings = [] }) {
  const { label, score, scores, probabilities } = prediction;
  const { task, label_column: column, positive_class: positive, threshold } = formModel;

  let confidence = null;
  if (probabilities || scores) {
    confidence = createClassBars(prediction);
  } else if (task !== "regression") {
    const note = joinFacts([`score ${formatNumber(score, 3)}`, isKnown(positive) && `above 0 means “${positive}”`]);
    confidence = element("p", { class: "soft" }, note);
  }

  return [
    element("h3", {}, column ? `Predicted ${column}` : "Prediction"),
    element("b", { class: "figure" }, formatLabel(label)),
    confidence,
    isKnown(threshold) &&
    element("p", { class: "soft" }, `“${positive}” is predicted above ${formatNumber(100 * threshold)} %.`),
    ...warnings.map((warning) => element("p", { class: "warning" }, warning)),
  ];
}

/// Handles the submission of the form: shows the prediction or the error, unless a newer request has been sent.
async function predict(event) {
  event.preventDefault();
  const number = ++predictionNumber;

  let content;
  try {
    content = createPrediction(await requestPrediction(readRow()));
  } catch (error) {
    content = [element("p", { class: "bad" }, error.message)];
  }

  if (number === predictionNumber) patchChildren($("prediction"), toNodes(content));
}

/// Shows the form for `model`, as in GET /v1/model. Keeps the user's input unless the columns changed.
function renderPredictForm(model) {
  const describeInput = (each) =>
    JSON.stringify([each?.input_format, each?.columns?.map(({ name, kind, categories }) => [name, kind, categories])]);
  $("predict").hidden = !model.input_format;
  if (model.input_format && describeInput(model) !== describeInput(formModel)) {
    $("predict-fields").replaceChildren(...createFields(model));
    setContent($("predict-hint"), kFormHints[model.input_format]);
  }

  if (model.digest !== formModel?.digest) $("prediction").replaceChildren(); // The server has loaded another model.
  formModel = model;
}

$("predict-form").addEventListener("submit", predict);
