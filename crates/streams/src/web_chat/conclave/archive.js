// Queries to archives (XEP-0313). Converse's own cannot search, and hide the server's reason for a refusal.

export const ARCHIVES = "urn:xmpp:mam:2";

/**
 * One page of a room's archive, or of the account's.
 * @param {Client} client
 * @param {ArchiveQuery} query
 * @returns {Promise<ArchivePage>}
 */
export async function readArchive({ api }, { room, fields = {}, paging }) {
  const queryid = converse.env.u.getUniqueId();
  const connection = api.connection.get();
  const archive = room ?? connection.authzid;

  /** @type {Element[]} */
  const stanzas = [];

  /** @param {Element} stanza */
  function collect(stanza) {
    const isFromArchive = (stanza.getAttribute("from") ?? connection.authzid) === archive;
    if (isFromArchive && stanza.querySelector(":scope > result")?.getAttribute("queryid") === queryid) stanzas.push(stanza);
    return true;
  }

  const iq = converse.env.$iq({ type: "set", to: room }).c("query", { xmlns: ARCHIVES, queryid });
  iq.c("x", { xmlns: "jabber:x:data", type: "submit" });
  for (const [name, value] of Object.entries({ FORM_TYPE: ARCHIVES, ...fields })) {
    if (value) iq.c("field", { var: name }).c("value").t(value).up().up();
  }

  iq.up().c("set", { xmlns: "http://jabber.org/protocol/rsm" });
  for (const [name, value] of Object.entries(paging)) {
    if (value !== undefined) iq.c(name).t(String(value)).up();
  }

  const handler = connection.addHandler(collect, ARCHIVES, "message");
  const reply = await api.sendIQ(iq).finally(() => connection.deleteHandler(handler));
  return {
    stanzas,
    first: reply.querySelector("first")?.textContent,
    isComplete: reply.querySelector("fin[complete=true]") !== null,
  };
}

/**
 * When the archive has got a message.
 * @param {Element} stanza
 */
export function timeOf(stanza) {
  return new Date(stanza.querySelector("forwarded > delay")?.getAttribute("stamp") ?? 0);
}

/** @param {Element} stanza */
export function idOf(stanza) {
  return stanza.querySelector("result")?.id ?? "";
}
