// What an admin does to one account, from the list or from its page.

import { call, path } from "../api.js";
import { ask, closeDialogs } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { checkbox, field, input, text } from "../ui/fields.js";
import { dateTime, localPart } from "../ui/format.js";
import { showLink } from "../ui/link.js";
import { warn } from "../ui/notice.js";
import { badge, button, row, small } from "../ui/widgets.js";

/** @typedef {{ has_left?: boolean, locked_out?: boolean, last_login?: number, suspended_since?: number, suspension_reason?: string }} Notes */
/** @typedef {Notes & { account: string, source: keyof typeof SOURCES, suspended: boolean, admin: boolean, full_name?: string }} Account */

export const SOURCES = { password: "Password", ldap: "LDAP", token: "An issuer's token" };

const AFTER_LOCKOUT = [
  "A lost phone keeps the messages that it has.",
  "Its OMEMO key stays. The person should remove that device in an app.",
  "The account's invite tokens for rooms stay valid.",
  "A node that is cut off accepts the old password until it catches up.",
];

/** @param {Account} line */
export function accountBadges({ suspended, admin, has_left, locked_out, suspended_since, suspension_reason }) {
  const state = (suspended && "suspended") || (has_left && "out of the directory") || (locked_out && "locked out");
  const badges = row(state ? badge(state, "warn") : badge("active"), admin && badge("console admin", "accent"));
  if (!suspended_since) return badges;

  const since = `Since ${dateTime(suspended_since)}`;
  return [badges, small(suspension_reason ? `${since}: ${suspension_reason}` : since)];
}

/** @param {Account} line */
export function lastLogin({ last_login }) {
  return last_login ? dateTime(last_login) : "None known";
}

/** @param {Account} line */
export function accountActions({ account, source, suspended, admin }) {
  if (admin) return small("Changed only by commands on a node");

  const subject = account;
  return row(
    source === "password" && !suspended && button("Reset link", () => reset(account), { subject }),
    button("Lock out devices", () => lockOut({ account, source, suspended }), { subject }),
    suspended
      ? button("Reinstate", () => reinstate(account), { subject })
      : button("Suspend", () => suspend(account), { subject }),
    button("Delete", () => remove(account), { kind: "danger", subject }),
  );
}

/** @param {string} account */
function reset(account) {
  ask({
    title: `Make a reset link for ${account}?`,
    text: "Whoever opens it sets a new password, which ends the account's sessions. An earlier link stops working.",
    verb: "Make link",
    submit: async () => showLink(`Reset link for ${account}`, await call("POST", path`/accounts/${account}/reset`)),
  });
}

/** @param {Pick<Account, "account" | "source" | "suspended">} line */
function lockOut({ account, source, suspended }) {
  const hasPassword = source === "password";
  const effect = hasPassword
    ? "Its password stops working, and the person chooses a new one by a reset link."
    : "It is suspended too, because the phone can still log in at the source. Reinstate it after you have ended that access.";
  const remains = AFTER_LOCKOUT.map((fact) => el("li", {}, fact));

  ask({
    title: `Lock out all devices of ${account}?`,
    text: `Its sessions, pushes and invitations end at once. ${effect}`,
    fields: [el("ul", {}, remains), hasPassword && suspended && checkbox("End its suspension, and make the link now", "reinstate")],
    verb: "Lock out devices",
    danger: true,
    async submit(form) {
      const locked = await call("POST", path`/accounts/${account}/lockout`, { reinstate: form.has("reinstate") });
      if (locked.reset) showLink(`Reset link for ${account}`, locked.reset);
      else warn(`Locked out ${account}. It is suspended until you reinstate it.`);
    },
  });
}

/** @param {string} account */
export function suspend(account) {
  ask({
    title: `Suspend ${account}?`,
    text: "Its sessions end, and it cannot log in until you reinstate it. Its data stays.",
    fields: field("Reason", input("reason"), "Optional. Only admins see it."),
    verb: "Suspend",
    danger: true,
    submit: (form) => call("PUT", path`/accounts/${account}/suspension`, { reason: text(form, "reason") || undefined }),
    done: `Suspended ${account}.`,
  });
}

/** @param {string} account */
export function reinstate(account) {
  ask({
    title: `Reinstate ${account}?`,
    text: "It can log in again.",
    verb: "Reinstate",
    submit: () => call("DELETE", path`/accounts/${account}/suspension`),
    done: `Reinstated ${account}.`,
  });
}

/** @param {string} account */
function remove(account) {
  const name = localPart(account);

  ask({
    title: `Delete ${account}?`,
    text: "Its contacts, direct messages and memberships wait in the Trash, if that is on, and are then erased. A suspension keeps them.",
    fields: [
      field(`Type ${name} to confirm`, input("confirm", { required: true })),
      checkbox("Also erase the files that it has uploaded", "erase_files"),
      button("Suspend instead", () => {
        closeDialogs();
        suspend(account);
      }),
    ],
    verb: "Delete",
    danger: true,
    async submit(form) {
      if (text(form, "confirm") !== name) throw new Error(`The name is ${name}. Nothing was deleted.`);

      await call("DELETE", path`/accounts/${account}` + (form.has("erase_files") ? "?erase_files=true" : ""));
      location.hash = "#/people";
    },
    done: `Deleted ${account}.`,
  });
}
