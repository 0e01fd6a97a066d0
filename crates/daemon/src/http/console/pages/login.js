// Logging in, and the admin's own password.

import { callOnce, storeToken } from "../api.js";
import { openSession } from "../session.js";
import { ask, form } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, newPassword, text } from "../ui/fields.js";
import { prose } from "../ui/format.js";
import { banner, heading, small } from "../ui/widgets.js";

/** @param {string} reason Why the last session ended. @param {() => void} enter */
export function loginPage(reason, enter) {
  /** @param {string} token */
  async function logIn(token) {
    storeToken(token);
    try {
      await openSession();
    } catch (error) {
      storeToken(null);
      throw error;
    }
    enter();
  }

  return el("div", { class: "login stack" }, [
    heading("Conclave", "Log in to the console."),
    reason && el("div", { role: "alert" }, banner(reason, "warn")),
    el("div", { class: "card" }, passwordForm(logIn)),
    el("details", { class: "card" }, el("summary", {}, "Use an API token"), tokenForm(logIn)),
    small(prose("First login, or a forgotten password? Run `conclave user admin NAME` on a node.")),
  ]);
}

export function changePassword() {
  ask({
    title: "Change your password",
    text: "Your chat clients and your other console sessions are logged out, and need the new password.",
    fields: [
      field("Current password", currentPassword("old")),
      field("New password", newPassword("new"), "At least 8 characters."),
      field("New password again", newPassword("again")),
    ],
    verb: "Change password",
    async submit(values) {
      if (values.get("new") !== values.get("again")) throw new Error("The two new passwords differ.");

      // A retry would count as another guess.
      await callOnce("PUT", "/login/password", { old: values.get("old"), new: values.get("new") });
    },
    done: "Your password is changed.",
  });
}

/** @param {(token: string) => Promise<void>} logIn */
function passwordForm(logIn) {
  const fields = [
    field("Name", input("name", { required: true, autocomplete: "username" })),
    field("Password", currentPassword("password")),
  ];

  return form(fields, el("button", { class: "primary" }, "Log in"), async (values) => {
    /** @type {{ token: string }} */
    const { token } = await callOnce("POST", "/login", { name: text(values, "name"), password: values.get("password") });
    await logIn(token);
  });
}

/** @param {(token: string) => Promise<void>} logIn */
function tokenForm(logIn) {
  const hint = "From `conclave token add`. A token works even while the cluster has no majority.";
  const fields = field("Token", input("token", { type: "password", required: true }), hint);

  return form(fields, el("button", {}, "Log in with token"), async (values) => {
    const token = text(values, "token");
    if (!/^[!-~]+$/.test(token)) throw new Error("This is not a token: it has spaces, or characters outside ASCII.");
    await logIn(token);
  });
}

/** @param {string} name */
function currentPassword(name) {
  return input(name, { type: "password", required: true, autocomplete: "current-password" });
}
