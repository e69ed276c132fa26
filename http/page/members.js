// The table of the cluster's members, and the addresses of their pages.
"use strict";

/// The states of a member with their colours. The table lists them in this order, problems first.
const kMemberStates = { dead: "bad", suspect: "warning", alive: "", left: "soft" };

/// Returns the IP:PORT of a member's HTTP server. Returns undefined if the member gave a host name,
/// which could point anywhere.
function getHttpAddress({ http, gossip }) {
  const [, host, port] = /^([\d.]+|\[[\da-f:]+\]):(\d+)$/.exec(http) ?? [];
  return port && `${["0.0.0.0", "[::]"].includes(host) ? gossip.replace(/:\d+$/, "") : host}:${port}`;
}

/// Returns the URLs of the pages of the other live members, by member id. There are none if the
/// browser reaches this node through a proxy, because their addresses are then probably unreachable.
function findOtherPages(members) {
  const isDirect = members.some((each) =>
    each.self && getHttpAddress(each) === location.host.replace("localhost", "127.0.0.1")
  );
  const others = members.filter((each) => isDirect && !each.self && each.state === "alive" && getHttpAddress(each));
  return new Map(others.map((each) => [each.id, `${location.protocol}//${getHttpAddress(each)}/`]));
}

function describeMember({ state, since, self, roles, updates_per_second: rate }) {
  const activity = state !== "alive" ? `${state} since ${formatTime(since)}` : rate ? "training" : "alive";
  return [activity, self && "this node", ...roles].filter(Boolean).join(", ");
}

/// Shows `members`, as in GET /v1/members, with their colours in the chart of `timeline`.
function renderMembers(members, timeline) {
  const pages = findOtherPages(members);
  const colours = findNodeColours(timeline);
  const rank = ({ state }) => Object.keys(kMemberStates).indexOf(state);
  const ifAlive = (getText) => (member) => (member.state === "alive" ? getText(member) : "–");
  const columns = [
    {
      title: "Node",
      cell: (
        { id, name },
      ) => [createSwatch(colours.get(name)), pages.has(id) ? element("a", { href: pages.get(id) }, name) : name],
    },
    {
      title: "Status",
      style: "wrap",
      cell: (member) =>
        element("span", { class: kMemberStates[member.state], title: member.evidence ?? "" }, describeMember(member)),
    },
    { title: "Rows/s", style: "number", cell: ifAlive((member) => formatCompact(member.updates_per_second)) },
    { title: "Round trip", style: "number optional", cell: ifAlive((member) => formatDuration(member.rtt_seconds)) },
  ];
  setContent($("members"), createTable(columns, [...members].sort((a, b) => rank(a) - rank(b))));
}
