// What the admin can choose in the preview of a spreadsheet: its columns, the statuses that mean active, and a group for all.

import { el } from "../ui/dom.js";
import { checkbox, field } from "../ui/fields.js";

/** @import { GroupName } from "./group_actions.js" */
/** @typedef {{ login?: string, mail?: string, full_name?: string[], groups?: string[], status?: string[] }} Columns */
/** @typedef {{ csv: string, columns: Columns, active: string[], groups: number[] }} SheetRequest */
/** @typedef {{ headings?: string[], columns?: Columns, unknown_statuses?: string[] }} Reading How the server has read the sheet. */

/** The columns of which a sheet may have several. */
const SEVERAL = /** @type {const} */ ({ full_name: "Full name", groups: "Groups", status: "Status" });

/**
 * The controls write into `request`, and then call `onChange`.
 * @param {SheetRequest} request @param {Reading} reading @param {GroupName[]} groups @param {() => void} onChange
 */
export function sheetChoices(request, reading, groups, onChange) {
  const group = selectOrNone(groups.map(({ id, name }) => [String(id), name]), String(request.groups[0] ?? ""));
  group.addEventListener("change", () => (request.groups = group.value ? [Number(group.value)] : []));

  const statuses = [...request.active, ...(reading.unknown_statuses ?? [])].sort().map((status) => {
    const box = checkbox(status.replace(/=$/, "=(empty)").replace("=", ": "), "active", request.active.includes(status), status);
    box.addEventListener("change", () => (request.active = toggled(request.active, status)));
    return box;
  });

  const choices = el(
    "div",
    { class: "stack" },
    el("details", {}, el("summary", {}, "Choose the columns"), el("div", { class: "choices" }, columnFields(request, reading))),
    groups.length > 0 && field("A group for everybody", group),
    statuses.length > 0 && el("fieldset", {}, el("legend", {}, "Statuses that mean active"), el("div", { class: "choices" }, statuses)),
  );
  choices.addEventListener("change", onChange);
  return choices;
}

/** @param {SheetRequest} request @param {Reading} reading */
function columnFields(request, { headings = [], columns = {} }) {
  /** @param {string} label @param {string | undefined} chosen @param {(heading: string) => void} choose */
  function columnField(label, chosen, choose) {
    const control = selectOrNone(headings.map((heading) => [heading, heading]), chosen ?? "");
    control.addEventListener("change", () => choose(control.value));
    return field(label, control);
  }

  // Each kind has one field more than it has columns, so that the admin can add one.
  const several = /** @type {(keyof typeof SEVERAL)[]} */ (Object.keys(SEVERAL)).flatMap((key) => {
    const chosen = [...(columns[key] ?? []), ""];
    return chosen.map((heading, at) => {
      const choose = (/** @type {string} */ next) => (request.columns[key] = chosen.map((it, other) => (other === at ? next : it)));
      return columnField(at ? `${SEVERAL[key]} ${at + 1}` : SEVERAL[key], heading, choose);
    });
  });

  return [
    columnField("Login name", columns.login, (heading) => (request.columns.login = heading || undefined)),
    columnField("Mail", columns.mail, (heading) => (request.columns.mail = heading)),
    several,
  ];
}

/** @param {string[][]} entries The value and the label of each, in their order. @param {string} chosen */
function selectOrNone(entries, chosen) {
  const options = [["", "None"], ...entries].map(([value, label]) => el("option", { value, selected: value === chosen }, label));
  return el("select", {}, options);
}

/** @param {string[]} values @param {string} value */
function toggled(values, value) {
  return values.includes(value) ? values.filter((other) => other !== value) : [...values, value];
}
