// Starts Converse.js 14 with the settings of the page. A plugin mends the faults of that version that a team would meet.
// The types are in converse.d.ts. The slow tests `web_chat::` and `onboarding::` show each fault.

import { forgetArchivedMessages } from "./conclave-logout.js";
import { fallBackToLoginName, followBookmarkedNicks } from "./conclave-nicks.js";
import { foldRemovals, markWhatIsRead, nameAbsentMembers } from "./conclave-reading.js";

/** After this silence Converse pings the node. Only so does it notice a machine that has lost power. */
const PING_SECONDS = 20;

/** A message without a confirmation shows as failed after this time. A slow network should not cause that. */
const CONFIRMATION_SECONDS = 5;

const UNCONFIRMED = "The server has not confirmed this message or your edit of it. Try again if this note stays once you are online.";

/** The pauses before the attempts to join a newly bookmarked room. Together they outlast a failover of the room's shard. */
const JOIN_PAUSES_SECONDS = [0, 1, 2, 4, 8, 16, 32];

const BOOKMARKS = "urn:xmpp:bookmarks:1";

/** The tables C.1.2 and B.1 of RFC 3454. */
const NON_ASCII_SPACES = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/g;
const MAPPED_TO_NOTHING = /[\u00ad\u1806\u2060\ufeff]|\u034f|[\u180b-\u180d]|\u200c|\u200d|[\ufe00-\ufe0f]/g;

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
 * When a room's archive repeats the user's original message, Converse would put that text in the place of its correction.
 * @param {Client} client
 */
function keepCorrections({ exports }) {
  const { prototype } = exports.MUC;
  const { getUpdatedMessageAttributes } = prototype;

  prototype.getUpdatedMessageAttributes = async function (message, copy) {
    const changes = await getUpdatedMessageAttributes.call(this, message, copy);
    if (message.get("edited")) delete changes.body;
    return changes;
  };
}

/**
 * Converse rejoins its rooms after a resumption too. It would forget their occupants meanwhile, and so drop their OMEMO messages.
 * @param {Client} client
 */
function keepOccupants({ api, state }) {
  api.listen.on("afterResourceBinding", () => {
    if (api.connection.get().hasResumed()) state.chatboxes.forEach((chat) => (chat.clearOccupantsCache = () => {}));
  });
  api.listen.on("reconnected", () => state.chatboxes.forEach((chat) => delete chat.clearOccupantsCache));
}

/**
 * A message can arrive both live and from an archive, but decrypts only once. Converse may store the other copy first.
 * @param {Client} client
 */
function preferDecryptedCopies({ api }) {
  /**
   * @param {Message} stored
   * @param {object} changes
   * @param {{ from: string, plaintext?: string }} copy
   */
  function addPlaintext(stored, changes, { from, plaintext }) {
    const lacksText = stored.get("is_encrypted") && !stored.get("plaintext") && !stored.isRetracted();
    return plaintext && lacksText && stored.get("from") === from ? { ...changes, plaintext } : changes;
  }

  api.listen.on("getUpdatedMessageAttributes", addPlaintext);
}

/**
 * Converse asks for the events of XEP-0048, but parses only those of XEP-0402. A group's new room would wait for the next login.
 * @param {Client} client
 */
function subscribeToBookmarks({ api }) {
  api.listen.on("addClientFeatures", () => api.disco.own.features.add(`${BOOKMARKS}+notify`));
}

/**
 * Converse stays out of a room that has once removed or refused it. And a group's bookmark can arrive before the membership.
 * @param {Client} client
 */
function joinBookmarkedRooms({ api, state }) {
  /** @param {Element} item */
  async function join({ id }) {
    for (const seconds of JOIN_PAUSES_SECONDS) {
      await sleep(seconds);

      const room = state.chatboxes.get(id);
      const status = room?.session?.get("connection_status");
      if (status === converse.ROOMSTATUS.ENTERED || !api.connection.authenticated()) return;
      if (status === converse.ROOMSTATUS.DISCONNECTED && state.bookmarks?.get(id)?.get("autojoin")) room?.rejoin?.();
    }
  }

  /** @param {Element} event */
  function onEvent(event) {
    const isOwn = event.getAttribute("from") === api.connection.get().authzid;
    if (isOwn) event.querySelectorAll("items > item").forEach(join);
    return true;
  }

  // `keepEventHandlers` carries this handler to later connections.
  api.listen.on("connected", () => api.connection.get().addHandler(onEvent, BOOKMARKS, "message", "headline"));
}

