// The page "Invitations", and the dialog that makes one.

import { call, getPage, path } from "../api.js";
import { may, session } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { checkbox, field, input, optional } from "../ui/fields.js";
import { dateTime } from "../ui/format.js";
import { showLink } from "../ui/link.js";
import { loader, pagedList } from "../ui/loader.js";
import { badge, button, card, empty, heading, row, small } from "../ui/widgets.js";
import { allGroups } from "./group_actions.js";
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

  const list = pagedList({
    columns: ["For", "Groups", "Made by", "Expires", "Actions"],
    async fetch(paging) {
      if (may("groups")) groups = await allGroups();
      return getPage("/invitations", "invitations", paging);
    },
    cells: (invitation) => invitationCells(invitation, groups),
    whenEmpty: () => empty("No open links", "Invite a colleague. The link is listed here until it is used or expires."),
  });

  const actions = [inviteManyButton(), button("Invite", invite, { kind: "primary" })];
  return [heading("Invitations", "Each link lets one person create an account.", actions), card("Open links", list.element)];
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
      const groups = group ? [group.id] : form.getAll("groups").map(Number);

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
  const names = groups.map((id) => known.find((group) => group.id === id)?.name ?? `group ${id}`);
  const person = withName(account ?? "Any name", full_name);
  return [
    row(person, kind === "reset" && badge("password reset", "accent"), !usable && badge("unusable", "warn")),
    names.join(", "),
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
