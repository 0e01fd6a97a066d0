// The page "Settings": those that all nodes share, by topic.

import { call, get, hasStatus, path } from "../api.js";
import { ask, confirmLoss } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, searchBox, select, text } from "../ui/fields.js";
import { isLowered, messageOf, prose } from "../ui/format.js";
import { loader } from "../ui/loader.js";
import { readQuantity, showQuantity } from "../ui/quantity.js";
import { button, card, empty, heading, small, table } from "../ui/widgets.js";
import { undoHours } from "./trash.js";

/**
 * @typedef {object} Setting
 * @property {string} key
 * @property {string} value
 * @property {string} default
 * @property {string} help
 * @property {string} allowed
 * @property {boolean} writable
 * @property {string} topic
 * @property {string} [unit]
 * @property {string} [zero_means]
 */

/** @type {Record<string, string>} What is deleted when a setting is lowered. */
const RETENTION = {
  archive_days: "older messages of all rooms and accounts, and the files that are kept as long as messages",
  archive_bytes_max: "the oldest messages beyond that size",
  files_days: "older uploaded files",
};

/** The value of `files_days` that stands for the value of `archive_days`. */
const AS_ARCHIVE = "archive";

export function settingsPage() {
  const search = searchBox("Find a setting", () => list.reload());

  const list = loader(async () => {
    /** @type {{ settings: Setting[] }} */
    const { settings } = await get("/settings");
    const wanted = search.value.trim().toLowerCase();
    const matches = settings.filter(({ key, help, topic }) => [key, help, topic].join(" ").toLowerCase().includes(wanted));

    if (!matches.length) return empty("No setting matches", "Addresses, certificates and secrets are in each node's own file.");
    return el("div", { class: "stack settings" }, !wanted && retentionCard(settings), topicCards(matches));
  });

  return [heading("Settings", "A change applies to all nodes.", search), list.element];
}

/** @param {Setting[]} settings */
function retentionCard(settings) {
  const named = (/** @type {string} */ key) => settings.find((setting) => setting.key === key);
  const limit = (/** @type {string} */ key) => {
    const setting = named(key);
    return setting && setting.value !== "0" && shown(setting);
  };

  const archives = limit("archive_bytes_max");
  const files = limit("account_files_max");
  const quota = [limit("account_files_bytes_max"), files && `${files} files`].filter(Boolean).join(" or ");
  const notes = [
    "Change these here, or with `conclave settings set`. A node's file sets them only for a new cluster.",
    limit("undo_hours")
      ? `Shortening a time hides what is older. It waits in the Trash for ${limit("undo_hours")}, and is then erased.`
      : "Shortening a time deletes what is older, for good. Turn the Trash on to change that.",
    archives && `A node also deletes its oldest messages when they exceed ${archives}.`,
    `Even with "forever", a full disk stops new messages and files.${quota && ` An account can keep at most ${quota}.`}`,
  ];

  const periods = [period("Messages", named("archive_days")), period("Uploaded files", named("files_days"))];
  const items = notes.map((note) => note && el("li", {}, prose(note)));
  return card("Retention", el("div", { class: "stack retention" }, periods, el("ul", { class: "muted" }, items)));
}

/** @param {string} things @param {Setting} [setting] */
function period(things, setting) {
  if (!setting) return undefined;

  const special = { 0: "forever", [AS_ARCHIVE]: "as long as messages" }[setting.value];
  const time = special ?? `for ${showQuantity(setting.value, { unit: "days" })}`;
  const change = button("Change", () => edit(setting), { subject: `the retention of ${things.toLowerCase()}` });
  return el("p", { class: "row" }, el("span", {}, `${things} are kept `, el("b", {}, time), "."), change);
}

/**
 * What the console can edit comes first, among the topics and within each.
 * @param {Setting[]} settings
 */
function topicCards(settings) {
  const sorted = [...settings].sort((a, b) => Number(b.writable) - Number(a.writable) || a.topic.localeCompare(b.topic));

  return [...new Set(sorted.map((setting) => setting.topic))].map((topic) => {
    const rows = sorted.filter((setting) => setting.topic === topic).map(settingCells);
    return card(topic, table(["Setting", "Value", "Actions"], rows));
  });
}

/** @param {Setting} setting */
function settingCells(setting) {
  const { key, value, unit, writable } = setting;
  const isLiteral = value && !unit;
  const isChanged = value !== setting.default;

  return [
    [el("b", {}, key), small(prose(setting.help))],
    [isLiteral ? el("code", {}, value) : shown(setting), isChanged && small(`Default: ${shown(setting, setting.default)}`)],
    writable ? button("Edit", () => edit(setting), { subject: key }) : small("Read-only here"),
  ];
}

/** @param {Setting} setting */
function shown(setting, value = setting.value) {
  return showQuantity(value, setting) || "not set";
}

/**
 * The server's words for the valid values, with a range in people's units.
 * @param {Setting} setting
 */
function allowedValues(setting) {
  const range = setting.unit && setting.allowed.match(/from (\d+) to (\d+)/);
  if (!range) return setting.allowed;

  const [lowest, highest] = range.slice(1).map((end) => shown(setting, end));
  return setting.zero_means ? `up to ${highest}, or "${shown(setting, "0")}"` : `${lowest} to ${highest}`;
}

/** @param {Setting} setting */
function edit(setting) {
  const value = showQuantity(setting.value, setting);
  const isFlag = ["true", "false"].includes(setting.default);
  const control = isFlag ? select("value", { true: "true", false: "false" }, value) : input("value", { value });

  ask({
    title: `Edit ${setting.key}`,
    text: setting.help,
    fields: field("Value", control, `Allowed: ${allowedValues(setting)}. Default: ${shown(setting, setting.default)}.`),
    verb: "Save",
    submit: (form) => save(setting, readValue(text(form, "value"), setting)),
    done: `Saved ${setting.key}.`,
  });
}

/** The default may be a word, although the setting has a unit. @param {string} typed @param {Setting} setting */
function readValue(typed, setting) {
  return typed === AS_ARCHIVE && setting.default === AS_ARCHIVE ? typed : readQuantity(typed, setting);
}

/** The number that a value of a retention stands for. @param {string} value */
async function numberOf(value) {
  if (value !== AS_ARCHIVE) return value;

  /** @type {{ settings: Setting[] }} */
  const { settings } = await get("/settings");
  return settings.find(({ key }) => key === "archive_days")?.value ?? "0";
}

/** @param {Setting} setting @param {string} value */
async function save(setting, value) {
  const { key, value: old } = setting;
  if (key in RETENTION && isLowered(await numberOf(old), await numberOf(value))) {
    const title = `Lower ${key} to ${shown(setting, value)}?`;
    const undo = (await undoHours()) ? "You can undo that in the Trash for a while." : "It cannot be undone.";
    await confirmLoss(title, `This deletes ${RETENTION[key]}. ${undo}`, "Lower and delete");
  }

  try {
    await call("PUT", path`/settings/${key}`, { value, old });
  } catch (error) {
    if (setting.unit && messageOf(error).includes(setting.allowed)) {
      throw new Error(`This cannot be ${shown(setting, value)}. Allowed: ${allowedValues(setting)}.`, { cause: error });
    }
    throw hasStatus(error, 409) ? new Error(`${messageOf(error)} Close this form first, which loads the new value.`) : error;
  }
}
