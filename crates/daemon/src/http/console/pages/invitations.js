// The page "Invitations", and the dialog that makes one.

import { call, getAll, path } from "../api.js";
import { accountJid, may, session } from "../session.js";
import { ask, confirmLoss } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { checkbox, field, input, optional, searchBox } from "../ui/fields.js";
import { dateTime } from "../ui/format.js";
import { showLink } from "../ui/link.js";
import { loader, pageOf, pagedList } from "../ui/loader.js";
import { badge, button, card, empty, heading, row, small } from "../ui/widgets.js";
import { allGroups, groupNames } from "./group_actions.js";
import { fullNameField, withName } from "./names.js";
import { inviteManyButton } from "./spreadsheet.js";

/** @import { GroupName } from "./group_actions.js" */
/**
 * @typedef {object} Invitation
 * @property {string} id
 * @property {string} kind
 * @property {string | null} account
 * @property {string} [full_name]
 * @property {string | null} inviter
 * @property {string | null} issuer
 * @property {number[]} [groups]
 * @property {number} until
 * @property {boolean} usable
 */

export function invitationsPage() {
  /** @type {GroupName[]} */
  let groups = [];

  const search = searchBox("Name or group", () => list.restart());

  /** @param {Invitation} invitation */
  function matches({ account, full_name, groups: ids = [] }) {
    return [account, full_name, groupNames(ids, groups)].join(" ").toLowerCase().includes(search.value.trim().toLowerCase());
  }

  const list = pagedList({
    columns: ["For", "Groups", "Made by", "Expires", "Actions"],
    async fetch(paging) {
      if (may("groups")) groups = await allGroups();
      return pageOf((await allInvitations()).filter(matches), paging);
    },
    cells: (invitation) => invitationCells(invitation, groups),
    whenEmpty: () =>
      search.value
        ? empty("No link matches")
        : empty("No open links", "Invite a colleague. The link is listed here until it is used or expires."),
  });

  const actions = [inviteManyButton(), button("Invite", invite, { kind: "primary" })];
  return [heading("Invitations", "Each link lets one person create an account.", actions), card("Open links", list.element, search)];
}

/** Fetches all, of which there are at most 5,000, and sorts them by login name. Those for any name come last. */
async function allInvitations() {
  /** @type {Invitation[]} */
  const all = await getAll("/invitations", "invitations");
  return all.sort((a, b) => Number(!a.account) - Number(!b.account) || a.account?.localeCompare(b.account ?? "") || a.until - b.until);
}

/**
 * Asks before a new link ends an earlier one, which may be another person's.
 * @param {string} name @param {number[]} chosen
 * @returns {Promise<number[]>} The chosen groups, or else those of the earlier link.
 */
async function confirmReplacement(name, chosen) {
  const jid = accountJid(name).toLowerCase();
  const open = (await allInvitations()).find(({ account, kind, usable }) => account === jid && kind === "account" && usable);
  if (!open) return chosen;

  const known = may("groups") && !chosen.length ? await allGroups() : [];
  const kept = known.map(({ id }) => id).filter((id) => open.groups?.includes(id));

  const sentences = [
    `${open.full_name ? `${open.full_name} has` : "There is"} a link for this name until ${dateTime(open.until)}.`,
    kept.length ? `A new one ends it, and keeps its groups: ${groupNames(kept, known)}.` : "A new one ends it.",
    "Another person needs another name.",
  ];
  await confirmLoss(`${name} is already invited`, sentences.join(" "), "Replace the link");
  return [...chosen, ...kept];
}

/** @param {GroupName} [group] Without it, the dialog offers all groups. */
export function invite(group) {
  const hint = `The part before @${session.domain}. Leave it empty to let the person choose.`;

  ask({
    title: group ? `Invite a person to ${group.name}` : "Invite a person",
    fields: [
      field("Login name (optional)", input("name"), hint),
      may("names") && fullNameField("Leave it empty to let the person enter it."),
      !group && may("groups") && loader(groupChoice).element,
    ],
    verb: "Make link",
    async submit(form) {
      const name = optional(form, "name");
      const person = { name, full_name: optional(form, "full_name") };
      const chosen = group ? [group.id] : form.getAll("groups").map(Number);
      const groups = name ? await confirmReplacement(name, chosen) : chosen;

      /** @type {{ uri: string, url?: string, qr?: string[], until: number }} */
      const { uri, url, qr, until } = await call("POST", "/invitations", groups.length ? { ...person, groups } : person);

      showLink(name ? `Invitation for ${name}` : "Invitation", { uri, url, qr, expires: until }, () => invite(group));
    },
  });
}

async function groupChoice() {
  const groups = await allGroups();
  if (!groups.length) return small("There are no groups yet, so the person starts without contacts and rooms.");

  const boxes = groups.map(({ id, name }) => checkbox(name, "groups", false, String(id)));
  return el("fieldset", {}, el("legend", {}, "Groups"), el("div", { class: "choices" }, boxes));
}

/** @param {Invitation} invitation @param {GroupName[]} known */
function invitationCells({ id, kind, account, full_name, inviter, issuer, groups = [], until, usable }, known) {
  const person = withName(account ?? "Any name", full_name);
  return [
    row(person, kind === "reset" && badge("password reset", "accent"), !usable && badge("unusable", "warn")),
    groupNames(groups, known),
    inviter ?? issuer ?? "A command or the API",
    dateTime(until),
    button("Withdraw", () => withdraw(id, account), { kind: "danger", subject: account ?? id }),
  ];
}

/** @param {string} id @param {string | null} account */
function withdraw(id, account) {
  ask({
    title: account ? `Withdraw the link for ${account}?` : "Withdraw this link?",
    text: "It stops working at once.",
    verb: "Withdraw",
    danger: true,
    submit: () => call("DELETE", path`/invitations/${id}`),
    done: "The link is withdrawn.",
  });
}
