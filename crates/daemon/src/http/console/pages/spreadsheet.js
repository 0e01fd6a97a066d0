// The dialogs that invite the people of a spreadsheet: choose the file, check its rows, save the links.

import { call, hasStatus } from "../api.js";
import { may } from "../session.js";
import { ask, form, showDialog } from "../ui/dialog.js";
import { el, fill } from "../ui/dom.js";
import { checkbox, field, input, optional } from "../ui/fields.js";
import { localPart, messageOf, plural, prose, sentence } from "../ui/format.js";
import { clearNotice, warn } from "../ui/notice.js";
import { badge, banner, button, row, small, table } from "../ui/widgets.js";
import { allGroups, groupNames } from "./group_actions.js";
import { sheetChoices } from "./spreadsheet_choices.js";
import { linksAsCsv, readSheet } from "./spreadsheet_files.js";

/** @import { GroupName } from "./group_actions.js" */
/** @import { Reading, SheetRequest } from "./spreadsheet_choices.js" */
/** @import { Link } from "./spreadsheet_files.js" */
/**
 * @typedef {object} Person A row of the sheet.
 * @property {number} line
 * @property {keyof typeof STATES} state
 * @property {string | null} problem
 * @property {string | null} account
 * @property {string | null} full_name
 * @property {string | null} mail
 * @property {number[]} groups
 * @property {Link} [link] Set once this dialog has invited the person.
 */
/** @typedef {Reading & { rows: Person[], warnings: string[], derived_from?: string }} Preview */

/** In the order of the table: what needs attention comes first. */
const STATES = /** @type {const} */ ({
  wrong: { label: "wrong", tone: "bad" },
  taken: { label: "name taken", tone: "warn" },
  invited: { label: "already invited", tone: "warn" },
  new: { label: "to invite", tone: "good" },
  skipped: { label: "skipped", tone: "plain" },
  exists: { label: "already joined", tone: "plain" },
});

const FILE_NAME = "links.csv";

/** How many calls are under way. A browser opens six connections to a server, and the page needs some too. */
const CALLS_MAX = 4;

export function inviteManyButton() {
  return ["accounts", "groups", "names"].every(may) && button("Invite from a spreadsheet", chooseFile);
}

function chooseFile() {
  const control = input("file", { type: "file", accept: ".csv,.tsv,.txt", required: true });
  const body = form(
    [
      el("p", {}, prose("The sheet needs a column `login name` or `mail`. It may have `full name` and `groups`.")),
      el("p", {}, "The exports of Google Workspace, Entra ID, Active Directory, Okta and Slack work as they are."),
      field("CSV file", control, "Up to 500 people. You see all rows before anybody is invited."),
      field("Heading of the login names (optional)", input("login"), "Only needed if that column has an unusual heading."),
    ],
    [button("Cancel", () => dialog.close()), el("button", { class: "primary" }, "Check rows")],
    async (values) => {
      const csv = await readSheet(/** @type {File} */ (values.get("file")));
      const request = { csv, columns: { login: optional(values, "login") }, active: [], groups: [] };
      const preview = await check(request);
      const groups = await allGroups();
      if (!dialog.open) return;

      dialog.close();
      showPreview(request, preview, groups);
    },
  );
  const dialog = showDialog("Invite from a spreadsheet", body);
}

/**
 * @param {SheetRequest} request
 * @returns {Promise<Preview>}
 */
async function check(request) {
  /** @type {Preview} */
  const preview = await call("POST", "/invitations/preview", request);
  for (const person of preview.rows.filter(({ state, problem }) => state === "exists" && problem)) person.state = "taken";
  return preview;
}

