// Shows what has become of a message that the user has sent.

import { chatWith, sleep } from "./common.js";

/** A message without a confirmation shows as failed after this time. A slow network should not cause that. */
const CONFIRMATION_SECONDS = 5;

const UNCONFIRMED = "The server has not confirmed this message or your edit of it. Try again if this note stays once you are online.";

export const PATCHES = [markUnconfirmedMessages, confirmMessages];

/**
 * Converse shows a message as sent whatever becomes of it. Here it is stored as unconfirmed, which also outlasts the tab.
 * A new session does not resend it, because it may have arrived.
 * @param {Client} client
 */
function markUnconfirmedMessages(client) {
  const { ChatBox, MUC, MUCOccupant } = client.exports;

  /** @param {Message} message */
  async function markIfLate(message) {
    await sleep(CONFIRMATION_SECONDS);
    if (message.collection && message.get("unconfirmed") && !message.get("error")) message.save({ error: UNCONFIRMED });
  }

  for (const { prototype } of [ChatBox, MUC, MUCOccupant]) {
    const { createMessageStanza } = prototype;

    prototype.createMessageStanza = function (message) {
      message.save({ unconfirmed: true });
      markIfLate(message);
      return createMessageStanza.call(this, message);
    };
  }

  client.api.listen.on("afterMessagesFetched", (/** @type {Chat} */ chat) => {
    chat.messages.where({ unconfirmed: true }).forEach(markIfLate);
  });
}

/**
 * A copy from a room or an archive confirms a message. Nothing echoes a direct message, so there the node's acknowledgement counts.
 * @param {Client} client
 */
function confirmMessages(client) {
  const { api } = client;

  /** @param {Element} stanza */
  async function confirm(stanza) {
    const id = stanza.querySelector(":scope > origin-id")?.getAttribute("id");
    const type = stanza.getAttribute("type");
    if (!id || type === "error") return;

    const peer = type === "groupchat" ? stanza.getAttribute("from")?.split("/")[0] : stanza.getAttribute("to");
    const chat = await chatWith(client, peer);
    for (const message of chat?.messages.where({ origin_id: id, unconfirmed: true }) ?? []) {
      message.save({ unconfirmed: false });
      if (message.get("error") === UNCONFIRMED) message.save({ error: "" });
    }
  }

  /** @param {Element} stanza */
  function confirmCopied(stanza) {
    confirm(stanza.querySelector("result > forwarded > message") ?? stanza);
    return true;
  }

  /** @param {Session} session */
  function confirmAcknowledged(session) {
    // The count returns to 0 when a session ends.
    const count = session.get("num_stanzas_handled_by_server") - session.previous("num_stanzas_handled_by_server");
    const stanzas = count > 0 ? session.previous("unacked_stanzas").slice(0, count) : [];

    for (const text of stanzas) {
      const stanza = new DOMParser().parseFromString(text, "text/xml").documentElement;
      if (stanza.getAttribute("type") === "chat") confirm(stanza);
    }
  }

  api.settings.set({ smacks_max_unacked_stanzas: 1 });
  api.listen.on("beforeResourceBinding", () => api.connection.get().addHandler(confirmCopied, null, "message"));
  api.listen.on("userSessionInitialized", () => client.session.on("change:num_stanzas_handled_by_server", confirmAcknowledged));
}
