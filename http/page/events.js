// Shows the events of a run's timeline, as a list and as markers for the charts.
"use strict";

/// The wording and the colour of each kind of event. Only changes of the membership are marked.
const kEventKinds = {
  joined: { verb: "joined", colour: "good", isMarked: true },
  returned: { verb: "returned", colour: "good", isMarked: true },
  failed: { verb: "died", colour: "bad", isMarked: true },
  unreachable: { verb: "became unreachable", colour: "bad", isMarked: true },
  left: { verb: "left", colour: "soft", isMarked: true },
  coordinator: { verb: "became the coordinator" },
  stopped: { verb: "ended the training" },
};

/// Merges events of one kind that follow each other closely, such as the failure of a whole rack.
/// Returns a list of {seconds, kind, names, summary, detail}, oldest first.
function groupEvents(events) {
  const kMaxSpreadSeconds = 2;
  const groups = [];
  for (const { t_seconds: seconds, change, name, detail } of events) {
    if (!Object.hasOwn(kEventKinds, change)) continue; // A newer node may know more kinds.

    const kind = kEventKinds[change];
    const group = groups.findLast((each) => each.kind === kind);
    const isGroupRecent = group && seconds - group.seconds < kMaxSpreadSeconds;
    if (kind.isMarked && isGroupRecent && !group.names.includes(name)) {
      group.names.push(name);
      group.summary = `${group.names.length} nodes ${kind.verb}`;
      group.detail = formatNames(group.names);
    } else {
      groups.push({ seconds, kind, names: [name], summary: `${name} ${kind.verb}`, detail });
    }
  }
  return groups;
}

/// Returns the markers for drawChart().
function toMarkers(events) {
  return groupEvents(events).filter(({ kind }) => kind.isMarked)
    .map(({ seconds, summary, kind }) => ({ x: seconds, label: summary, colour: kind.colour }));
}

/// Creates the list item for a group of groupEvents().
function createEventItem({ seconds, kind, summary, detail }) {
  const time = element("span", { class: "soft" }, formatDuration(seconds));
  const headline = element("b", { class: kind.colour ?? "" }, summary);
  const note = detail && element("span", { class: "soft" }, `· ${detail}`);
  return element("li", {}, time, element("span", {}, headline, " ", note));
}

/// Lists the events, newest first.
function renderEvents(events) {
  const start = { seconds: 0, kind: {}, summary: "The run began" };
  const items = [start, ...groupEvents(events)].reverse().map(createEventItem);
  setContent($("events"), element("ol", { class: "events" }, items));
}
