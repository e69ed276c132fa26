// Describes a trained model: its most important columns and words, and its test results by class.
"use strict";

const createOmissionNote = (text) => element("p", { class: "soft" }, `Not shown: ${text}`);

function describeWordGroup(label, isRegression) {
  if (isRegression) return label === "more" ? "Raises the prediction" : "Lowers the prediction";
  return `Predicts “${label}”`;
}

/// Creates the bars of the `columns`, whose effects are shares from 0 to 1.
function createShareGroup(columns) {
  const bars = columns.map(({ name, effect }) => ({ name, value: formatPercent(effect, 0), share: effect }));
  return element("div", {}, element("h3", {}, "Share of each column"), createBars(bars, "node-0"));
}

/// Creates the bars of the `words` of each label: side by side, or for many labels one at a time, with a menu.
function createWordGroups(words, isRegression) {
  const kMaxGroups = 4;
  const labels = [...new Set(words.map(({ label }) => label))];
  const createLabelBars = (index, scaleWords, colour) => {
    const own = words.filter(({ label }) => label === labels[index]);
    const largest = Math.max(...(scaleWords ?? own).map(({ effect }) => effect));
    const bars = own.map(({ name, effect }) => ({ name, value: formatNumber(effect, 3), share: effect / largest }));
    return [element("h3", {}, describeWordGroup(labels[index], isRegression)), createBars(bars, colour)];
  };

  if (labels.length <= kMaxGroups) {
    return labels.map((_, index) => element("div", {}, createLabelBars(index, words, `node-${index + 1}`)));
  }
  const chosen = element("div");
  const show = (index) => chosen.replaceChildren(...createLabelBars(index, null, "node-1"));
  show(0);

  return [element("div", {}, createClassMenu(labels, show), chosen)];
}

/// Shows the most important columns and words of `report`, which is the content of report.json or null.
function renderEffects(report) {
  const columns = (report?.data?.effects ?? []).filter(({ label }) => label === "");
  const words = report?.data?.words ?? [];
  $("effects").replaceChildren();
  $("effects").hidden = columns.length + words.length === 0;
  if ($("effects").hidden) return;

  const note =
    "a word's effect is its weight times the spread of its values, with all other columns and words held fixed";
  const groups = [columns.length > 0 && createShareGroup(columns), ...createWordGroups(words, isRegressionRun(report))];
  const unlisted = countClasses(report) - new Set(words.map(({ label }) => label)).size;
  setContent(
    $("effects"),
    element("h2", {}, "What matters most ", words.length > 0 && element("span", { class: "soft" }, note)),
    element("div", { class: "groups" }, groups),
    words.length > 0 && unlisted > 0 && createOmissionNote(`the words of ${unlisted} of the classes`),
  );
}

const countClasses = ({ run, data }) => run?.labels ?? data.classes.length;

function hasLongName(names) {
  const kMaxShortLength = 12;
  return names.some(({ length }) => length > kMaxShortLength);
}

/// Creates the element of a class `name` that may wrap after its underscores.
const allowWrapping = (name) =>
  element("bdi", {}, name.split(/(?<=_)/).flatMap((part) => [new Text(part), element("wbr")]));

/// Creates the confusion matrix. Each cell is shaded by its share of the rows of its true class.
function createConfusionMatrix(confusion, names) {
  const isNumbered = hasLongName(names); // Long names do not fit above the columns.
  const createRowName = (
    index,
  ) => [isNumbered && element("span", { class: "soft" }, `${index + 1}. `), allowWrapping(names[index])];

  const createRow = (counts, actual) => {
    const total = Math.max(1, counts.reduce((a, b) => a + b, 0));
    const cells = counts.map((count, predicted) =>
      element("td", {
        "--colour": `var(--${predicted === actual ? "node-0" : "node-7"})`,
        "--share": `${50 * Math.sqrt(count / total)}%`, // The root keeps rare mistakes visible.
      }, formatCount(count))
    );
    return element("tr", {}, element("th", { scope: "row", class: "name" }, createRowName(actual)), cells);
  };

  const headings = [
    element("th", { scope: "col" }, "true class"),
    ...names.map((name, index) => element("th", { scope: "col", title: name }, isNumbered ? `${index + 1}.` : name)),
  ];
  return element(
    "table",
    { class: isNumbered ? "matrix numbered" : "matrix", "--columns": headings.length },
    element("thead", {}, element("tr", {}, headings)),
    element("tbody", {}, confusion.map(createRow)),
  );
}

function createTableCard(title, note, table) {
  const heading = element("h2", {}, title, " ", element("span", { class: "soft" }, note));
  return element("section", { class: "card" }, heading, createScrollBox(title, table));
}

/// Shows the test results by class. `metrics` is as in report.json, and `classNames` maps its labels to names.
function renderClasses({ labels = [], confusion }, classNames) {
  const kMaxMatrixClasses = 40;
  const getName = ({ label }) => classNames.get(label);

  const columns = [
    { title: "Class", cell: (each) => allowWrapping(getName(each)), style: "name" },
    { title: "Rows", cell: ({ rows }) => formatCount(rows), style: "number" },
    { title: "Precision", cell: ({ precision }) => formatPercent(precision, 1), style: "number" },
    { title: "Recall", cell: ({ recall }) => formatPercent(recall, 1), style: "number" },
    { title: "F1", cell: ({ f1 }) => formatPercent(f1, 1), style: "number" },
  ];
  const results = createTable(columns, labels);
  results.classList.toggle("long-names", hasLongName(labels.map(getName)));
  const resultsCard = createTableCard("Results by class", `${labels.length} classes, on the test rows`, results);

  const showsMatrix = confusion?.length === labels.length && labels.length <= kMaxMatrixClasses;
  const matrix = showsMatrix && createConfusionMatrix(confusion, labels.map(getName));
  const matrixCard = matrix && createTableCard("Confusion matrix", "one column per predicted class", matrix);

  setContent($("classes"), labels.length > 0 && [matrixCard, resultsCard]);
}
