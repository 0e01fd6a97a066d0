// The page "Groups", and the dialog that makes a group with its room.

import { call, path } from "../api.js";
import { may, session } from "../session.js";
import { ask } from "../ui/dialog.js";
import { field, input, searchBox, text } from "../ui/fields.js";
import { localPart, messageOf, number } from "../ui/format.js";
import { pageOf, pagedList } from "../ui/loader.js";
import { warn } from "../ui/notice.js";
import { button, card, empty, heading, itemAddress, itemLink } from "../ui/widgets.js";
import { allGroups, groupOptions, report } from "./group_actions.js";
import { invite } from "./invitations.js";
import { followTitle } from "./room_actions.js";

/** @import { Group, TeamRow } from "./group_actions.js" */

export function groupsPage() {
  const search = searchBox("Find a group", () => list.restart());
  const matches = (/** @type {TeamRow} */ group) => group.name.toLowerCase().includes(search.value.trim().toLowerCase());

  const list = pagedList({
    columns: ["Group", "Members", "Rooms", "Actions"],
    fetch: async (paging) => pageOf((await allGroups()).filter(matches), paging),
    cells: groupCells,
    whenEmpty: () =>
      search.value
        ? empty("No group matches")
        : empty("No groups yet", "Make a group for your team, and then invite people to it."),
  });

  const summary = "Members find each other and the group's rooms at their first login.";
  return [
    heading("Groups", summary, button("New group", newGroup, { kind: "primary" })),
    card("All groups", list.element, search),
  ];
}

/** @param {TeamRow} group */
function groupCells(group) {
  return [
    itemLink("groups", group.id, group.name),
    number(group.member_count),
    group.rooms.map(localPart).join(", "),
    may("accounts") && button("Invite", () => invite(group), { subject: `to ${group.name}` }),
  ];
}

function newGroup() {
  const name = input("name", { required: true });
  const room = input("room");
  followTitle(room, name);

  const hint = `A new private room at ${session.rooms_domain}. Leave it empty for a group without a room.`;
  ask({
    title: "New group",
    fields: [field("Name", name), may("rooms") && field("Room", room, hint), groupOptions({ contacts: true, ldap: false })],
    verb: "Create group",
    submit: createGroup,
  });
}

/** @param {FormData} form */
async function createGroup(form) {
  const room = text(form, "room");
  /** @type {Group} */
  const group = await call("POST", "/groups", {
    name: text(form, "name"),
    contacts: form.has("contacts"),
    ldap: form.has("ldap"),
    ...(room && { rooms: [room] }),
  });

  report(`Created ${group.name}.`, group);
  if (room) await nameRoom(group.rooms[0], group.name);

  location.hash = itemAddress("groups", group.id);
}

/**
 * The room works without this: the server has named it after its address.
 * @param {string} room @param {string} title
 */
async function nameRoom(room, title) {
  try {
    await call("PATCH", path`/rooms/${room}`, { options: { roomname: [title] } });
  } catch (error) {
    warn(`Created ${title} with ${room}, but could not give the room that name. ${messageOf(error)}`);
  }
}
