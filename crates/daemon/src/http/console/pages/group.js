// The page of one group.

import { get, path } from "../api.js";
import { may } from "../session.js";
import { el, fill, keepFocus } from "../ui/dom.js";
import { searchBox } from "../ui/fields.js";
import { number, plural } from "../ui/format.js";
import { loader, pageOf, pagedList } from "../ui/loader.js";
import { banner, button, card, empty, heading, itemLink, table } from "../ui/widgets.js";
import { addMembers, attachRoom, deleteGroup, detachRoom, editGroup, newGroupRoom, removeMember } from "./group_actions.js";
import { invite } from "./invitations.js";
import { namesOfMembers, withName } from "./names.js";
import { roomLink } from "./room_actions.js";

/** @import { Group } from "./group_actions.js" */

/** How often the page asks whether all shards have followed a change. */
const PENDING_POLL_MS = 2000;

/** @param {string} id */
export function groupPage(id) {
  const title = new Text("Group");
  const summary = new Text();
  const actions = el("div", { class: "row" });
  const members = memberList();
  let timer = 0;

  const { element, reload } = loader(async (isNewest) => {
    /** @type {Group} */
    const group = await get(path`/groups/${id}`).catch((error) => {
      if (!isNewest()) throw error;

      // Another admin may have deleted the group.
      summary.data = "";
      fill(actions);
      members.element.hidden = true;
      throw error;
    });
    const names = await namesOfMembers(group.id);
    if (!isNewest()) return null;

    clearTimeout(timer);
    if (group.pending.length) timer = setTimeout(() => element.isConnected && reload(), PENDING_POLL_MS);

    title.data = group.name;
    summary.data = describe(group);
    keepFocus(actions, () => fill(actions, groupButtons(group)));
    members.show(group, names);
    return el("div", { class: "stack" }, shortfalls(group), roomList(group));
  });

  return [heading(title, summary, actions), element, members.element];
}

/** @param {Group} group */
function describe({ members, contacts, ldap, ldap_filter }) {
  const sentences = [
    `${plural(members.length, "member")}.`,
    contacts ? "Members are each other's contacts." : "Members share only the rooms.",
    ldap ? "New LDAP accounts join." : "",
    ldap_filter ? `Its LDAP members are those who match ${ldap_filter}.` : "",
  ];
  return sentences.join(" ");
}

/** @param {Group} group */
function groupButtons(group) {
  return [
    button("Delete", () => deleteGroup(group), { kind: "danger" }),
    button("Edit", () => editGroup(group)),
    button("Add members", () => addMembers(group)),
    may("accounts") && button("Invite", () => invite(group), { kind: "primary" }),
  ];
}

/** @param {Group} group */
function shortfalls({ pending, unfit }) {
  const missing = Object.entries(unfit).flatMap(([kind, count]) => (count ? `${number(count)} of the ${kind}` : []));
  return [
    pending.length > 0 && banner(`The last change has yet to reach ${plural(pending.length, "shard")}.`, "warn"),
    missing.length > 0 && banner(`Some lists are full, so ${missing.join(" and ")} did not fit.`, "warn"),
  ];
}

/** @param {Group} group */
function roomList(group) {
  const rows = group.rooms.map((room) => [
    roomLink(room),
    may("rooms") && button("Remove", () => detachRoom(group, room), { kind: "danger", subject: room }),
  ]);
  const content = rows.length
    ? table(["Room", "Actions"], rows)
    : empty("No rooms", "Members join a group's rooms automatically.");

  const actions = [button("Add existing room", () => attachRoom(group)), button("New room", () => newGroupRoom(group))];
  return card("Rooms", content, may("rooms") && actions);
}

/** The list outlives each reload of the group, and so keeps its search and its page. */
function memberList() {
  /** @type {{ group: Group, account: string, name: string }[]} */
  let members = [];

  const search = searchBox("Find a member", () => list.restart());
  const typed = () => search.value.trim().toLowerCase();
  const matches = () => members.filter(({ account, name }) => `${name} ${account}`.toLowerCase().includes(typed()));
  const list = pagedList({
    columns: ["Account", "Actions"],
    fetch: async (paging) => pageOf(matches(), paging),
    cells: ({ group, account, name }) => [
      withName(may("accounts") ? itemLink("people", account) : account, name),
      button("Remove", () => removeMember(group, account), { kind: "danger", subject: account }),
    ],
    whenEmpty: () => (search.value ? empty("No member matches") : empty("No members yet", "Invite new people, or add accounts.")),
  });

  const element = card("Members", list.element, search);
  element.hidden = true;

  /** @param {Group} group @param {Map<string, string>} names */
  function show(group, names) {
    members = group.members.map((account) => ({ group, account, name: names.get(account) ?? "" }));
    element.hidden = false;
    list.reload();
  }

  return { element, show };
}
