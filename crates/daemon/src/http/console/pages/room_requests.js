// The requests to join a room.

import { call, getPage, path, query } from "../api.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { dateTime, localPart } from "../ui/format.js";
import { pagedList } from "../ui/loader.js";
import { button, card, empty, row, small } from "../ui/widgets.js";

/** @typedef {{ jid: string, nick: string, text?: string | null, time: number, until: number }} JoinRequest */

/** @param {string} room */
export function joinRequests(room) {
  const list = pagedList({
    columns: ["Account", "Message", "Asked", "Actions"],
    fetch: (paging) => getPage(path`/rooms/${room}/requests`, "requests", paging),
    /** @param {JoinRequest} request */
    cells: ({ jid, nick, text, time, until }) => [
      [jid, small("as ", el("bdi", {}, nick))],
      text && el("div", { class: "message", dir: "auto" }, text),
      [dateTime(time), small(`expires ${dateTime(until)}`)],
      row(
        button("Approve", () => approve(room, jid, time), { subject: jid }),
        button("Decline", () => decline(room, jid, time), { kind: "danger", subject: jid }),
      ),
    ],
    whenEmpty: () => empty("No request is waiting", "People can ask if the option “Others ask to join” is on."),
  });
  return card("Requests to join", list.element, button("Refresh", list.reload, { subject: "the requests" }));
}

/** @param {string} room @param {string} jid @param {number} time */
function approve(room, jid, time) {
  ask({
    title: `Approve ${jid}?`,
    text: `The account becomes a member of ${localPart(room)}, and gets a message.`,
    verb: "Approve",
    submit: () => call("POST", path`/rooms/${room}/requests/${jid}/approval`, { time }),
    done: `${jid} is a member of ${localPart(room)}.`,
  });
}

/** @param {string} room @param {string} jid @param {number} time */
function decline(room, jid, time) {
  ask({
    title: `Decline ${jid}?`,
    text: "The account gets a message. It can ask again, unless you ban it.",
    verb: "Decline",
    danger: true,
    submit: () => call("DELETE", path`/rooms/${room}/requests/${jid}` + query({ time })),
    done: `Declined the request of ${jid}.`,
  });
}
