// Who is logged in, and with which permissions. The server enforces them; the console only hides what it would refuse.

import { get, storeToken } from "./api.js";

/**
 * @typedef {object} Session
 * @property {string} name
 * @property {string | null} [account]
 * @property {string[]} may
 * @property {string} domain
 * @property {string} rooms_domain
 * @property {string[]} [more_rooms_domains]
 */

/** @type {Session} */
const NOBODY = { name: "", may: [], domain: "", rooms_domain: "" };

export let session = NOBODY;

export function isLoggedIn() {
  return session !== NOBODY;
}

/** Asks whose the stored token is. */
export async function openSession() {
  session = await get("/login");
}

export function forgetSession() {
  storeToken(null);
  session = NOBODY;
}

/** @param {string} permission */
export function may(permission) {
  return session.may.includes(permission);
}

/**
 * Completes a typed name, because the API may take one with a dot for a domain.
 * @param {string} name
 */
export function accountJid(name) {
  return name.includes("@") ? name : `${name}@${session.domain}`;
}

/** @param {string} name */
export function roomJid(name) {
  return name.includes("@") ? name : `${name}@${session.rooms_domain}`;
}

/**
 * Whether the address is that of one of our rooms, or of an occupant there.
 * @param {string} jid
 */
export function isAtRoom(jid) {
  return roomDomains().some((domain) => jid.split("/")[0].toLowerCase().endsWith(`@${domain}`));
}

/** The first is the one that a short name means. */
export function roomDomains() {
  return [session.rooms_domain, ...(session.more_rooms_domains ?? [])];
}
