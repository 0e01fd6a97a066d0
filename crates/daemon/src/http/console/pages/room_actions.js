// What an admin does to a room, and to the people in it.

import { call, path, query } from "../api.js";
import { may, session } from "../session.js";
import { ask } from "../ui/dialog.js";
import { checkbox, field, input, optional, select, text } from "../ui/fields.js";
import { localPart } from "../ui/format.js";
import { notify } from "../ui/notice.js";
import { itemLink, small } from "../ui/widgets.js";
import { personField, pickedPerson } from "./person_picker.js";

/** @typedef {{ nick: string, jid: string, role: string, until?: number | null }} Occupant */
/** @typedef {{ jid: string, affiliation: string, nick?: string, reason?: string, until?: number | null }} Affiliate */

/** What a group demands of its rooms. For OMEMO, members also see each other's JIDs and the member list. */
export const PRIVATE_ROOM = {
  persistentroom: ["1"],
  membersonly: ["1"],
  // A removal from the group would not affect those whom a member has invited.
  allowinvites: ["0"],
  publicroom: ["0"],
  passwordprotectedroom: ["0"],
  whois: ["anyone"],
  getmemberlist: ["moderator", "participant", "visitor"],
};

/** @type {Record<string, string>} */
export const AFFILIATIONS = { member: "member", admin: "admin", owner: "owner", outcast: "banned", none: "none" };

const ROLES = { moderator: "Moderator: kicks and grants voice", participant: "Participant: speaks", visitor: "Visitor: reads" };

/** @type {Record<string, string>} By seconds. */
const DURATIONS = { 600: "10 minutes", 3600: "1 hour", 86400: "1 day", 604800: "1 week" };

/** @param {string} room */
export function roomLink(room) {
  return may("rooms") ? itemLink("rooms", room) : room;
}

export function roomNameFields() {
  const title = input("title", { required: true });
  const room = input("room", { required: true });
  followTitle(room, title);
  return [field("Name", title), field("Address", room, `The part before @${session.rooms_domain}.`)];
}

/**
 * Derives a room's address from a title, until the user edits the address.
 * @param {HTMLInputElement} room @param {HTMLInputElement} title
 */
export function followTitle(room, title) {
  title.addEventListener("input", () => {
    const words = title.value.toLowerCase().match(/[\p{L}\p{M}\p{N}]+/gu) ?? [];
    room.defaultValue = words.join("-");
  });
}

/** @param {string} room */
export function destroyRoom(room) {
  const name = localPart(room);

  ask({
    title: `Destroy ${room}?`,
    text: "This removes its occupants, affiliations and messages. A persistent room waits in the Trash, if that is on.",
    fields: [field(`Type ${name} to confirm`, input("confirm", { required: true })), reasonField()],
    verb: "Destroy",
    danger: true,
    async submit(form) {
      if (text(form, "confirm") !== name) throw new Error(`The name is ${name}. Nothing was destroyed.`);

      await call("DELETE", path`/rooms/${room}` + query({ reason: text(form, "reason") }));
      location.hash = "#/rooms";
    },
    done: `Destroyed ${room}.`,
  });
}

/** @param {string} room @param {Affiliate} [current] */
export function affiliate(room, current) {
  ask({
    title: current ? `Change the affiliation of ${current.jid}` : "Add an affiliation",
    text: 'A new affiliation outlasts a removal from a group. To let the groups decide again, choose "none".',
    fields: [
      !current && [personField(room), checkbox("This is a whole domain", "domain")],
      current?.until ? small("Saving a ban here removes its time limit.") : null,
      field("Affiliation", select("affiliation", AFFILIATIONS, current?.affiliation), '"none" ends a membership or a ban.'),
      reasonField(),
    ],
    verb: "Save",
    async submit(form) {
      const jid = current?.jid ?? (form.has("domain") ? text(form, "jid") : await pickedPerson(room, form));
      const affiliation = text(form, "affiliation");
      const change = { affiliation, domain: !jid.includes("@"), reason: optional(form, "reason") };

      await call("PUT", path`/rooms/${room}/affiliations/${jid}`, change);
      notify(`${jid} ${affiliation === "none" ? "has no affiliation of its own" : `is ${AFFILIATIONS[affiliation]}`} in ${localPart(room)}.`);
    },
  });
}

