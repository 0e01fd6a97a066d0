// Gets the user into rooms: bookmarked, linked and new ones.

import { sleep } from "./common.js";

/** The pauses before the attempts to join a newly bookmarked room. Together they outlast a failover of the room's shard. */
const JOIN_PAUSES_SECONDS = [0, 1, 2, 4, 8, 16, 32];

const BOOKMARKS = "urn:xmpp:bookmarks:1";

/** How often the page asks whether a destroyed room is back. */
const RETURN_LOOK_MS = 5000;

export const PATCHES = [
  subscribeToBookmarks,
  joinBookmarkedRooms,
  keepEventHandlers,
  openLinkedRoom,
  stayInTheLists,
  keepLettersOfNewRooms,
  keepNewRooms,
  noticeDestruction,
  noticeReturn,
];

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
 * On a phone, the lists replace the open chat. Converse would cover them with the next room that it joins, and mark that as read.
 * @param {Client} client
 */
function stayInTheLists({ exports }) {
  let hasAskedForLists = false;

  /** @param {Event} click */
  function onClick({ target }) {
    hasAskedForLists ||= target instanceof Element && target.closest("converse-controlbox-navback") !== null;
  }
  document.addEventListener("click", onClick, { capture: true });

  const { prototype } = exports.MUC;
  const { maybeShow } = prototype;

  prototype.maybeShow = function (isChosen) {
    const isIntrusion = hasAskedForLists && !isChosen && this.get("hidden");
    return isIntrusion ? this : maybeShow.call(this, isChosen);
  };
}

/**
 * Converse makes a new room's address from the ASCII letters of its name. Other names would have none.
 * @param {Client} client
 */
function keepLettersOfNewRooms({ api }) {
  api.elements.registry["converse-add-muc-modal"].prototype.normalizeNode = (/** @type {string} */ name) => {
    const words = name.toLowerCase().match(/[\p{L}\p{M}\p{N}_.]+/gu);
    return words?.join("-") ?? converse.env.u.getUniqueId();
  };
}

/**
 * A room that a person has named would end with its history when the last tab closes. Only that form passes `roomconfig`.
 * @param {Client} client
 */
function keepNewRooms({ api }) {
  const { open } = api.rooms;

  api.rooms.open = (room, attributes, show) => {
    const roomconfig = attributes?.roomconfig;
    return open(room, roomconfig ? { ...attributes, roomconfig: { ...roomconfig, persistentroom: true } } : attributes, show);
  };
}

/**
 * Converse ignores the presence by which a room announces its end (XEP-0045 §10.9), and would look joined.
 * @param {Client} client
 */
function noticeDestruction({ exports }) {
  const { prototype } = exports.MUC;
  const { onPresence } = prototype;

  prototype.onPresence = function (presence) {
    const destroy = presence.querySelector(":scope[type=unavailable] > x > destroy");
    const isOwn = converse.env.Strophe.getResourceFromJid(presence.getAttribute("from")) === this.get("nick");
    if (!destroy || !isOwn) return onPresence.call(this, presence);

    this.save({ moved_jid: destroy.getAttribute("jid"), destroyed_reason: destroy.querySelector("reason")?.textContent });
    this.session?.save({ connection_status: converse.ROOMSTATUS.DESTROYED });
  };
}

/**
 * An admin can bring a room back from the trash, which tells nobody. Only the room in sight is asked, and a join would create it.
 * @param {Client} client
 */
function noticeReturn({ api, state }) {
  /** @param {Chat} chat */
  const isAwaited = (chat) => chat.session?.get("connection_status") === converse.ROOMSTATUS.DESTROYED && !chat.isHidden?.();

  /** @param {Chat} room */
  async function look(room) {
    const info = await api.disco.info(String(room.get("jid"))).catch(() => undefined);
    if (info && isAwaited(room)) room.rejoin?.();
  }

  setInterval(() => api.connection.authenticated() && state.chatboxes.filter(isAwaited).forEach(look), RETURN_LOOK_MS);
}
