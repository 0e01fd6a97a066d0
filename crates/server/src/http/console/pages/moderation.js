// The page "Moderation": a room's messages, and its log of bans, mutes and roles.

import { call, getPage, path, query } from "../api.js";
import { accountJid, may, roomJid, session } from "../session.js";
import { ask, form } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, searchBox, text } from "../ui/fields.js";
import { dateTime, localPart } from "../ui/format.js";
import { pageOf, pagedList } from "../ui/loader.js";
import { badge, button, card, empty, heading, itemAddress, row, small } from "../ui/widgets.js";
import { ban, mute, reasonField, roomLink, unmute } from "./room_actions.js";
import { roomDirectory } from "./rooms.js";

/**
 * @typedef {object} Message
 * @property {string} id
 * @property {string} time
 * @property {string} [nick]
 * @property {string} [jid]
 * @property {string} [body]
 * @property {string} [subject]
 * @property {unknown} [json]
 * @property {string} [xml]
 * @property {string} [replaces]
 * @property {boolean} [retracted]
 */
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

/** The rest of a message is folded, so that one cannot fill the page. */
const EXCERPT_CHARS = 400;

export function roomChoicePage() {
  const choice = may("rooms") ? roomDirectory("moderation") : card("Room", addressForm());
  return [heading("Moderation", "Choose a room to search its messages, retract, mute and ban."), choice];
}

function addressForm() {
  const address = field("Address", input("room", { required: true }), "A list of rooms needs the permission `rooms`.");
  return form(address, el("button", {}, "Open"), async (values) => {
    location.hash = itemAddress("moderation", roomJid(text(values, "room")));
  });
}

/** @param {string} room */
export function moderationPage(room) {
  const actions = [
    may("moderate") && [button("Mute", () => mute(room)), button("Unmute", () => unmute(room))],
    may("rooms") && button("Ban", () => ban(room), { kind: "danger" }),
  ];

  return [
    heading(`Moderate ${localPart(room)}`, roomLink(room), actions),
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
  const { nick, jid, time, retracted } = message;
  const sender = nick ?? "The room";
  const mayRetract = may("moderate") && !retracted && !isRetractionNotice(message);

  const actions = row(
    mayRetract && button("Retract", () => retract(room, message), { kind: "danger", subject: `message of ${sender}` }),
    jid && may("moderate") && button("Mute", () => mute(room, jid), { subject: jid }),
    jid && may("rooms") && button("Ban", () => ban(room, jid), { subject: jid }),
  );
  return [[el("b", {}, sender), jid && small(jid)], [content(message), small(dateTime(time))], actions];
}

/** @param {Message} message */
function isRetractionNotice({ nick, xml }) {
  return !nick && Boolean(xml?.includes("urn:xmpp:message-moderate:"));
}

/** @param {Message} message */
function content(message) {
  const { body = "", subject, json, xml, replaces, retracted } = message;
  if (retracted) return badge("retracted");
  if (isRetractionNotice(message)) return badge("notice of a retraction");

  const isLong = body.length > EXCERPT_CHARS;
  const rest = [isLong && body, JSON.stringify(json), xml].filter(Boolean).join("\n\n");
  return [
    replaces && badge("correction"),
    subject && el("p", { class: "message" }, `Subject: ${subject}`),
    el("p", { class: "message" }, body.slice(0, EXCERPT_CHARS), isLong && "…"),
    rest && el("details", { class: "more" }, el("summary", {}, "More content"), el("p", { class: "message" }, rest)),
  ];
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
      entry.by === session.rooms_domain ? "The service" : entry.by,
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
