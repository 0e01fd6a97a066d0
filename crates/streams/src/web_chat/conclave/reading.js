// What the user has read, and what is unread.

import { isDangling } from "./common.js";

/** How often the open chat is marked as read. Each mark is a write in the cluster. */
const MARK_EVERY_MS = 2000;

const READ_MARKERS = "urn:xmpp:mds:displayed:0";

/** XEP-0490 §4.2. */
const MARKER_OPTIONS = {
  FORM_TYPE: "http://jabber.org/protocol/pubsub#publish-options",
  "pubsub#persist_items": "true",
  "pubsub#max_items": "max",
  "pubsub#send_last_published_item": "never",
  "pubsub#access_model": "whitelist",
};

export const PATCHES = [markWhatIsRead];

/**
 * Converse lacks XEP-0490. The server's unread counts and the user's other devices would never learn what was read here.
 * @param {Client} client
 */
function markWhatIsRead({ api, state }) {
  /** @param {Chat} chat */
  async function mark(chat) {
    const by = chat.occupants ? String(chat.get("jid")) : api.connection.get().authzid;
    const lines = chat.messages.filter((message) => message.get(`stanza_id ${by}`) && !isDangling(message));
    const id = lines.at(-1)?.get(`stanza_id ${by}`);
    if (!id || id === chat.get("read_up_to")) return;

    chat.save({ read_up_to: id });
    try {
      await api.sendIQ(readMarker(String(chat.get("jid")), by, String(id)));
    } catch (error) {
      const isLasting = error instanceof Element && !error.querySelector("error[type=wait]");
      if (!isLasting) chat.save({ read_up_to: null });
    }
  }

  setInterval(() => {
    if (api.connection.authenticated()) state.chatboxes.filter((chat) => chat.messages && chat.isHidden?.() === false).forEach(mark);
  }, MARK_EVERY_MS);
}

/** @param {string} chat @param {string} by @param {string} id */
function readMarker(chat, by, id) {
  const iq = converse.env.$iq({ type: "set" }).c("pubsub", { xmlns: "http://jabber.org/protocol/pubsub" });
  iq.c("publish", { node: READ_MARKERS }).c("item", { id: chat }).c("displayed", { xmlns: READ_MARKERS });
  iq.c("stanza-id", { xmlns: "urn:xmpp:sid:0", by, id }).up().up().up().up();

  iq.c("publish-options").c("x", { xmlns: "jabber:x:data", type: "submit" });
  for (const [name, value] of Object.entries(MARKER_OPTIONS)) iq.c("field", { var: name }).c("value").t(value).up().up();
  return iq;
}
