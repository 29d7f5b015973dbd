// Keeps the elements marked with data-live up to date. Everything else on the board works without JavaScript.

const RECONNECT_MILLISECONDS = 3000;
const FOCUSABLE = "a, button, summary, [tabindex]";
const IN_USE = ":active, :is(input, select, textarea):focus, details[open] form, [data-edited]:not(details *)";

const regions = [...document.querySelectorAll("[data-live]")];
const lastHtml = new Map(regions.map((region) => [region, region.innerHTML]));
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
  const fragment = new DOMParser().parseFromString(await response.text(), "text/html");
  document.title = fragment.title;
  for (const region of regions) {
    const fresh = fragment.getElementById(region.id);
    if (fresh && fresh.innerHTML !== lastHtml.get(region) && !isInUse(region)) replace(region, fresh);
  }
  return true;
}

function isInUse(region) {
  const selection = getSelection();
  if (!selection.isCollapsed && selection.containsNode(region, true)) return true;
  return region.querySelector(IN_USE);
}

// Keeps the focus, and the state of each <details> that has an id.
function replace(region, fresh) {
  lastHtml.set(region, fresh.innerHTML);
  const focused = region.contains(document.activeElement) && identify(document.activeElement);
  for (const details of fresh.querySelectorAll("details[id]")) {
    details.open = document.getElementById(details.id)?.open ?? details.open;
  }
  region.replaceChildren(...fresh.childNodes);
  if (!focused) return;
  const successor = [...region.querySelectorAll(FOCUSABLE)].find((element) => identify(element) === focused);
  successor?.focus({ preventScroll: true });
}

function identify(element) {
  return `${element.closest("[id]").id} ${element.getAttribute("href") ?? element.textContent}`;
}

if (regions.length > 0) {
  document.addEventListener("input", (event) => event.target.toggleAttribute("data-edited", true));
  document.addEventListener("visibilitychange", connect);
  connect();
}
