// The sections under "Details", which show JSON data as tables.
"use strict";

/// Formats any JSON value for a table cell.
function formatCell(value) {
  if (!isKnown(value)) return "–";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return Number.isInteger(value) ? formatCount(value) : formatNumber(value);
  if (typeof value === "string") return value;
  const parts = Array.isArray(value)
    ? value.map(formatCell)
    : Object.entries(value).map(([key, each]) => `${key} ${formatCell(each)}`);
  return parts.join(", ") || "–";
}

const formatKey = (key) => key.replaceAll("_", " ");

/// Creates a table with one row per field of `object`. Nested objects add their fields.
function createFieldTable(object) {
  const flatten = (
    value,
    path,
  ) => (value?.constructor === Object
    ? Object.entries(value).flatMap(([key, each]) => flatten(each, [...path, formatKey(key)]))
    : [{ name: path.join(" › "), value }]);
  return createTable([{ title: "Name", cell: ({ name }) => name }, {
    title: "Value",
    cell: ({ value }) => formatCell(value),
    style: "wrap",
  }], flatten(object ?? {}, []));
}

/// Creates a table of the last objects in `rows`, with one column per field that any of them has.
function createRowTable(rows) {
  const kMaxRows = 200;
  if (rows.length === 0) return element("p", { class: "soft" }, "None.");
  const shown = rows.slice(-kMaxRows);
  const keys = Object.keys(shown[0]).filter((key) => key !== "id" && shown.some((row) => isKnown(row[key])));
  const columns = keys.map((key) => ({
    title: formatKey(key),
    cell: (row) => formatCell(row[key]),
    style: shown.some((row) => typeof row[key] === "number") ? "number" : "",
  }));
  return [
    rows.length > kMaxRows && element("p", { class: "soft" }, `Only the last ${kMaxRows} rows are shown.`),
    createTable(columns, shown),
  ];
}

/// Creates a list of links to the files of a run. Each is {name, url, uploadedUrl}.
function createFileLinks(files) {
  const isWebUrl = (url) => /^https?:\/\//i.test(url ?? ""); // The upload server chose it, and could have sent a script.
  return element(
    "ul",
    { class: "links" },
    files.map(({ name, url, uploadedUrl }) =>
      element(
        "li",
        {},
        element("a", { href: url }, name),
        isWebUrl(uploadedUrl) && [" (", element("a", { href: uploadedUrl }, "uploaded copy"), ")"],
      )
    ),
  );
}

/// Adds a closed section to "Details". Returns a function that fills it with the result of
/// `createContent`, which may be asynchronous, if it is open. Opening the section calls that too.
function addDetails(id, title, createContent) {
  const box = createScrollBox(title);
  const section = element("details", { id }, element("summary", {}, title), box);
  const refresh = async () => {
    if (section.open && $("details").open) setContent(box, await createContent());
  };
  section.addEventListener("toggle", () => refresh().catch(() => setContent(box, "This node is not responding.")));
  $("details").append(section);
  return refresh;
}

/// Adds the section on the evaluations, which is open if it has to replace the charts.
function addEvaluations(getHistory) {
  const refresh = addDetails("evaluations", "Evaluations", () => createRowTable(getHistory()));
  if (!canDrawCharts) $("details").open = $("evaluations").open = true;
  return refresh;
}
