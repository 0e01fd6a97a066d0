// The page "Trash": what waits for erasure, and can still be undone.

import { PAGE_ITEMS_MAX, call, get, getPage, isTransient, path } from "../api.js";
import { may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { checkbox, field, searchBox, select } from "../ui/fields.js";
import { bytes, duration, plural, sentence } from "../ui/format.js";
import { firstFilledPage, loader, pagedList } from "../ui/loader.js";
import { notify } from "../ui/notice.js";
import { showQuantity } from "../ui/quantity.js";
import { banner, button, card, empty, heading, row, small } from "../ui/widgets.js";
import { inConsoleWords } from "../ui/wording.js";

/** @import { Measure } from "../ui/quantity.js" */
/**
 * @typedef {object} TrashItem
 * @property {string} id
 * @property {keyof typeof KINDS} kind
 * @property {string} name
 * @property {string} cause
 * @property {number} bytes
 * @property {number} seconds_left
 * @property {number[]} [silent_nodes]
 */

/** What an undo brings back. The nodes measure only some kinds. */
const KINDS = {
  room: { label: "Room", returns: "It returns with its options, affiliations, groups and messages.", hasSize: true },
  account: { label: "Account", returns: "It returns with its password, contacts, messages, rooms and groups.", hasSize: false },
  group: { label: "Group", returns: "Its members get its contacts and rooms again.", hasSize: false },
  file: { label: "File", returns: "Its link works again.", hasSize: true },
  limit: { label: "Setting", returns: "", hasSize: true },
};

/** @type {Record<string, string>} What the settings of the card "Retention" keep. */
const RETAINED = { archive_days: "Messages", files_days: "Uploaded files" };

const OFFERED_HOURS = "72";

const HOUR_SECONDS = 3600;

export function trashPage() {
  const search = searchBox("A part of a name", () => list.restart());
  const name = () => search.value.trim().toLowerCase();

  const temporary = checkbox("Show temporary rooms", "temporary");
  const showsTemporary = () => temporary.querySelector("input")?.checked ?? false;
  temporary.addEventListener("change", () => list.restart());

  const kinds = Object.fromEntries(Object.entries(KINDS).map(([key, { label }]) => [key, label]));
  const kind = select("kind", { "": "All kinds", ...kinds });
  kind.addEventListener("change", () => list.restart());
  const filters = el("div", { class: "padded filters" }, row(field("Kind", kind), temporary));

  /** @param {string | undefined} after @param {number} limit */
  async function fetchItems(after, limit) {
    const filter = { kind: kind.value, temporary: String(showsTemporary()) };
    /** @type {{ items: TrashItem[], next?: string | null }} */
    const { items, next } = await getPage("/trash", "items", { ...filter, after, limit: name() ? PAGE_ITEMS_MAX : limit });

    const matches = items.filter((item) => item.name.toLowerCase().includes(name()));
    return { items: await Promise.all(matches.map(withUnits)), next };
  }

  const list = pagedList({
    columns: ["Item", "Kind", "Size", "Time left", "Actions"],
    fetch: ({ after, limit }) => firstFilledPage((cursor) => fetchItems(cursor, limit), after),
    /** @param {TrashItem} item */
    cells: (item) => cells(item, KINDS[item.kind].hasSize ? sizeOf(item) : ""),
    whenEmpty: () =>
      name() || kind.value
        ? empty("No item matches", showsTemporary() ? "" : "Temporary rooms are not shown.")
        : empty("The trash is empty", "The text of retracted messages never gets here."),
  });

  return [
    heading("Trash", "Rooms that have ended, deleted accounts, groups and files, and data beyond a lowered limit."),
    loader(offer).element,
    card("Waiting for erasure", [filters, list.element], search),
  ];
}

/** For how many hours a mistake can be undone. Undefined if this login cannot read the settings. */
export async function undoHours() {
  const setting = await settingOf("undo_hours");
  return setting && Number(setting.value);
}

/** @param {string} name */
async function settingOf(name) {
  if (!may("settings")) return undefined;

  /** @type {{ settings: (Measure & { key: string, value: string })[] }} */
  const { settings } = await get("/settings");
  return settings.find(({ key }) => key === name);
}

/**
 * Gives the values in the cause of a lowered limit the units of the page Settings.
 * @param {TrashItem} item
 */
async function withUnits(item) {
  const setting = item.kind === "limit" && (await settingOf(item.name));
  return setting ? { ...item, cause: item.cause.replace(/\d+/g, (value) => showQuantity(value, setting)) } : item;
}

/**
 * The deleted account of this name. Undefined if the trash has none, or this login cannot look.
 * @param {string} name @returns {Promise<TrashItem | undefined>}
 */
export async function deletedAccount(name) {
  if (!may("rooms")) return undefined;

  try {
    return (await get("/trash", { kind: "account", name })).items[0];
  } catch (error) {
    // A node of 0.22.0 refuses the filter.
    if (isTransient(error)) throw error;
    return undefined;
  }
}

async function offer() {
  if ((await undoHours()) !== 0) return [];
  return row(banner("The trash is off, so mistakes cannot be undone.", "warn"), button("Turn it on", turnOn));
}

function turnOn() {
  ask({
    title: "Turn the trash on?",
    text: `What is deleted, and what a lowered limit hides, then stays on the disks and in backups for ${OFFERED_HOURS} hours.`,
    verb: "Turn on",
    submit: () => call("PUT", "/settings/undo_hours", { value: OFFERED_HOURS, old: "0" }),
    done: "The trash is on.",
  });
}

/**
 * Whole days would show a new item of 72 hours as two days.
 * @param {number} seconds
 */
function timeLeft(seconds) {
  return seconds < HOUR_SECONDS ? duration(seconds) : plural(Math.floor(seconds / HOUR_SECONDS), "hour");
}

/** @param {TrashItem} item */
function sizeOf(item) {
  return item.silent_nodes ? `At least ${bytes(item.bytes)}` : bytes(item.bytes);
}

/** @param {TrashItem} item @param {string} size */
function cells(item, size) {
  const subject = item.name;
  const id = item.kind === "limit" ? "" : ` Id ${item.id}.`;
  return [
    [el("bdi", {}, item.name), small(sentence(inConsoleWords(item.cause)) + id)],
    KINDS[item.kind].label,
    size,
    timeLeft(item.seconds_left),
    row(button("Undo", () => undo(item), { subject }), button("Erase", () => erase(item), { kind: "danger", subject })),
  ];
}

/** @param {TrashItem} item */
export function undo({ id, kind, name, cause }) {
  ask({
    title: kind === "limit" ? `Set ${name} back?` : `Bring ${name} back?`,
    text: kind === "limit" ? `It was ${cause}.` : KINDS[kind].returns,
    verb: "Undo",
    async submit() {
      /** @type {{ note: string }} */
      const { note } = await call("POST", path`/trash/${id}/undo`);

      // The note names the setting that has changed, which may be one that this one follows.
      const setting = kind === "limit" && (await settingOf(note.split("`")[1]));
      notify(setting ? limitInWords(setting) : sentence(inConsoleWords(note).replaceAll("`", "")));
    },
  });
}

/** @param {Measure & { key: string, value: string }} setting */
function limitInWords(setting) {
  const value = showQuantity(setting.value, setting);
  const things = RETAINED[setting.key];
  if (!things) return `${setting.key} is now: ${value}.`;
  return `${things} are kept ${setting.value === "0" ? value : `for ${value}`} again.`;
}

/** @param {TrashItem} item */
function erase({ id, kind, name }) {
  ask({
    title: kind === "limit" ? `Erase what ${name} hides?` : `Erase ${name}?`,
    text: "This cannot be undone.",
    verb: "Erase",
    danger: true,
    submit: () => call("DELETE", path`/trash/${id}`),
    done: "Erased.",
  });
}
