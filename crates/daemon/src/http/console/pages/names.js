// The full names of accounts.

import { call, getPage, path } from "../api.js";
import { may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, optional } from "../ui/fields.js";
import { button, small, table } from "../ui/widgets.js";

/** @import { Content } from "../ui/dom.js" */
/** @typedef {{ account: string, full_name: string | null, nick: string | null }} NameRow */

/** The largest page of the API. */
const PAGE_ITEMS = 200;

/**
 * An address below its full name. People choose their own names, so the address always shows.
 * @param {Content} address @param {string | null} [fullName]
 */
export function withName(address, fullName) {
  return fullName ? el("div", {}, el("div", {}, el("bdi", {}, fullName)), small(address)) : address;
}

/** @param {string} hint @param {string} value */
export function fullNameField(hint, value = "") {
  return field("Full name (optional)", input("full_name", { value, dir: "auto", autocapitalize: "words" }), hint);
}

/** @param {NameRow} line */
export function nameTable(line) {
  const cells = [
    line.full_name ? el("bdi", {}, line.full_name) : small("None"),
    line.nick ? el("bdi", {}, line.nick) : small("The client chooses"),
    button("Edit name", () => editName(line)),
  ];
  return table(["Full name", "Nick in groups' rooms", "Actions"], [cells]);
}

/**
 * The full names of a group's members, by account.
 * @param {number} group
 */
export async function namesOfMembers(group) {
  /** @type {Map<string, string>} */
  const names = new Map();
  if (!may("names")) return names;

  /** @type {string | null | undefined} */
  let after;
  do {
    const { items, next } = await getPage("/names", "names", { group, after, limit: PAGE_ITEMS });
    for (const line of items) names.set(line.account, line.full_name);
    after = next;
  } while (after);
  return names;
}

/** @param {NameRow} line */
function editName({ account, full_name }) {
  ask({
    title: `Edit the name of ${account}`,
    text: "The members of its groups see this name in their contact lists and rooms.",
    fields: fullNameField("Up to 64 characters. Leave it empty to remove the name.", full_name ?? ""),
    verb: "Save",
    submit: (form) => call("PUT", path`/accounts/${account}/name`, { full_name: optional(form, "full_name") }),
    done: "The name is saved.",
  });
}
