// The changes of a group.

import { call, get, getAll, isTransient, path } from "../api.js";
import { accountJid, may, roomJid } from "../session.js";
import { ask, confirmLoss } from "../ui/dialog.js";
import { checkbox, field, input, suggestions, text, words } from "../ui/fields.js";
import { localPart, plural } from "../ui/format.js";
import { notify, warn } from "../ui/notice.js";
import { PRIVATE_ROOM, roomNameFields } from "./room_actions.js";

/** @typedef {{ id: number, name: string }} GroupName */
/** @typedef {{ contacts: boolean, ldap: boolean, ldap_filter?: string }} GroupOptions */
/** @typedef {GroupName & GroupOptions & { member_count: number, rooms: string[] }} TeamRow */
/** @typedef {{ pending: number[], remaining?: { room: string, jid: string, affiliation: string }[] }} Progress */
/** @typedef {{ members: string[], rooms: string[], unfit: Record<string, number> }} GroupContent */
/** @typedef {GroupName & GroupOptions & GroupContent & Progress} Group */

/** As many as fit into a dropdown or a notice. */
const NAMES_MAX = 10;

/** Fetches all groups, of which there are at most 500, and sorts them by name. */
export async function allGroups() {
  /** @type {TeamRow[]} */
  const groups = await getAll("/groups", "groups");
  return groups.sort((a, b) => a.name.localeCompare(b.name));
}

/** @param {number[]} ids @param {GroupName[]} known */
export function groupNames(ids, known) {
  // Only a login that may read the groups knows any.
  const unknown = may("groups") ? "a deleted group" : "a group";
  return ids.map((id) => known.find((group) => group.id === id)?.name ?? unknown).join(", ");
}

/**
 * Reports a change, and warns if it has left access that the admin may think has ended.
 * @param {string} done @param {Progress} progress
 */
export function report(done, { pending, remaining = [] }) {
  const text = pending.length ? `${done} It takes effect by itself in the remaining rooms and accounts once their node responds.` : done;
  if (!remaining.length) return notify(text);

  const named = remaining.slice(0, NAMES_MAX).map(({ room, jid, affiliation }) => `${jid} is ${affiliation} in ${localPart(room)}`);
  if (remaining.length > NAMES_MAX) named.push(`and ${remaining.length - NAMES_MAX} more`);
  warn(`${text} Affiliations that the group did not give remain: ${named.join(", ")}.`);
}

/** @param {GroupOptions} options */
export function groupOptions({ contacts, ldap }) {
  return [
    checkbox("Members are each other's contacts", "contacts", contacts),
    checkbox("New LDAP accounts join this group", "ldap", ldap),
  ];
}

/** @param {Group} group */
export function editGroup(group) {
  ask({
    title: `Edit ${group.name}`,
    fields: [field("Name", input("name", { value: group.name, required: true })), groupOptions(group)],
    verb: "Save",
    async submit(form) {
      if (group.contacts && !form.has("contacts")) {
        await confirmLoss("Remove the contacts?", "Members lose the contacts that only this group gave them.", "Remove contacts");
      }

      // Only changes are sent, so that another admin's edit stays.
      const edited = { name: text(form, "name"), contacts: form.has("contacts"), ldap: form.has("ldap") };
      const changes = Object.entries(edited).filter(([key, value]) => value !== group[/** @type {keyof Group} */ (key)]);
      if (changes.length) report("Saved.", await call("PATCH", path`/groups/${group.id}`, Object.fromEntries(changes)));
    },
  });
}

/** @param {GroupName} group */
export function deleteGroup({ id, name }) {
  ask({
    title: `Delete ${name}?`,
    text: "Its members lose the contacts and the access to rooms that it gave them. Accounts, rooms and messages stay. The group waits in the Trash, if that is on.",
    verb: "Delete",
    danger: true,
    async submit() {
      report(`Deleted ${name}.`, await call("DELETE", path`/groups/${id}`));
      location.hash = "#/groups";
    },
  });
}

/** @param {GroupName} group */
export function addMembers({ id, name }) {
  const names = input("accounts", { required: true });

  ask({
    title: `Add members to ${name}`,
    fields: [
      field("Accounts", names, "One name or several, with spaces or commas between them."),
      may("accounts") && suggestions(names, completeLastName),
    ],
    verb: "Add",
    async submit(form) {
      const accounts = [...new Set(words(form, "accounts").map((name) => accountJid(name).toLowerCase()))];
      /** @type {Group} */
      const { members } = await get(path`/groups/${id}`);
      const added = accounts.filter((account) => !members.includes(account));

      const done = added.length ? `Added ${plural(added.length, "member")}.` : "Nobody was added who was no member yet.";
      report(done, await call("POST", path`/groups/${id}/members`, { accounts }));
    },
  });
}

/** @param {string} typed */
async function completeLastName(typed) {
  const start = typed.search(/[^\s,]*$/);
  /** @type {{ accounts: string[] }} */
  const { accounts } = await get("/accounts", { prefix: typed.slice(start), limit: NAMES_MAX });
  return accounts.map((account) => typed.slice(0, start) + localPart(account));
}

/** @param {GroupName} group @param {string} account */
export function removeMember({ id, name }, account) {
  ask({
    title: `Remove ${account} from ${name}?`,
    text: "The account loses the contacts and the rooms that only this group gave it.",
    verb: "Remove",
    danger: true,
    submit: async () => report(`Removed ${account}.`, await call("DELETE", path`/groups/${id}/members/${account}`)),
  });
}

/** @param {GroupName} group */
export function newGroupRoom(group) {
  ask({
    title: `New room for ${group.name}`,
    fields: roomNameFields(),
    verb: "Create room",
    submit: async (form) => report("Created the room.", await createGroupRoom(group, text(form, "room"), text(form, "title"))),
  });
}

/** @param {GroupName} group @param {string} name @param {string} title @returns {Promise<Progress>} */
async function createGroupRoom({ id }, name, title) {
  /** @type {{ room: string }} */
  const { room } = await call("POST", "/rooms", { name, options: { ...PRIVATE_ROOM, roomname: [title] } });

  try {
    return await call("PUT", path`/groups/${id}/rooms/${room}`);
  } catch (error) {
    // After a refusal, the new room has no member and no use.
    if (!isTransient(error)) await call("DELETE", path`/rooms/${room}`);
    throw error;
  }
}

/** @param {GroupName} group */
export function attachRoom({ id, name }) {
  ask({
    title: `Add a room to ${name}`,
    text: "The group's members can then join the room and read its archive.",
    fields: field("Room", input("room", { required: true }), "It must be persistent and members-only, without a password."),
    verb: "Add room",
    async submit(form) {
      const room = roomJid(text(form, "room"));
      report(`Added ${room}.`, await call("PUT", path`/groups/${id}/rooms/${room}`));
    },
  });
}

/** @param {GroupName} group @param {string} room */
export function detachRoom({ id, name }, room) {
  ask({
    title: `Remove ${localPart(room)} from ${name}?`,
    text: "Those who are members only by this group lose the room. The room and its messages stay.",
    verb: "Remove",
    danger: true,
    submit: async () => report(`Removed ${room}.`, await call("DELETE", path`/groups/${id}/rooms/${room}`)),
  });
}
