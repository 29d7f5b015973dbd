// Receives the new HTML of the page whenever its data has changed.

import { regions, updateRegions } from "./regions.js";

const RECONNECT_MILLISECONDS = 3000;
const TITLE_MILLISECONDS = 60000;

const offlineNotice = document.getElementById("offline");
let stream, reconnectTimer;

// A hidden tab has no stream: over HTTP/1.1, browsers allow only six connections to a server.
function connect() {
  stream?.close();
  clearTimeout(reconnectTimer);
  if (document.hidden) return;
  stream = new EventSource(document.body.dataset.stream + location.search);
  stream.onmessage = (event) => {
    offlineNotice.hidden = true;
    updateRegions(new DOMParser().parseFromString(JSON.parse(event.data), "text/html"));
  };
  stream.onerror = reconnect;
}

async function reconnect() {
  stream.close();
  reconnectTimer = setTimeout(connect, RECONNECT_MILLISECONDS);
  // An EventSource does not say why it failed. If the session has ended, the page redirects to the sign-in form.
  const response = await fetch(location.href, { method: "HEAD", redirect: "manual" }).catch(() => null);
  if (response?.type === "opaqueredirect") location.replace(location.pathname + location.search);
  else offlineNotice.hidden = false;
}

// The title has the number of problems, so it must stay current in a hidden tab too.
async function updateHiddenTitle() {
  if (!document.hidden) return;
  const response = await fetch(location.href).catch(() => null);
  if (response?.ok) document.title = new DOMParser().parseFromString(await response.text(), "text/html").title;
}

if (regions.length > 0) {
  document.addEventListener("visibilitychange", connect);
  setInterval(updateHiddenTitle, TITLE_MILLISECONDS);
  connect();
}
