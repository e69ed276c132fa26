// Moves to the page of another node when this page's node has stopped responding.
//
// The other page has another origin, so the link's fragment carries what it needs, as in "#moved=ID&field=TEXT".
// Browsers send a fragment to no server. The token stays behind, because each node may have its own.
"use strict";

/// Returns {nodeId, fields} if another page has moved here, or else null. Clears the address bar.
function takeMove() {
  const parameters = new URLSearchParams(location.hash.slice(1));
  if (!parameters.has("moved")) return null;
  history.replaceState(null, "", location.pathname + location.search);
  return { nodeId: parameters.get("moved"), fields: parameters.getAll("field") };
}

let pendingMove = takeMove();

/// Redirects to the page of the first other node of `members` that responds. It has the same timeline.
async function failOver(members) {
  for (const page of findOtherPages(members).values()) {
    const options = { mode: "no-cors", signal: AbortSignal.timeout(1000) };
    const response = await fetch(`${page}livez`, options).catch(() => null);
    if (response) {
      const nodeId = members.find(({ self }) => self).id;
      const fields = (pendingMove?.fields ?? readFields()).map((text) => ["field", text]);
      location.replace(`${page}#${new URLSearchParams([["moved", nodeId], ...fields])}`);
      return;
    }
  }
}

/// Says from which of the `members` the page has moved here, and fills in the form as soon as there is one.
function completeMove(members) {
  if (pendingMove === null) return;

  // Anyone can write a link, so the note shows only names that this node has sent.
  const origin = members.find(({ id }) => id === pendingMove.nodeId)?.name ?? "The previous node";
  const self = members.find((member) => member.self).name;
  setContent($("move-note"), `${origin} stopped responding, so this page has moved to ${self}.`);

  if ($("predict").hidden) return;
  writeFields(pendingMove.fields);
  pendingMove = null;
}
