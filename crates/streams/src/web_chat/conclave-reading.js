// The part of the plugin about what a person sees, and has seen.

/** How often the open chat is marked as read. Each mark is a write in the cluster. */
const MARK_EVERY_MS = 2000;

const READ_MARKERS = "urn:xmpp:mds:displayed:0";

/** Converse keeps a notice about a message that it lacks as such a hidden message. The archive need not have it. */
const DANGLING = ["dangling_moderation", "dangling_retraction", "dangling_reaction"];

/** How many messages Converse renders at once. */
const WINDOW_ROWS = 101;

/** XEP-0490 §4.2. */
const MARKER_OPTIONS = {
  FORM_TYPE: "http://jabber.org/protocol/pubsub#publish-options",
  "pubsub#persist_items": "true",
  "pubsub#max_items": "max",
  "pubsub#send_last_published_item": "never",
  "pubsub#access_model": "whitelist",
};

/**
 * Converse lacks XEP-0490. The server's unread counts and the user's other devices would never learn what was read here.
 * @param {Client} client
 */
export function markWhatIsRead({ api, state }) {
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

/**
 * Converse lists an absent member by address, although the contact list has the name.
 * @param {Client} client
 */
export function nameAbsentMembers({ exports, state }) {
  exports.MUCOccupant.prototype.getDisplayName = function () {
    const jid = String(this.get("jid") ?? "");
    return String(this.get("nick") || state.roster?.get(jid)?.get("nickname") || jid);
  };
}

/**
 * Converse shows a row for each message that a moderator has removed. After a purge, one row stands for all that follow each other.
 * Converse also renders only a window of messages, which scrolling moves. The window must count rows, or it could have nothing to scroll.
 */
export async function foldRemovals() {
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

/** @param {Message} message */
function isDangling(message) {
  return DANGLING.some((key) => message.get(key));
}
