// Bans of remote addresses, which cover the whole service.

import { call, get, getPage, path } from "../api.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, optional, text } from "../ui/fields.js";
import { dateTime } from "../ui/format.js";
import { loader, pagedList } from "../ui/loader.js";
import { notify } from "../ui/notice.js";
import { badge, button, card, empty, itemLink, row, small } from "../ui/widgets.js";

/** @typedef {{ jid: string, reason: string | null, actor: string, time: number }} Ban */

export function bansCard() {
  const list = pagedList({
    columns: ["Address", "Banned", "Actions"],
    fetch: (paging) => getPage("/bans", "bans", paging),
    /** @param {Ban} ban */
    cells: (ban) => [itemLink("moderation", ban.jid), details(ban), liftButton(ban.jid)],
    whenEmpty: () => empty("No address is banned", "The bans of a single room are among its affiliations."),
  });

  const add = button("Ban an address", () => banEverywhere());
  return card("Banned everywhere", list.element, add);
}

/**
 * The ban of one address, and the shared lists that have it.
 * @param {string} jid
 */
export function banStatus(jid) {
  return loader(async () => {
    /** @type {{ ban: Ban | null, lists: string[], server_refused_by?: string }} */
    const { ban, lists, server_refused_by: setting } = await get(path`/bans/${jid}`);

    const status = ban
      ? [row(badge("banned", "bad"), liftButton(jid)), el("div", {}, details(ban))]
      : row(badge("not banned"), button("Ban everywhere", () => banEverywhere(jid), { kind: "danger" }));
    const listed = lists.map((name) => el("p", {}, `The list ${name} silences it in the rooms where it is no member.`));
    const refused = setting && el("p", {}, `The setting ${setting} shuts out its whole server.`);
    return el("div", { class: "stack padded" }, status, refused, listed);
  }).element;
}

/** @param {Ban} ban */
function details({ reason, actor, time }) {
  return [`${dateTime(time)}, by ${actor}`, reason && small(reason)];
}

/** @param {string} [jid] Without it, the dialog asks for the address. */
function banEverywhere(jid) {
  ask({
    title: `Ban ${jid ?? "an address"} everywhere?`,
    text: "It leaves all rooms, and cannot write to anybody here. Its messages and affiliations stay, and you can lift the ban.",
    fields: [
      !jid && field("Address", input("jid", { required: true }), "An account at another server."),
      field("Reason (optional)", input("reason")),
    ],
    verb: "Ban",
    danger: true,
    async submit(form) {
      const address = jid ?? text(form, "jid");
      await call("PUT", path`/bans/${address}`, { reason: optional(form, "reason") });
      notify(`Banned ${address} everywhere.`);
    },
  });
}

/** @param {string} jid */
function liftButton(jid) {
  const question = {
    title: `Lift the ban of ${jid}?`,
    text: "The bans of single rooms, and shared lists, still apply.",
    verb: "Lift ban",
    submit: () => call("DELETE", path`/bans/${jid}`),
    done: "The ban has ended.",
  };
  return button("Lift ban", () => ask(question), { subject: `of ${jid}` });
}
