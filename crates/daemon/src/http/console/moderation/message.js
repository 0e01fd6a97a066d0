// Shows an archived message. Its links stay text, because a spammer has chosen them.

import { el } from "../ui/dom.js";
import { dateTime } from "../ui/format.js";
import { badge, itemLink, small } from "../ui/widgets.js";
import { fileButtons } from "./files.js";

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

/** The rest of a message is folded, so that one cannot fill the page. */
const EXCERPT_CHARS = 400;

/** @param {Message} message */
export function senderCell({ nick, jid }) {
  return [el("b", {}, nick ?? "The room"), jid && small(itemLink("moderation", jid))];
}

/** @param {Message} message */
export function messageCell(message) {
  return [content(message), small(dateTime(message.time)), fileButtons(message)];
}

/** @param {Message} message */
export function isRetractionNotice({ nick, xml }) {
  return !nick && Boolean(xml?.includes("urn:xmpp:message-moderate:"));
}

/** @param {Message} message */
export function content(message) {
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
