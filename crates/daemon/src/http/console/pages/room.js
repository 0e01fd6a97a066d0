// The page of one room.

import { getPage, path } from "../api.js";
import { may } from "../session.js";
import { el } from "../ui/dom.js";
import { dateTime, localPart } from "../ui/format.js";
import { loader, pagedList } from "../ui/loader.js";
import { badge, button, card, empty, heading, itemAddress, row, small } from "../ui/widgets.js";
import { AFFILIATIONS, affiliate, ban, destroyRoom, kick, mute, setRole, unban, unmute } from "./room_actions.js";
import { optionSummary } from "./room_options.js";
import { joinRequests } from "./room_requests.js";

/** @import { Affiliate, Occupant } from "./room_actions.js" */

/** @param {string} room */
export function roomPage(room) {
  const actions = [
    button("Destroy", () => destroyRoom(room), { kind: "danger" }),
    el("a", { class: "button", href: itemAddress("moderation", room) }, "Messages and log"),
  ];

  return [
    heading(localPart(room), room, actions),
    card("Options", loader(() => optionSummary(room)).element),
    joinRequests(room),
    occupants(room),
    affiliations(room),
  ];
}

/** @param {string} room */
function occupants(room) {
  const list = pagedList({
    columns: ["Nick", "Account", "Role", "Actions"],
    fetch: (paging) => getPage(path`/rooms/${room}/occupants`, "occupants", paging),
    cells: (occupant) => occupantCells(room, occupant),
    whenEmpty: () => empty("Nobody is in the room"),
  });
  return card("Occupants", list.element, button("Refresh", list.reload));
}

/** @param {string} room @param {Occupant} occupant */
function occupantCells(room, occupant) {
  const { nick, jid, role, until } = occupant;
  const subject = nick;
  const voice = until
    ? button("Unmute", () => unmute(room, jid), { subject })
    : button("Mute", () => mute(room, jid), { subject });

  const actions = row(
    button("Role", () => setRole(room, occupant), { subject }),
    may("moderate") && voice,
    button("Kick", () => kick(room, nick), { kind: "danger", subject }),
    button("Ban", () => ban(room, jid), { kind: "danger", subject }),
  );
  return [nick, jid, [role, until ? small(`muted until ${dateTime(until)}`) : null], actions];
}

/** @param {string} room */
function affiliations(room) {
  const list = pagedList({
    columns: ["Account or domain", "Affiliation", "Reason", "Actions"],
    fetch: (paging) => getPage(path`/rooms/${room}/affiliations`, "affiliations", paging),
    /** @param {Affiliate} line */
    cells: (line) => [
      [line.jid, line.nick && small(`as ${line.nick}`)],
      [
        badge(AFFILIATIONS[line.affiliation], line.affiliation === "outcast" ? "bad" : "plain"),
        line.until ? small(`until ${dateTime(line.until)}`) : null,
      ],
      line.reason,
      row(
        line.affiliation === "outcast" && button("Unban", () => unban(room, line.jid), { subject: line.jid }),
        button("Change", () => affiliate(room, line), { subject: line.jid }),
      ),
    ],
    whenEmpty: () => empty("No owners, members or bans", "Add an account here, or add the room to a group."),
  });

  const add = button("Add", () => affiliate(room), { subject: "an affiliation" });
  return card("Affiliations", list.element, add);
}
