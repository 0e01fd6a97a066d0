// Moderates one room: its messages, and its log of bans, mutes and roles.

import { PAGE_ITEMS_MAX, call, getPage, path, query } from "../api.js";
import { ban, mute, reasonField, roomLink, unmute } from "../pages/room_actions.js";
import { accountJid, may, roomDomains } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { searchBox, text } from "../ui/fields.js";
import { dateTime, localPart } from "../ui/format.js";
import { firstFilledPage, pageOf, pagedList } from "../ui/loader.js";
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

  /**
   * Leaves out retracted messages and their notices. After a purge, they would hide the conversation and the next spammer.
   * @param {string | undefined} before @param {number} limit
   */
  async function fetchMessages(before, limit) {
    const name = sender.value.trim();
    const filter = { contains: contains.value, sender: name && accountJid(name) };
    const search = { ...filter, direction: "backward", before, limit: PAGE_ITEMS_MAX };

    /** @type {{ items: Message[], next?: string | null }} */
    const { items, next } = await getPage(path`/rooms/${room}/messages`, "messages", search);
    const left = items.reverse().filter((message) => !message.retracted && !isRetractionNotice(message));
    return { items: left.slice(0, limit), next: left.length > limit ? left[limit - 1].id : next };
  }

  const list = pagedList({
    columns: ["From", "Message", "Actions"],
    fetch: ({ after, limit }) => firstFilledPage((before) => fetchMessages(before, limit), after),
    cells: (message) => messageCells(room, message),
    whenEmpty: () =>
      contains.value || sender.value
        ? empty("No message matches", "Encrypted messages cannot be searched by their text.")
        : empty("No messages", "Nobody has written here, all is retracted, or the room keeps no archive."),
  });
  return card("Messages, newest first", list.element, contains, sender, button("Refresh", list.restart));
}

/** @param {string} room @param {Message} message */
function messageCells(room, message) {
  const { nick, jid } = message;
  const sender = nick ?? "The room";

  const actions = row(
    may("moderate") && button("Retract", () => retract(room, message), { kind: "danger", subject: `message of ${sender}` }),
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
      // The largest page has a room's whole log.
      const { items } = await getPage(path`/rooms/${room}/moderations`, "moderations", { limit: PAGE_ITEMS_MAX });
      return pageOf(items.reverse(), paging);
    },
    /** @param {Moderation} entry */
    cells: (entry) => [
      entry.jid,
      [change(entry), entry.until ? ` until ${dateTime(entry.until)}` : null, entry.reason && small(entry.reason)],
      roomDomains().includes(entry.by) ? "An operator, whom the audit trail names" : entry.by,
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
