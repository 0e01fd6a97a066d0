// Forms and dialogs. Every change goes through one, which keeps the input if the call fails.

import { isTransient } from "../api.js";
import { el, fill } from "./dom.js";
import { messageOf, prose } from "./format.js";
import { reloadAll } from "./loader.js";
import { notify, warn } from "./notice.js";
import { banner, button } from "./widgets.js";

/** @import { Content } from "./dom.js" */
/**
 * @typedef {object} Question
 * @property {string} title
 * @property {string} [text] The consequences.
 * @property {Content} [fields]
 * @property {string} verb The label of the button that submits.
 * @property {boolean} [danger]
 * @property {(form: FormData) => Promise<unknown>} submit
 * @property {string} [done] The notice after a success.
 */

const OUTCOME_UNKNOWN = "The change may or may not have been made. Check that before you repeat it.";

/** Thrown when the user declines a further question. The form stays as it is. */
class Declined extends Error {}

/** @param {Question} question */
export function ask({ title, text, fields, verb, danger, submit, done }) {
  const cancel = button("Cancel", () => dialog.close());
  const buttons = [cancel, el("button", { class: danger ? "primary danger" : "primary" }, verb)];

  const body = form([text && el("p", {}, prose(text)), fields], buttons, async (values) => {
    // Closing the dialog does not take back a call that was sent.
    cancel.textContent = "Close";
    try {
      await submit(values);
    } catch (error) {
      const isUnknown = isTransient(error) && !messageOf(error).includes("nothing was changed");
      throw isUnknown ? new Error(`${messageOf(error)} ${OUTCOME_UNKNOWN}`) : error;
    } finally {
      if (!dialog.open) reloadAll();
    }

    dialog.close();
    if (done) notify(done);
  });

  const dialog = showDialog(title, body);
  dialog.addEventListener("close", reloadAll);
}

/**
 * Asks from within a form's `submit`, which goes on only if the user agrees.
 * @param {string} title @param {string} text @param {string} verb
 */
export async function confirmLoss(title, text, verb) {
  const cancel = button("Cancel", () => dialog.close());
  const agree = button(verb, () => dialog.close("agreed"), { kind: "danger" });
  const dialog = showDialog(title, el("p", {}, text), el("footer", {}, cancel, agree));

  await new Promise((resolve) => dialog.addEventListener("close", resolve));
  if (dialog.returnValue !== "agreed") throw new Declined();
}

/** @param {string} title @param {Content[]} content */
export function showDialog(title, ...content) {
  const dialog = el("dialog", { "aria-label": title }, el("h2", {}, title), content);
  dialog.addEventListener("close", () => {
    dialog.remove();
    if (document.activeElement === document.body) document.querySelector("h1")?.focus({ preventScroll: true });
  });

  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

export function closeDialogs() {
  document.querySelectorAll("dialog").forEach((dialog) => dialog.close());
}

/**
 * A form that runs one `submit` at a time, and shows its error.
 * @param {Content} fields @param {Content} buttons @param {(form: FormData) => Promise<unknown>} submit
 */
export function form(fields, buttons, submit) {
  const problem = el("div", { role: "alert" });
  const element = el("form", {}, fields, problem, el("footer", {}, buttons));

  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (element.hasAttribute("aria-busy")) return;

    element.setAttribute("aria-busy", "true");
    fill(problem);
    try {
      await submit(new FormData(element));
    } catch (error) {
      if (error instanceof Declined) return;
      if (!element.isConnected) warn(messageOf(error));
      fill(problem, banner(messageOf(error), "bad"));
      problem.scrollIntoView({ block: "center" });
    } finally {
      element.removeAttribute("aria-busy");
    }
  });
  return element;
}
