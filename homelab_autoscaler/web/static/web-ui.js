// Adds local times, copy buttons, the filter, live updates and actions without a page load. The page also works without it.

const RETRY_MS = 15_000;
const SILENCE_MS = 25_000; // The server sends an event at least every 10 seconds.
const main = document.querySelector("main");
const badge = document.getElementById("live");
const notice = document.getElementById("notice");

// Timestamps come from the API server, and the browser's clock may be wrong.
const serverAheadMs = Date.parse(document.documentElement.dataset.now) - Date.now();
const clock = new Intl.DateTimeFormat(undefined, { weekday: "short", day: "numeric", month: "short", hour: "numeric", minute: "2-digit" });
const tooltip = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "long" });

function relative(at) {
  const left = (at - Date.now() - serverAheadMs) / 1000;
  const seconds = Math.abs(left);
  if (seconds < 10) return "just now";
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "m"], [1, "s"]].find(([size]) => seconds >= 2 * size);
  const distance = `${Math.round(seconds / size)}${unit}`;
  return left > 0 ? `in ${distance}` : `${distance} ago`;
}

// The keys are the classes of <time> elements.
const formats = {
  relative,
  clock: clock.format,
  deadline: (at) => relative(at).match(/^in .*/)?.[0].replace("in", "within") ?? "now",
  due: (at) => relative(at).match(/^in .*/)?.[0] ?? "now",
};

function localize(root) {
  for (const time of root.querySelectorAll("time")) {
    const at = Date.parse(time.dateTime);
    time.title ||= tooltip.format(at);
    const text = formats[time.className](at);
    if (time.textContent !== text) time.textContent = text;
  }
  for (const title of root.querySelectorAll("title[data-at]")) {
    title.textContent = title.textContent.replace(/^[^·]* UTC/, tooltip.format(Date.parse(title.dataset.at)));
  }
}

function parse(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  localize(template.content);
  return template.content;
}

// The updates of open menus. They wait, so that no button changes its meaning under a finger.
const postponed = new WeakMap();

// Updates only the nodes that differ, to keep the focus, the selection and a screen reader's position.
export function patch(old, fresh) {
  if (old.matches?.(".menu:has([open])")) return postponed.set(old, fresh);
  postponed.delete(old);
  if (old.matches?.(".technical") && fresh.matches?.(".technical")) fresh.open = old.open;
  if (old.isEqualNode(fresh)) return;
  if (!old.tagName || old.tagName !== fresh.tagName) return old.replaceWith(fresh);
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of fresh.attributes) old.setAttribute(name, value);
  if (old.localName === "machine-history") return; // It loads its own content.
  patchChildren(old, [...fresh.childNodes]);
}

// Pairs elements by their id, and other nodes by their order. A row therefore stays when another is added or removed.
export function patchChildren(parent, freshChildren) {
  const freshIds = new Set(freshChildren.map((child) => child.id));
  for (const child of [...parent.children]) if (child.id && !freshIds.has(child.id)) child.remove();
  const byId = new Map([...parent.children].map((child) => [child.id, child]));
  let next = parent.firstChild;
  for (const fresh of freshChildren) {
    const old = fresh.id ? byId.get(fresh.id) : !next?.id && next;
    if (!old) {
      parent.insertBefore(fresh, next);
      continue;
    }
    while (next !== old) next = removeAndGetNext(next);
    next = old.nextSibling;
    byId.delete(old.id);
    patch(old, fresh);
  }
  while (next) next = removeAndGetNext(next);

  function removeAndGetNext(node) {
    const sibling = node.nextSibling;
    byId.delete(node.id);
    node.remove();
    return sibling;
  }
}