/**
 * Converse trusts its cached contacts and bookmarks after a reconnection or a reload, although it has missed their changes.
 * @param {Client} client
 */
function refreshLists(client) {
  const { api, state } = client;

  api.listen.on("afterResourceBinding", () => client.session.save({ roster_cached: false }));
  api.listen.on("presencesInitialized", async () => {
    await api.waitUntil("bookmarksInitialized");
    state.bookmarks?.fetchBookmarksFromServer();
  });
}

/**
 * A full roster replaces the cached one (RFC 6121 §2.6.3), but Converse only adds to it.
 * @param {Client} client
 */
function dropRemovedContacts({ api, state }) {
  api.listen.on("roster", (/** @type {Element} */ reply) => {
    if (!reply.querySelector("iq[type=result] > query")) return;

    // Converse also lists strangers who have written or asked for a subscription. They are in no roster.
    const cached = state.roster.filter((contact) => contact.get("subscription") && !contact.get("requesting"));
    const current = new Set(Array.from(reply.querySelectorAll("item"), (item) => item.getAttribute("jid")));
    cached.filter((contact) => !current.has(contact.get("jid"))).forEach((contact) => contact.destroy());
  });
}

/**
 * Converse knows an absent member by the JID. It would add a second entry when a presence or a message brings the occupant id.
 * @param {Client} client
 */
function listMembersOnce({ exports }) {
  const { prototype } = exports.MUCOccupants;
  const { create } = prototype;

  prototype.create = function (attributes, options) {
    const { jid, occupant_id } = attributes;
    const [listed] = this.where({ jid }).filter((occupant) => !occupant.get("occupant_id"));
    if (!jid || !occupant_id || !listed) return create.call(this, attributes, options);

    // A message has no affiliation, and OMEMO encrypts only for members.
    const affiliation = listed.get("affiliation");
    listed.destroy();
    return create.call(this, { affiliation, ...attributes }, options);
  };
}

/**
 * Converse listens for new bookmarks and OMEMO devices only on its first connection. The handler for devices has no filter.
 * @param {Client} client
 */
function keepEventHandlers({ api }) {
  /** @type {Handler[]} */
  let kept = [];

  /** @param {Handler} handler */
  const isForEvents = ({ name, ns, type }) => name === "message" && (ns ? ns.includes("bookmarks") : !type);

  api.listen.on("connected", () => (kept = api.connection.get().addHandlers.filter(isForEvents)));
  api.listen.on("disconnected", () => (kept = []));
  api.listen.on("beforeResourceBinding", () => api.connection.get().addHandlers.push(...kept));
}

/**
 * A room's archive names the sender's full JID (XEP-0313 §6.1.2), but Converse finds an OMEMO session only by the bare one.
 * @param {Client} client
 */
function decryptRoomArchives({ api }) {
  /** @param {Element} result */
  function dropResource(result) {
    const sender = result.querySelector("forwarded > message[type=groupchat] > x > item")?.getAttributeNode("jid");
    if (sender) sender.value = sender.value.split("/")[0];
    return true;
  }

  api.listen.on("beforeResourceBinding", () => api.connection.get().addHandler(dropResource, "urn:xmpp:mam:2", "message"));
}

/**
 * Converse publishes 100 OMEMO prekeys, but takes the id 0 for "no prekey". It could decrypt nothing from a sender who picks that.
 * @param {Client} client
 */
function withholdPrekeyZero({ api }) {
  const { sendIQ } = api;

  api.sendIQ = (iq, ...options) => {
    const element = iq instanceof Element ? iq : iq.tree();
    element.querySelector("prekeys > pk[id='0'], prekeys > preKeyPublic[preKeyId='0']")?.remove();
    return sendIQ(element, ...options);
  };
}

/**
 * Follows a link with `#room=ADDRESS`. Converse's own links cannot hold an address that needs percent-encoding.
 * @param {Client} client
 */
function openLinkedRoom({ api }) {
  const room = new URLSearchParams(location.hash.slice(1)).get("room");
  if (!room) return;

  api.listen.once("roomsAutoJoined", async () => {
    await api.waitUntil("bookmarksInitialized");
    await api.rooms.open(room, {}, true);
  });
}

/**
 * Converse keeps the typed login in its settings, and fills the next form with it. A reconnection needs only the connection's copy.
 * @param {Client} client
 */
function keepLoginOutOfForm({ api }) {
  api.listen.on("afterResourceBinding", () => api.settings.set({ jid: "", password: "" }));
}