/** @param {string} room @param {Occupant} occupant */
export function setRole(room, { nick, role }) {
  ask({
    title: `Change the role of ${nick}`,
    fields: field("Role", select("role", ROLES, role), "It lasts until the occupant leaves."),
    verb: "Save",
    submit: (form) => call("PUT", path`/rooms/${room}/occupants/${nick}`, { role: form.get("role") }),
    done: "Saved.",
  });
}

/** @param {string} room @param {string} nick */
export function kick(room, nick) {
  ask({
    title: `Kick ${nick}?`,
    text: "A kicked occupant can join again at once.",
    fields: reasonField(),
    verb: "Kick",
    danger: true,
    submit: (form) => call("DELETE", path`/rooms/${room}/occupants/${nick}` + query({ reason: text(form, "reason") })),
    done: `Kicked ${nick}.`,
  });
}

/** @param {string} room @param {string} [jid] Without it, the dialog asks for the account. */
export function ban(room, jid) {
  ask({
    title: `Ban ${jid ?? "a person"}?`,
    text: `The account leaves ${localPart(room)}, loses its affiliation, and cannot join while the ban lasts.`,
    fields: [!jid && personField(room), field("For", select("seconds", { ...DURATIONS, "": "No limit" }, "")), reasonField()],
    verb: "Ban",
    danger: true,
    async submit(form) {
      const person = jid ?? (await pickedPerson(room, form));
      await call("PUT", path`/rooms/${room}/affiliations/${person}`, { affiliation: "outcast", ...terms(form) });
      notify(`Banned ${person} from ${localPart(room)}${duration(form)}.`);
    },
  });
}

/**
 * Sets "none", because "member" would be the account's own affiliation, and outlast its removal from a group.
 * @param {string} room @param {string} jid
 */
export function unban(room, jid) {
  ask({
    title: `Unban ${jid}?`,
    text: "A membership through a group returns. Any other earlier affiliation does not.",
    verb: "Unban",
    submit: () => call("PUT", path`/rooms/${room}/affiliations/${jid}`, { affiliation: "none", domain: !jid.includes("@") }),
    done: "The ban has ended.",
  });
}

/** @param {string} room @param {string} [jid] */
export function mute(room, jid) {
  ask({
    title: `Mute ${jid ?? "a person"}?`,
    text: `The account can read ${localPart(room)}, but cannot write there.`,
    fields: [!jid && personField(room), field("For", select("seconds", DURATIONS)), reasonField()],
    verb: "Mute",
    danger: true,
    async submit(form) {
      const person = jid ?? (await pickedPerson(room, form));
      await call("PUT", path`/rooms/${room}/mutes/${person}`, terms(form));
      notify(`Muted ${person} in ${localPart(room)}${duration(form)}.`);
    },
  });
}

/** @param {string} room @param {string} [jid] */
export function unmute(room, jid) {
  ask({
    title: `Unmute ${jid ?? "a person"}?`,
    fields: !jid && personField(room),
    verb: "Unmute",
    async submit(form) {
      const person = jid ?? (await pickedPerson(room, form));
      await call("DELETE", path`/rooms/${room}/mutes/${person}`);
      notify(`${person} is not muted in ${localPart(room)} now.`);
    },
  });
}

export function reasonField() {
  return field("Reason (optional)", input("reason"), "The occupants see it.");
}

/** @param {FormData} form */
function terms(form) {
  return { seconds: Number(form.get("seconds")) || undefined, reason: optional(form, "reason") };
}

/** @param {FormData} form */
function duration(form) {
  const chosen = DURATIONS[text(form, "seconds")];
  return chosen ? ` for ${chosen}` : "";
}
