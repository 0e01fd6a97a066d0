// Corrections, reactions, replies and retractions: the messages that refer to another one.

import { isDangling } from "./common.js";

/** The attributes by which a message of a room names another one's stanza id. */
const REFERENCES = ["reaction_to_id", "reply_to_id", "moderated_id"];

export const PATCHES = [
  keepCorrections,
  keepIdsOfCorrectedLines,
  takeOnlyReactions,
  nameAuthorsAfterHiddenRows,
  unquoteRetractedLines,
  keepRetractedRows,
];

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
 * Converse gives a corrected line the stanza id of its correction, except for its author. Replies and reactions would miss it.
 * Here the line keeps its first id, and lists the later ones, which other clients may name.
 * @param {Client} client
 */
function keepIdsOfCorrectedLines({ exports }) {
  const { prototype } = exports.MUC;
  const { onMessage } = prototype;

  prototype.onMessage = function (received) {
    if (received instanceof Error) return onMessage.call(this, received);

    const key = `stanza_id ${this.get("jid")}`;
    const attributes = { ...received };
    for (const reference of REFERENCES.filter((name) => attributes[name])) {
      attributes[reference] = lineWithId(this, key, attributes[reference])?.get(key) ?? attributes[reference];
    }

    const { replace_id: msgid, occupant_id, from } = attributes;
    const [line] = msgid ? this.messages.where(occupant_id ? { msgid, occupant_id } : { msgid, from }) : [];
    if (line?.get(key) && attributes[key]) {
      line.save({ correction_ids: [...new Set([...correctionIds(line), attributes[key]])] });
      delete attributes[key];
    }

    return onMessage.call(this, attributes);
  };
}

/**
 * The line that has this stanza id, or has a correction with it.
 * @param {Chat} chat
 * @param {string} key
 * @param {unknown} id
 */
export function lineWithId(chat, key, id) {
  return chat.messages.models.find((line) => line.get(key) === id || correctionIds(line).includes(id));
}

/** @param {Message} line */
function correctionIds(line) {
  return /** @type {unknown[]} */ (line.get("correction_ids") ?? []);
}

/**
 * Converse takes a reaction for a copy of its target. The target would get the time of the reaction, and move down.
 * @param {Client} client
 */
function takeOnlyReactions({ exports }) {
  for (const { prototype } of [exports.ChatBox, exports.MUC]) {
    const { getUpdatedMessageAttributes } = prototype;

    prototype.getUpdatedMessageAttributes = async function (message, copy) {
      const changes = await getUpdatedMessageAttributes.call(this, message, copy);
      return copy.reaction_to_id ? { reactions: changes.reactions } : changes;
    };
  }
}

/**
 * Converse leaves out a line's author if the message before it is from the same person, even if that one is hidden.
 * @param {Client} client
 */
function nameAuthorsAfterHiddenRows({ exports }) {
  for (const { prototype } of [exports.Message, exports.MUCMessage]) {
    const { isFollowup } = prototype;

    prototype.isFollowup = function () {
      const all = this.collection?.models ?? [];
      const previous = all[all.indexOf(this) - 1];
      return Boolean(previous) && !isDangling(previous) && isFollowup.call(this);
    };
  }
}

/**
 * A reply would go on showing a text that its author or a moderator has taken back.
 * @param {Client} client
 */
function unquoteRetractedLines({ api }) {
  const { prototype } = api.elements.registry["converse-reply-context"];
  const { getRepliedMessage } = prototype;

  prototype.getRepliedMessage = function () {
    const line = getRepliedMessage.call(this);
    return line?.isRetracted() ? undefined : line;
  };

  prototype.firstUpdated = function () {
    if (this.model.get("reply_to_id")) this.listenTo(this.model_with_messages.messages, "add change", () => this.requestUpdate());
  };
}

/**
 * Converse deletes the row of a direct message that the user has retracted, although the other side keeps one.
 * @param {Client} client
 */
function keepRetractedRows({ exports }) {
  const { prototype } = exports.ChatBox;
  const { retractOwnMessage } = prototype;

  prototype.retractOwnMessage = function (message) {
    retractOwnMessage.call(this, message);
    message.save({ is_ephemeral: false });
  };
}
