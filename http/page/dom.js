// Builds and updates elements.
//
// Names come from the user's data and from other nodes, so no script may parse a string as HTML.
// These functions insert every string as text.
"use strict";

const $ = (id) => document.getElementById(id);

/// The blocks of the right-to-left scripts, and the control characters that begin such text.
const kRightToLeft = String.raw`\u0590-\u08ff\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}` +
  String.raw`\u200f\u202b\u202e\u2067`;

/// Matches a right-to-left name: all text between quotes, or else the words and numbers up to the next punctuation.
const kRightToLeftName = new RegExp(
  `((?<=[“"])(?=[^“”"]*[${kRightToLeft}])[^“”"]+(?=[”"])|[${kRightToLeft}](?:[${kRightToLeft}\\d _-]*[${kRightToLeft}\\d])?)`,
  "u",
);

/// Converts `text` to nodes. Each right-to-left name gets a <bdi>, because it would swap places with a number beside
/// it. Names also arrive within the sentences of the program, so they are recognized by their script.
function toTextNodes(text) {
  const parts = text.split(kRightToLeftName); // The names have the odd indices.
  if (parts.length === 1) return [new Text(text)];
  return parts.map((part, index) => (index % 2 === 1 ? element("bdi", {}, new Text(part)) : new Text(part)));
}

/// Converts strings to nodes, and drops the false and null of conditional children.
function toNodes(children) {
  return children.flat().filter(Boolean).flatMap((child) => (child instanceof Node ? child : toTextNodes(`${child}`)));
}

/// Creates an element. An attribute whose name starts with "--" sets a CSS variable, because the
/// page's security policy forbids style attributes. `children` are elements, strings or arrays.
function element(tag, attributes = {}, ...children) {
  const created = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("--")) created.style.setProperty(name, value);
    else created.setAttribute(name, value);
  }
  created.append(...toNodes(children));
  return created;
}

/// Gives `parent` the nodes `children`. Unchanged nodes stay in place, so that they keep the focus,
/// the selection and the scroll position, and screen readers do not repeat them.
function patchChildren(parent, children) {
  while (parent.childNodes.length > children.length) parent.lastChild.remove();

  children.forEach((child, index) => {
    const old = parent.childNodes[index];
    if (old === undefined) {
      parent.append(child);
    } else if (!old.isEqualNode(child)) {
      const differsOnlyInChildren = old.cloneNode().isEqualNode(child.cloneNode()); // The clones are shallow.
      if (differsOnlyInChildren) patchChildren(old, [...child.childNodes]);
      else old.replaceWith(child);
    }
  });
}

/// Sets the content of `target`, and hides `target` if there is none.
function setContent(target, ...children) {
  const nodes = toNodes(children);
  target.hidden = nodes.length === 0;
  patchChildren(target, nodes);
}

/// Creates a table with one row per item. Each column is {title, cell(item), style}, where `style`
/// is an optional CSS class. The first column holds the headings of the rows.
function createTable(columns, items) {
  const headings = columns.map(({ title, style = "" }) => element("th", { scope: "col", class: style }, title));
  const rows = items.map((item) => {
    const cells = columns.map(({ cell, style = "" }, index) => {
      if (index === 0) return element("th", { scope: "row", class: style }, cell(item));
      return element("td", { class: style }, cell(item));
    });
    return element("tr", {}, cells);
  });
  return element("table", {}, element("thead", {}, element("tr", {}, headings)), element("tbody", {}, rows));
}

/// Creates a box whose content can be scrolled, also with the keyboard.
const createScrollBox = (label, ...children) =>
  element("div", { class: "scroll", role: "group", "aria-label": label, tabindex: 0 }, ...children);

/// Creates a menu of the classes `names`, which calls `onChoice` with the index of the chosen class.
function createClassMenu(names, onChoice) {
  const menu = element("select", {}, names.map((name) => element("option", {}, name)));
  menu.addEventListener("change", () => onChoice(menu.selectedIndex));
  return element("label", { class: "class-menu" }, "Class", menu);
}

/// Creates a small square. `colour` names a colour variable of page.css; without it, the square is grey.
const createSwatch = (colour) => element("span", { class: "swatch", "--colour": `var(--${colour ?? "line"})` });

/// Creates a list of horizontal bars. Each is {name, value, share}, with a share from 0 to 1.
function createBars(bars, colour) {
  return element(
    "ol",
    { class: "bars", "--colour": `var(--${colour})` },
    bars.map(({ name, value, share }) =>
      element("li", { "--share": `${100 * share}%` }, element("span", {}, name), element("span", {}, value))
    ),
  );
}
