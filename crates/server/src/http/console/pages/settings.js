// The page "Settings": those that all nodes share.

import { call, get, hasStatus, path } from "../api.js";
import { ask, confirmLoss } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, searchBox, select, text } from "../ui/fields.js";
import { isLowered, messageOf, prose } from "../ui/format.js";
import { loader } from "../ui/loader.js";
import { button, card, empty, heading, small, table } from "../ui/widgets.js";

/** @typedef {{ key: string, value: string, default: string, help: string, writable: boolean }} Setting */

/** @type {Record<string, string>} What is deleted when a setting is lowered. */
const RETENTION = {
  archive_days: "older messages of all rooms and accounts",
  archive_bytes_max: "the oldest messages beyond that size",
  files_days: "older uploaded files",
};

export function settingsPage() {
  const search = searchBox("Find a setting", () => list.reload());

  const list = loader(async () => {
    /** @type {{ settings: Setting[] }} */
    const { settings } = await get("/settings");
    const wanted = search.value.trim().toLowerCase();
    const matches = settings.filter(({ key, help }) => `${key} ${help}`.toLowerCase().includes(wanted));
    matches.sort((a, b) => Number(b.writable) - Number(a.writable) || a.key.localeCompare(b.key));

    if (!matches.length) return empty("No setting matches", "Addresses, certificates and secrets are in each node's own file.");
    return table(["Setting", "Value", "Actions"], matches.map(settingCells));
  });

  return [heading("Settings", "A change applies to all nodes."), card("Cluster-wide settings", list.element, search)];
}

/** @param {Setting} setting */
function settingCells(setting) {
  const { key, value, help, writable } = setting;
  const isChanged = value !== setting.default;

  return [
    [el("b", {}, key), small(prose(help))],
    [value ? el("code", {}, value) : "Not set", isChanged && small(`Default: ${setting.default || "not set"}`)],
    writable ? button("Edit", () => edit(setting), { subject: key }) : small("Read-only here"),
  ];
}

/** @param {Setting} setting */
function edit(setting) {
  const { key, value, help } = setting;
  const isFlag = ["true", "false"].includes(setting.default);
  const control = isFlag ? select("value", { true: "true", false: "false" }, value) : input("value", { value });

  ask({
    title: `Edit ${key}`,
    text: help,
    fields: field("Value", control, `Default: ${setting.default || "not set"}`),
    verb: "Save",
    submit: (form) => save(setting, text(form, "value")),
    done: `Saved ${key}.`,
  });
}

/** @param {Setting} setting @param {string} value */
async function save({ key, value: old }, value) {
  if (key in RETENTION && isLowered(old, value)) {
    await confirmLoss(`Lower ${key} to ${value}?`, `This deletes ${RETENTION[key]}. It cannot be undone.`, "Lower and delete");
  }

  try {
    await call("PUT", path`/settings/${key}`, { value, old });
  } catch (error) {
    throw hasStatus(error, 409) ? new Error(`${messageOf(error)} Close this form first, which loads the new value.`) : error;
  }
}
