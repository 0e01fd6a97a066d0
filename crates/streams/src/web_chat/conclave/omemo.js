// Makes every OMEMO message decrypt, also from an archive and during a reconnection.

export const PATCHES = [keepOccupants, preferDecryptedCopies, decryptRoomArchives, withholdPrekeyZero];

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
