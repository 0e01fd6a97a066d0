// The page "Audit": who did what.

import { getPage } from "../api.js";
import { el } from "../ui/dom.js";
import { searchBox } from "../ui/fields.js";
import { dateTime } from "../ui/format.js";
import { pagedList } from "../ui/loader.js";
import { badge, card, empty, heading, small } from "../ui/widgets.js";

/**
 * @typedef {object} AuditRow
 * @property {number} time
 * @property {number} node
 * @property {keyof typeof KINDS} kind
 * @property {string} actor
 * @property {string} action
 * @property {string} arguments
 * @property {string} [description]
 * @property {"done" | "unchanged" | "refused" | "unknown"} outcome
 * @property {string | null} link
 */

const KINDS = { admin: "Admin", command: "Command", token: "API token", batch: "Import, export or directory" };

export function auditPage() {
  const actor = searchBox("Actor starts with", () => list.restart());
  const text = searchBox("Action contains", () => list.restart());
  const list = pagedList({
    columns: ["Time", "Actor", "Action", "Outcome"],
    fetch: (paging) => getPage("/audit", "rows", { ...paging, actor: actor.value.trim(), contains: text.value.trim() }),
    cells,
    whenEmpty: () => empty(actor.value || text.value ? "No action matches" : "No actions yet"),
  });

  return [
    heading("Audit trail", "What admins, commands and API tokens have done: the last 5,000 actions of each kind."),
    card("Newest first", list.element, actor, text),
  ];
}

/** @param {AuditRow} row */
function cells(row) {
  const call = row.description ? `${row.action} ${row.arguments}` : row.arguments;
  return [
    el("span", { class: "unbroken" }, dateTime(row.time)),
    [el("bdi", {}, row.actor), small(`${KINDS[row.kind]} at node ${row.node}`)],
    [row.description ?? row.action, call && el("small", { class: "message" }, call), row.link && small(`Link ${row.link}`)],
    outcomeBadge(row.outcome),
  ];
}

/** @param {AuditRow["outcome"]} outcome */
function outcomeBadge(outcome) {
  if (outcome === "unknown") return badge(outcome, "warn");
  if (outcome === "unchanged") return badge(outcome);
  return badge(outcome, outcome === "done" ? "good" : "bad");
}
