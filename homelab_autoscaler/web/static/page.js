// Adds local times, copy buttons and live updates. The page also works without this script.

const RETRY = 15_000;
const main = document.querySelector("main");
const badge = document.getElementById("live");

// Timestamps come from the API server, and the browser's clock may be wrong.
const ahead = Date.parse(document.documentElement.dataset.now) - Date.now();
const clock = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });

function relative(at) {
  const left = (at - Date.now() - ahead) / 1000;
  const seconds = Math.abs(left);
  if (seconds < 10) return "just now";
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]].find(([size]) => seconds >= 2 * size);
  const far = `${Math.round(seconds / size)} ${unit}`;
  return left > 0 ? `in ${far}` : `${far} ago`;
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
  const [had, has] = [[...old.childNodes], [...fresh.childNodes]];
  has.forEach((child, index) => (had[index] ? patch(had[index], child) : old.append(child)));
  had.slice(has.length).forEach((child) => child.remove());
}

let loads = 0;

async function load() {
  loads += 1;
  const answer = await fetch(location.pathname, { signal: AbortSignal.timeout(RETRY) });
  const fresh = parse(await answer.text()).querySelector("main");
  if (!fresh) throw new Error(`no page, but ${answer.status}`);
  const focused = document.activeElement.closest("tr")?.id;
  patch(main, fresh);
  if (focused) document.getElementById(focused)?.querySelector("a").focus({ preventScroll: true });
}

// `loaded` means that the page was fetched after this change arrived, so it already includes the change.
async function apply({ life, number, parts }, loaded) {
  const shown = main.dataset;
  if (loaded || (life === shown.life && number <= Number(shown.number))) return;
  if (shown.row) {
    if (!parts || shown.row in parts || parts.events || parts.standing) await load();
  } else if (parts && life === shown.life && number === Number(shown.number) + 1) {
    for (const [id, html] of Object.entries(parts)) patch(document.getElementById(id), parse(html).firstElementChild);
    shown.number = number;
  } else {
    await load();
  }
}

function say(text, kind) {
  if (badge.textContent !== text) badge.textContent = text;
  badge.className = kind;
}

let turn = Promise.resolve();
let failed = false;
let again;

// Takes a change, or null if there is no stream.
function hear(change) {
  if (document.hidden) return;
  const before = loads;
  turn = turn.then(async () => {
    clearTimeout(again);
    try {
      await (change && !failed ? apply(change, loads > before) : load());
      failed = false;
      say(...(change ? ["live", "ready"] : ["reloads every 15 s", ""]));
    } catch {
      failed = true;
      say("no connection: this may be old", "lost");
      if (change) again = setTimeout(hear, RETRY, change);
    }
  });
}

// All tabs share one stream. The visible tab that holds the lock opens it and forwards events to the others.

const tabs = new BroadcastChannel("page");
let latest; // Set only in the tab that owns the stream.
let visit;

tabs.onmessage = ({ data }) => {
  if (data !== "joined") hear(data);
  else if (latest !== undefined) tabs.postMessage(latest && { ...latest, parts: null });
};

function tell(change) {
  latest = change;
  tabs.postMessage(change);
  hear(change);
}

function listen(signal, release) {
  if (signal.aborted) return release();
  const stream = new EventSource(new URL("../stream", import.meta.url));
  let timer;
  const reopen = (after) => {
    stream.close();
    timer = setTimeout(listen, after, signal, release);
  };
  stream.addEventListener("change", ({ data }) => tell(JSON.parse(data)));
  stream.addEventListener("reload", () => reopen(0)); // The new stream's first event shows that changes were missed.
  stream.onerror = () => {
    reopen(latest ? 2000 : RETRY);
    tell(null);
  };
  signal.onabort = () => {
    stream.close();
    clearTimeout(timer);
    latest = undefined;
    release();
  };
}

function attend() {
  visit?.abort();
  if (document.hidden) return;
  visit = new AbortController();
  const { signal } = visit;
  const hold = () => new Promise((release) => listen(signal, release));
  localize(document);
  tabs.postMessage("joined");
  // Web Locks are unavailable behind a proxy without TLS. The request fails if the tab is hidden while it waits.
  if (navigator.locks) navigator.locks.request("stream", { signal }, hold).catch(() => {});
  else hold();
}

main.addEventListener("click", async ({ target }) => {
  if (!target.matches("button")) return;
  await navigator.clipboard.writeText(target.previousElementSibling.textContent);
  target.textContent = "Copied";
  setTimeout(() => (target.textContent = "Copy"), 2000);
});
document.documentElement.classList.toggle("scripted", "clipboard" in navigator);
document.addEventListener("visibilitychange", attend);
setInterval(() => document.hidden || localize(main), 5000);
attend();
