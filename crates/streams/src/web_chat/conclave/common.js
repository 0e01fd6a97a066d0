// What several files of the plugin need.

/** Converse keeps a notice about a message that it lacks as such a hidden message. The archive need not have it. */
const DANGLING = ["dangling_moderation", "dangling_retraction", "dangling_reaction"];

/**
 * The open chat with a contact, a room or an occupant, once its stored messages are loaded.
 * @param {Client} client
 * @param {string | null} [jid]
 */
export async function chatWith({ api, state }, jid) {
  const { Strophe } = converse.env;
  await api.waitUntil("chatBoxesFetched");

  const chat = state.chatboxes.get(Strophe.getBareJidFromJid(jid));
  await chat?.messages.fetched;

  const occupant = chat?.occupants?.findOccupant({ nick: Strophe.getResourceFromJid(jid) });
  await occupant?.messages.fetched;
  return occupant ?? chat;
}

/** @param {Message} message */
export function isDangling(message) {
  return DANGLING.some((key) => message.get(key));
}

/** @param {number} seconds */
export function sleep(seconds) {
  return new Promise((resolve) => setTimeout(resolve, seconds * 1000));
}

/**
 * Why a request has failed, as a sentence.
 * @param {unknown} error The server's answer, if there is one.
 */
export function reasonOf(error) {
  if (!(error instanceof Element)) return "The server has not answered.";

  const text = error.querySelector("error > text")?.textContent ?? error.querySelector("error > *")?.localName ?? "refused";
  return `${text.charAt(0).toUpperCase()}${text.slice(1).replace(/\.?$/, ".")}`;
}

/**
 * The attribute in which a chat's messages have their ids in its archive.
 * @param {Client} client
 * @param {Chat} chat
 */
export function archiveKey(client, chat) {
  return `stanza_id ${archiveOf(client, chat)}`;
}

/**
 * @param {Client} client
 * @param {Chat} chat
 */
export function archiveOf({ api }, chat) {
  return chat.occupants ? String(chat.get("jid")) : api.connection.get().authzid;
}
