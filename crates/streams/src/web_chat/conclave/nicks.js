// Makes Converse use the nicks that groups give, and tell of new ones.

export const PATCHES = [followBookmarkedNicks, fallBackToLoginName, tellOfNewNicks];

/**
 * Converse keeps the nick with which it first joined, and writes it into the bookmark at each join. That would undo a new name.
 * @param {Client} client
 */
function followBookmarkedNicks({ api, state }) {
  /** @param {Model<{ jid: string }>} roomOrBookmark */
  function follow(roomOrBookmark) {
    const jid = roomOrBookmark.get("jid");
    const room = state.chatboxes.get(jid);
    const nick = state.bookmarks?.get(jid)?.get("nick");

    const isJoined = room?.session?.get("connection_status") === converse.ROOMSTATUS.ENTERED;
    if (isJoined && nick && nick !== room?.get("nick")) room?.setNickname?.(nick);
  }

  const { set } = api.bookmarks;
  api.bookmarks.set = async (changes, ...options) => {
    await api.waitUntil("bookmarksInitialized");

    // Only the call after a change of the nick has `extensions`.
    const isEcho = !changes.extensions && changes.nick === state.chatboxes.get(changes.jid)?.get("nick");
    const nick = state.bookmarks?.get(changes.jid)?.get("nick");
    return set(isEcho && nick ? { ...changes, nick } : changes, ...options);
  };

  api.listen.on("enteredNewRoom", follow);
  api.listen.on("bookmarksInitialized", () => {
    state.bookmarks?.on("change:nick", follow);
    state.bookmarks?.forEach(follow);
  });
}

/**
 * If a full name is taken in a room, Converse looks for a number in it, and joins as "NaN".
 * @param {Client} client
 */
function fallBackToLoginName({ exports }) {
  const { prototype } = exports.MUC;
  const { onNicknameClash } = prototype;

  prototype.onNicknameClash = function (presence) {
    const taken = converse.env.Strophe.getResourceFromJid(presence.getAttribute("from")) ?? "";
    const usual = exports.getDefaultMUCNickname();

    if (taken === usual || /-\d+$/.test(taken)) onNicknameClash?.call(this, presence);
    else this.join(usual);
  };
}

/**
 * When somebody else takes a new nick, Converse says "Your nickname has been changed to %1$s".
 * @param {Client} client
 */
function tellOfNewNicks({ exports }) {
  const { prototype } = exports.MUC;
  const { createInfoMessageFromPresence } = prototype;

  prototype.createInfoMessageFromPresence = function (code, presence) {
    if (code !== "303" || presence.is_self) return createInfoMessageFromPresence.call(this, code, presence);

    const former = converse.env.Strophe.getResourceFromJid(presence.from);
    this.createMessage({ type: "info", is_ephemeral: true, message: `${former} is now called ${presence.nick}` });
  };
}
