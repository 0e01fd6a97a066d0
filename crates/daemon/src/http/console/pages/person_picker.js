// The field that names a person for an action in a room: an occupant by the nick, or an account.

import { get, getAll, path } from "../api.js";
import { accountJid, may, session } from "../session.js";
import { confirmLoss } from "../ui/dialog.js";
import { field, input, suggestions, text } from "../ui/fields.js";

/** @import { Account } from "./account_actions.js" */
/** @import { Occupant } from "./room_actions.js" */

/** As many as fit into a dropdown. */
const SUGGESTIONS_MAX = 10;

/** @param {string} room */
export function personField(room) {
  const control = input("jid", { required: true });
  const occupants = occupantsOf(room);

  /** @param {string} typed */
  async function complete(typed) {
    const nicks = (await occupants).map(({ nick }) => nick).filter((nick) => nick.toLowerCase().includes(typed.toLowerCase()));
    /** @type {{ accounts: string[] }} */
    const { accounts } = typed && may("accounts") ? await get("/accounts", { prefix: typed, limit: SUGGESTIONS_MAX }) : { accounts: [] };
    return [...nicks, ...accounts].slice(0, SUGGESTIONS_MAX);
  }

  return [field("Person", control, "The nick of an occupant, a login name, or an address."), suggestions(control, complete)];
}

/**
 * The address of the person in the field. Only a whole address can name somebody who is neither present nor has an account.
 * @param {string} room @param {FormData} form
 */
export async function pickedPerson(room, form) {
  const typed = text(form, "jid");
  const jid = accountJid(typed).toLowerCase();
  const isLocal = jid.endsWith(`@${session.domain}`);
  const isChecked = isLocal && may("accounts");

  const occupants = (await occupantsOf(room)).filter(({ nick }) => nick.toLowerCase() === typed.toLowerCase());
  const account = isChecked && !/\s/.test(jid) && (await accountLine(jid));
  const holders = [...new Set(occupants.map((occupant) => occupant.jid.split("/")[0]))];
  const others = holders.filter((holder) => holder !== jid);

  // A spammer can take a colleague's name, or any address, as a nick.
  if (typed.includes("@") && others.length) {
    const advice = `If you mean that occupant, cancel, and enter ${others.join(" or ")}.`;
    await confirmLoss(`${typed} is another person's nick`, advice, "Use this address");
  }
  if (typed.includes("@") && (account || !isChecked)) return jid;

  if (!typed.includes("@")) {
    const meant = account ? [...others, jid] : holders;
    if (meant.length > 1) throw new Error(`${typed} can mean ${meant.join(" or ")}. Enter one of these addresses.`);

    // This login cannot see whether an account has that name too.
    if (others.length && !isChecked) await confirmLoss(`${typed} is the nick of ${others[0]}`, "Do you mean this person?", "Yes");
    if (meant.length) return meant[0];

    const advice = isChecked ? "and there is no such account" : "so enter the account's whole address";
    throw new Error(`Nobody in the room has the nick ${typed}, ${advice}.`);
  }

  await confirmLoss(`There is no account ${jid}`, "Check the name. This will apply to whoever gets it later.", "Use this name");
  return jid;
}

/**
 * @param {string} jid
 * @returns {Promise<Account | undefined>}
 */
export async function accountLine(jid) {
  /** @type {{ details: Account[] }} */
  const { details } = await get("/accounts", { prefix: jid, limit: 1 });
  return details.find(({ account }) => account === jid.toLowerCase());
}

/**
 * @param {string} room
 * @returns {Promise<Occupant[]>}
 */
async function occupantsOf(room) {
  return may("rooms") ? getAll(path`/rooms/${room}/occupants`, "occupants") : [];
}
