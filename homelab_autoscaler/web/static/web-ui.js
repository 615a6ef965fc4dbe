// Adds local times, copy buttons and live updates. The page also works without this script.

const RETRY_MS = 15_000;
const main = document.querySelector("main");
const badge = document.getElementById("live");

// Timestamps come from the API server, and the browser's clock may be wrong.
const serverAheadMs = Date.parse(document.documentElement.dataset.now) - Date.now();
const clock = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });

function relative(at) {
  const left = (at - Date.now() - serverAheadMs) / 1000;
  const seconds = Math.abs(left);
  if (seconds < 10) return "just now";
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]].find(([size]) => seconds >= 2 * size);
  const distance = `${Math.round(seconds / size)} ${unit}`;
  return left > 0 ? `in ${distance}` : `${distance} ago`;
}

function localize(root) {
  for (const time of root.querySelectorAll("time")) {
    const at = Date.parse(time.dateTime);
    time.title ||= clock.format(at);
    const text = time.className === "clock" ? time.title : relative(at);
    if (time.textContent !== text) time.textContent = text;
  }
  for (const title of root.querySelectorAll("title[data-at]")) {
    title.textContent = title.textContent.replace(title.dataset.at, clock.format(Date.parse(title.dataset.at)));
  }
}

function parse(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  localize(template.content);
  return template.content;
}

// Updates only the nodes that differ, to keep the focus, the selection and a screen reader's position.
function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (!old.tagName || old.tagName !== fresh.tagName || old.id !== fresh.id) return old.replaceWith(fresh);
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) old.setAttribute(name, value);
  const oldChildren = [...old.childNodes];
  const freshChildren = [...fresh.childNodes];
  freshChildren.forEach((child, index) => (oldChildren[index] ? patch(oldChildren[index], child) : old.append(child)));
  oldChildren.slice(freshChildren.length).forEach((child) => child.remove());
}

let loadCount = 0;

async function load() {
  loadCount += 1;
  const response = await fetch(location.pathname, { signal: AbortSignal.timeout(RETRY_MS) });
  const fresh = parse(await response.text()).querySelector("main");
  if (!fresh) throw new Error(`unexpected response: HTTP ${response.status}`);
  const focused = document.activeElement.closest("tr")?.id;
  patch(main, fresh);
  if (focused) document.getElementById(focused)?.querySelector("a").focus({ preventScroll: true });
}

// `instance` identifies the server process, `number` is its revision, and `parts` maps element ids to their new HTML.
// `loaded` means that the page was fetched after this change arrived, so it already includes the change.
async function apply({ instance, number, parts }, loaded) {
  const shown = main.dataset;
  if (loaded || (instance === shown.instance && number <= Number(shown.number))) return;
  if (shown.row) {
    // This is the page of one machine. It is not updated from fragments.
    if (!parts || shown.row in parts || parts.events || parts.data_warning || parts.power_cuts) await load();
  } else if (parts && instance === shown.instance && number === Number(shown.number) + 1) {
    for (const [id, html] of Object.entries(parts)) patch(document.getElementById(id), parse(html).firstElementChild);
    shown.number = number;
  } else {
    await load();
  }
}

function setBadge(text, className) {
  if (badge.textContent !== text) badge.textContent = text;
  badge.className = className;
}

let updateQueue = Promise.resolve();
let failed = false;
let retryTimer;

// Takes a change, or null if there is no stream.
function enqueueUpdate(change) {
  if (document.hidden) return;
  const before = loadCount;
  updateQueue = updateQueue.then(async () => {
    clearTimeout(retryTimer);
    try {
      if (change && !failed) await apply(change, loadCount > before);
      else await load();
      failed = false;
      if (change) setBadge("Live", "connected");
      else setBadge("Reloading every 15 s", "");
    } catch {
      failed = true;
      setBadge("Disconnected. The data may be out of date.", "lost");
      if (change) retryTimer = setTimeout(enqueueUpdate, RETRY_MS, change);
    }
  });
}

// All tabs share one stream. The visible tab that holds the lock opens it and forwards events to the others.

const tabs = new BroadcastChannel("web-ui");
let latest; // Set only in the tab that owns the stream.
let streamAbort;

tabs.onmessage = ({ data }) => {
  if (data !== "joined") enqueueUpdate(data);
  else if (latest !== undefined) tabs.postMessage(latest && { ...latest, parts: null });
};

function broadcast(change) {
  latest = change;
  tabs.postMessage(change);
  enqueueUpdate(change);
}

function listen(signal, release) {
  if (signal.aborted) return release();
  const stream = new EventSource(new URL("../stream", import.meta.url));
  let timer;
  const reopen = (after) => {
    stream.close();
    timer = setTimeout(listen, after, signal, release);
  };
  stream.addEventListener("change", ({ data }) => broadcast(JSON.parse(data)));
  stream.addEventListener("reload", () => reopen(0)); // The new stream's first event shows that changes were missed.
  stream.onerror = () => {
    reopen(latest ? 2000 : RETRY_MS);
    broadcast(null);
  };
  signal.onabort = () => {
    stream.close();
    clearTimeout(timer);
    latest = undefined;
    release();
  };
}

function onVisibilityChange() {
  streamAbort?.abort();
  if (document.hidden) return;
  streamAbort = new AbortController();
  const { signal } = streamAbort;
  const hold = () => new Promise((release) => listen(signal, release));
  localize(document);
  tabs.postMessage("joined");
  // Web Locks are unavailable behind a proxy without TLS. The request fails if the tab is hidden while it waits.
  if (navigator.locks) navigator.locks.request("stream", { signal }, hold).catch(() => {});
  else hold();
}

main.addEventListener("click", async ({ target }) => {
  if (!target.matches("button")) return;
  await navigator.clipboard.writeText(target.parentElement.querySelector("code").textContent);
  target.textContent = "Copied";
  setTimeout(() => (target.textContent = "Copy"), 2000);
});
document.documentElement.classList.toggle("scripted", "clipboard" in navigator);
document.addEventListener("visibilitychange", onVisibilityChange);
setInterval(() => {
  if (!document.hidden) localize(main);
}, 5000);
onVisibilityChange();
