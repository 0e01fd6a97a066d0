// What users have reported from their clients (XEP-0377). All of it is the reporter's claim.

import { call, get, getPage, hasStatus, path } from "../api.js";
import { isAtRoom, may, session } from "../session.js";
import { ask, showDialog } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, select, text } from "../ui/fields.js";
import { dateTime, localPart, messageOf } from "../ui/format.js";
import { firstFilledPage, loader, pagedList } from "../ui/loader.js";
import { badge, button, card, empty, itemLink, row, small } from "../ui/widgets.js";
import { messageCell, senderCell } from "./message.js";

/** @typedef {{ by: string, id: string }} Reference */
/** @typedef {{ time: string, reporter: string, jid: string, reason: string, text?: string, messages: Reference[] }} Report */

/** The rooms come below the reports, and must stay in reach during a wave. */
const PAGE_ROWS = 10;

export function reportsCard() {
  let whyOff = "";

  const list = pagedList({
    columns: ["Reported", "Message", "From", "Actions"],
    async fetch({ after }) {
      whyOff = "";
      try {
        return await firstFilledPage(fetchOpen, after);
      } catch (error) {
        if (after || !hasStatus(error, 404)) throw error;
        whyOff = messageOf(error);
        return { items: [] };
      }
    },
    cells,
    whenEmpty: () => (whyOff ? empty("Reports reach console admins only as chat messages", whyOff) : empty("No open reports")),
  });
  return card("Reports, newest first", list.element, button("Refresh", list.restart));
}

/** @param {string} [before] */
function fetchOpen(before) {
  return getPage("/reports", "reports", { open: "true", direction: "backward", before, limit: PAGE_ROWS });
}

/** @param {Report} report */
function cells({ time, reporter, jid, reason, text, messages }) {
  const readable = may("archive") ? messages.filter(({ by }) => isAtRoom(by)) : [];

  return [
    reported(jid),
    [badge(reason, "warn"), text && el("p", { class: "message" }, text.replace(/\s+/g, " "))],
    [el("bdi", {}, reporter), small(dateTime(time))],
    row(
      readable.length > 0 && button("Show messages", () => showMessages(readable), { subject: `reported by ${reporter}` }),
      may("moderate") && button("Close", () => closeReports(jid), { subject: `the reports about ${jid}` }),
    ),
  ];
}

/** @param {string} jid */
function closeReports(jid) {
  const [bare] = jid.split("/");
  const domain = bare.slice(bare.indexOf("@") + 1);

  const choices = isAtRoom(jid) ? { [jid]: jid, [bare]: `All in ${localPart(bare)}` } : { [bare]: bare };
  if (!isAtRoom(jid) && domain !== session.domain) choices[domain] = `All of ${domain}`;

  ask({
    title: "Close these reports?",
    text: "They leave this list, and nobody is banned. A new report appears again.",
    fields: field("All reports about", select("jid", choices)),
    verb: "Close reports",
    submit: (values) => call("PUT", path`/reports/closed/${text(values, "jid")}`, {}),
    done: "The reports are closed.",
  });
}

/**
 * An occupant's address leads to its room, because another person may have the nick by now.
 * @param {string} jid
 */
function reported(jid) {
  const [bare] = jid.split("/");
  if (!bare.includes("@")) return [itemLink("moderation", `@${bare}`, jid), small("A whole server")];
  return [itemLink("moderation", bare, jid), isAtRoom(jid) && small("Opens the room")];
}

/** @param {Reference[]} references */
function showMessages(references) {
  const quotes = references.map(({ by, id }) => {
    const { element } = loader(async () => {
      const message = await get(path`/rooms/${by}/messages/${id}`);
      return [senderCell(message), messageCell(message)];
    });
    return el("blockquote", {}, small(`In ${localPart(by)}`), element);
  });

  const advice = el("p", {}, "The reporter has chosen these messages. Their senders are from the archive.");
  const close = button("Close", () => dialog.close());
  const dialog = showDialog("Reported messages", advice, quotes, el("footer", {}, close));
}
