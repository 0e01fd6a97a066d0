// Keeps the session, and what was sent to it, through a broken connection.

import { chatWith } from "./common.js";

export const PATCHES = [resumeEveryTime, keepReconnecting, resendOnce, receiveMissedMessages, showMissedBounces];

/**
 * Converse would discard a session that it has resumed before, with the messages that no node has acknowledged.
 * @param {Client} client
 */
function resumeEveryTime(client) {
  client.api.listen.on("beforeTearDown", () => {
    // After a refused login the session has no storage, and `save` would throw.
    if (client.session.get("smacks_resumed")) client.session.save({ smacks_resumed: false });
  });
}

/**
 * Converse logs out if a connection closes in the status "connecting". A node closes it if it cannot decide a resumption yet.
 * @param {Client} client
 */
function keepReconnecting({ api }) {
  api.listen.on("connected", () => {
    const connection = api.connection.get();
    const onDisconnected = connection.onDisconnected.bind(connection);

    connection.onDisconnected = () => {
      if (connection.reconnecting) delete connection.status;
      onDisconnected();
    };
  });
}

/**
 * After a ping timeout, Converse still has the handler of an earlier, refused resumption. It would resend each message twice.
 * @param {Client} client
 */
function resendOnce({ api }) {
  api.listen.on("will-reconnect", () => {
    const connection = api.connection.get();
    connection.handlers = connection.handlers.filter(({ name }) => name !== "resumed");
  });
}

/**
 * The node sends the missed messages right after `<resumed/>`. Converse would acknowledge them before its chats listen again.
 * @param {Client} client
 */
function receiveMissedMessages(client) {
  const { api } = client;
  let chatsListen = true;

  /** @param {Element} stanza */
  function receiveDirect(stanza) {
    if (!chatsListen) client.exports.handleMessageStanza(stanza);
    return !chatsListen;
  }

  api.listen.on("will-reconnect", () => (chatsListen = false));
  api.listen.on("presencesInitialized", () => (chatsListen = true));
  api.listen.on("beforeResourceBinding", () => {
    client.state.chatboxes.forEach((chat) => chat.registerHandlers?.());
    api.connection.get().addHandler(receiveDirect, null, "message", "chat");
  });
}

/**
 * Converse ignores the bounce of a direct message if it arrives right after `<resumed/>`, or before the chat is loaded.
 * @param {Client} client
 */
function showMissedBounces(client) {
  const { api } = client;

  /** @param {Element} bounce */
  async function show(bounce) {
    const chat = await chatWith(client, bounce.getAttribute("from"));
    if (chat?.messages.get(bounce.id)?.get("type") === "chat") chat.handleErrorMessageStanza(bounce);
  }

  api.listen.on("beforeResourceBinding", () => api.connection.get().addHandler(show, null, "message", "error"));
}
