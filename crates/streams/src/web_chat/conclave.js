// Starts Converse.js 14 with the settings of the page. A plugin mends the faults of that version that a team would meet.

/**
 * @typedef {{ name: string | null, ns?: string | null, type?: string | null }} Handler
 *
 * @typedef {object} Connection
 * @property {(run: (stanza: Element) => boolean, namespace: string | null, name: string, type?: string) => object} addHandler
 *   The handler stays while it returns true, and until the connection breaks.
 * @property {Handler[]} addHandlers The handlers that were added since the last stanza.
 * @property {() => boolean} hasResumed
 * @property {boolean} [reconnecting]
 * @property {number} [status]
 * @property {unknown} [pass] The password, or the keys that SCRAM has derived from it.
 * @property {() => void} onDisconnected Reconnects, or logs out.
 *
 * @typedef {object} Api
 * @property {Record<"on" | "once", <T extends unknown[]>(event: string, listener: (...values: T) => unknown) => void>} listen
 * @property {{ get(): Connection }} connection
 * @property {{ own: { features: { add(feature: string): void } } }} disco
 * @property {{ open(room: string, attributes: object, show: boolean): Promise<unknown> }} rooms
 * @property {(iq: Element | { tree(): Element }, ...options: unknown[]) => Promise<Element>} sendIQ
 * @property {{ set(settings: object): void }} settings
 * @property {(event: string) => Promise<void>} waitUntil
 *
 * @typedef {object} Client The part of Converse that only a plugin gets.
 * @property {Api} api
 * @property {{ get(key: string): unknown, save(key: string, value: boolean): void }} session
 * @property {{ chatboxes: { registerHandlers?: () => void, clearOccupantsCache?: () => void }[] }} state
 * @property {{ handleMessageStanza(stanza: Element): Promise<void> }} exports
 */

/** @type {{ initialize(settings: object): Promise<void>, plugins: { add(name: string, plugin: object): void } }} */
const converse = Reflect.get(window, "converse");

/** After this silence Converse pings the node. Only so does it notice a machine that has lost power. */
const PING_SECONDS = 20;

/**
 * Converse would discard a session that it has resumed before, with the messages that no node has acknowledged.
 * @param {Client} client
 */
function resumeEveryTime(client) {
  client.api.listen.on("beforeTearDown", () => {
    // After a refused login the session has no storage, and `save` would throw.
    if (client.session.get("smacks_resumed")) client.session.save("smacks_resumed", false);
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
   * @param {{ get(key: string): unknown, isRetracted(): boolean }} stored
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
  api.listen.on("addClientFeatures", () => api.disco.own.features.add("urn:xmpp:bookmarks:1+notify"));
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
 * Converse keeps the typed login in its settings and in the connection, and fills the form with it after a logout.
 * @param {Client} client
 */
function forgetLoginAtLogout({ api }) {
  api.listen.on("beforeLogout", () => {
    api.settings.set({ jid: "", password: "" });
    delete api.connection.get()?.pass;
  });
}

converse.plugins.add("conclave", {
  /** @this {{ _converse: Client }} */
  initialize() {
    resumeEveryTime(this._converse);
    keepReconnecting(this._converse);
    receiveMissedMessages(this._converse);
    keepOccupants(this._converse);
    preferDecryptedCopies(this._converse);
    subscribeToBookmarks(this._converse);
    keepEventHandlers(this._converse);
    decryptRoomArchives(this._converse);
    withholdPrekeyZero(this._converse);
    openLinkedRoom(this._converse);
    forgetLoginAtLogout(this._converse);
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
