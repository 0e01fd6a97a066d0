// Keeps the lists of contacts, bookmarks and members true.

export const PATCHES = [refreshLists, dropRemovedContacts, listMembersOnce, nameAbsentMembers, nameTheUser, forgetOldPresences];

/**
 * Converse trusts its cached contacts and bookmarks after a reconnection or a reload, although it has missed their changes.
 * @param {Client} client
 */
function refreshLists(client) {
  const { api, state } = client;

  api.listen.on("afterResourceBinding", () => client.session.save({ roster_cached: false }));
  api.listen.on("presencesInitialized", async () => {
    await api.waitUntil("bookmarksInitialized");
    state.bookmarks?.fetchBookmarksFromServer();
  });
}

/**
 * A full roster replaces the cached one (RFC 6121 §2.6.3), but Converse only adds to it.
 * @param {Client} client
 */
function dropRemovedContacts({ api, state }) {
  api.listen.on("roster", (/** @type {Element} */ reply) => {
    if (!reply.querySelector("iq[type=result] > query")) return;

    // Converse also lists strangers who have written or asked for a subscription. They are in no roster.
    const cached = state.roster.filter((contact) => contact.get("subscription") && !contact.get("requesting"));
    const current = new Set(Array.from(reply.querySelectorAll("item"), (item) => item.getAttribute("jid")));
    cached.filter((contact) => !current.has(contact.get("jid"))).forEach((contact) => contact.destroy());
  });
}

/**
 * Converse knows an absent member by the JID. It would add a second entry when a presence or a message brings the occupant id.
 * @param {Client} client
 */
function listMembersOnce({ exports }) {
  const { prototype } = exports.MUCOccupants;
  const { create } = prototype;

  prototype.create = function (attributes, options) {
    const { jid, occupant_id } = attributes;
    const [listed] = this.where({ jid }).filter((occupant) => !occupant.get("occupant_id"));
    if (!jid || !occupant_id || !listed) return create.call(this, attributes, options);

    // A message has no affiliation, and OMEMO encrypts only for members.
    const affiliation = listed.get("affiliation");
    listed.destroy();
    return create.call(this, { affiliation, ...attributes }, options);
  };
}

/**
 * Converse lists an absent member by address, although the contact list has the name.
 * @param {Client} client
 */
function nameAbsentMembers({ exports, state }) {
  exports.MUCOccupant.prototype.getDisplayName = function () {
    const jid = String(this.get("jid") ?? "");
    return String(this.get("nick") || state.roster?.get(jid)?.get("nickname") || jid);
  };
}

/**
 * Converse looks for the user's name in the vCard, and else shows the address. A group puts the name into its bookmarks.
 * @param {Client} client
 */
function nameTheUser({ api, exports, state }) {
  const { prototype } = exports.Profile;
  const { getDisplayName } = prototype;

  prototype.getDisplayName = function (options) {
    const jid = String(this.get("jid"));
    const name = state.bookmarks?.models.find((bookmark) => bookmark.get("nick"))?.get("nick") ?? jid.split("@")[0];
    return getDisplayName.call(this, options)?.replace(jid, () => name);
  };

  api.listen.on("bookmarksInitialized", () => {
    const announce = () => state.profile.trigger("vcard:change");
    state.bookmarks?.on("add change:nick", announce);
    announce();
  });
}

/**
 * A page that loads takes the presences of the tab's last session. A new session hears nothing of those who have left since.
 * @param {Client} client
 */
function forgetOldPresences({ api, state }) {
  api.listen.on("presencesInitialized", () => {
    if (!api.connection.get().hasResumed()) state.presences.forEach((it) => it.save({ presence: "offline", show: undefined }));
  });
}
