// Formats numbers and times for display. An unknown value is shown as a dash.
"use strict";

const isKnown = (value) => value !== null && value !== undefined && !Number.isNaN(value);
const formatIfKnown = (value, format) => (isKnown(value) ? format(value) : "–");

const formatCount = (value) => formatIfKnown(value, (x) => x.toLocaleString("en"));
const formatEpoch = (value) => formatIfKnown(value, (x) => x.toFixed(1));
/// Formats a fraction from 0 to 1.
const formatPercent = (value, decimals = 2) => formatIfKnown(value, (x) => `${(100 * x).toFixed(decimals)} %`);

/// Returns true if `value` has too many zeros to be read without an exponent. The terminal uses the same limits.
const needsExponent = (value) => value !== 0 && (Math.abs(value) < 1e-4 || Math.abs(value) >= 1e15);
const formatWithExponent = (value, digits) => Number(value.toPrecision(digits)).toExponential();

/// Formats a number with `digits` significant digits, or with `decimals` decimals if that is more precise.
const formatNumber = (value, digits = 6, decimals = 0) =>
  formatIfKnown(value, (x) => {
    if (needsExponent(x)) return formatWithExponent(x, digits);
    return x.toLocaleString("en", {
      maximumSignificantDigits: digits,
      maximumFractionDigits: decimals,
      roundingPriority: "morePrecision",
    });
  });
/// Formats a loss, which in a regression can have any magnitude.
const formatLoss = (value) => (value >= 0.001 && value < 10 ? value.toFixed(5) : formatNumber(value, 4));
/// Formats a large number with three digits, such as "18.8K".
const formatCompact = (value) =>
  formatIfKnown(value, (x) => x.toLocaleString("en", { maximumSignificantDigits: 3, notation: "compact" }));
/// Formats a round number for an axis, such as "2015" or "250K".
function formatAxisNumber(value) {
  const kDigits = 10;
  if (needsExponent(value)) return formatWithExponent(value, kDigits);
  return value.toLocaleString("en", {
    maximumSignificantDigits: kDigits,
    notation: Math.abs(value) >= 1e4 ? "compact" : "standard",
    useGrouping: false,
  });
}
/// Formats a count with its noun, such as "1 node" or "1,200 rows".
const formatCountOf = (count, noun) => `${formatCount(count)} ${noun}${count === 1 ? "" : "s"}`;
const formatTime = (time) => new Date(time).toLocaleTimeString();

/// Returns the unit in which to show a duration, as {name, seconds}.
function chooseTimeUnit(seconds) {
  if (seconds >= 2 * 86400) return { name: "days", seconds: 86400 };
  if (seconds >= 2 * 3600) return { name: "h", seconds: 3600 };
  if (seconds >= 2 * 60) return { name: "min", seconds: 60 };
  if (seconds >= 0.1 || seconds === 0) return { name: "s", seconds: 1 };
  return { name: "ms", seconds: 0.001 };
}

function formatDuration(seconds) {
  if (!isKnown(seconds)) return "–";
  const unit = chooseTimeUnit(seconds);
  const amount = seconds / unit.seconds;
  return `${amount >= 10 ? Math.round(amount) : formatNumber(amount, 2)}\u00a0${unit.name}`;
}

/// Lists a few names, and counts the rest.
function formatNames(names) {
  const kMaxNames = 4;
  if (names.length <= kMaxNames) return new Intl.ListFormat("en-GB").format(names);
  return `${names.slice(0, kMaxNames - 1).join(", ")} and ${names.length - kMaxNames + 1} others`;
}

/// Joins the parts that are not empty into one line.
const joinFacts = (parts) => parts.filter(Boolean).join(" · ");
