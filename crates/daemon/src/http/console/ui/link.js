// Shows a link that the server tells only once: an invitation, or a password reset.

import { isLoggedIn } from "../session.js";
import { showDialog } from "./dialog.js";
import { el, svg } from "./dom.js";
import { field, input } from "./fields.js";
import { dateTime } from "./format.js";
import { banner, button } from "./widgets.js";

const NO_WEB_URL = "Few clients can open this link. For one that works in a browser, run `conclave settings set web_url URL`.";

/** The light margin that a scanner needs, in modules (ISO/IEC 18004). */
const QUIET_ZONE = 4;

/**
 * @param {string} title
 * @param {{ uri: string, url?: string | null, qr?: string[] | null, expires: number }} link
 * @param {() => void} [another] Starts the next invitation.
 */
export function showLink(title, { uri, url, qr, expires }, another) {
  // The response may arrive after a logout.
  if (!isLoggedIn()) return;

  const address = input("link", { value: url ?? uri, readonly: true });
  const result = el("small", { role: "status" });

  async function copy() {
    try {
      await navigator.clipboard.writeText(address.value);
      result.textContent = "Copied";
    } catch {
      address.select();
      result.textContent = "Press Ctrl-C to copy";
    }
  }

  function repeat() {
    dialog.close();
    another?.();
  }

  const copyButton = button("Copy link", copy, { kind: "primary" });
  const buttons = [another && button("Invite another", repeat), button("Done", () => dialog.close()), copyButton];
  const note = !url && banner(NO_WEB_URL, "warn");
  const hint = `It works once, until ${dateTime(expires)}. Send it privately. It cannot be shown again.`;
  const dialog = showDialog(title, qr && qrCode(qr), note, field("Link", address, hint), el("footer", {}, result, buttons));
  copyButton.focus();
}

/** @param {string[]} rows */
function qrCode(rows) {
  const size = rows.length + 2 * QUIET_ZONE;
  const squares = rows.flatMap((row, y) => [...row].map((module, x) => (module === "1" ? `M${x} ${y}h1v1h-1z` : "")));

  const viewBox = `${-QUIET_ZONE} ${-QUIET_ZONE} ${size} ${size}`;
  const code = svg("path", { d: squares.join("") });
  return svg("svg", { class: "qr", viewBox, role: "img", "aria-label": "The link as a QR code" }, code);
}
