// What the user has read, and what is unread.

import { archiveKey, archiveOf, isDangling } from "./common.js";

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

const CONVERSATIONS = "urn:conclave:unread:1";

/** A login ends with one query to each archive. The counts are asked for once these have paused for so long. */
const COUNT_AFTER_MS = 1000;

/** The pause before the next request, if the server could not count. It allows an account one list every 2 s. */
const RECOUNT_AFTER_MS = 10_000;

export const PATCHES = [markWhatIsRead, countEveryLine, takeCountsFromServer];

/**
 * Converse lacks XEP-0490. The server's unread counts and the user's other devices would never learn what was read here.
 * @param {Client} client
 */
function markWhatIsRead(client) {
  const { api, state } = client;

  /** @param {Chat} chat */
  async function mark(chat) {
    const key = archiveKey(client, chat);
    const id = chat.messages.models.findLast((message) => message.get(key) && !isDangling(message))?.get(key);
    if (!id || id === chat.get("read_up_to")) return;

    chat.save({ read_up_to: id });
    try {
      await api.sendIQ(readMarker(String(chat.get("jid")), archiveOf(client, chat), String(id)));
    } catch (error) {
      const isLasting = error instanceof Element && !error.querySelector("error[type=wait]");
      if (!isLasting) chat.save({ read_up_to: null });
    }
  }

  setInterval(() => {
    if (api.connection.authenticated()) state.chatboxes.filter((chat) => chat.messages && chat.isHidden?.() === false).forEach(mark);
  }, MARK_EVERY_MS);

  api.listen.once("chatBoxesFetched", () => {
    state.chatboxes.on("change:hidden", (chat) => {
      const wasInSight = chat.get("hidden") && chat.messages && !chat.ui.get("scrolled") && !document.hidden;
      if (wasInSight && api.connection.authenticated()) mark(chat);
    });
  });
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
 * Converse's badge of a room counts only mentions.
 * @param {Client} client
 */
function countEveryLine({ exports }) {
  for (const { prototype } of [exports.ChatBox, exports.MUC]) {
    const { incrementUnreadMsgsCounter } = prototype;

    prototype.incrementUnreadMsgsCounter = function (message) {
      if (message.get("edited")) return;

      incrementUnreadMsgsCounter.call(this, message);
      if (this.occupants) this.save({ num_unread: this.get("num_unread_general") });
    };
  }
}

/**
 * Converse counts only what arrives while the page is open, and never learns what another device has read.
 * @param {Client} client
 */
function takeCountsFromServer(client) {
  const { api, state } = client;
  let timer = 0;

  /** @param {number} delay */
  function countAfter(delay) {
    clearTimeout(timer);
    timer = setTimeout(count, delay);
  }

  async function count() {
    if (!api.connection.authenticated()) return;

    try {
      // Each list is shown at once. Later, it would overwrite the count of a line that has arrived since.
      for (const direct of [false, true]) {
        const entries = await listConversations(client, direct);
        await Promise.all(entries.map((entry) => showCount(client, entry)));
        if (entries.some((entry) => entry.getAttribute("error") === "unavailable")) countAfter(RECOUNT_AFTER_MS);
      }
    } catch (error) {
      if (error instanceof Element && error.querySelector("error[type=wait]")) countAfter(RECOUNT_AFTER_MS);
    }
  }

  /** @param {Element} event */
  function onMarker(event) {
    const chat = state.chatboxes.get(event.querySelector(`items[node="${READ_MARKERS}"] > item`)?.id ?? null);
    if (chat?.get("num_unread")) countAfter(COUNT_AFTER_MS);
    return true;
  }

  api.listen.on("addClientFeatures", () => api.disco.own.features.add(`${READ_MARKERS}+notify`));
  api.listen.on("beforeResourceBinding", () => api.connection.get().addHandler(onMarker, null, "message", "headline"));
  api.listen.on("presencesInitialized", () => countAfter(COUNT_AFTER_MS));
  api.listen.on("MAMResult", (/** @type {{ query: { rsm?: Paging } }} */ { query }) => {
    const isCatchUp = query.rsm?.before === "";
    if (isCatchUp) countAfter(COUNT_AFTER_MS);
  });
}

/**
 * The first page, which has 250 rooms or the newest 250 direct chats.
 * @param {Client} client
 * @param {boolean} direct
 */
async function listConversations({ api }, direct) {
  const reply = await api.sendIQ(converse.env.$iq({ type: "get" }).c("conversations", { xmlns: CONVERSATIONS, direct }));
  return [...reply.querySelectorAll("conversations > *")];
}

/**
 * @param {Client} client
 * @param {Element} entry
 */
async function showCount({ api, state }, entry) {
  if (!entry.hasAttribute("count")) return;

  const jid = entry.getAttribute("jid") ?? "";
  const count = Number(entry.getAttribute("count"));
  const chat = entry.localName === "chat" && count ? await api.chats.get(jid, {}, true) : state.chatboxes.get(jid);

  // The count includes the lines that Converse has received, but has yet to add to the badge.
  await chat?.msg_chain;

  // The open chat is being read, or has the counts of what came in below its reader.
  if (chat?.get("hidden")) chat.save({ num_unread: count, num_unread_general: count });
}
