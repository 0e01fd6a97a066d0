// The page of one account.

import { call, get, getPage, path } from "../api.js";
import { accountJid, may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { localPart, number } from "../ui/format.js";
import { loader, pagedList } from "../ui/loader.js";
import { button, card, empty, heading, itemLink, table } from "../ui/widgets.js";
import { SOURCES, accountActions, accountBadges, lastLogin } from "./account_actions.js";
import { removeMember } from "./group_actions.js";
import { nameTable } from "./names.js";
import { accountLine } from "./person_picker.js";
import { AFFILIATIONS, roomLink } from "./room_actions.js";

/** @import { TeamRow } from "./group_actions.js" */

/** @param {string} name */
export function personPage(name) {
  const account = accountJid(name);

  return [
    heading(localPart(account), account),
    card("Account", loader(() => summary(account)).element),
    may("names") && card("Name", loader(async () => nameTable(await get(path`/accounts/${account}/name`))).element),
    sessions(account),
    may("groups") && groups(account),
    rooms(account),
  ];
}

/** @param {string} account */
async function summary(account) {
  const line = await accountLine(account);
  if (!line) return empty("This account does not exist", "It may have been deleted.");

  const cells = [accountBadges(line), SOURCES[line.source], lastLogin(line), accountActions(line)];
  return table(["Status", "Logs in with", "Last login", "Actions"], [cells]);
}

/** @param {string} account */
function sessions(account) {
  const list = pagedList({
    columns: ["Client", "Node", "Actions"],
    fetch: (paging) => getPage("/sessions", "sessions", { ...paging, account }),
    /** @param {{ jid: string, node: number }} line */
    cells: ({ jid, node }) => [jid, String(node), button("End", () => endSession(jid), { kind: "danger", subject: jid })],
    whenEmpty: () => empty("Not online"),
  });
  return card("Sessions", list.element, button("Refresh", list.reload));
}

/** @param {string} jid */
function endSession(jid) {
  ask({
    title: `End the session ${jid}?`,
    text: "The client can log in again. If the device is lost, choose Lock out devices instead.",
    verb: "End session",
    danger: true,
    submit: () => call("DELETE", path`/sessions/${jid}`),
    done: "The session has ended.",
  });
}

/** @param {string} account */
function groups(account) {
  const list = pagedList({
    columns: ["Group", "Members", "Actions"],
    fetch: () => getPage("/groups", "groups", { account }),
    /** @param {TeamRow} group */
    cells: (group) => [
      itemLink("groups", group.id, group.name),
      number(group.member_count),
      button("Remove", () => removeMember(group, account), { kind: "danger", subject: `from ${group.name}` }),
    ],
    whenEmpty: () => empty("In no group", "Add members on a group's page."),
  });
  return card("Groups", list.element);
}

/** @param {string} account */
function rooms(account) {
  const list = pagedList({
    columns: ["Room", "Affiliation", "Present as"],
    fetch: (paging) => getPage(path`/accounts/${account}/rooms`, "rooms", paging),
    /** @param {{ room: string, affiliation: string, nicks: string[] }} line */
    cells: ({ room, affiliation, nicks }) => [roomLink(room), AFFILIATIONS[affiliation], nicks.join(", ")],
    whenEmpty: () => empty("In no room"),
  });
  return card("Rooms", list.element);
}
