// Shows which words of a text speak for and against a prediction, from `words` in the answer of POST /v1/predict.
// The answer has the positions of the words, so the page never splits a text itself.
"use strict";

const kMarkedWords = 5; // The number of words for a class, and of words against it.

/// Cuts `text` into runs {text, part}. The part of a run is the sum of the `parts` whose spans cover it, because a
/// word can also belong to listed n-grams.
function cutAtSpans(text, parts) {
  const characters = [...text]; // The spans count code points.
  const sums = characters.map(() => 0);
  for (const { part, spans } of parts) {
    for (const [start, end] of spans) {
      for (let index = start; index < end; index++) sums[index] += part;
    }
  }

  const runs = [];
  characters.forEach((character, index) => {
    if (runs.at(-1)?.part === sums[index]) runs.at(-1).text += character;
    else runs.push({ text: character, part: sums[index] });
  });
  return runs;
}

/// Creates a paragraph with `text`, in which the words of `parts` are marked. A larger part has a stronger colour.
function createMarkedText(text, parts) {
  const runs = cutAtSpans(text, parts);
  const largest = runs.reduce((most, { part }) => Math.max(most, Math.abs(part)), 0);

  // Plain text nodes keep the order of a right-to-left sentence, which element() would isolate run by run.
  const paragraph = element("p", { class: "marked", dir: "auto", tabindex: 0 });
  for (const { text, part } of runs) {
    const strength = `${Math.round(10 + 45 * Math.abs(part) / largest)}%`;
    const attributes = { class: part > 0 ? "for" : "against", "--strength": strength };
    paragraph.append(part === 0 ? new Text(text) : element("mark", attributes, new Text(text)));
  }
  return paragraph;
}

/// Creates the list of the words with their parts, and the rest.
function createWordParts({ parts, rest }) {
  // All parts get the decimals that show three digits of the largest one.
  const largest = Math.max(...parts.map(({ part }) => Math.abs(part)));
  const decimals = Math.min(Math.max(2 - Math.floor(Math.log10(largest)), 0), 20);
  const formatPart = (part) =>
    part.toLocaleString("en", {
      minimumFractionDigits: decimals,
      maximumFractionDigits: decimals,
      signDisplay: "exceptZero",
    });
  const createItem = (name, part, style) =>
    element("li", {}, element("bdi", {}, name), " ", element("span", { class: style }, formatPart(part)));

  const items = parts.map(({ word, part }) => createItem(word, part, part > 0 ? "good" : "bad"));
  return element("ul", { class: "word-parts" }, items, createItem("(rest)", rest, "soft"));
}

/// Creates the elements that explain one prediction. `texts` maps the name of each column to what the user has typed.
function createWordExplanations(words, texts) {
  const kMaxExplanations = 10;
  const explained = words.filter(({ parts }) => parts.length > 0).slice(0, kMaxExplanations);

  return explained.map((each) => {
    const subject = texts.size > 1 ? `Words in ${each.column}` : "Words";
    const effect = each.label === null ? "that raise and lower the prediction" : `for and against “${each.label}”`;
    const heading = element("h4", {}, `${subject} ${effect}`);
    return element("div", {}, heading, createMarkedText(texts.get(each.column), each.parts), createWordParts(each));
  });
}
