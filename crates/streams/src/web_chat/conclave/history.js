// Keeps the history of a chat whole. Where messages are missing, a placeholder fetches them once it comes into sight.

import { idOf, readArchive, timeOf } from "./archive.js";

/** How many messages one query fetches. They fill more than a screen. */
const PAGE_MESSAGES = 50;

export const PATCHES = [catchUpFromConfirmedMessage, rememberGaps, fillGaps];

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
 * Converse forgets its placeholders at a reload, and would never fetch their messages.
 * @param {Client} client
 */
function rememberGaps(client) {
  const { MAMPlaceholderMessage } = client.exports;

  // Without an id, two placeholders would share one element, which fetches only once.
  const { defaults } = MAMPlaceholderMessage.prototype;
  MAMPlaceholderMessage.prototype.defaults = function () {
    return { ...defaults.call(this), id: converse.env.u.getUniqueId() };
  };

  client.api.listen.on("afterMessagesFetched", (/** @type {Chat} */ chat) => {
    for (const gap of /** @type {Gap[]} */ (chat.get("gaps") ?? [])) addPlaceholder(client, chat, gap);

    chat.messages.on("add remove", (changed) => {
      if (!(changed instanceof MAMPlaceholderMessage) || !chat.collection) return;

      const placeholders = chat.messages.filter((message) => message instanceof MAMPlaceholderMessage);
      chat.save({ gaps: placeholders.map((it) => ({ before: it.get("before"), time: it.get("time") })) });
    });
  });
}

/**
 * Converse fills a gap only from its newer end, and drops the placeholder even if the query fails.
 * @param {Client} client
 */
function fillGaps(client) {
  client.exports.MAMPlaceholderMessage.prototype.fetchMissingMessages = async function () {
    const chat = this.collection?.chatbox;
    if (!chat) return;

    this.set({ fetching: true });
    try {
      const rest = await fillGap(client, chat, this);
      chat.messages.remove(this);
      if (rest) addPlaceholder(client, chat, rest);
    } catch (error) {
      // The message after the gap has expired, and so have the older ones. After other errors, a click tries again.
      if (error instanceof Element && error.querySelector("item-not-found")) chat.messages.remove(this);
      this.set({ fetching: false });
    }
  };
}

/**
 * Fetches one page, at the end from which the reader comes.
 * @param {Client} client
 * @param {Chat} chat
 * @param {Message} placeholder
 * @returns {Promise<Gap | undefined>} What is still missing.
 */
async function fillGap(client, chat, placeholder) {
  const { before, after, time } = /** @type {Gap} */ (placeholder.toJSON());
  const earlier = chat.messages.models.slice(0, chat.messages.models.indexOf(placeholder));
  const start = /** @type {string | undefined} */ (earlier.findLast((message) => chat.isChatMessage(message))?.get("time"));

  if (start && chat.ui.get("is_reading_down")) {
    const page = await fetchPage(client, chat, { start }, { after });
    const newest = page.stanzas.at(-1);
    const isFilled = page.isComplete || !newest || timeOf(newest) > new Date(time);
    return isFilled ? undefined : { before, after: idOf(newest), time };
  }

  // The user's own direct messages have no archive's id.
  const end = before ? undefined : time;
  return gapBefore(await fetchPage(client, chat, { start, end }, { before: before ?? "" }));
}

/**
 * Adds the messages around one of the archive to a chat.
 * @param {Client} client
 * @param {Chat} chat
 * @param {string} id
 */
export async function fetchAround(client, chat, id) {
  const older = await fetchPage(client, chat, {}, { before: id });
  const previous = older.stanzas.at(-1);
  await fetchPage(client, chat, {}, { after: previous && idOf(previous) });

  const gap = gapBefore(older);
  if (gap) addPlaceholder(client, chat, gap);
}

/**
 * @param {Client} client
 * @param {Chat} chat
 * @param {Record<string, string | undefined>} fields
 * @param {Paging} paging
 */
async function fetchPage(client, chat, fields, paging) {
  const jid = String(chat.get("jid"));
  const archive = chat.occupants ? { room: jid, fields } : { fields: { ...fields, with: jid } };
  const page = await readArchive(client, { ...archive, paging: { max: PAGE_MESSAGES, ...paging } });

  await client.exports.handleMAMResult(chat, { messages: page.stanzas }, {});
  await chat.msg_chain;
  return page;
}

/**
 * @param {ArchivePage} page The answer to a query that pages backward.
 * @returns {Gap | undefined}
 */
function gapBefore({ stanzas: [oldest], isComplete }) {
  if (isComplete || !oldest) return undefined;
  return { before: idOf(oldest), time: new Date(timeOf(oldest).getTime() - 1).toISOString() };
}

/**
 * @param {Client} client
 * @param {Chat} chat
 * @param {Gap} gap
 */
function addPlaceholder({ exports }, chat, gap) {
  const attributes = { template_hook: "getMessageTemplate", ...gap };
  const isListed = chat.messages.where({ template_hook: attributes.template_hook, before: gap.before }).length > 0;
  if (!isListed) chat.messages.add(new exports.MAMPlaceholderMessage(attributes));
}
