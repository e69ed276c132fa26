// The form that sends one row or sentence to POST /v1/predict, and shows the answer.
// Each field is sent as typed, so the program reads it exactly like a field of a file.
"use strict";

let formModel = null; // The model that the form describes, as in GET /v1/model.
let formVersion = null; // Identifies the weights to which the shown answer belongs.
let isModelFinal = false;
let predictionNumber = 0; // Counts the requests, so that a late answer cannot replace a newer one.

function describeFormInput({ input_format: format, columns, has_decimal_comma: hasDecimalComma }) {
  if (format === "svmlight") return "Features that you leave out are 0.";
  if (format === "text") return "";

  const hasNumbers = columns.some(({ kind }) => kind === "numeric");
  const notation = hasNumbers ? ` Numbers have a decimal ${hasDecimalComma ? "comma" : "point"}.` : "";
  return `An empty field is a missing value.${notation}`;
}

/// Returns `categories` in the order of a menu: numbers by their value, and then words, with "week 2" before "week 10".
function sortCategories(categories) {
  const isNumber = (text) => Number.isFinite(Number(text));
  const numbers = categories.filter(isNumber).sort((a, b) => a - b);
  const words = categories.filter((text) => !isNumber(text)).sort(new Intl.Collator("en", { numeric: true }).compare);
  return numbers.concat(words);
}

/// Creates the control for a column with `categories`: a menu, or for many a field with suggestions.
function createCategoryInput(categories, id) {
  const kMaxMenuItems = 300;
  const options = sortCategories(categories.filter(Boolean)).map((value) => element("option", { value }, value));
  if (options.length <= kMaxMenuItems) {
    return element("select", {}, element("option", { value: "" }, "(missing)"), options);
  }

  const suggestions = element("datalist", { id });
  for (const option of options) suggestions.append(option); // There may be too many for one call.
  return [element("input", { list: id, placeholder: "category", autocapitalize: "off" }), suggestions];
}

/// Creates the labelled control for the column of the model at `index`.
function createField({ name, kind, example, categories }, index) {
  if (categories?.length > 0) {
    return element("label", { class: "soft" }, name, createCategoryInput(categories, `categories-${index}`));
  }

  const placeholders = { numeric: "number", date: "date", categorical: "category", embedding: "[0.1, -0.3, …]" };
  const input = kind === "text"
    ? element("textarea", { rows: 2, placeholder: "Type a sentence" })
    : element("input", { placeholder: example ? `e.g. ${example}` : placeholders[kind] ?? "", autocapitalize: "off" });
  const width = { text: "wide", date: "double" }[kind] ?? "";
  return element("label", { class: `soft ${width}` }, name, input);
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

const listFormControls = () => [...$("predict-fields").querySelectorAll("input, select, textarea")];

/// Returns the text of each field.
const readFields = () => listFormControls().map(({ value }) => value);

/// Fills in the `texts` of readFields(). A menu gets an entry for a category that it lacks.
function writeFields(texts) {
  listFormControls().forEach((control, index) => {
    const text = texts[index] ?? "";
    control.value = text;
    if (control.value !== text && control.tagName === "SELECT") control.add(new Option(text, text, false, true));
  });
}

/// Splits a line such as "3:0.5 17:1" into [id, value] texts. Throws an Error for the user if a word is no pair.
function splitPairs(line) {
  const words = line.split(/\s+/).filter(Boolean);
  if (words.length > 1 && !words[0].includes(":")) words.shift(); // A line from a file starts with its label.
  return words.map((word) => {
    const pair = /^([^:]+):(.+)$/.exec(word);
    if (!pair) throw new Error(`“${word}” is not a pair such as 3:0.5`);
    return pair.slice(1);
  });
}

/// Returns the content of the form as the body of POST /v1/predict.
function formatRequest() {
  const texts = readFields();
  const fields = formModel.input_format === "svmlight"
    ? splitPairs(texts[0])
    : formModel.columns.map(({ name }, index) => [name, texts[index]]);

  // An object would drop a repeated id, which the program has to see.
  return `[{${fields.map((field) => field.map((text) => JSON.stringify(text)).join(":")).join(",")}}]`;
}

/// Sends `body` to the model, and returns the answer. Throws an Error for the user on failure.
async function requestPrediction(body) {
  const options = {
    method: "POST",
    headers: { "Content-Type": "application/json", ...tokenHeaders },
    body,
    signal: AbortSignal.timeout(30000),
  };
  const readsText = formModel.columns?.some(({ kind }) => kind === "text");
  const response = await fetch(readsText ? `v1/predict?words=${kMarkedWords}` : "v1/predict", options).catch(() =>
    null
  );
  if (response === null) throw new Error("No response");

  const answer = await response.json().catch(() => null);
  if (!response.ok || answer === null) throw new Error(answer?.detail ?? `HTTP status ${response.status}`);
  return answer;
}

function formatLabel(label) {
  if (formModel.task === "regression") return formatNumber(label, 6, /* decimals= */ 2);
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

/// Creates the elements that show a response of POST /v1/predict for one row, whose fields had the `texts`.
function createPrediction({ predictions: [prediction], warnings = [] }, texts) {
  const { label, score, scores, probabilities, words = [] } = prediction;
  const { task, label_column: column, positive_class: positive, threshold } = formModel;
  const subject = task === "multilabel" ? "A label" : `“${positive}”`;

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
    element("p", { class: "soft" }, `${subject} is predicted above ${formatNumber(100 * threshold)} %.`),
    ...createWordExplanations(words, new Map(formModel.columns?.map(({ name }, index) => [name, texts[index]]))),
    !isModelFinal && element("p", { class: "soft" }, "The model is still being trained, so this answer may change."),
    ...warnings.map((warning) => element("p", { class: "warning" }, warning)),
  ];
}

/// Handles the submission of the form: shows the prediction or the error, unless a newer request has been sent.
async function predict(event) {
  event.preventDefault();
  const number = ++predictionNumber;

  let content;
  try {
    const texts = readFields();
    content = createPrediction(await requestPrediction(formatRequest()), texts);
  } catch (error) {
    content = [element("p", { class: "bad" }, error.message)];
  }

  if (number === predictionNumber) patchChildren($("prediction"), toNodes(content));
}

/// Removes the shown answer, and discards any answer that is under way.
function clearPrediction() {
  predictionNumber++;
  $("prediction").replaceChildren();
}

/// Shows the form for `model`, as in GET /v1/model. Keeps the user's input unless the columns changed. Clears the
/// answer if `version` has changed.
function renderPredictForm(model, version, isFinal) {
  const describeInput = (each) => JSON.stringify([each?.input_format, each?.columns?.map(({ name }) => name)]);
  const describeFields = (each) => JSON.stringify([describeInput(each), each?.columns, each?.has_decimal_comma]);
  $("predict").hidden = !model.input_format;
  if (model.input_format && describeFields(model) !== describeFields(formModel)) {
    const texts = describeInput(model) === describeInput(formModel) ? readFields() : [];
    $("predict-fields").replaceChildren(...createFields(model));
    writeFields(texts);
    setContent($("predict-hint"), describeFormInput(model));
  }

  if (version !== formVersion) clearPrediction();
  [formModel, formVersion, isModelFinal] = [model, version, isFinal];
}

$("predict-form").addEventListener("submit", predict);
$("predict-form").addEventListener("input", clearPrediction);
