// Moderates one room: its messages, and its log of bans, mutes and roles.

import { call, getPage, path, query } from "../api.js";
import { ban, mute, reasonField, roomLink, unmute } from "../pages/room_actions.js";
import { accountJid, may, roomDomains } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { searchBox, text } from "../ui/fields.js";
import { dateTime, localPart } from "../ui/format.js";
import { pageOf, pagedList } from "../ui/loader.js";
import { button, card, empty, heading, row, small } from "../ui/widgets.js";
import { content, isRetractionNotice, messageCell, senderCell } from "./message.js";

/** @import { Message } from "./message.js" */
/**
 * @typedef {object} Moderation
 * @property {number} time
 * @property {string} by
 * @property {string} jid
 * @property {string | null} affiliation
 * @property {string | null} role
 * @property {string | null} reason
 * @property {number | null} until
 */

/** A room's whole log, which is also the API's largest page. */
const LOG_ENTRIES_MAX = 200;

/** @param {string} room */
export function roomModerationPage(room) {
  const actions = [
    may("moderate") && [button("Mute", () => mute(room)), button("Unmute", () => unmute(room))],
    may("rooms") && button("Ban", () => ban(room), { kind: "danger" }),
  ];

  return [
    heading(`Moderate ${localPart(room)}`, [roomLink(room), ". To act in all rooms, open a sender's address."], actions),
    may("archive") ? messages(room) : card("Messages", empty("Not shown", "Reading needs the permission `archive`.")),
    may("rooms") && log(room),
  ];
}

/** @param {string} room */
function messages(room) {
  const contains = searchBox("Text contains", () => list.restart());
  const sender = searchBox("From account", () => list.restart());

  const list = pagedList({
    columns: ["From", "Message", "Actions"],
    async fetch({ after, limit }) {
      const name = sender.value.trim();
      const search = { contains: contains.value, sender: name && accountJid(name), direction: "backward", before: after, limit };
      const { items, next } = await getPage(path`/rooms/${room}/messages`, "messages", search);
      return { items: items.reverse(), next };
    },
    cells: (message) => messageCells(room, message),
    whenEmpty: () =>
      contains.value || sender.value
        ? empty("No message matches", "Encrypted messages cannot be searched by their text.")
        : empty("No messages", "Nobody has written here yet, or the room keeps no archive."),
  });
  return card("Messages, newest first", list.element, contains, sender, button("Refresh", list.restart));
}

/** @param {string} room @param {Message} message */
function messageCells(room, message) {
  const { nick, jid, retracted } = message;
  const sender = nick ?? "The room";
  const mayRetract = may("moderate") && !retracted && !isRetractionNotice(message);

  const actions = row(
    mayRetract && button("Retract", () => retract(room, message), { kind: "danger", subject: `message of ${sender}` }),
    jid && may("moderate") && button("Mute", () => mute(room, jid), { subject: jid }),
    jid && may("rooms") && button("Ban", () => ban(room, jid), { subject: jid }),
  );
  return [senderCell(message), messageCell(message), actions];
}

/** @param {string} room @param {Message} message */
function retract(room, message) {
  ask({
    title: "Retract this message?",
    text: "It is erased from the archive, and clients are told to hide it. This cannot be undone.",
    fields: [el("blockquote", {}, el("b", {}, message.nick), content(message)), reasonField()],
    verb: "Retract",
    danger: true,
    submit: (values) => call("DELETE", path`/rooms/${room}/messages/${message.id}` + query({ reason: text(values, "reason") })),
    done: "The message is retracted.",
  });
}

/** @param {string} room */
function log(room) {
  const list = pagedList({
    columns: ["Account", "Change", "By", "When"],
    async fetch(paging) {
      const { items } = await getPage(path`/rooms/${room}/moderations`, "moderations", { limit: LOG_ENTRIES_MAX });
      return pageOf(items.reverse(), paging);
    },
    /** @param {Moderation} entry */
    cells: (entry) => [
      entry.jid,
      [change(entry), entry.until ? ` until ${dateTime(entry.until)}` : null, entry.reason && small(entry.reason)],
      roomDomains().includes(entry.by) ? "The service" : entry.by,
      dateTime(entry.time),
    ],
    whenEmpty: () => empty("Nothing yet", "Kicks, mutes, bans and other changes of roles and affiliations appear here."),
  });
  return card("Log", list.element);
}

/** @param {Moderation} entry */
function change({ affiliation, role }) {
  if (affiliation === "outcast") return "Banned";
  if (affiliation === "none") return "Affiliation ended";
  if (affiliation) return `Made ${affiliation}`;
  if (role === "none") return "Kicked";
  return role === "visitor" ? "Muted" : `Made ${role}`;
}
