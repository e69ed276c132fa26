// The token with which other users and machines see values from the rows.
//
// A link carries the token in its fragment, as in "#token=TOKEN", which browsers send to no server.
// The tab then keeps it in sessionStorage. A cookie would also be sent to the host's other ports.
"use strict";

/// Returns the token of this tab, or null. Moves a token in the link out of the address bar.
function takeToken() {
  const key = `token ${location.pathname}`; // A proxy may serve several nodes under one origin.
  const [, encoded] = /^#token=(.+)$/.exec(location.hash) ?? [];

  let token = null;
  try {
    if (encoded) {
      history.replaceState(null, "", location.pathname + location.search);
      token = decodeURIComponent(encoded);
      sessionStorage.setItem(key, token);
    }
    token ??= sessionStorage.getItem(key);
  } catch {
    // The link is malformed, or the browser allows no storage.
  }
  return /^[ -~]+$/.test(token ?? "") ? token : null; // Other characters are invalid in a header.
}

const pageToken = takeToken();
const tokenHeaders = pageToken === null ? {} : { Authorization: `Bearer ${pageToken}` };

/// Handles a click on a link to a file of the API. A link cannot send a header, so this downloads the file instead.
async function downloadWithToken(event) {
  const path = event.target.closest("a")?.getAttribute("href");
  if (!path?.startsWith("v1/")) return;
  event.preventDefault();

  const response = await fetch(path, { headers: tokenHeaders }).catch(() => null);
  if (!response?.ok) {
    location.assign(path); // Shows the error.
    return;
  }

  const url = URL.createObjectURL(await response.blob());
  element("a", { href: url, download: path.split("/").at(-1) }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60000); // The browser reads it after click() has returned.
}

if (pageToken !== null) document.addEventListener("click", downloadWithToken);

// Adding a fragment to the address of an open page does not load the page again.
addEventListener("hashchange", () => location.reload());
