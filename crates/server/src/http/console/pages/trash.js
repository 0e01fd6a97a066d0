// The page "Trash": what waits for erasure, and can still be undone.

import { call, get, getPage, path } from "../api.js";
import { may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { bytes, duration, sentence } from "../ui/format.js";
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
 */

const OFFERED_HOURS = "72";

export function trashPage() {
  const list = pagedList({
    columns: ["Item", "Size", "Time left", "Actions"],
    fetch: (paging) => getPage("/trash", "items", paging),
    cells,
    whenEmpty: () => empty("The trash is empty", "Deleted accounts and retracted messages never get here."),
  });

  return [
    heading("Trash", "Rooms that have ended, and what a lowered limit hides. Nobody can read them."),
    loader(offer).element,
    card("Waiting for erasure", list.element),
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

/** @param {TrashItem} item */
function cells(item) {
  const subject = item.name;
  return [
    [el("bdi", {}, item.name), small(sentence(item.cause))],
    bytes(item.bytes),
    duration(item.seconds_left),
    row(button("Undo", () => undo(item), { subject }), button("Erase", () => erase(item), { kind: "danger", subject })),
  ];
}

/** @param {TrashItem} item */
function undo({ id, kind, name }) {
  ask({
    title: kind === "room" ? `Bring ${name} back?` : `Set ${name} back?`,
    text: kind === "room" ? "It returns with its options, affiliations and messages." : "What it hides becomes readable again.",
    verb: "Undo",
    async submit() {
      /** @type {{ note: string }} */
      const { note } = await call("POST", path`/trash/${id}/undo`);
      notify(`${note}.`);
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
