// Reports the result of an action, at the bottom of the window.

import { byId, el, fill } from "./dom.js";
import { button } from "./widgets.js";

/** Long enough to notice a short text. */
const SUCCESS_MS_MIN = 6000;

/** A slow reader's pace, so that a long text stays longer. */
const CHARACTER_MS = 100;

/** @param {string} text */
export function notify(text) {
  const notice = el("div", { class: "banner good" }, text);
  fill(byId("notice"), notice);
  setTimeout(() => notice.remove(), Math.max(SUCCESS_MS_MIN, text.length * CHARACTER_MS));
}

/**
 * A warning stays until it is dismissed, or another result replaces it.
 * @param {string} text
 */
export function warn(text) {
  fill(byId("notice"), el("div", { class: "banner warn" }, el("span", {}, text), button("Dismiss", clearNotice)));
}

export function clearNotice() {
  fill(byId("notice"));
}
