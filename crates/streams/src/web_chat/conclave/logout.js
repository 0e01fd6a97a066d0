// Takes the login, and the messages that an archive can give back, out of the browser when a session ends.

/** Begins the key under which Converse lists the stored messages of a chat or a room. */
const MESSAGE_LIST = "converse.messages-";

const ARCHIVES = "urn:xmpp:mam:2";

export const PATCHES = [forgetLoginWithSession, forgetArchivedMessages, keepEnterKey];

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
  api.listen.on("disconnected", forget);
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
 * Deletes some messages of one chat.
 * @param {Store} store
 * @param {string} list
 * @param {(message: StoredMessage) => boolean} isDeleted
 */
async function thinOut(store, list, isDeleted) {
  // The keys of the messages themselves begin like that of their list.
  const keys = await store.getItem(list);
  if (!Array.isArray(keys)) return;

  const messages = /** @type {Record<string, StoredMessage | null>} */ (await store.getItems(keys));
  const kept = keys.filter((key) => messages[key] && !isDeleted(messages[key]));
  if (kept.length === keys.length) return;

  // A catch-up must not start at a kept message, or the deleted ones around it would never return.
  const marks = kept.map((key) => store.setItem(key, { ...messages[key], is_beside_gap: true }));
  const removals = keys.filter((key) => !kept.includes(key)).map((key) => store.removeItem(key));
  await Promise.all([...marks, ...removals]);
  await store.setItem(list, kept);
}
