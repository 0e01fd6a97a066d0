// Keeps the history of a chat whole, and shows a part of it.

import { isDangling } from "./common.js";

/** How many messages Converse renders at once. */
const WINDOW_ROWS = 101;

export const PATCHES = [catchUpFromConfirmedMessage, foldRemovals];

/**
 * Converse reads an archive from the time of the chat's last message. If that was typed in an outage, it would skip earlier ones.
 * The same holds for a message that a logout has left among deleted ones.
 * @param {Client} client
 */
function catchUpFromConfirmedMessage({ exports }) {
  for (const { prototype } of [exports.ChatBox, exports.MUC]) {
    const { isChatMessage } = prototype;

    prototype.isChatMessage = function (message) {
      return !message.get("unconfirmed") && !message.get("is_beside_gap") && isChatMessage.call(this, message);
    };
  }
}

/**
 * Converse shows a row for each message that a moderator has removed. After a purge, one row stands for all that follow each other.
 * Converse also renders only a window of messages, which scrolling moves. The window must count rows, or it could have nothing to scroll.
 */
async function foldRemovals() {
  const element = await customElements.whenDefined("converse-message-history");
  const prototype = /** @type {MessageHistory} */ (element.prototype);
  const { render } = prototype;

  /** @param {Message} [message] */
  const isRemoved = (message) => message?.get("moderated") === "retracted";

  prototype.render = function () {
    const all = this.model.messages.filter(() => true);
    if (!all.some(isRemoved)) return render.call(this);

    const shown = all.filter((message) => !isDangling(message));
    const rows = shown.filter((message, at) => !(isRemoved(message) && isRemoved(shown[at - 1])));

    // The window keeps its distance from the newest message.
    const below = all.length - 1 - all.indexOf(this.messages[this.messages.length - 1]);
    const end = Math.max(rows.length - below, WINDOW_ROWS);
    return render.call({ messages: rows.slice(end - WINDOW_ROWS, end), renderMessage: this.renderMessage.bind(this) });
  };
}