/** @param {SheetRequest} request @param {Preview} preview @param {GroupName[]} groups */
function showPreview(request, preview, groups) {
  const body = el("div", { class: "stack" });
  const progress = el("small", {}, "Wrong rows are left out. You can correct the file, and use it again.");

  /** The answer to the newest choices. The links must not follow an older one. */
  let checked = Promise.resolve(preview);

  /** @param {Preview} shown @param {string} [problem] */
  function show(shown, problem) {
    const { rows, warnings, derived_from } = shown;
    const open = rows.filter(({ state }) => state === "invited").length;
    const isUnfolded = Boolean(body.querySelector("details[open]"));
    const focused = body.querySelector(":focus")?.closest("label")?.firstChild?.textContent;

    fill(
      body,
      problem && banner(problem, "bad"),
      derived_from && banner(`The login names come from the column “${derived_from}”. They cannot be changed later.`, "warn"),
      warnings.map((warning) => banner(sentence(warning), "warn")),
      sheetChoices(request, shown, groups, () => checkAgain(shown)),
      rowTable(rows, groups),
      open > 0 && checkbox(`Also replace ${plural(open, "open invitation")}. Links that you have sent stop working.`, "renew"),
    );

    body.querySelector("details")?.toggleAttribute("open", isUnfolded);
    if (focused) [...body.querySelectorAll("label")].find((label) => label.firstChild?.textContent === focused)?.focus();
  }

  /** @param {Preview} shown */
  function checkAgain(shown) {
    const answer = check(request);
    checked = answer;
    answer.then(
      (next) => checked === answer && show(next),
      (error) => checked === answer && show(shown, messageOf(error)),
    );
  }

  show(preview);
  ask({
    title: `Check ${plural(preview.rows.length, "row")}`,
    fields: [body, progress],
    verb: "Make links",
    async submit(values) {
      const { rows } = await checked;
      const invitees = rows.filter(({ state }) => state === "new" || (state === "invited" && values.has("renew")));
      if (!invitees.length) throw new Error("No row needs a link.");

      clearNotice();
      addEventListener("beforeunload", keepTab);
      try {
        await inviteAll(invitees, progress);
      } finally {
        // The server cannot show the links again, so an interrupted run saves them too.
        save(rows);
        removeEventListener("beforeunload", keepTab);
      }

      if (progress.isConnected) showResult(rows, groups);
      else warn(`Stopped. ${FILE_NAME} has ${plural(linksOf(rows).length, "link")}. Use the same spreadsheet again to go on.`);
    },
  });
}

/** @param {Event} event */
function keepTab(event) {
  event.preventDefault();
}

/**
 * Stops when the dialog closes. A second call goes on where the first has failed.
 * @param {Person[]} invitees @param {HTMLElement} progress
 */
async function inviteAll(invitees, progress) {
  for (let start = 0; start < invitees.length; start += CALLS_MAX) {
    if (!progress.isConnected) return;

    progress.textContent = `Link ${start + 1} of ${invitees.length}`;
    const people = invitees.slice(start, start + CALLS_MAX).filter(({ link }) => !link);

    // A failure waits for the other calls, so that their links are saved.
    for (const outcome of await Promise.allSettled(people.map(invite))) {
      if (outcome.status === "rejected") throw outcome.reason;
    }
  }
}

/** @param {Person} person */
async function invite(person) {
  const { line, account, full_name, mail, groups } = person;
  try {
    const made = await call("POST", "/invitations", { name: account, full_name, groups });
    person.link = { ...made, account, full_name, mail };
  } catch (error) {
    if (!hasStatus(error, 404, 409, 422)) {
      const advice = `Any links so far are in ${FILE_NAME}. Make links again to go on, and to get one file with all.`;
      throw new Error(`Stopped at line ${line}. ${messageOf(error)} ${advice}`, { cause: error });
    }

    person.state = "wrong";
    person.problem = messageOf(error);
  }
}

/** @param {Person[]} rows @param {GroupName[]} groups */
function showResult(rows, groups) {
  const count = linksOf(rows).length;
  const wrong = rows.filter(({ state }) => state === "wrong");
  const advice = `Your browser saves ${FILE_NAME} for a mail merge. Send the links privately, and then delete the file.`;

  const done = button("Done", () => dialog.close(), { kind: "primary" });
  const dialog = showDialog(
    `Made ${plural(count, "link")}`,
    count > 0 && [el("p", {}, advice), small("Each works once, within 7 days. They cannot be shown again.")],
    wrong.length > 0 && rowTable(wrong, groups),
    el("footer", {}, count > 0 && button("Save again", () => save(rows)), done),
  );
}

/** @param {Person[]} rows @param {GroupName[]} groups */
function rowTable(rows, groups) {
  const totals = [];
  const cells = [];
  for (const [state, { label, tone }] of Object.entries(STATES)) {
    const people = rows.filter((person) => person.state === state);
    if (people.length) totals.push(badge(`${people.length} ${label}`, tone));
    cells.push(...people.map((person) => personCells(person, groups)));
  }

  const list = table(["Line", "Login name", "Full name", "Mail", "Groups", "Status"], cells);
  return [row(totals), el("div", { class: "sheet", tabindex: 0, role: "region", "aria-label": "The rows" }, list)];
}

/** @param {Person} person @param {GroupName[]} known */
function personCells({ line, state, problem, account, full_name, mail, groups }, known) {
  const { label, tone } = STATES[state];
  const status = [badge(label, tone), problem && [" ", small(prose(sentence(problem)))]];
  return [`Line ${line}`, account && localPart(account), full_name, mail, groupNames(groups, known), status];
}

/** @param {Person[]} rows */
function linksOf(rows) {
  return rows.flatMap(({ link }) => link ?? []);
}

/** @param {Person[]} rows */
function save(rows) {
  const links = linksOf(rows);
  if (!links.length) return;

  const href = URL.createObjectURL(new Blob([linksAsCsv(links)], { type: "text/csv" }));
  el("a", { href, download: FILE_NAME }).click();
  URL.revokeObjectURL(href);
}
