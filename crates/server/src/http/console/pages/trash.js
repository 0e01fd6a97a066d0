// The page "Trash": what waits for erasure, and can still be undone.

import { call, get, getPage, path } from "../api.js";
import { may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { searchBox } from "../ui/fields.js";
import { bytes, duration, plural, sentence } from "../ui/format.js";
import { loader, pagedList } from "../ui/loader.js";
import { notify } from "../ui/notice.js";
import { banner, button, card, empty, heading, row, small } from "../ui/widgets.js";

/**
 * @typedef {object} TrashItem
 * @property {string} id
 * @property {"room" | "limit"} kind
 * @property {string} name
 * @property {string} cause
 * @property {number} bytes
 * @property {number} seconds_left
 * @property {number[]} [silent_nodes]
 */

const OFFERED_HOURS = "72";

const HOUR_SECONDS = 3600;

export function trashPage() {
  // A search measures nothing.
  const search = searchBox("The name of a room", () => list.restart());
  const room = () => search.value.trim();

  const list = pagedList({
    columns: ["Item", "Size", "Time left", "Actions"],
    fetch: (paging) => getPage("/trash", "items", { ...paging, room: room() }),
    /** @param {TrashItem} item */
    cells: (item) => cells(item, room() ? "" : sizeOf(item)),
    whenEmpty: () =>
      room()
        ? empty("The trash has no room of this name")
        : empty("The trash is empty", "Deleted accounts and retracted messages never get here."),
  });

  return [
    heading("Trash", "Rooms that have ended, and data beyond a lowered limit."),
    loader(offer).element,
    card("Waiting for erasure", list.element, search),
  ];
}

/** For how many hours a mistake can be undone. Undefined if this login cannot read the settings. */
export async function undoHours() {
  if (!may("settings")) return undefined;

  /** @type {{ settings: { key: string, value: string }[] }} */
  const { settings } = await get("/settings");
  return Number(settings.find(({ key }) => key === "undo_hours")?.value ?? 0);
}

async function offer() {
  if ((await undoHours()) !== 0) return [];
  return row(banner("The trash is off, so mistakes cannot be undone.", "warn"), button("Turn it on", turnOn));
}

function turnOn() {
  ask({
    title: "Turn the trash on?",
    text: `Destroyed rooms, and what a lowered limit hides, then stay on the disks and in backups for ${OFFERED_HOURS} hours.`,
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
  const id = item.kind === "room" ? ` Id ${item.id}.` : "";
  return [
    [el("bdi", {}, item.name), small(sentence(item.cause) + id)],
    size,
    timeLeft(item.seconds_left),
    row(button("Undo", () => undo(item), { subject }), button("Erase", () => erase(item), { kind: "danger", subject })),
  ];
}

/** @param {TrashItem} item */
function undo({ id, kind, name, cause }) {
  ask({
    title: kind === "room" ? `Bring ${name} back?` : `Set ${name} back?`,
    text: kind === "room" ? "It returns with its options, affiliations and messages." : `It was ${cause}.`,
    verb: "Undo",
    async submit() {
      /** @type {{ note: string }} */
      const { note } = await call("POST", path`/trash/${id}/undo`);
      notify(`${note.replaceAll("`", "")}.`);
    },
  });
}

/** @param {TrashItem} item */
function erase({ id, kind, name }) {
  ask({
    title: kind === "room" ? `Erase ${name}?` : `Erase what ${name} hides?`,
    text: "This cannot be undone.",
    verb: "Erase",
    danger: true,
    submit: () => call("DELETE", path`/trash/${id}`),
    done: "Erased.",
  });
}
