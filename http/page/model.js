// Describes a trained model: its most important columns and words, and its test results by class.
"use strict";

function describeEffectGroup(label, isRegression) {
  if (label === "") return "Share of each column";
  if (isRegression) return label === "more" ? "Raises the prediction" : "Lowers the prediction";
  return `Predicts “${label}”`;
}

/// Shows the most important columns and words. `data` is the `data` field of report.json, if available.
function renderEffects(data, isRegression) {
  // The label of a word says what it predicts. A column has an empty label, and its effect is a share from 0 to 1.
  const columns = (data?.effects ?? []).filter(({ label }) => label === "");
  const words = data?.words ?? [];
  const effects = [...columns, ...words];

  const largestWordEffect = Math.max(...words.map(({ effect }) => effect));
  const toBar = ({ name, label, effect }) => {
    if (label === "") return { name, value: formatPercent(effect, 0), share: effect };
    return { name, value: formatNumber(effect, 3), share: effect / largestWordEffect };
  };

  // Each label gets a group of bars in its own colour.
  const labels = [...new Set(effects.map(({ label }) => label))];
  const groups = labels.map((label, index) => {
    const title = element("h3", {}, describeEffectGroup(label, isRegression));
    const bars = effects.filter((each) => each.label === label).map(toBar);
    return element("div", {}, title, createBars(bars, `node-${index % kNodeColours}`));
  });

  const note =
    "a word's effect is its weight times the spread of its values, with all other columns and words held fixed";
  const heading = element("h2", {}, "What matters most ", words.length > 0 && element("span", { class: "soft" }, note));
  setContent($("effects"), groups.length > 0 && [heading, element("div", { class: "groups" }, groups)]);
}

/// Creates the confusion matrix. Each cell is shaded by its share of the rows of its true class.
function createConfusionMatrix(confusion, names) {
  const createRow = (counts, actual) => {
    const total = Math.max(1, counts.reduce((a, b) => a + b, 0));
    const cells = counts.map((count, predicted) =>
      element("td", {
        "--colour": `var(--${predicted === actual ? "node-0" : "node-7"})`,
        "--share": `${50 * Math.sqrt(count / total)}%`, // The root keeps rare mistakes visible.
      }, formatCount(count))
    );
    return element("tr", {}, element("th", { scope: "row", title: names[actual] }, names[actual]), cells);
  };

  const headings = ["true class", ...names].map((name) => element("th", { scope: "col", title: name }, name));
  return element(
    "table",
    { class: "matrix", "--columns": headings.length },
    element("thead", {}, element("tr", {}, headings)),
    element("tbody", {}, confusion.map(createRow)),
  );
}

/// Returns the name of `label`. `classNames` lists the names of the labels 1, 2, …, if they have names.
function getClassName(label, classNames) {
  if (classNames.length > 0) return classNames[label - 1] ?? "(unknown)";
  return `${Number(label?.toPrecision(7))}`; // A label is a 32-bit float, which has about 7 digits.
}

function createTableCard(title, note, table) {
  const heading = element("h2", {}, title, " ", element("span", { class: "soft" }, note));
  return element("section", { class: "card" }, heading, createScrollBox(title, table));
}

/// Shows the test results by class. `metrics` is as in report.json.
function renderClasses({ labels = [], confusion }, classNames) {
  const kMaxMatrixClasses = 40;
  const getName = ({ label }) => getClassName(label, classNames);

  const columns = [
    { title: "Class", cell: getName },
    { title: "Rows", cell: ({ rows }) => formatCount(rows), style: "number" },
    { title: "Precision", cell: ({ precision }) => formatPercent(precision, 1), style: "number" },
    { title: "Recall", cell: ({ recall }) => formatPercent(recall, 1), style: "number" },
    { title: "F1", cell: ({ f1 }) => formatPercent(f1, 1), style: "number optional" },
  ];
  const resultsCard = createTableCard("Results by class", "on the test rows", createTable(columns, labels));

  const showsMatrix = confusion?.length === labels.length && labels.length <= kMaxMatrixClasses;
  const matrix = showsMatrix && createConfusionMatrix(confusion, labels.map(getName));
  const matrixCard = matrix && createTableCard("Confusion matrix", "one column per predicted class", matrix);

  setContent($("classes"), labels.length > 0 && [matrixCard, resultsCard]);
}
