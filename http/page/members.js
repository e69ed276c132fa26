// The table of the cluster's members, and the addresses of their pages.
"use strict";

/// The states of a member with their colours. The table lists them in this order, problems first.
const kMemberStates = { dead: "bad", suspect: "warning", alive: "", left: "soft" };

const removePort = (address) => address.replace(/:\d+$/, "");
const isLoopback = (address) => address.startsWith("127.") || address.startsWith("[::1]");

/// Returns the IP:PORT of a member's HTTP server. Returns undefined if the member gave a host name,
/// which could point anywhere.
function getHttpAddress({ http, gossip }) {
  const [, host, port] = /^([\d.]+|\[[\da-f:]+\]):(\d+)$/.exec(http) ?? [];
  if (!port) return undefined;

  const listensEverywhere = host === "0.0.0.0" || host === "[::]";
  const ip = listensEverywhere ? removePort(gossip) : host;
  return `${ip}:${port}`;
}

/// Returns the URLs of the pages of the other live members, by member id. There are none if the
/// browser reaches this node through a proxy, because their addresses are then probably unreachable.
function findOtherPages(members) {
  const pageAddress = location.host.replace("localhost", "127.0.0.1");
  const isDirect = members.some((each) => each.self && getHttpAddress(each) === pageAddress);
  if (!isDirect) return new Map();

  // A loopback address leads to a member only if the member and the browser are on this node's machine.
  const self = members.find((each) => each.self);
  const isLocal = ({ gossip }) => isLoopback(gossip) || removePort(gossip) === removePort(self.gossip);
  const isReachable = (member) => {
    const address = getHttpAddress(member);
    return address && (!isLoopback(address) || (isLoopback(pageAddress) && isLocal(member)));
  };

  const others = members.filter((each) => !each.self && each.state === "alive" && isReachable(each));
  return new Map(others.map((each) => [each.id, `${location.protocol}//${getHttpAddress(each)}/`]));
}

/// Returns what `member` is doing. `passWorkers` has the names of the nodes that share the exact passes.
function describeActivity(member, passWorkers) {
  const { name, state, change, since, roles, updates_per_second: rate } = member;
  if (hasFinished(member)) return "finished";
  if (state !== "alive") return `${change === "unreachable" ? change : state} since ${formatTime(since)}`;
  if (passWorkers.includes(name)) return "in the exact passes";
  if (roles.includes("standby")) return "too slow";
  return rate ? "training" : "alive";
}

const describeMember = (member, passWorkers) =>
  [describeActivity(member, passWorkers), member.self && "this node", ...member.roles].filter(Boolean).join(", ");

/// Shows `members`, as in GET /v1/members, with their colours in the chart of `timeline`.
/// `passWorkers` has the names of the nodes that share the exact passes.
function renderMembers(members, timeline, passWorkers) {
  const pages = findOtherPages(members);
  const colours = findNodeColours(timeline);

  const createName = ({ id, name }) => [
    createSwatch(colours.get(name)),
    pages.has(id) ? element("a", { href: pages.get(id) }, name) : name,
  ];
  const createStatus = (member) =>
    element("span", { class: kMemberStates[member.state] }, describeMember(member, passWorkers));
  const ifAlive = (getText) => (member) => (member.state === "alive" ? getText(member) : "–");
  const columns = [
    { title: "Node", cell: createName },
    { title: "Status", style: "wrap", cell: createStatus },
    { title: "Rows/s", style: "number", cell: ifAlive((member) => formatCompact(member.updates_per_second)) },
    { title: "Round trip", style: "number optional", cell: ifAlive((member) => formatDuration(member.rtt_seconds)) },
  ];

  const rank = ({ state }) => Object.keys(kMemberStates).indexOf(state);
  setContent($("members"), createTable(columns, members.toSorted((a, b) => rank(a) - rank(b))));
}
