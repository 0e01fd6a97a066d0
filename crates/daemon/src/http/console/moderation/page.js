// The page "Moderation". It leads from a report or a room to a sender, whose page has the ban and the purge.

import { roomDirectory } from "../pages/rooms.js";
import { accountJid, isAtRoom, may, roomJid } from "../session.js";
import { ask, form } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, text } from "../ui/fields.js";
import { button, card, heading, itemAddress } from "../ui/widgets.js";
import { bansCard } from "./bans.js";
import { deletePastedFile } from "./files.js";
import { reportsCard } from "./reports.js";
import { roomModerationPage } from "./room.js";
import { senderPage } from "./sender.js";

export const MODERATION_PERMISSIONS = ["archive", "moderate", "rooms", "bans", "reports", "files"];

export function moderationPage() {
  const actions = [button("Look up a sender", lookUp), may("files") && button("Delete a file", deletePastedFile)];

  return [
    heading("Moderation", "Open a room to see its messages, or an address to act in all rooms.", actions),
    may("reports") && reportsCard(),
    may("rooms") ? roomDirectory("moderation") : ["archive", "moderate"].some(may) && card("Room", roomForm()),
    may("bans") && bansCard(),
  ];
}

/** @param {string} name */
export function roomOrSenderPage(name) {
  return isAtRoom(roomJid(name)) ? roomModerationPage(name) : senderPage(name);
}

function lookUp() {
  ask({
    title: "Look up a sender",
    fields: field("Address", input("jid", { required: true }), "An account here or at another server, or a whole server as @example.net."),
    verb: "Open",
    submit: async (values) => open(accountJid(text(values, "jid").split("/")[0])),
  });
}

function roomForm() {
  const address = field("Address", input("room", { required: true }), "A list of rooms needs the permission `rooms`.");
  return form(address, el("button", {}, "Open"), async (values) => open(roomJid(text(values, "room"))));
}

/** @param {string} jid */
function open(jid) {
  location.hash = itemAddress("moderation", jid);
}