/**
 * Converse keeps the password and its stored keys when it stops reconnecting, whatever the cause. A reload would log in with them.
 * @param {Client} client
 */
function forgetLoginWithSession({ api, state }) {
  api.listen.on("clearSession", () => {
    api.settings.set({ password: "" });
    localStorage.removeItem("conversejs-session-jid");

    // Each later status of this connection would store the keys again.
    const connection = api.connection.get();
    delete connection?.scram_keys;
    delete connection?.pass;

    state.login_info?.destroy();
    delete state.login_info;
  });
}

/**
 * A confirmation takes the Enter key of the whole window, and never gives it back. The form after a logout would ignore the key.
 * The dialog has a listener of its own.
 */
function keepEnterKey() {
  document.addEventListener("show.bs.modal", ({ target }) => {
    const dialog = /** @type {HTMLElement & { onKeyDown: EventListener }} */ (target);
    if (dialog.matches("converse-confirm-modal")) window.removeEventListener("keydown", dialog.onKeyDown);
  });
}

/**
 * Converse's SCRAM lacks SASLprep (RFC 5802 §2.2), so a password with "´" or "²" would fail. PLAIN must send it as typed.
 * @param {Client} client
 */
function preparePasswords({ api }) {
  api.listen.on("connectionInitialized", () => {
    const mechanisms = Object.values(api.connection.get().mechanisms);

    for (const scram of mechanisms.filter(({ mechname }) => mechname.startsWith("SCRAM-"))) {
      const onChallenge = scram.onChallenge.bind(scram);

      scram.onChallenge = (connection, challenge) => {
        if (typeof connection.pass === "string") connection.pass = saslprep(connection.pass);
        return onChallenge(connection, challenge);
      };
    }
  });
}

/** @param {string} password */
function saslprep(password) {
  return password.replace(NON_ASCII_SPACES, " ").replace(MAPPED_TO_NOTHING, "").normalize("NFKC");
}

/**
 * The open chat with a contact, a room or an occupant, once its stored messages are loaded.
 * @param {Client} client
 * @param {string | null} [jid]
 */
async function chatWith({ api, state }, jid) {
  const { Strophe } = converse.env;
  await api.waitUntil("chatBoxesFetched");

  const chat = state.chatboxes.get(Strophe.getBareJidFromJid(jid));
  await chat?.messages.fetched;

  const occupant = chat?.occupants?.findOccupant({ nick: Strophe.getResourceFromJid(jid) });
  await occupant?.messages.fetched;
  return occupant ?? chat;
}

/** @param {number} seconds */
function sleep(seconds) {
  return new Promise((resolve) => setTimeout(resolve, seconds * 1000));
}

const PATCHES = [
  resumeEveryTime,
  keepReconnecting,
  resendOnce,
  receiveMissedMessages,
  showMissedBounces,
  markUnconfirmedMessages,
  confirmMessages,
  catchUpFromConfirmedMessage,
  keepCorrections,
  keepOccupants,
  preferDecryptedCopies,
  subscribeToBookmarks,
  joinBookmarkedRooms,
  followBookmarkedNicks,
  fallBackToLoginName,
  refreshLists,
  dropRemovedContacts,
  listMembersOnce,
  keepEventHandlers,
  decryptRoomArchives,
  withholdPrekeyZero,
  openLinkedRoom,
  keepLoginOutOfForm,
  forgetLoginWithSession,
  forgetArchivedMessages,
  keepEnterKey,
  preparePasswords,
  markWhatIsRead,
  nameAbsentMembers,
  foldRemovals,
];

converse.plugins.add("conclave", {
  /** @this {{ _converse: Client }} */
  initialize() {
    for (const patch of PATCHES) patch(this._converse);
  },
});

const { domain, roomsDomain, websocketUrl } = document.body.dataset;

converse.initialize({
  whitelisted_plugins: ["conclave"],
  view_mode: "fullscreen",
  loglevel: "warn",
  assets_path: new URL(".", location.href).pathname,
  notification_icon: "images/logo/conversejs-filled-192.png",

  websocket_url: websocketUrl || new URL("../xmpp-websocket", location.href).href.replace(/^http/, "ws"),
  discover_connection_methods: false,
  auto_reconnect: true,
  ping_interval: PING_SECONDS,

  locked_domain: domain,
  allow_registration: false,

  muc_domain: roomsDomain,
  muc_nickname_from_jid: true,
  muc_respect_autojoin: true,

  // These would contact third parties.
  muc_search_service: "",
  embed_3rd_party_media_players: false,
});
