// Fetches the page again whenever the server says that it has changed.

import { regions, updateRegions } from "./regions.js";

const RECONNECT_MILLISECONDS = 3000;

const offlineNotice = document.getElementById("offline");
let stream, reconnectTimer;
let isFetching = false;
let isOutdated = false;

// A hidden tab has no stream: over HTTP/1.1, browsers allow only six connections to a server.
function connect() {
  stream?.close();
  clearTimeout(reconnectTimer);
  if (document.hidden) return;
  stream = new EventSource(document.body.dataset.stream + location.search);
  stream.onmessage = refresh;
  stream.onerror = () => {
    stream.close();
    reconnectTimer = setTimeout(connect, RECONNECT_MILLISECONDS);
    refresh(); // finds out whether the session has ended
  };
}

async function refresh() {
  isOutdated = true;
  if (isFetching) return;
  isFetching = true;
  while (isOutdated) {
    isOutdated = false;
    offlineNotice.hidden = await fetchRegions().catch(() => false);
  }
  isFetching = false;
}

async function fetchRegions() {
  const response = await fetch(location.href, { headers: { "X-Fragment": "1" }, signal: AbortSignal.timeout(30000) });
  if (response.status === 401) location.replace(location.pathname + location.search);
  if (!response.ok) return false;
  updateRegions(new DOMParser().parseFromString(await response.text(), "text/html"));
  return true;
}

if (regions.length > 0) {
  document.addEventListener("visibilitychange", connect);
  connect();
}
