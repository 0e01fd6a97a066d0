// Corrections, reactions, replies and retractions: the messages that refer to another one.

export const PATCHES = [keepCorrections];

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
