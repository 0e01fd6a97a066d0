// The page "People": all accounts.

import { call, getPage, isTransient } from "../api.js";
import { may, session } from "../session.js";
import { ask, closeDialogs } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { checkbox, field, input, newPassword, searchBox, text } from "../ui/fields.js";
import { messageOf, number, plural, sentence } from "../ui/format.js";
import { pagedList } from "../ui/loader.js";
import { notify } from "../ui/notice.js";
import { button, card, empty, heading, itemLink } from "../ui/widgets.js";
import { inConsoleWords } from "../ui/wording.js";
import { SOURCES, accountActions, accountBadges, lastLogin } from "./account_actions.js";
import { invite } from "./invitations.js";
import { withName } from "./names.js";
import { deletedAccount, undo } from "./trash.js";

/** @import { Account } from "./account_actions.js" */
/** @import { TrashItem } from "./trash.js" */

/** An announcement to all accounts takes longer than any other call. */
const ANNOUNCEMENT_TIMEOUT_MS = 120_000;

const RESEND_ADVICE = "Send it again from this form: within ten minutes, nobody gets it twice.";

export function peoplePage() {
  const actions = [
    may("announce") && button("Announce", announce),
    may("accounts") && [button("Add account", addAccount), button("Invite", invite, { kind: "primary" })],
  ];
  return [heading("People", `The accounts at ${session.domain}.`, actions), may("accounts") && accountList()];
}

function accountList() {
  const search = searchBox("Name or address", () => list.restart());
  const list = pagedList({
    columns: ["Account", "Logs in with", "Last login", "Status", "Actions"],
    fetch(paging) {
      const prefix = search.value.trim();
      return getPage("/accounts", "details", { ...paging, prefix, or_name: may("names") ? prefix : "" });
    },
    cells: accountCells,
    whenEmpty: () =>
      search.value
        ? empty("No account matches", "The search looks at the full name, and at the start of the address.")
        : empty("No accounts yet", "Invite people, and they choose their own passwords."),
  });
  return card("Accounts", list.element, search);
}

/** @param {Account} line */
function accountCells(line) {
  const person = withName(itemLink("people", line.account), line.full_name);
  return [person, SOURCES[line.source], lastLogin(line), accountBadges(line), accountActions(line)];
}

function addAccount() {
  ask({
    title: "Add an account",
    text: "To let a person choose the password, send an invitation instead.",
    fields: [
      field("Login name", input("name", { required: true }), `The part before @${session.domain}.`),
      field("Password", newPassword("password"), "At least 8 characters."),
    ],
    verb: "Add account",
    async submit(form) {
      const request = { name: text(form, "name"), password: form.get("password") };
      const deleted = await deletedAccount(request.name);
      await (deleted ? offerUndo(deleted, request) : create(request));
    },
  });
}

/** @param {object} request */
async function create(request) {
  /** @type {{ account: string, notes?: string[] }} */
  const { account, notes = [] } = await call("POST", "/accounts", request);
  notify([`Added ${account}.`, ...notes.map(sentence)].join(" "));
}

/** @param {TrashItem} deleted @param {object} request */
function offerUndo(deleted, request) {
  ask({
    title: `${deleted.name} is in the Trash`,
    text: `It was ${inConsoleWords(deleted.cause)}. A new account of this name erases it, with its contacts and messages. That cannot be undone.`,
    fields: button("Bring it back instead", () => {
      closeDialogs();
      undo(deleted);
    }),
    verb: "Erase and add",
    danger: true,
    submit: () => create(request),
  });
}

function announce() {
  // The id makes a retry safe. An edited text is another announcement.
  let id = randomId();
  const message = el("textarea", { name: "text", rows: 5, required: true });
  message.addEventListener("input", () => (id = randomId()));

  ask({
    title: "Send an announcement",
    text: `Everyone who is online gets a chat message from ${session.domain}. It cannot be taken back.`,
    fields: [field("Message", message), checkbox("Also to those who are offline", "all")],
    verb: "Send",
    submit: (form) => sendAnnouncement({ id, text: text(form, "text"), all: form.has("all") }),
  });
}

/** @param {{ id: string, text: string, all: boolean }} announcement */
async function sendAnnouncement(announcement) {
  /** @type {{ recipients: number, taken: number }} */
  const { recipients, taken } = await call("POST", "/announcements", announcement, ANNOUNCEMENT_TIMEOUT_MS).catch((error) => {
    throw isTransient(error) ? new Error(`${messageOf(error)} ${RESEND_ADVICE}`) : error;
  });

  if (recipients === 0) throw new Error("Nobody is online, so nothing was sent.");
  if (taken < recipients) throw new Error(`It reached ${number(taken)} of ${plural(recipients, "account")}. ${RESEND_ADVICE}`);
  notify(`Sent to ${plural(taken, "account")}.`);
}

function randomId() {
  return crypto.getRandomValues(new Uint32Array(3)).join("-");
}
