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
