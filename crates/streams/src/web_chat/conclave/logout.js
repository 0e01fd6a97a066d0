// Takes the login, and the messages that an archive can give back, out of the browser when a session ends.

import { ARCHIVES } from "./archive.js";

/** Begins the key under which Converse lists the stored messages of a chat or a room. */
const MESSAGE_LIST = "converse.messages-";

export const PATCHES = [forgetLoginWithSession, forgetArchivedMessages];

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
 * Converse would keep them all, and its own `clear_cache_on_logout` would turn OMEMO off.
 * Encrypted messages stay, because they decrypt only once. So do those that no archive has.
 * @param {Client} client
 */
function forgetArchivedMessages({ api, storage }) {
  let archivesAll = false;

  async function readPreferences() {
    const query = converse.env.$iq({ type: "get" }).c("prefs", { xmlns: ARCHIVES });
    const reply = await api.sendIQ(query).catch(() => null);
    archivesAll = Boolean(reply?.querySelector("prefs[default=always]") && !reply.querySelector("never > jid"));
  }

  /** @param {StoredMessage} message */
  function isInArchive(message) {
    if (message.is_encrypted || message.plaintext || message.unconfirmed) return false;

    // Nothing tells the sender of a direct message its stanza id.
    const isOwnDirect = message.type === "chat" && message.sender === "me" && !message.error;
    return Object.keys(message).some((key) => key.startsWith("stanza_id ")) || (isOwnDirect && archivesAll);
  }

  async function forget() {
    const store = storage.persistent;
    if (!store) return;

    const lists = (await store.keys()).filter((key) => key.startsWith(MESSAGE_LIST));
    await Promise.all(lists.map((list) => thinOut(store, list, isInArchive)));
  }

  api.listen.on("connected", readPreferences);
  reloadAfterSession(api, forget);
}

/**
 * Converse keeps the views and handlers of a session that has ended, and they break the next one.
 * It would also blame the user for stored keys that have expired. Only a login that was typed and refused keeps its page.
 * @param {Api} api
 * @param {() => Promise<void>} cleanUp
 */
function reloadAfterSession(api, cleanUp) {
  let isTyped = false;

  document.addEventListener("submit", ({ target }) => (isTyped ||= target instanceof Element && target.id === "converse-login"));
  api.listen.on("connected", () => (isTyped = false));
  api.listen.on("disconnected", async () => {
    await cleanUp();
    if (!isTyped) location.reload();
  });
}

/**
 * Deletes some messages of one chat.
 * @param {Store} store
 * @param {string} list
 * @param {(message: StoredMessage) => boolean} isDeleted
 */
async function thinOut(store, list, isDeleted) {
  // The keys of the messages themselves begin like that of their list.
  const keys = await store.getItem(list);
  if (!Array.isArray(keys)) return;

  // The store's own `getItems` returns an array without keys.
  const entries = await Promise.all(keys.map(async (key) => [key, await store.getItem(key)]));
  const messages = /** @type {Record<string, StoredMessage | null>} */ (Object.fromEntries(entries));
  const kept = keys.filter((key) => messages[key] && !isDeleted(messages[key]));
  if (kept.length === keys.length) return;

  // A catch-up must not start at a kept message, or the deleted ones around it would never return.
  const marks = kept.map((key) => store.setItem(key, { ...messages[key], is_beside_gap: true }));
  const removals = keys.filter((key) => !kept.includes(key)).map((key) => store.removeItem(key));
  await Promise.all([...marks, ...removals]);
  await store.setItem(list, kept);
}
