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

/// Lists the values in nested objects as {name, value}. `path` has the keys that lead to `value`.
function flattenFields(value, path = []) {
  if (value?.constructor !== Object) return [{ name: path.join(" › "), value }];
  return Object.entries(value).flatMap(([key, each]) => flattenFields(each, [...path, formatKey(key)]));
}

/// Creates a table with one row per field of `object`. Nested objects add their fields.
function createFieldTable(object) {
  const columns = [
    { title: "Name", cell: ({ name }) => name },
    { title: "Value", cell: ({ value }) => formatCell(value), style: "wrap" },
  ];
  return createTable(columns, flattenFields(object ?? {}));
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

/// Creates a list of links to the files of a run. Each is {name, url, uploadedUrl}, and either URL may be missing.
function createFileLinks(files) {
  const items = files.map(({ name, url, uploadedUrl }) => {
    // The upload server chose this URL, and could have sent one that runs a script.
    const isWebUrl = /^https?:\/\//i.test(uploadedUrl ?? "");
    if (!url) return element("li", {}, isWebUrl ? element("a", { href: uploadedUrl }, name) : name);

    const uploadedLink = isWebUrl && [" (", element("a", { href: uploadedUrl }, "uploaded copy"), ")"];
    return element("li", {}, element("a", { href: url }, name), uploadedLink);
  });
  return element("ul", { class: "links" }, items);
}

/// Adds a closed section to "Details". When the user opens it, it shows the result of `createContent`, which may be
/// asynchronous. Returns a function that refreshes the section if it is open.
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
