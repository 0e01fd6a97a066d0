// Deletes uploaded files. A message can link somebody else's file, so the admin first sees who has uploaded it.

import { call } from "../api.js";
import { may } from "../session.js";
import { ask } from "../ui/dialog.js";
import { el } from "../ui/dom.js";
import { field, input, text } from "../ui/fields.js";
import { bytes, messageOf } from "../ui/format.js";
import { warn } from "../ui/notice.js";
import { banner, button, row, small } from "../ui/widgets.js";

/** @import { Message } from "./message.js" */

/** One message must not fill the page with buttons. */
const BUTTONS_MAX = 5;

/**
 * The links that look like uploads, without their fragments, which can hold a key. Any host counts, as `files_url` can change.
 * @param {Pick<Message, "body" | "xml" | "json">} message
 */
export function fileLinks({ body, xml, json }) {
  const words = [body, xml, JSON.stringify(json)].join(" ").split(/[\s<>()'"#]/);
  return [...new Set(words.filter((word) => /\/files\/[0-9a-f]{32,}\//.test(word)))];
}

/** @param {Message} message */
export function fileButtons(message) {
  const links = may("files") ? fileLinks(message) : [];
  const buttons = links.slice(0, BUTTONS_MAX).map((url, index) => {
    const label = links.length > 1 ? `Delete file ${index + 1}` : "Delete file";
    return button(label, () => preview(url, message.jid).catch((error) => warn(messageOf(error))), { kind: "danger" });
  });

  const rest = links.length > BUTTONS_MAX && small('For its other links, use "Delete a file" under Moderation.');
  return links.length > 0 && row(buttons, rest);
}

export function deletePastedFile() {
  ask({
    title: "Delete a file",
    fields: field("URL", input("url", { required: true }), "You see the uploader before anything is deleted."),
    verb: "Find file",
    submit: (form) => preview(text(form, "url").split("#")[0]),
  });
}

/** @param {string} url @param {string} [sender] Who has posted the link. */
async function preview(url, sender) {
  /** @type {{ name: string, size: number, uploader: string }} */
  const { name, size, uploader } = await call("POST", "/files/deletions", { url, dry_run: true });

  ask({
    title: "Delete this file?",
    text: "Its link stops working in every message that has it. While the trash is on, the file waits there.",
    fields: [
      el("blockquote", {}, el("p", { class: "message" }, name), small(`${bytes(size)}, uploaded by ${uploader}`)),
      sender && sender !== uploader && banner("The sender of this message has not uploaded the file.", "warn"),
    ],
    verb: "Delete",
    danger: true,
    submit: () => call("POST", "/files/deletions", { url, dry_run: false }),
    done: "The file is deleted.",
  });
}
