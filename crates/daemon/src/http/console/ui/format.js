// Numbers, times and the server's texts, for people.

import { session } from "../session.js";
import { el } from "./dom.js";

export { dateTime } from "./wording.js";

const TIME_UNITS = [
  { name: "day", seconds: 86_400 },
  { name: "hour", seconds: 3600 },
  { name: "minute", seconds: 60 },
];
const BYTE_UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];

/** @param {number} value */
export function number(value) {
  return value.toLocaleString("en", { maximumFractionDigits: value < 10 ? 1 : 0 });
}

/** @param {number} count @param {string} noun */
export function plural(count, noun) {
  return `${number(count)} ${noun}${count === 1 ? "" : "s"}`;
}

/** @param {number} seconds */
export function duration(seconds) {
  const unit = TIME_UNITS.find((unit) => seconds >= unit.seconds) ?? { name: "second", seconds: 1 };
  return plural(Math.max(0, Math.floor(seconds / unit.seconds)), unit.name);
}

/** @param {number} count */
export function bytes(count) {
  const power = Math.min(Math.floor(Math.log10(count || 1) / 3), BYTE_UNITS.length - 1);
  return `${number(count / 1000 ** power)} ${BYTE_UNITS[power]}`;
}

/**
 * A room at a further domain keeps its whole address, because the short name means a namesake.
 * @param {string} jid
 */
export function localPart(jid) {
  const [name, domain] = jid.split("@");
  return session.more_rooms_domains?.includes(domain) ? jid : name;
}

/**
 * Shows a text of the server, which has commands and settings between backticks.
 * @param {string} text
 */
export function prose(text) {
  return text.split("`").map((part, index) => (index % 2 ? el("code", {}, part) : part));
}

/**
 * Makes a sentence of a text of the server. A JID or a setting at its start keeps its case.
 * @param {string} text
 */
export function sentence(text) {
  const capitalized = text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
  return /[.?!]$/.test(text) ? capitalized : `${capitalized}.`;
}

/** @param {unknown} error */
export function messageOf(error) {
  return sentence(error instanceof Error ? error.message : String(error));
}

/**
 * Whether a new limit keeps less than the old one. For both, 0 means no limit.
 * @param {string} old @param {string} value
 */
export function isLowered(old, value) {
  const limit = (/** @type {string} */ text) => (Number(text) === 0 ? Infinity : Number(text));
  // A value that is no plain number counts as lower, in case the server understands it.
  return !(limit(value) >= limit(old));
}