// Each word must be part of the name of the machine or its pool, or the start of its status. `patch` undoes this.
function filterMachines() {
  const words = main.querySelector("#filter input")?.value.toLowerCase().match(/\S+/g) ?? [];
  for (const pool of main.querySelectorAll(".pool")) {
    const rows = [...pool.querySelectorAll("tbody tr")];
    for (const row of rows) {
      const status = row.querySelector(".status").textContent.toLowerCase();
      row.hidden = !words.every((word) => row.dataset.names.includes(word) || status.startsWith(word));
    }
    pool.hidden = words.length > 0 && rows.every((row) => row.hidden);
  }
}

let loadCount = 0;

async function load() {
  loadCount += 1;
  const response = await fetch(location.pathname, { redirect: "manual", signal: AbortSignal.timeout(RETRY_MS) });
  // The session has ended. A full page load shows the sign-in page.
  if (response.status === 401 || response.type === "opaqueredirect") location.reload();
  const fresh = parse(await response.text()).querySelector("main");
  if (!fresh) throw new Error(`unexpected response: HTTP ${response.status}`);
  patch(main, fresh);
}

// `instance` identifies the server process, `number` is its revision, and `parts` maps element ids to their new HTML.
// `loaded` means that the page was fetched after this change arrived, so it already includes the change.
async function apply({ instance, number, parts }, loaded) {
  const shown = main.dataset;
  if (loaded || (instance === shown.instance && number <= Number(shown.number))) return;
  if (shown.row) {
    // This is the page of one machine. It is not updated from fragments.
    if (!parts || shown.row in parts || parts.events || parts.data_warning || parts.freezes || parts.power_cuts) await load();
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

// Does not wait for the next request, which may take until its timeout to fail.
function leaveLive(className) {
  if (badge.matches(".connected, .paused")) setBadge("Reconnecting…", className);
}

let updateQueue = Promise.resolve();
let failed = false;
let retryTimer;

// Takes a change, or null if there is no stream.
function enqueueUpdate(change) {
  if (document.hidden) return;
  if (!change) leaveLive("lost");
  const before = loadCount;
  updateQueue = updateQueue.then(async () => {
    clearTimeout(retryTimer);
    try {
      if (change && !failed) await apply(change, loadCount > before);
      else await load();
      filterMachines();
      failed = false;
      document.body.classList.remove("unreachable");
      const warning = main.querySelector("[data-badge]")?.dataset.badge;
      if (warning) setBadge(warning, "paused");
      else if (change) setBadge("Live", "connected");
      else setBadge("Reloading every 15 s", "");
    } catch {
      failed = true;
      document.body.classList.add("unreachable");
      setBadge("Disconnected. Data may be old.", "lost");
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
    clearTimeout(timer);
    timer = setTimeout(listen, after, signal, release);
  };
  stream.addEventListener("change", ({ data }) => broadcast(JSON.parse(data)));
  stream.addEventListener("reload", () => reopen(0)); // The new stream's first event shows that changes were missed.
  stream.onerror = () => {
    reopen(latest ? 2000 : RETRY_MS);
    broadcast(null);
  };
  // A server that hangs, or a network that drops packets, causes no error.
  const expectEvent = (within) => {
    clearTimeout(timer);
    timer = setTimeout(stream.onerror, within);
  };
  expectEvent(RETRY_MS);
  for (const name of ["change", "keepalive"]) stream.addEventListener(name, () => expectEvent(SILENCE_MS));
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
  leaveLive("");
  streamAbort = new AbortController();
  const { signal } = streamAbort;
  const hold = () => new Promise((release) => listen(signal, release));
  localize(document);
  tabs.postMessage("joined");
  // Web Locks are unavailable behind a proxy without TLS. The request fails if the tab is hidden while it waits.
  if (navigator.locks) navigator.locks.request("stream", { signal }, hold).catch(() => {});
  else hold();
}

function closeMenu() {
  const menu = main.querySelector(".menu [open]");
  if (!menu) return;
  if (menu.contains(document.activeElement)) menu.querySelector("summary").focus({ preventScroll: true });
  menu.open = false;
}

function onMenuToggle({ target }) {
  const menu = target.closest(".menu");
  if (!menu) return;
  if (target.open) target.lastElementChild.scrollIntoView({ block: "nearest" });
  else if (postponed.has(menu)) patch(menu, postponed.get(menu));
}

function showFailure(text) {
  const message = document.getElementById("failure").content.cloneNode(true);
  message.querySelector("span").textContent = text;
  notice.replaceChildren(message);
}

let submitting = false;

// Sends the action of a menu button, and shows the notice of the page that the server redirects to.
async function submitInPlace(event) {
  event.preventDefault();
  if (submitting) return;
  submitting = true;
  notice.replaceChildren();
  event.submitter.ariaBusy = "true";
  try {
    const body = new URLSearchParams(new FormData(event.target));
    const response = await fetch(event.submitter.formAction, { method: "POST", body, signal: AbortSignal.timeout(60_000) });
    const text = await response.text();
    const page = parse(text);
    const result = page.querySelector("#notice > *");
    const isPlainText = response.headers.get("Content-Type")?.startsWith("text/plain") && response.status !== 401;
    const error = isPlainText ? text : page.querySelector("#error")?.textContent;
    result?.removeAttribute("autofocus");
    if (result) notice.replaceChildren(result);
    else if (error) showFailure(error);
    else location.reload(); // The session has probably ended, and the page asks the user to sign in.
  } catch {
    showFailure("The server did not respond. Reload the page to see whether the action was carried out.");
  } finally {
    submitting = false;
    event.submitter.ariaBusy = null;
    closeMenu();
  }
}

// A form uses the pool's time zone unless this script runs. A form with an error keeps the zone that it was sent with.
function useLocalTimeZone() {
  const { timeZone } = clock.resolvedOptions();
  if (!timeZone || document.querySelector("#error")) return;
  for (const input of document.querySelectorAll("input[name=timeZone]")) input.value = timeZone;
  for (const label of document.querySelectorAll(".zone")) label.textContent = timeZone;
  for (const input of document.querySelectorAll("input[data-at]")) {
    const at = new Date(input.dataset.at);
    input.defaultValue = new Date(at - at.getTimezoneOffset() * 60_000).toISOString().slice(0, "2026-12-24T18:00".length);
  }
}

// A form takes either a duration or a time.
function clearOtherEnd({ target }) {
  const other = target.form?.querySelector(`input[name=${{ for: "until", until: "for" }[target.name]}]`);
  if (other && target.value) other.value = "";
}

main.addEventListener("input", filterMachines);
main.addEventListener("input", clearOtherEnd);
main.addEventListener("toggle", onMenuToggle, true);
document.getElementById("act")?.addEventListener("submit", submitInPlace);
document.addEventListener("keydown", ({ key }) => key === "Escape" && closeMenu());
document.addEventListener("click", (event) => {
  if (!event.target.closest(".menu details")) closeMenu();
  // Opening a menu can scroll the page, so the second tap of a double tap could hit one of its buttons.
  else if (event.detail > 1) event.preventDefault();
});
notice.addEventListener("click", (event) => {
  if (!event.target.matches(".dismiss")) return;
  event.preventDefault();
  notice.replaceChildren();
});
main.addEventListener("click", async ({ target }) => {
  if (!target.matches(".copy")) return;
  await navigator.clipboard.writeText(target.parentElement.querySelector("code").textContent);
  target.textContent = "Copied";
  setTimeout(() => (target.textContent = "Copy"), 2000);
});
document.documentElement.classList.toggle("scripted", "clipboard" in navigator);
setInterval(() => {
  if (!document.hidden) localize(main);
}, 5000);
useLocalTimeZone();
// Only the overview and the machine pages are live. A form must keep showing what the user is confirming.
if (main.dataset.instance || main.dataset.row) {
  document.addEventListener("visibilitychange", onVisibilityChange);
  onVisibilityChange();
} else {
  localize(document);
}
