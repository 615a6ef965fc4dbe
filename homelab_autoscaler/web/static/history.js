// Loads a machine's history in the browser's time zone, and selects the boot that is clicked in its timeline.

import { patchChildren } from "./web-ui.js";

const REFRESH_MS = 60_000;
const RECORDING_MS = 3000; // The operator records a change shortly after the machine's status shows it.
const TIMEOUT_MS = 20_000;
const DAY_WIDTH = 1440;
const REACH_PX = 22; // A click selects a boot within this distance, because a short boot is narrower than a finger.

class MachineHistory extends HTMLElement {
  static observedAttributes = ["data-version"];
  #timer;
  #isLoaded = false;

  connectedCallback() {
    this.addEventListener("click", selectNearestBoot);
    this.#loadAfter(0);
  }

  disconnectedCallback() {
    clearTimeout(this.#timer);
  }

  attributeChangedCallback(_name, before, after) {
    if (before !== null && before !== after) this.#loadAfter(RECORDING_MS);
  }

  #loadAfter(delay) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#load(), delay);
  }

  async #load() {
    if (document.hidden) return this.#loadAfter(RECORDING_MS);
    this.#loadAfter(REFRESH_MS);
    try {
      const query = new URLSearchParams({ timeZone: Intl.DateTimeFormat().resolvedOptions().timeZone });
      const response = await fetch(`${this.dataset.src}?${query}`, { redirect: "error", signal: AbortSignal.timeout(TIMEOUT_MS) });
      const page = new DOMParser().parseFromString(await response.text(), "text/html");
      if (response.ok) this.#show(page.querySelector("machine-history"));
      else if (response.status === 404) this.replaceChildren();
      else this.#showFailure(page.querySelector("#error").textContent);
    } catch {
      this.#showFailure("The history could not be loaded. Reload the page to try again.");
    }
  }

  #show(fresh) {
    for (const details of fresh.querySelectorAll("details")) {
      details.open = (document.getElementById(details.id) ?? details).open;
    }
    patchChildren(this, [...fresh.childNodes]);
    this.#isLoaded = true;
  }

  // What has been loaded stays, so that the selection survives a failed refresh.
  #showFailure(text) {
    const message = this.querySelector("#history-failure") ?? document.createElement("p");
    Object.assign(message, { id: "history-failure", className: "card warning", textContent: text });
    if (this.#isLoaded) this.append(message);
    else this.replaceChildren(message);
  }
}

function selectNearestBoot(event) {
  const bar = event.target.closest(".day svg");
  if (!bar) return;
  const day = bar.closest(".day");
  const { left, width } = bar.getBoundingClientRect();
  const clicked = ((event.clientX - left) / width) * DAY_WIDTH;
  const distance = ({ dataset }) => Math.max(dataset.left - clicked, clicked - dataset.right, 0);
  const boots = [...day.querySelectorAll(".boot")];
  const nearest = boots.toSorted((one, other) => distance(one) - distance(other))[0];
  const isNear = nearest && (distance(nearest) / DAY_WIDTH) * width <= REACH_PX;
  if (!isNear || (day.open && nearest.open)) return; // The click opens or closes the day.
  event.preventDefault();
  day.open = true;
  for (const boot of boots) boot.open = boot === nearest;
  nearest.querySelector("summary").focus({ preventScroll: true });
  nearest.scrollIntoView({ block: "nearest" });
}

customElements.define("machine-history", MachineHistory);
