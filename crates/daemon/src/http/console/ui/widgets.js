// The parts that all pages are made of.

import { el } from "./dom.js";
import { prose } from "./format.js";

/** @import { Content } from "./dom.js" */
/** @typedef {"good" | "warn" | "bad" | "accent" | "plain"} Tone */

/** @param {Content} title @param {Content} summary @param {Content[]} actions */
export function heading(title, summary, ...actions) {
  const text = el("div", {}, el("h1", { tabindex: -1 }, title), el("p", { class: "muted" }, summary));
  return el("div", { class: "heading" }, text, row(actions));
}

/** @param {string} title @param {Content} content @param {Content[]} actions */
export function card(title, content, ...actions) {
  return el("section", { class: "card" }, el("header", {}, el("h2", {}, title), row(actions)), content);
}

/** @param {Content[]} content */
export function row(...content) {
  return el("div", { class: "row" }, content);
}

/**
 * @param {string} label @param {() => unknown} action
 * @param {{ kind?: "primary" | "danger" | "quiet", subject?: string }} options `subject` tells a screen reader the row.
 */
export function button(label, action, { kind, subject } = {}) {
  const element = el("button", { type: "button", class: kind, "aria-label": subject && `${label} ${subject}` }, label);
  element.addEventListener("click", () => action());
  return element;
}

/** @param {string} section @param {string | number} name */
export function itemAddress(section, name) {
  return `#/${section}/${encodeURIComponent(name)}`;
}

/** @param {string} section @param {string | number} name @param {string} label */
export function itemLink(section, name, label = String(name)) {
  return el("a", { href: itemAddress(section, name) }, el("bdi", {}, label));
}

/** @param {string} text @param {Tone} tone */
export function badge(text, tone = "plain") {
  return el("span", { class: `badge ${tone}` }, text);
}

/** @param {string} text @param {Tone} tone */
export function banner(text, tone) {
  return el("p", { class: `banner ${tone}` }, prose(text));
}

/** @param {string} title @param {string} advice */
export function empty(title, advice = "") {
  return el("p", { class: "empty" }, el("b", {}, title), prose(advice));
}

/** @param {Content[]} content */
export function small(...content) {
  return el("small", {}, content);
}

/**
 * A narrow window shows each row as a block, with the column's name before each value.
 * @param {string[]} columns @param {Content[][]} rows
 */
export function table(columns, rows) {
  const head = columns.map((name) => el("th", { scope: "col" }, el("span", { class: name === "Actions" && "unseen" }, name)));
  const body = rows.map((cells) => {
    const data = cells.map((cell, index) => el("td", { "data-column": columns[index] }, cell));
    return el("tr", {}, data);
  });
  return el("table", { class: "list" }, el("thead", {}, el("tr", {}, head)), el("tbody", {}, body));
}
