// Labelled form controls, and their values.

import { el, fill } from "./dom.js";
import { prose } from "./format.js";
import { small } from "./widgets.js";

/** @import { Attributes } from "./dom.js" */

/** A search starts after this pause in typing, so that a word costs one call. */
const TYPING_PAUSE_MS = 250;

/** The same minimum as on the page behind an invitation. */
const PASSWORD_CHARS_MIN = 8;

/** @param {string} label @param {HTMLElement} control @param {string} hint */
export function field(label, control, hint = "") {
  return el("label", { class: "field" }, el("span", {}, label), control, hint && small(prose(hint)));
}

/** @param {string} name @param {Attributes} attributes */
export function input(name, attributes = {}) {
  return el("input", { name, autocomplete: "off", autocapitalize: "none", spellcheck: "false", ...attributes });
}

/** @param {string} name */
export function newPassword(name) {
  return input(name, { type: "password", required: true, minlength: PASSWORD_CHARS_MIN, autocomplete: "new-password" });
}

/** @param {string} name @param {Record<string, string>} labels By value. @param {string} [chosen] */
export function select(name, labels, chosen) {
  const options = Object.entries(labels).map(([value, label]) => el("option", { value, selected: value === chosen }, label));
  return el("select", { name }, options);
}

/** @param {string} label @param {string} name @param {boolean} checked @param {string} value */
export function checkbox(label, name, checked = false, value = "1") {
  return el("label", { class: "check" }, el("input", { type: "checkbox", name, checked, value }), el("span", {}, label));
}

/** @param {string} label @param {() => void} search */
export function searchBox(label, search) {
  const box = input("search", { type: "search", placeholder: label, "aria-label": label });
  onTyping(box, search);
  return box;
}

/**
 * Makes the list of completions for `control`.
 * @param {HTMLInputElement} control @param {(typed: string) => Promise<string[]>} complete
 */
export function suggestions(control, complete) {
  const list = el("datalist", { id: `${control.name}-suggestions` });
  control.setAttribute("list", list.id);

  async function update() {
    // The field works without completions.
    const values = await complete(control.value).catch(() => []);
    const options = values.map((value) => el("option", { value }));
    fill(list, options);
  }

  onTyping(control, update);
  update();
  return list;
}

/**
 * The trimmed value of a field.
 * @param {FormData} form @param {string} name
 */
export function text(form, name) {
  return String(form.get(name) ?? "").trim();
}

/**
 * An empty field is left out of the JSON.
 * @param {FormData} form @param {string} name
 */
export function optional(form, name) {
  return text(form, name) || undefined;
}

/** @param {FormData} form @param {string} name */
export function words(form, name) {
  return text(form, name).match(/[^\s,]+/g) ?? [];
}

/** @param {HTMLInputElement} control @param {() => void} action */
function onTyping(control, action) {
  let timer = 0;
  control.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(action, TYPING_PAUSE_MS);
  });
}
