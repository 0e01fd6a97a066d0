// Moderates one sender in all rooms: first stop it, then clean up.

import { accountBadges, reinstate, suspend } from "../pages/account_actions.js";
import { accountLine } from "../pages/person_picker.js";
import { reasonField } from "../pages/room_actions.js";
import { may, session } from "../session.js";
import { ask, form } from "../ui/dialog.js";
import { el, fill } from "../ui/dom.js";
import { field, input, select, text } from "../ui/fields.js";
import { localPart, number, plural, prose } from "../ui/format.js";
import { loader, pageOf, pagedList } from "../ui/loader.js";
import { notify, warn } from "../ui/notice.js";
import { banner, button, card, empty, heading, itemLink, row, small } from "../ui/widgets.js";
import { banStatus } from "./bans.js";
import { messageCell } from "./message.js";
import { findMessages, isLeft, retractMessages, roomsOf, wipeUndelivered } from "./purge.js";

/** @import { Failure, Hit } from "./purge.js" */

/** By hours. None is unlimited, because an earlier account of the same name would match too. */
const PERIODS = { 2: "2 hours", 24: "24 hours", 168: "7 days", 720: "30 days", 8760: "365 days" };

const HOUR_MS = 3_600_000;

/** One cause usually explains all failures. */
const FAILURES_SHOWN = 5;

/** @param {string} jid */
export function senderPage(jid) {
  const mayRead = may("rooms") && may("archive");

  const server = jid.slice(jid.indexOf("@"));
  const isOfOtherServer = server !== jid && server.toLowerCase() !== `@${session.domain}`;
  const toServer = isOfOtherServer && [" ", itemLink("moderation", server, "If its whole server spams")];

  return [
    heading(jid, ["Stop the sender first, so that no new messages follow. Then clean up.", toServer]),
    card("Access", server === jid ? serverAccess(server.slice(1)) : access(jid)),
    card("Messages in rooms", mayRead ? search(jid) : empty("Not shown", "This needs the permissions `rooms` and `archive`.")),
  ];
}

/**
 * No token may change that setting, because it decides who gets in.
 * @param {string} domain
 */
function serverAccess(domain) {
  return el("p", { class: "padded" }, "To refuse the whole server, add ", el("bdi", {}, domain), prose(" to the setting `s2s_deny`."));
}

/** @param {string} jid */
function access(jid) {
  const isLocal = jid.toLowerCase().endsWith(`@${session.domain}`);
  const permission = isLocal ? "accounts" : "bans";
  if (!may(permission)) return empty("Not shown", `This needs the permission \`${permission}\`.`);
  if (!isLocal) return banStatus(jid);

  return loader(async () => {
    const line = await accountLine(jid);
    if (!line) return empty("There is no such account", "A nick is no login name. A room's messages show their senders' addresses.");

    const action = line.suspended ? button("Reinstate", () => reinstate(jid)) : button("Suspend", () => suspend(jid), { kind: "danger" });
    return el("div", { class: "stack padded" }, accountBadges(line), row(action, itemLink("people", jid, "Show the account")));
  }).element;
}

/**
 * It reads every room, so it runs only on request.
 * @param {string} jid
 */
function search(jid) {
  const results = el("div");
  const fields = [field("In the last", select("hours", PERIODS)), field("Only in this room (optional)", input("room"))];

  const filters = form(fields, el("button", {}, "Find messages"), async (values) => {
    const since = new Date(Date.now() - Number(values.get("hours")) * HOUR_MS).toISOString();
    const found = findMessages(jid, { since, room: text(values, "room") }, (count) => {
      fill(results, empty("Searching…", `${plural(count, "message")} so far.`));
      return results.isConnected;
    });

    fill(results, preview(jid, since, await found.finally(() => fill(results))));
  });
  return [el("div", { class: "padded filters" }, filters), results];
}

/**
 * A retracted hit keeps the buttons for its files, whose links the archive no longer has.
 * @param {string} jid @param {string} since @param {Awaited<ReturnType<typeof findMessages>>} found
 */
function preview(jid, since, { hits, failures, isComplete }) {
  const summary = loader(async () => {
    const left = hits.filter(isLeft);
    const action = may("moderate") && left.length > 0 && button("Retract all", () => purge(jid, left), { kind: "danger" });
    const wipe = may("moderate") && button("Wipe undelivered direct messages", () => purgeUndelivered(jid, since));
    const total = left.length === hits.length ? extent(hits) : `${extent(hits)}, ${number(hits.length - left.length)} retracted`;

    return el(
      "div",
      { class: "stack padded" },
      failures.length > 0 && banner(`Some rooms could not be read. ${describe(failures)}`, "bad"),
      !isComplete && banner("There may be more. Search again after you have retracted these.", "warn"),
      row(el("b", {}, `Found ${total}.`), action, wipe),
    );
  });

  const list = pagedList({
    columns: ["Room", "Message"],
    fetch: async (paging) => pageOf(hits, paging),
    cells: ({ room, message }) => [[itemLink("moderation", room, localPart(room)), small(message.nick)], messageCell(message)],
    whenEmpty: () => null,
  });
  return [summary.element, list.element];
}

/** @param {string} jid @param {Hit[]} hits */
function purge(jid, hits) {
  const progress = el("small", { role: "status" }, "The sender's files go into the trash with the last message that links them.");

  ask({
    title: `Retract ${extent(hits)}?`,
    text: "They are erased from the archives, and clients are told to hide them. This cannot be undone. Quotes and backups stay.",
    fields: [reasonField(), progress],
    verb: "Retract",
    danger: true,
    async submit(values) {
      const failures = await retractMessages(jid, hits, text(values, "reason"), (count) => {
        progress.textContent = `Retracted ${number(count)} of ${number(hits.length)}. Closing this dialog stops the purge.`;
        return progress.isConnected;
      });

      const left = hits.filter(isLeft);
      if (left.length || failures.length) warn(`Not retracted: ${extent(left)}. ${describe(failures)}`);
      else notify(`Retracted ${extent(hits)}.`);
    },
  });
}

/** @param {string} jid @param {string} since */
function purgeUndelivered(jid, since) {
  ask({
    title: "Wipe the undelivered direct messages?",
    text: `Nobody gets what ${jid} has sent in this period, unless a device has it already. This cannot be undone.`,
    verb: "Wipe",
    danger: true,
    async submit() {
      if (await wipeUndelivered(jid, since)) notify("They are wiped.");
      else warn("Nothing is wiped. Finish the upgrade of the cluster first.");
    },
  });
}

/** @param {Hit[]} hits */
function extent(hits) {
  return hits.length ? `${plural(hits.length, "message")} in ${plural(roomsOf(hits).size, "room")}` : "no messages";
}

/** @param {Failure[]} failures */
function describe(failures) {
  const causes = [...new Set(failures.map(({ room, error }) => `${localPart(room)}: ${error}.`))];
  const more = causes.length > FAILURES_SHOWN ? ` And ${number(causes.length - FAILURES_SHOWN)} more.` : "";
  return causes.slice(0, FAILURES_SHOWN).join(" ") + more;
}
